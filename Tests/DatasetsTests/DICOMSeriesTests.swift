import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// The series of `scripts/golden/dicom_scans.py`, copied for six patients.
@Suite struct DICOMSeriesTests {
  private static let slices = ["IM1", "IM2", "IM3", "IM4"]

  /// Writes the series and other golden files to `CLASS/pN/`, with identifiers of their own.
  private func withSeries(_ others: [String] = [], _ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<6 {
        for name in Self.slices + others {
          var data = try Data(contentsOf: Golden.url("series/\(name)"))
          if !name.hasSuffix(".gz") { data.replace(Data("1.2.5".utf8), with: Data("1.\(number + 3).5".utf8)) }
          try folder.write(data, to: "\(number < 3 ? "a" : "b")/p\(number)/\(name)")
        }
      }
      try body(folder)
    }
  }

  private static func labels(slice: Int) -> [UInt8] {
    (0..<29 * 31).map { pixel in
      let (row, column) = pixel.quotientAndRemainder(dividingBy: 31)
      guard (1...2).contains(slice), (3...8 + slice).contains(row), (5...11).contains(column) else { return 0 }
      return column < 9 ? 1 : 2
    }
  }

  private func expectVolumes(_ prepared: PreparedDataset, hasMasks: Bool) throws {
    let images = prepared.byName
    #expect(images.count == 24, "\(images.keys.sorted())")
    for slice in 0..<4 {
      let image = try #require(images["b/p4 slice \(slice)"], "\(images.keys.sorted())")
      let labels = Self.labels(slice: slice)
      // The window is from 0 to 400.
      let expected = labels.map { UInt16((Double(100 * slice + ($0 > 0 ? 50 : 0)) / 400 * 65_535).rounded()) }
      #expect(image.intensities == .uint16(expected))
      #expect(image.mask == (hasMasks && labels.contains(1) ? labels : nil))
    }
  }

  @Test func `files of a series are a volume in the order of their positions`() throws {
    try withSeries { folder in
      let rows = (0..<6).map { "\($0 < 3 ? "a" : "b")/p\($0),\($0 < 3 ? "a" : "b")\n" }
      try folder.write("image,label\n" + rows.joined(), to: "series.csv")
      for source in ["root: .\nimages: '{label}/{patient}/IM{slice}'", "table: series.csv"] {
        try expectVolumes(folder.prepare("\(source)\nslices: all"), hasMasks: false)
      }
      let resampled = try folder.prepare("images: '{label}/{patient}/*'\nspacing: 0.5").training.format
      #expect(resampled.height == 73 && resampled.width == 47)
    }
  }

  /// Writes a file at the position of `IM2`, the last slice, with another identifier and other pixels.
  private func writeRepetition(in folder: ImageFolder, series: String, name: String) throws {
    var data = try Data(contentsOf: folder.url.appending(path: "\(series)/IM2"))
    data.replace(Data(".5.2".utf8), with: Data(".5.9".utf8))
    data[data.count - 2] = name.utf8.last ?? 0
    try folder.write(data, to: "\(series)/\(name)")
  }

  @Test func `file at a repeated position is left out of its series, and named`() throws {
    try withSeries { folder in
      try writeRepetition(in: folder, series: "b/p4", name: "IM5")
      let note = "Left out DICOM files that repeat a position of their series: `b/p4/IM5`."
      let rows = (0..<6).map { "\($0 < 3 ? "a" : "b")/p\($0),\($0 < 3 ? "a" : "b")\n" }
      try folder.write("image,label\n" + rows.joined(), to: "series.csv")
      for source in ["images: '{label}/{patient}/*'", "table: series.csv"] {
        let data = try settings("\(source)\nslices: all", in: folder.url)
        let prepared = try data.prepare(seed: 1)
        try expectVolumes(prepared, hasMasks: false)
        #expect(prepared.hasWarning(note))

        let path = source.hasPrefix("table") ? folder.url.appending(path: "series.csv").path : folder.url.path
        let list = try ImageList(paths: [path], for: Preprocessing(data, format: prepared.training.format))
        #expect(list.count == 6 && list.omissions.contains { $0.text.contains("p4/IM5`") }, "\(list.omissions)")
      }
    }
  }

  @Test func `file that is left out of the series of a mask is named`() throws {
    try withSeries { folder in
      try writeRepetition(in: folder, series: "b/p4", name: "IM5")
      try folder.write("image,label,mask\na/p0,a,b/p4\nb/p3,b,\n", to: "series.csv")
      let manifest = try DatasetLister(settings("table: series.csv", in: folder.url)).manifest()
      #expect(manifest.notes.count { $0.text.contains("`b/p4/IM5`") } == 1)
    }
  }

  @Test func `copies of all files of a series are no second volume`() throws {
    try withSeries { folder in
      let names = Self.slices.map { "b/p4/\($0)" }
      for name in names {
        try folder.write(try Data(contentsOf: folder.url.appending(path: name)), to: "\(name)-copy")
      }
      let scans = GroupedImages(names + names.map { "\($0)-copy" }, in: folder.url)
      #expect(scans.images.map { $0.pixels.files.map(\.lastPathComponent) } == [["IM3", "IM1", "IM4", "IM2"]])
      #expect(scans.notes.count == 1 && scans.notes[0].text.contains("`b/p4/IM3-copy` and `b/p4/IM4-copy`"))
    }
  }

  @Test func `series that is mostly at one position stays single images, with a note`() throws {
    try withSeries { folder in
      let repetitions = ["IM5", "IM6", "IM7", "IM8"]
      for name in repetitions {
        try writeRepetition(in: folder, series: "b/p4", name: name)
      }
      let scans = GroupedImages((Self.slices + repetitions).map { "b/p4/\($0)" }, in: folder.url)
      #expect(scans.images.count == 8)
      #expect(scans.notes.count == 1 && scans.notes[0].text.contains("read as single images"))
    }
  }

  @Test func `series with a slice that cannot be read is an error`() throws {
    try withSeries { folder in
      let rows = (0..<6).map { "\($0 < 3 ? "a" : "b")/p\($0),\($0 < 3 ? "a" : "b")\n" }
      try folder.write("image,label\n" + rows.joined(), to: "series.csv")
      try folder.link("b/p4/IM5", to: folder.url.appending(path: "missing"))
      let problem = try #require(folder.message("table: series.csv"))
      #expect(problem.contains("the link `IM5` leads to"), "\(problem)")
    }
  }

  @Test(arguments: ["binary.dcm", "fractional.dcm", "labelmap.dcm", "positions.dcm"])
  func `segmentation is the mask of the series to which it refers`(name: String) throws {
    try withSeries([name]) { folder in
      // Its place does not matter.
      try FileManager.default.moveItem(
        at: folder.url.appending(path: "b/p4/\(name)"), to: folder.url.appending(path: "a/p0/other.dcm"))
      try expectVolumes(folder.prepare("images: '{label}/{patient}/*'\nslices: all"), hasMasks: true)
    }
  }

  @Test func `folder of series with segmentations needs no study file`() throws {
    try withSeries(["binary.dcm"]) { folder in
      var settings = try #require(try folder.conventionalSettings())
      settings.slices = .all
      try expectVolumes(settings.prepare(seed: 1), hasMasks: true)
    }
  }

  @Test func `folder of one series is too small for a class`() throws {
    try withSeries { folder in
      try FileManager.default.moveItem(at: folder.url.appending(path: "a/p0"), to: folder.url.appending(path: "scan"))
      let problem = try #require(folder.message("folder: ."))
      #expect(problem.contains("too few") && problem.contains("`scan` (1)"), "\(problem)")
    }
  }

  @Test func `masks define the class of each slice`() throws {
    try withSeries(["cropped.nii.gz"]) { folder in
      let yaml = "images: '*/{patient}/IM*'\nmasks: '*/{patient}/cropped.nii.gz'\nlabel_from_mask: presence"
      let labels = try folder.prepare(yaml).labels
      #expect((0..<4).map { labels["b/p4 slice \($0)"] } == ["empty", "marked", "marked", "empty"], "\(labels)")
    }
  }

  @Test func `cropped NIfTI mask with other axes is placed on a series`() throws {
    try withSeries(["cropped.nii.gz"]) { folder in
      let yaml = "images: '{label}/{patient}/*'\nmasks: '{label}/{patient}/cropped.nii.gz'\nslices: all"
      try expectVolumes(folder.prepare(yaml), hasMasks: true)
    }
  }

  @Test func `formats that are not read are named with a way to convert them`() throws {
    try withSeries(["contours.dcm"]) { folder in
      let images = "images: '{label}/{patient}/*'\n"
      #expect(
        try folder.prepare(images).hasWarning("6 files such as `a/p0/contours.dcm`: the file is a DICOM RTSTRUCT"))
      let unmatched = try folder.prepare("images: '{label}/{patient}/IM*'")
      #expect(unmatched.hasWarning("`a/p0/contours.dcm`: the file is a DICOM RTSTRUCT"))
      try folder.write("image,label,mask\na/p0,a,a/p0/contours.dcm\nb/p3,b,b/p3/contours.dcm\n", to: "series.csv")
      for yaml in [images + "masks: '{label}/{patient}/contours.dcm'", "table: series.csv"] {
        let message = try #require(folder.message(yaml))
        #expect(message.contains("RTSTRUCT") && message.contains("plastimatch") && !message.contains("damaged"))
      }
      try folder.write("NRRD0004", to: "a/p0/mask.nrrd")
      let message = folder.message(images + "masks: '{label}/{patient}/mask.*'")
      #expect(message?.contains("format NRRD, which cannot be read. Convert such files to NIfTI, for example") == true)
    }
  }

  @Test func `new files are displayed in the one window of the training files, and exports as they are`() throws {
    try withSeries { folder in
      let model = try ModelOfFiles("images: '{label}/{patient}/*'\nslices: all", in: folder)
      let expected = try #require(model.prepared.byName["b/p4 slice 1"]).intensities.bytes(in: 0..<29 * 31)
      let slice = try Data(contentsOf: Golden.url("series/IM1")).replacing(Data("200.5".utf8), with: Data("-99.5".utf8))
      let values = Self.labels(slice: 1).map { Int16($0 > 0 ? 150 : 100) }
      let files = [
        "dcm": slice, "nii": SmallVolume(extents: [31, 29, 1], values: values).file,
        "png": try PNGWriter.encode(expected, width: 31, height: 29, as: .gray),
      ]
      for (fileExtension, file) in files {
        let new = try model.read(file, fileExtension)
        #expect(new.slices == [expected], "\(fileExtension): \(new.unusableFiles)")
      }
      #expect(model.preprocessing.usualFiles.scaling == .range(low: 0, high: 400))
    }
  }

  @Test func `files that cannot be resampled for lack of a spacing are counted`() throws {
    try withSeries { folder in
      let yaml = "images: '{label}/{patient}/*'\nspacing: 0.5\nsize: [32, 32]"
      #expect(try !folder.prepare(yaml).hasWarning("`spacing`"))
      let pixels = (0..<32 * 32).map { UInt8($0 % 251) }
      try folder.write(PNGWriter.encode(pixels, width: 32, height: 32, as: .gray), to: "a/p6/export.png")
      #expect(try folder.prepare(yaml).hasWarning("`spacing` has no effect on 1 of 7 images or volumes"))
    }
  }

  @Test func `file without a position or a spacing is reoriented by its directions`() throws {
    try withSeries { folder in
      let model = try ModelOfFiles("images: '{label}/{patient}/*'\nslices: all", in: folder)
      let file = try Data(contentsOf: Golden.url("series/IM1"))
      let twin = try #require(try model.read(file, "dcm").slices.first)
      let flipped = Array(stride(from: 28 * 31, through: 0, by: -31).map { twin[$0..<$0 + 31] }.joined())
      try #require(flipped != twin)
      // ImagePositionPatient and PixelSpacing become the elements after them, which are not read.
      for (group, element) in [(UInt8(0x20), UInt8(0x32)), (0x28, 0x30)] {
        let lacking = file.replacing(Data([group, 0, element, 0]), with: Data([group, 0, element + 1, 0]))
        let upsideDown = lacking.replacing(Data("-1.0".utf8), with: Data("+1.0".utf8))
        try #require(lacking != file && upsideDown != lacking)
        #expect(try model.read(upsideDown, "dcm").slices == [flipped])
      }
    }
  }

  @Test func `directions that contradict each other are named`() throws {
    let file = try Data(contentsOf: Golden.url("series/IM1"))
    let positionTag = Data([0x20, 0, 0x32, 0])

    func withPatientOrientation(_ letters: String) -> Data {
      let element = Data([0x20, 0, 0x20, 0]) + Data("CS".utf8) + Data([4, 0]) + Data(letters.utf8)
      return file.replacing(positionTag, with: element + positionTag)
    }

    let cases: [(Data, String?)] = [
      (withPatientOrientation("LP\\F"), nil), (withPatientOrientation("RA\\F"), "PatientOrientation and"),
      (file.replacing(Data("0.8".utf8), with: Data("0.9".utf8)), "the two directions"),
    ]
    try inTemporaryDirectory { url in
      for (data, beginning) in cases {
        try data.write(to: url.appending(path: "a.dcm"))
        let found = try #require(DICOMHeader(contentsOf: url.appending(path: "a.dcm"))).contradictions
        #expect(found.map { $0.hasPrefix(beginning ?? "") } == (beginning == nil ? [] : [true]), "\(found)")
      }
    }
  }

  @Test func `one window serves all CT files if theirs differ`() throws {
    try withSeries { folder in
      let yaml = "images: '{label}/{patient}/*'\nslices: all"
      #expect(try folder.prepare(yaml).training.format.ctWindow == nil)
      for path in ["b/p4", "b/p5"].flatMap({ folder in Self.slices.map { "\(folder)/\($0)" } }) {
        var data = try Data(contentsOf: folder.url.appending(path: path))
        data.replace(Data("200.5".utf8), with: Data("-99.5".utf8))
        try folder.write(data, to: path)
      }
      let prepared = try folder.prepare(yaml)
      try expectVolumes(prepared, hasMasks: false)
      #expect(prepared.training.format.ctWindow == .linear(black: 0, white: 400))
      #expect(prepared.hasWarning("The CT files state 2 different windows"))

      // A stored model displays new files in that window, and finds their series and patients.
      let trained = Preprocessing(try settings(yaml, in: folder.url), format: prepared.training.format).withoutPaths
      let stored = try JSONDecoder().decode(Preprocessing.self, from: JSONEncoder().encode(trained))
      let list = try ImageList(paths: [folder.url.path], for: stored)
      let images = try stored.read(list).images
      #expect(list.omissions == [] && images.count == 24 && images.patientNames.last == "p5")
      #expect(images.intensities.slice(images.valueRange(of: 21)) == prepared.byName["b/p5 slice 1"]?.intensities)
      let exported = Preprocessing(stored.settings, format: stored.format, fingerprint: prepared.summary.fingerprint)
      #expect(exported.usualFiles.scaling == .range(low: 0, high: 400))
    }
  }
}
