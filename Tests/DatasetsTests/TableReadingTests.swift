import Datasets
import Foundation
import Images
import Testing

/// Tables as people and their programs write them.
@Suite struct TableReadingTests {
  private static let names = (0..<6).map { "i\($0).png" }

  /// A folder with six images of two classes.
  private func inFolder(_ paths: [String] = names, _ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { try body(ImageFolder($0, paths)) }
  }

  /// A table with an image per line and alternating labels.
  private func table(_ header: String, _ images: [String] = names, separator: String = ",") -> String {
    header + "\n" + images.enumerated().map { "\($1)\(separator)\($0 % 2 == 0 ? "a" : "b")\n" }.joined()
  }

  @Test(arguments: [
    ("image,label", ","), ("Image;Label", ";"), (" image , label ", " , "), ("\"image\", \"label\"", ", "),
    ("IMAGE\tLABEL", "\t"),
    ("image label", "   "), ("\u{FEFF}image,label", ","),
  ])
  func `delimiters, spaces and capitals do not matter`(header: String, separator: String) throws {
    try inFolder { folder in
      try folder.write(table(header, separator: separator), to: "images.csv")
      let labels = try folder.prepare("table: images.csv").labels
      #expect(labels == Dictionary(uniqueKeysWithValues: Self.names.enumerated().map { ($1, $0 % 2 == 0 ? "a" : "b") }))
    }
  }

  @Test func `names and empty rows of spreadsheet programs are read`() throws {
    try inFolder(["M\u{FC}ller 0.png"] + Self.names.dropFirst()) { folder in
      let text = table("image;label", ["M\u{FC}ller 0.png"] + Self.names.dropFirst(), separator: ";") + ";\r\n;\r\n"
      try folder.write(Data(text.unicodeScalars.map { UInt8($0.value) }), to: "images.csv")
      #expect(folder.message("table: images.csv")?.contains("set its `encoding`") == true)
      #expect(folder.message("table: images.csv\nencoding: klingon")?.contains("unknown `encoding` `klingon`") == true)
      #expect(try folder.prepare("table: images.csv\nencoding: cp1252").labels["M\u{FC}ller 0.png"] == "a")
    }
  }

  @Test func `files are found by other forms of their names`() throws {
    // Decomposed, as macOS writes names; another case of the extension; in a folder.
    let files = ["Mu\u{308}ller 1.png", "b.PNG", "part_1/c.jpg", "part_2/x/d.png", "e.png", "f.png"]
    try inFolder(files) { folder in
      try folder.write(
        table("image,label", ["M\u{FC}ller 1.png", "b.png", "c", "x\\d.png", "./e.png", "f"]), to: "images.csv")
      #expect(
        Set(try folder.prepare("table: images.csv").labels.keys) == [
          "M\u{FC}ller 1.png", "b.PNG", "part_1/c.jpg", "part_2/x/d.png", "./e.png", "f.png",
        ])
      try folder.write(speckles(32 * 32), to: "part_3/c.png")
      #expect(
        folder.message("table: images.csv")
          == """
          images.csv line 4: column `image`: 2 files match `c`, such as `part_1/c.jpg` and `part_3/c.png`. Set \
          `data.root` (or `external.root`) to the folder with the right files
          """)
      try folder.write(table("image,label", ["g.png"]), to: "images.csv")
      #expect(folder.message("table: images.csv") == "images.csv line 2: column `image`: file not found: `g.png`")
    }
  }

  @Test func `paths of Windows and a stated UTF-16 without a byte order mark are read`() throws {
    try inFolder(["x/a/0.png", "x/b/0.png", "1.png", "2.png", "3.png", "4.png"]) { folder in
      let paths = ["a\\0.png", "b\\0.png", "b\\1.png", "2.png", "3.png", "4.png"].map { #"C:\data\"# + $0 }
      let text = table("image,label", paths)
      for (name, bytes) in [("LE", text.utf16.map(\.littleEndian)), ("BE", text.utf16.map(\.bigEndian))] {
        try folder.write(bytes.withUnsafeBytes { Data($0) }, to: "images.csv")
        #expect(folder.message("table: images.csv")?.contains("line 1: expected UTF-8 text") == true)
        let names = try folder.prepare("table: images.csv\nencoding: utf-16\(name)").labels.keys
        #expect(Set(names).isSuperset(of: ["x/a/0.png", "x/b/0.png", "1.png"]))
      }
    }
  }

  @Test func `root allows absolute paths and links`() throws {
    try inTemporaryDirectory { outer in
      let elsewhere = try ImageFolder(outer.appending(path: "elsewhere"), ["i5.png"])
      let data = try ImageFolder(outer.appending(path: "data"), Array(Self.names.prefix(5)))
      try data.link("i5.png", to: elsewhere.url.appending(path: "i5.png"))
      let study = try ImageFolder(outer.appending(path: "study"), [])
      let first = data.url.appending(path: "i0.png").path
      try study.write(table("image,label", [first] + Self.names.dropFirst()), to: "images.csv")
      #expect(
        study.message("table: images.csv")?.contains("set `root` to the folder where the table's paths begin") == true)
      let prepared = try study.prepare("table: images.csv\nroot: ../data")
      #expect(Set(prepared.labels.keys) == Set(Self.names))
      // The data folder is only read.
      #expect(try FileManager.default.contentsOfDirectory(atPath: data.url.path).sorted() == Self.names)
    }
  }

  @Test func `paths of another computer are found by their last folders`() throws {
    let files = ["train/a/0.png", "train/b/0.png", "test/a/0.png", "test/b/0.png", "test/a/1.png", "test/b/2.png"]
    try inFolder(files) { folder in
      let absolute = files.prefix(4).map { "/kaggle/input/cats/\($0)" } + ["/kaggle/working/1.png", "/2.png"]
      // CheXpert's tables repeat the name of their folder.
      for images in [absolute, files.prefix(4).map { "cats-v1.0/\($0)" } + ["1.png", "2.png"]] {
        try folder.write(table("image,label", images), to: "images.csv")
        let labels = try folder.prepare("table: images.csv").labels
        #expect(labels == Dictionary(uniqueKeysWithValues: files.enumerated().map { ($1, $0 % 2 == 0 ? "a" : "b") }))
      }
      try folder.write(table("image,label", absolute + ["/kaggle/input/cats/test/a/3.png"]), to: "images.csv")
      #expect(try folder.prepare("table: images.csv").hasWarning("`/kaggle/input/cats/test/a/3.png` in line 8"))
    }
  }

  @Test func `columns can have any name`() throws {
    try inFolder { folder in
      try folder.write(
        table("file,kind,group,image", separator: ",").replacing("a\n", with: "a,left,1\n").replacing(
          "b\n", with: "b,right,1\n"),
        to: "images.csv")
      let prepared = try folder.prepare("table: images.csv\ncolumns: {image: File, label: 2}")
      #expect(prepared.training.format.classes == ["a", "b"])
      #expect(prepared.training.format.groups == ["left", "right"])
      #expect(
        folder.message("table: images.csv\ncolumns: {image: files, label: kind}")
          == "images.csv: no column `files`, which is specified in `columns`; "
          + "the table has `file`, `kind`, `group`, `image`"
      )
      for number in [Int.min, 0, 5] {
        let message = folder.message("table: images.csv\ncolumns: {image: \(number), label: kind}")
        #expect(message?.hasPrefix("images.csv: no column `\(number)`") == true)
      }
    }
  }

  @Test func `object can be marked by a box`() throws {
    try inFolder { folder in
      let text = table("image,label,box", separator: ",").replacing("a\n", with: "a,4 8 12 10\n").replacing(
        "b\n", with: "b,\n")
      try folder.write(text, to: "images.csv")
      let images = try folder.prepare("table: images.csv").byName
      #expect(images["i0.png"]?.mask?.count { $0 != 0 } == 16)
      #expect(images["i1.png"]?.mask == nil)
      try folder.write(text.replacing("4 8 12 10", with: "4 8 2 10"), to: "images.csv")
      #expect(
        folder.message("table: images.csv")
          == """
          images.csv line 2: column `box`: expected left, top, right and bottom in pixels, such as `10 20 110 80`, \
          found `4 8 2 10`
          """
      )
    }
  }

  /// Images of both classes in each of the splits, in this order.
  private func prepare(splits: [String], _ yaml: String = "") throws -> PreparedDataset {
    var prepared: PreparedDataset?
    let names = (0..<2 * splits.count).map { "i\($0).png" }
    try inFolder(names) { folder in
      let rows = names.enumerated().map { "\($1),\($0 % 2 == 0 ? "a" : "b"),\(splits[$0 / 2])\n" }
      try folder.write("image,label,split\n" + rows.joined(), to: "images.csv")
      prepared = try folder.prepare("table: images.csv\n\(yaml)")
    }
    return try #require(prepared)
  }

  @Test func `numbers and short names of splits are read`() throws {
    for splits in [
      ["0", "1", "2"], ["0.0", "1.0", "2.0"], ["train", "valid", "test"], ["Training", "validation", "testing"],
    ] {
      let names = try prepare(splits: splits).names
      #expect(
        names == [.training: ["i0.png", "i1.png"], .validation: ["i2.png", "i3.png"], .test: ["i4.png", "i5.png"]])
    }
    // These could also mean that an image is for training or not.
    #expect(
      message { _ = try prepare(splits: ["0", "1", "1"]) }?.hasSuffix(
        "column `split`: expected `training`, `validation` or `test`, or all of 0, 1 and 2, found `0`") == true)
  }

  @Test func `missing splits are taken from others`() throws {
    let withoutValidation = try prepare(splits: ["train", "train", "train", "test"])
    #expect(withoutValidation.names[.test] == ["i6.png", "i7.png"])
    #expect(withoutValidation.names[.validation]?.count == 2)
    #expect(
      withoutValidation.summary.warnings.map(\.text).contains(
        "The dataset has no validation images: they are taken from the training images."))
    let withoutTest = try prepare(splits: ["train", "val", "val", "val"])
    #expect(withoutTest.names[.training] == ["i0.png", "i1.png"])
    #expect([DatasetSplit.test, .validation].flatMap { withoutTest.names[$0] ?? [] }.count == 6)
    #expect(try prepare(splits: ["train", "train", "train"]).names.values.allSatisfy { $0.count == 2 })
  }

  @Test func `probabilities with a decimal comma are compared with the threshold`() throws {
    try inFolder { folder in
      let rows = Self.names.enumerated().map { "\($1);0,\($0 + 2)\n" }
      try folder.write("image;label\n" + rows.joined(), to: "images.csv")
      let labels = try folder.prepare("table: images.csv\nlabel_threshold: 0.5").labels
      #expect(labels["i2.png"] == "below 0.5" && labels["i3.png"] == "from 0.5")
      try folder.write("image;label\n" + rows.joined().replacing("0,4", with: "high"), to: "images.csv")
      #expect(
        folder.message("table: images.csv\nlabel_threshold: 0.5")
          == "images.csv line 4: column `label`: expected a number, as `label_threshold` is set, found `high`")
    }
  }

  @Test func `threshold leaves out a folder whose name is a missing value`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<12).map { "\($0 % 2)/\($0).png" } + ["NA/12.png"])
      let prepared = try folder.prepare("images: \"{label}/*\"\nlabel_threshold: 0.5")
      #expect(prepared.hasWarning("Left out 1 image without a label, such as `NA/12.png`."))
    }
  }

  @Test func `threshold leaves out missing labels`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<13).map { "\($0).png" })
      let rows = (0..<12).map { "\($0).png,\($0 % 2)\n" }
      try folder.write("image,label\n12.png,NA\n" + rows.joined(), to: "images.csv")
      let prepared = try folder.prepare("table: images.csv\nlabel_threshold: 0.5")
      #expect(prepared.hasWarning("Left out 1 image without a label, such as `12.png`."))
    }
  }
}
