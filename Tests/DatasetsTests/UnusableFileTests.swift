import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// Files that cannot be used are found in one pass, counted by their defect, and left out on request.
@Suite struct UnusableFileTests {
  /// The defects of the first seven images of `spoiledTable`.
  private static let defects: [FileDefect] = [
    .damagedFile, .maskSize, .maskSize, .damagedMask, .missingSlice, .invalidIntensities, .invalidMaskValues,
  ]

  private func spoiledTable(_ url: URL) throws -> SquareTable {
    func array(_ value: Float) -> Data {
      NumPyWriter.npy(shape: [32, 32], floats: [Float](repeating: value, count: 32 * 32))
    }

    var table = try SquareTable(url, count: 24)
    try table.folder.write("", to: "i0.png")
    try table.writeMask(1, rows: 32, columns: 30, marking: 8..<20)
    try table.writeMask(2, rows: 40, columns: 32, marking: 8..<20)
    try table.folder.write("no image", to: "m3.png")
    table.rows[4].slice = "2"
    try table.folder.write(array(.nan), to: "nan.npy")
    table.rows[5].image = "nan.npy"
    try table.folder.write(array(-1), to: "negative.npy")
    table.rows[6].mask = "negative.npy"
    return table
  }

  @Test func `error lists the files of all kinds, with their numbers and remedies`() throws {
    try inTemporaryDirectory { url in
      let table = try spoiledTable(url)
      let error = try #require(#expect(throws: UnusableFiles.self) { try table.prepare() })
      #expect(error.files.map(\.defect) == Self.defects)
      let lines = error.description.components(separatedBy: "\n")
      #expect(lines.first == "7 of 24 images cannot be used:")
      for row in table.rows.prefix(7) {
        #expect(lines.count { $0.hasPrefix("  ") && $0.contains(row.image) } == 1, "\(row.image) in \(error)")
      }
      #expect(lines.contains { $0.hasSuffix("expected a mask of the image's size, 32 x 32, found 32 x 30") })
      #expect(lines.contains { $0.hasPrefix("2 with a mask of another size than the image: check that each mask") })
      #expect(lines.last == "To leave these images out, add --skip-damaged")
    }
  }

  @Test func `skipping gives the dataset of the other files, and says what was left out`() throws {
    try inTemporaryDirectory { url in
      var table = try spoiledTable(url)
      let prepared = try table.prepare(skipping: true)
      #expect(prepared.summary.unusableFiles.files.map(\.defect) == Self.defects)
      let text = prepared.summary.text
      #expect(
        text.contains("Left out 7 of 24 images that cannot be used: 1 with a damaged or unreadable file (i0.png)"))
      #expect(text.contains("; 2 with a mask of another size than the image (i1.png and i2.png)."), "\(text)")
      table.rows.removeFirst(7)
      let others = try table.prepare()
      #expect(prepared.digest == others.digest && prepared.byName.count == 17)
      #expect(!others.summary.text.contains("cannot be used"))
    }
  }

  @Test func `new images have the same defects as training images`() throws {
    try inTemporaryDirectory { url in
      let table = try spoiledTable(url)
      let preprocessing = Preprocessing(try table.settings(), format: try table.prepare(skipping: true).training.format)
      let path = url.appending(path: "images.csv").path
      for list in try [ImageList(paths: [path], for: preprocessing), ImageList(.init(path: path), for: preprocessing)] {
        let new = try preprocessing.read(list)
        #expect(new.images.count == 17 && new.unusableFiles.files.map(\.defect) == Self.defects)
        #expect(new.unusableFiles.areFatal(skipping: false) && !new.unusableFiles.areFatal(skipping: true))
      }
    }
  }

  @Test func `files that are unusable before they are read are reported with the others`() throws {
    try inTemporaryDirectory { url in
      var table = try SquareTable(url, count: 16)
      try table.folder.write("", to: "i0.png")
      table.rows[1].mask = "absent.png"
      try table.folder.write("GIF89a", to: "moving.gif")
      table.rows[2].image = "moving.gif"
      try table.folder.link("link.png", to: URL(filePath: "/nowhere/1"))
      table.rows[3].image = "link.png"
      let error = try #require(#expect(throws: UnusableFiles.self) { try table.prepare() })
      #expect(
        Dictionary(uniqueKeysWithValues: error.files.map { ($0.name, $0.defect) }) == [
          "i0.png": .damagedFile, "i1.png": .missingMask, "moving.gif": .unsupportedFile, "link.png": .missingFile,
        ])
      #expect(try table.prepare(skipping: true).byName.count == 12)
      // A mask that is not used is no defect.
      #expect(try table.prepare("masks: none", skipping: true).byName.count == 13)
    }
  }

  @Test(arguments: ["folder: .", "images: '{label}/*'"])
  func `broken links and unsupported formats in class folders can be left out`(source: String) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<12).map { "\($0 < 6 ? "cat" : "dog")/\($0).png" })
      try folder.link("cat/link.png", to: URL(filePath: "/nowhere/1"))
      try folder.write("GIF89a", to: "dog/moving.gif")
      var data = try settings(source, in: url)
      let error = try #require(#expect(throws: UnusableFiles.self) { try data.prepare(seed: 1) })
      #expect(Set(error.files.map(\.defect)) == [.missingFile, .unsupportedFile] && error.usableCount == 12)
      data.skipsDamagedFiles = true
      #expect(try data.prepare(seed: 1).byName.count == 12)
    }
  }

  @Test func `wrong slice number leaves out only that slice`() throws {
    try withCopy(of: "mixed") { copy in
      var data = try settings("table: images.csv\nsize: [32, 32]", in: copy)
      data.skipsDamagedFiles = true
      let all = Set(try data.prepare(seed: 1).byName.keys)
      let file = copy.appending(path: "images.csv")
      let table = try String(contentsOf: file, encoding: .utf8).replacing(
        "volume-mask.nii,2", with: "volume-mask.nii,3")
      try Data(table.utf8).write(to: file)
      let prepared = try data.prepare(seed: 1)
      #expect(prepared.summary.unusableFiles.files.map(\.defect) == [.missingSlice])
      #expect(all.subtracting(prepared.byName.keys) == ["volume.nii.gz slice 2"])
    }
  }

  @Test func `damaged annotations of one image are its defect, unlike those of any images`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let shapes = #"{"shapes": [{"label": "x", "points": [[4, 4], [20, 20]], "shape_type": "rectangle"}]}"#
      for number in 0..<12 {
        try folder.write([2, 5].contains(number) ? "{" : shapes, to: "drawn/image\(number).json")
      }
      let error = #expect(throws: UnusableFiles.self) { try folder.prepare("annotations: drawn") }
      #expect(error?.files.map(\.name) == ["image2.npy", "image5.npy"] && error?.files[0].defect == .damagedMask)
      try folder.write("{", to: "drawn/all.json")
      #expect(throws: DatasetError.self) { try folder.prepare("annotations: drawn") }
    }
  }

  @Test func `reading continues after any number of unusable files`() throws {
    try inTemporaryDirectory { url in
      let table = try SquareTable(url, count: 130)
      for number in 5..<125 {
        try table.folder.write("", to: "i\(number).png")
      }
      let error = try #require(#expect(throws: UnusableFiles.self) { try table.prepare() })
      #expect(error.lines.count == 120 && error.usableCount == 10)
      #expect(error.summary?.text.hasSuffix("(i5.png, i6.png, i7.png and 117 more).") == true)
    }
  }

  @Test func `class that skipping removes is an error that names the cause`() throws {
    try inTemporaryDirectory { url in
      let table = try SquareTable(url, count: 12)
      for number in stride(from: 1, to: 12, by: 2) {
        try table.folder.write("", to: "i\(number).png")
      }
      let error = try #require(#expect(throws: DatasetError.self) { try table.prepare(skipping: true) })
      #expect(error.problem.contains("class `b`") && error.details.last?.hasPrefix("Left out 6 of 12 images") == true)
    }
  }

  @Test func `error that is not the fault of one file is not skipped`() throws {
    let missingDecoder = DatasetError("a.dcm", reading: ImageFileError(file: "a.dcm", reason: "", cause: .decoder))
    #expect(throws: missingDecoder) { try UnusableFile("a.dcm", missingDecoder) }
    try inTemporaryDirectory { url in
      var table = try SquareTable(url, count: 12)
      try table.folder.write(PNGWriter.encode(speckles(40 * 40), width: 40, height: 40, as: .gray), to: "i7.png")
      table.rows[7].mask = ""
      let error = #expect(throws: DatasetError.self) { try table.prepare(skipping: true) }
      #expect(error?.problem.hasPrefix("images differ in size") == true)
    }
  }
}
