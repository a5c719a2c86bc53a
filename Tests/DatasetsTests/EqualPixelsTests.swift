import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import TestKit
import Testing

/// Equal values give equal inputs of a model, however they are stored.
@Suite struct EqualPixelsTests {
  private static let gray = speckles(32 * 32).map { 40 + $0 / 2 }

  private static func png(_ pixels: [UInt8] = gray) throws -> Data {
    try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray)
  }

  /// Returns files of all kinds that can hold some values, with their extensions.
  private static func files(of values: [UInt16]) -> [(data: Data, type: String)] {
    let floats = values.map { Float($0) }
    let signed = values.map { Int16($0) }
    return [
      (Data("P5 32 32 65535\n".utf8) + values.map(\.bigEndian).withUnsafeBytes { Data($0) }, "pgm"),
      (NumPyWriter.npy(shape: [32, 32], uint16: values), "npy"),
      (NumPyWriter.npy(shape: [32, 32], floats: floats), "npy"),
      (NumPyWriter.npy(shape: [32, 32, 3], floats: floats.flatMap { [$0, $0, $0] }), "npy"),
      (NumPyWriter.npy(shape: [32, 32, 4], floats: floats.flatMap { [$0, $0, $0, 255] }), "npy"),
      (NumPyWriter.npy(shape: [32, 32, 2], floats: floats.flatMap { [$0, 255] }), "npy"),
      (SmallVolume(extents: [32, 32, 1], values: signed).file, "nii"),
      (SmallDICOM(frames: [SmallDICOM.Frame(values: signed)]).file, "dcm"),
    ]
  }

  private static var byteFiles: [(data: Data, type: String)] {
    files(of: gray.map { UInt16($0) }) + [
      (NumPyWriter.npy(shape: [32, 32], floats: gray.map { Float($0) / 255 }), "npy")
    ]
  }

  @Test func `bytes are an 8-bit image in any type, in training and in predictions`() throws {
    let files = try [(Self.png(), "png")] + Self.byteFiles
    for (training, type) in files {
      try withModel(trainedOn: [training], type, "color: gray") { model in
        for (number, file) in files.enumerated() {
          let slices = try model.read(file.0, file.1).slices
          #expect(slices == [Self.gray], "file \(number) for \(type)")
        }
      }
    }
  }

  /// Returns the prepared slices of six volumes of PNG files, in which one slice is another file.
  private func slices(with file: Data, _ type: String) throws -> Set<[UInt8]> {
    var slices: Set<[UInt8]> = []
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for (patient, slice) in (0..<18).map({ ($0 / 3, $0 % 3) }) where (patient, slice) != (2, 0) {
        let pixels = Self.gray.indices.map { Self.gray[($0 * (2 * patient + 3) + 7 * slice) % 1024] }
        try folder.write(Self.png(pixels), to: "\(patient % 2)/p\(patient)_\(slice).png")
      }
      try folder.write(file, to: "0/p2_0.\(type)")
      let all = try folder.prepare("root: .\nimages: '{label}/{patient}_{slice}.*'").sets.all
      slices = Set((0..<all.count).map(all.bytes))
    }
    return slices
  }

  @Test func `slice in another storage is read like the others`() throws {
    let expected = try slices(with: Self.png(), "png")
    let rgb = try PNGWriter.encode(Self.gray.flatMap { [$0, $0, $0] }, width: 32, height: 32, as: .rgb)
    let words = Self.files(of: Self.gray.map { 16 * UInt16($0) })[0]
    #expect(throws: (any Error).self) { try slices(with: words.data, words.type) }
    let scaled = Data("P5 32 32 65535\n".utf8) + Self.gray.flatMap { [$0, $0] }
    for (data, type) in [(rgb, "png"), (scaled, "pgm")] + Self.byteFiles.prefix(6) {
      #expect(try slices(with: data, type) == expected, "\(type)")
    }
    let binary = NumPyWriter.npy(shape: [32, 32], floats: Self.gray.map { $0 > 99 ? 1 : 0 })
    #expect(try slices(with: binary, "npy") == slices(with: Self.png(Self.gray.map { $0 > 99 ? 255 : 0 }), "png"))
    let colored = try PNGWriter.encode(Self.gray.flatMap { [$0, 0, $0] }, width: 32, height: 32, as: .rgb)
    #expect(try slices(with: colored, "png").contains(Self.gray.flatMap { [$0, 0, $0] }))
  }

  @Test(arguments: [2, 4]) func `array of images may have an unused alpha channel`(channels: Int) throws {
    var images: Set<[UInt8]> = []
    for stored in [channels - 1, channels] {
      try inTemporaryDirectory { url in
        let folder = try ImageFolder(url, [])
        let values: [UInt8] = speckles(6 * 1024).flatMap { gray in (1...stored).map { $0 < channels ? gray : 255 } }
        try folder.write(NumPyWriter.npy(shape: [6, 32, 32, stored], uint8: values), to: "images.npy")
        try folder.write(NumPyWriter.npy(shape: [6], int64: [0, 1, 0, 1, 0, 1]), to: "labels.npy")
        images.insert(try folder.prepare("npy: {images: images.npy, labels: labels.npy}").training.bytes(of: 0))
      }
    }
    #expect(images.count == 1)
  }

  @Test func `floats of only 0 and 1 are black and white`() throws {
    let binary = Self.gray.map { $0 > 100 ? UInt8(255) : 0 }
    let files = [binary, Self.gray].map { NumPyWriter.npy(shape: [32, 32], floats: $0.map { Float($0) / 255 }) }
    let booleans = NumPyWriter.npy(shape: [32, 32], type: "|b1", Data(binary.map { $0 / 255 }))
    for (training, type) in try files.map({ ($0, "npy") }) + [(Self.png(), "png")] {
      try withModel(trainedOn: [training], type, "color: gray") { model in
        let slices = try [files[0], booleans].map { try model.read($0, "npy").slices }
        #expect(slices == [[binary], [binary]], "\(slices.map { $0[0].max() }) for \(type)")
      }
    }
  }

  @Test(arguments: ["", "irrelevant_boxes: [0, 0, 4, 4]", "intensities: full"])
  func `measurements give the same pixels in any type`(yaml: String) throws {
    let files = Self.files(of: Self.gray.map { 16 * UInt16($0) })
    for training in files.prefix(3) {
      try withModel(trainedOn: [training.data], training.type, yaml) { model in
        for (number, file) in files.enumerated() {
          let slices = try model.read(file.data, file.type).slices
          #expect(slices == [model.prepared.training.bytes(of: 0)], "\(number)")
        }
      }
    }
  }

  @Test func `large JPEG file gives what its pixels give in another format`() throws {
    let jpeg = try Data(contentsOf: Golden.url("noise.jpg"))
    let decoded = try ImageDecoder.read(jpeg, file: "large.jpg").values.map { UInt8($0) }
    try withModel(trainedOn: [jpeg], "jpg", "size: [28, 28]") { model in
      let twin = try model.read(PNGWriter.encode(decoded, width: 224, height: 224, as: .gray), "png")
      #expect(
        try model.read(jpeg, "jpg").slices == twin.slices && twin.slices == [model.prepared.training.bytes(of: 0)])
    }
  }

  @Test func `a few files of other kinds change neither the usual files nor their pixels`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      let colored = NumPyWriter.npy(shape: [32, 32, 3], uint8: Self.gray.flatMap { [$0, 255 - $0, 0] })
      let odd = Array(Self.files(of: Self.gray.map { 16 * UInt16($0) }).suffix(3)) + [(colored, "npy")]
      let files = try odd + (0..<12).map { _ in (data: try Self.png(), type: "png") }
      for (number, file) in files.enumerated() {
        try folder.write(file.data, to: "\(number).\(file.type)")
      }
      try folder.write("image,label", files.indices.map { "\($0).\(files[$0].type),\($0 % 2)" }, to: "images.csv")
      let model = try ModelOfFiles("table: images.csv\nspacing: 1", in: folder)
      let usual = model.preprocessing.usualFiles
      #expect(usual.bitDepth == .uint8 && !usual.areVolumes && !usual.haveSpacing)
      for (data, type) in try Self.byteFiles + [(Self.png(), "png")] {
        let new = try model.read(data, type)
        let expected = Self.gray.flatMap { [$0, $0, $0] }
        #expect(new.slices == [expected], "\(type): \(new.unusableFiles.lines)")
      }
    }
  }

  @Test func `a few mismatching files are left out, but many or damaged ones stop a prediction`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<6).map { "scans/\($0 % 2)/\($0).png" })
      let preprocessing = try ModelOfFiles("folder: scans", in: folder).preprocessing
      try folder.write("damaged", to: "damaged.png")
      for name in ["a.npy", "b.npy"] {
        try folder.write(NumPyWriter.npy(shape: [32, 32], floats: Self.gray.map { Float($0) - 900 }), to: name)
      }

      func stops(_ names: String...) throws -> Bool {
        let paths = (["scans/0/0.png"] + names).map { url.appending(path: $0).path }
        let read = try preprocessing.read(ImageList(paths: paths, for: preprocessing))
        #expect(read.images.count == 1 && read.unusableFiles.files.count == names.count)
        return (try? read.unusableFiles.check(skipping: false)) == nil
      }

      #expect(try [stops("a.npy"), stops("a.npy", "b.npy"), stops("damaged.png")] == [false, true, true])
    }
  }

  @Test func `network of another program gets a DICOM file in its window`() throws {
    try inTemporaryDirectory { url in
      let values = speckles(32 * 32).map { 3071 - 8 * UInt16($0) }
      let file = url.appending(path: "scan.dcm")
      try invertedDICOM([4095] + values.dropFirst(), rows: 32, columns: 32).write(to: file)
      let format = ImageFormat(height: 32, width: 32, bits: 16, classes: ["a", "b"], segments: [])
      let pixels = try Preprocessing(ofThirdPartyNetwork: format).images(files: [file], masks: []).bytes(of: 0)
      #expect(zip(pixels, speckles(32 * 32)).dropFirst().allSatisfy { abs(Int($0) - Int($1)) <= 1 })
    }
  }
}
