import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Testing

/// A volume is a volume, whether it is one file or a file per slice.
@Suite struct SliceFileTests {
  private static let numbers = [1, 2, 3, 10, 11]
  private static let files = "root: .\nimages: 'files/{label}/{patient}_{slice}.npy'\n"
  private static let masks = "masks: 'files/{label}/{patient}_{slice}_mask.png'\n"
  private static let volumes = "root: .\nimages: 'volumes/{label}/{patient}.nii'\n"

  /// Writes six volumes in both forms. Slices get brighter, and only two have a mask, in different places.
  private func withVolumes(_ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var random = RandomGenerator(seed: 1)
      for patient in 0..<6 {
        let name = "\(patient % 2)/p\(patient)"
        let slices = (1...5).map { factor in (0..<1024).map { _ in Int16(factor * random.uniform(below: 500)) } }
        let masks = (0..<5).map { slice in
          (0..<1024).map { UInt8((1...2).contains(slice) && $0 / 128 == 1 + slice ? 1 : 0) }
        }
        for (suffix, values) in [("", slices), ("_mask", masks.map { $0.map(Int16.init) })] {
          let volume = SmallVolume(extents: [32, 32, 5], values: Array(values.joined()))
          try folder.write(volume.file, to: "volumes/\(name)\(suffix).nii")
        }
        for (slice, number) in Self.numbers.enumerated() {
          let array = NumPyWriter.npy(shape: [32, 32], floats: slices[slice].map(Float.init))
          try folder.write(array, to: "files/\(name)_\(number).npy")
          if (1...2).contains(slice) { try folder.write(masks[slice], to: "files/\(name)_\(number)_mask.png") }
        }
      }
      try body(folder)
    }
  }

  private func trainedNames(_ prepared: PreparedDataset) -> [String] {
    let all = prepared.sets.all
    return (0..<all.count).filter { all.isUsed($0, for: .training) }.map { all.names[$0] }.sorted()
  }

  private func writeTable(in folder: ImageFolder, label: (_ patient: Int, _ number: Int) -> Int) throws {
    let rows = Self.numbers.reversed().flatMap { number in
      (0..<6).map { patient in
        let stem = "files/\(patient % 2)/p\(patient)_\(number)"
        let mask = (2...3).contains(number) ? stem + "_mask.png" : ""
        return "\(stem).npy,\(mask),\(label(patient, number)),p\(patient),\(number)"
      }
    }
    try folder.write("image,mask,label,patient,slice", rows, to: "slices.csv")
  }

  @Test(arguments: [
    ("", 12), ("slices: all", 30), ("slices: middle", 6), ("crop: {size: [28, 28], center: mask}", 12),
  ])
  func `files give the images that one file gives`(yaml: String, trainedCount: Int) throws {
    try withVolumes { folder in
      try writeTable(in: folder) { patient, _ in patient % 2 }
      let twin = try folder.prepare(Self.volumes + "masks: 'volumes/{label}/{patient}_mask.nii'\n" + yaml)
      let expected = twin.byName
      for source in [Self.files + Self.masks, "table: slices.csv\n"] {
        let prepared = try folder.prepare(source + yaml)
        let images = prepared.byName
        #expect(trainedNames(prepared).count == trainedCount && images.count == expected.count)
        #expect(prepared.training.format.hasVolumes == twin.training.format.hasVolumes)
        for (slice, number) in Self.numbers.enumerated() {
          let (own, other) = (images["files/1/p3_\(number).npy"], expected["volumes/1/p3.nii slice \(slice)"])
          let isEqual = own?.intensities == other?.intensities && own?.mask == other?.mask
          #expect(isEqual && (own != nil || slice != 2), "\(source), slice \(slice)")
        }
      }
    }
  }

  @Test func `without masks, models learn from all slices, and nothing is warned of`() throws {
    try withVolumes { folder in
      for source in [Self.files, "root: .\nimages: 'volumes/{label}/{patient,p.}.nii'"] {
        let prepared = try folder.prepare(source)
        #expect(trainedNames(prepared).count == 30 && !prepared.hasWarning("no region"))
        #expect(prepared.account.rows.contains(DatasetAccount.Row("volumes", "6, with 30 slices")))
      }
    }
  }

  @Test func `slices of a class that no mask marks are kept`() throws {
    try withVolumes { folder in
      try writeTable(in: folder) { _, number in number < 10 ? 1 : 0 }
      let names = trainedNames(try folder.prepare("table: slices.csv")).filter { $0.contains("p0") }
      #expect(names == [10, 11, 2, 3].map { "files/0/p0_\($0).npy" })
    }
  }

  @Test func `files are single images unless a slice is stated`() throws {
    try withVolumes { folder in
      let prepared = try folder.prepare("root: .\nimages: 'files/{label}/{patient}_{number}.npy'")
      #expect(!prepared.training.format.hasVolumes)
    }
  }

  @Test func `volume without a patient stays in one split`() throws {
    try withVolumes { folder in
      let prepared = try folder.prepare("root: .\nimages: 'files/{label}/{id}_{slice}.npy'")
      #expect(prepared.byName.count == 30 && prepared.dividedCount { $0.split(separator: "_")[0] } == 0)
    }
  }

  @Test func `repeated slice, and slices of different sizes, are errors`() throws {
    try withVolumes { folder in
      let small = NumPyWriter.npy(shape: [30, 30], floats: (0..<900).map(Float.init))
      try folder.write(small, to: "files/0/p0_4.npy")
      #expect(folder.message(Self.files)?.contains("the slices of the volume differ in size") == true)
      try folder.write(small, to: "files/1/p0_4.npy")
      #expect(folder.message(Self.files)?.contains("`files/0/p0_4.npy` is already slice `4`") == true)
    }
  }

  @Test func `new slices stay a volume if their patients are stated, and are noted if they form none`() throws {
    try withVolumes { folder in
      let paths = Self.numbers.map { folder.url.appending(path: "files/0/p0_\($0).npy").path }
      let middle = try ModelOfFiles(Self.files + "slices: middle", in: folder).preprocessing
      let stated = try ImageList(paths: paths, patients: PatientRule("{patient}_*"), for: middle)
      #expect(try middle.read(stated).images.names == [paths[2]])

      let unnamed = try ModelOfFiles("root: .\nimages: 'files/{label}/{id}_{slice}.npy'", in: folder).preprocessing
      let notes = try ImageList(paths: paths, for: unnamed).omissions.map(\.text)
      #expect(notes.count == 1 && notes[0].contains("one by one: 5"), "\(notes)")
      #expect(try ImageList(paths: paths, patients: PatientRule("{patient}_{slice}.*"), for: unnamed).omissions == [])
    }
  }

  @Test func `new files are one volume only for a model of volumes`() throws {
    try withVolumes { folder in
      try writeTable(in: folder) { patient, _ in patient % 2 }
      let paths = Self.numbers.map { folder.url.appending(path: "files/0/p0_\($0).npy").path }
      let table = folder.url.appending(path: "slices.csv").path
      for source in [Self.files + Self.masks, "root: .\nimages: 'files/{label}/{patient}_{number}.npy'"] {
        let model = try ModelOfFiles(source, in: folder)
        let expected = try #require(model.prepared.byName["files/0/p0_2.npy"]).intensities.bytes(in: 0..<1024)
        for input in [paths, [table]] {
          let new = try model.preprocessing.read(ImageList(paths: input, for: model.preprocessing))
          let index = try #require(new.images.names.firstIndex { $0.hasSuffix("p0_2.npy") })
          #expect(new.slices[index] == expected && new.remarks == [], "\(source)")
        }
      }
    }
  }
}
