import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// A folder of small images, for which each test writes a table.
private struct TableFolder {
  let url: URL

  init(_ url: URL) throws {
    self.url = url
    for number in 0..<6 {
      let values = (0..<32 * 32).map { UInt8(($0 * 7 + number * 13) % 251) }
      try NumPyWriter.npy(shape: [32, 32], uint8: values).write(to: file("i\(number).npy"))
      try NumPyWriter.npy(shape: [32, 32], uint8: values.map { $0 > 125 ? 1 : 0 }).write(to: file("m\(number).npy"))
    }
  }

  func file(_ name: String) -> URL {
    url.appendingPathComponent(name)
  }

  /// The error of preparing this table, without the folder.
  func message(_ table: String, _ yaml: String = "") -> String? {
    let text = "table: images.csv\n\(yaml)"
    return DatasetsTests.message {
      try Data(table.utf8).write(to: file("images.csv"))
      _ = try settings(text, in: url).prepare(seed: 1)
    }?
    .replacingOccurrences(of: url.standardizedFileURL.path + "/", with: "")
  }
}

@Suite struct TableErrorTests {
  private static let header = "image,label,mask\n"

  private static let good =
    header + (0..<6).map { "i\($0).npy,\($0 % 2 == 0 ? "a" : "b"),m\($0).npy" }.joined(separator: "\n") + "\n"

  private func inFolder(_ body: (TableFolder) throws -> Void) throws {
    try inTemporaryDirectory { try body(TableFolder($0)) }
  }

  /// The valid table with a text replaced.
  private func changed(_ text: String, to other: String) -> String {
    Self.good.replacingOccurrences(of: text, with: other)
  }

  @Test func `valid table is accepted`() throws {
    try inFolder { folder in
      #expect(folder.message(Self.good) == nil)
      #expect(folder.message(changed("i0.npy", to: "./i0.npy")) == nil)
    }
  }

  @Test func `invalid tables are rejected`() throws {
    try inFolder { folder in
      let cases = [
        ("", "images.csv: expected a header row and data, found an empty file"),
        (Self.header, "images.csv: the table has no rows"),
        (
          "image,mask\na,b\n",
          "images.csv: missing column `label`; the table has `image`, `mask`. Use these names in its header, or in a "
            + "study file set `columns: {label: NAME}`, or `labels: [NAME, ...]` if each label has a column"
        ),
        (
          "picture,label\na,b\n",
          "images.csv: missing column `image`; the table has `picture`, `label`. Use these names in its header, or in "
            + "a study file set `columns: {image: NAME}`"
        ),
        (Self.header + "a,b\n", "images.csv line 2: expected 3 cells, as in line 1, found 2"),
        (
          Self.header + "\"i0.npy,a,\n",
          """
          images.csv line 2: expected a closing quotation mark for the cell that begins here, found the end of the file
          """
        ),
      ]
      for (table, expected) in cases {
        #expect(folder.message(table) == expected)
      }
      try Data([0x69, 0x0A, 0x81]).write(to: folder.file("images.csv"))
      #expect(
        DatasetsTests.message { _ = try settings("table: images.csv", in: folder.url).prepare(seed: 1) }?
          .contains("images.csv line 2: expected UTF-8 text, found other bytes") == true)
    }
  }

  @Test func `incomplete rows are rejected`() throws {
    try inFolder { folder in
      let cases = [
        (
          changed("m1.npy", to: "m1.jpg"),
          "images.csv line 3: column `mask`: file not found: `m1.jpg`"
        ),
        (
          changed("i1.npy", to: "i0.npy"),
          "images.csv line 3: `i0.npy` is already listed in line 2 with another `label`. "
            + "To train a binary classifier for each label, set `labels: all`"
        ),
        (
          changed("m1.npy", to: "i1.npy"),
          "images.csv line 3: column `mask`: expected a file other than the image, found `i1.npy`"
        ),
        (
          changed("i2.npy", to: "./i0.npy"),
          "images.csv line 4: `./i0.npy` is already listed in line 2 with another `mask`"
        ),
        (
          changed("i1.npy", to: "images.csv"),
          "images.csv line 3: column `image`: expected a \(ImageFileName.formats) file, found `images.csv`"
        ),
      ]
      for (table, expected) in cases {
        #expect(folder.message(table) == expected)
      }
    }
  }

  @Test func `paths outside the dataset's folder are rejected`() throws {
    try inFolder { outer in
      let inner = outer.file("inner")
      try FileManager.default.createDirectory(at: inner, withIntermediateDirectories: true)
      let folder = try TableFolder(inner)
      try FileManager.default.createSymbolicLink(at: folder.file("out.npy"), withDestinationURL: outer.file("i1.npy"))
      try FileManager.default.createSymbolicLink(at: folder.file("up"), withDestinationURL: outer.url)
      try FileManager.default.createSymbolicLink(at: folder.file("in.npy"), withDestinationURL: folder.file("i1.npy"))
      try FileManager.default.createDirectory(at: folder.file("d.npy"), withIntermediateDirectories: true)

      func errorMessage(_ path: String) -> String? {
        let prefix = "images.csv line 3: column `image`: "
        let message = folder.message(changed("i1.npy", to: path))
        return message?.hasPrefix(prefix) == true ? message.map { String($0.dropFirst(prefix.count)) } : message
      }

      let below = "expected a relative path inside the dataset's folder, without `..`, found "
      let advice = ". To allow it, set `root` to the folder where the table's paths begin"
      #expect(errorMessage("../i1.npy") == below + "`../i1.npy`" + advice)
      #expect(errorMessage("x/../i1.npy") == below + "`x/../i1.npy`" + advice)
      #expect(errorMessage(outer.file("i1.npy").path)?.hasPrefix(below + "`/") == true)
      #expect(errorMessage("out.npy") == "the link `out.npy` leads outside the dataset's folder" + advice)
      #expect(errorMessage("up/i1.npy") == "the link `up/i1.npy` leads outside the dataset's folder" + advice)
      #expect(errorMessage("d.npy") == "not a regular file: `d.npy`")
      #expect(errorMessage("in.npy") == nil)
      #expect(errorMessage(folder.file("i1.npy").path) == nil)
      // The neighbor's name begins with the folder's.
      let neighbor = outer.file("inner-secret")
      try FileManager.default.createDirectory(at: neighbor, withIntermediateDirectories: true)
      try FileManager.default.copyItem(at: folder.file("i1.npy"), to: neighbor.appendingPathComponent("i1.npy"))
      try FileManager.default.createSymbolicLink(at: folder.file("near"), withDestinationURL: neighbor)
      #expect(
        errorMessage("near/i1.npy") == "the link `near/i1.npy` leads outside the dataset's folder" + advice)
    }
  }

  @Test func `invalid splits are rejected`() throws {
    try inFolder { folder in
      func table(_ splits: [String], patients: [String]? = nil) -> String {
        "image,label,mask,split,patient\n"
          + splits.enumerated().map {
            "i\($0).npy,\($0 % 2 == 0 ? "a" : "b"),m\($0).npy,\($1),\(patients?[$0] ?? "")"
          }.joined(separator: "\n")
      }

      let good = ["train", "training", "val", "Validation", "test", "TEST"]
      #expect(folder.message(table(good)) == nil)
      #expect(
        folder.message(table(good), "split: {training: 0.7, validation: 0.2, test: 0.1}")
          == "images.csv: remove `split` from the study file: the dataset defines the splits")
      #expect(
        folder.message(table(["train", "train", "new", "val", "test", "test"]))
          == """
          images.csv line 4: column `split`: expected `training`, `validation` or `test`, or all of 0, 1 and 2, found \
          `new`
          """
      )
      #expect(
        folder.message(table(["train", "train", "", "val", "test", "test"]))
          == """
          images.csv line 4: column `split`: expected `training`, `validation` or `test`, or all of 0, 1 and 2, found \
          an empty cell
          """
      )
      #expect(
        folder.message(table(["train", "train", "val", "val", "train", "test"]))
          == "images.csv: no images of class `a` in test; every split needs every class")
      #expect(
        folder.message(table(good, patients: ["p", "q", "r", "s", "p", "t"]))
          == "images.csv: images of patient `p` are in several splits: training and test. "
          + "Keep each patient in one split, or describe the images without their splits: use `*` for their folders in "
          + "`images`, or rename the column")
      #expect(
        folder.message(Self.good, "split: {training: 0.7, validation: 0.3}")
          == "images.csv: missing `split.test`: the dataset does not define a test set")
    }
  }

  @Test func `missing classes are rejected`() throws {
    try inFolder { folder in
      #expect(
        folder.message(changed(",b,", to: ",a,")) == "images.csv: expected 2 to 1000 classes, found 1: `a`")
      #expect(
        folder.message(Self.good, "classes: [a, c]")
          == "images.csv: no images of class `c`; the dataset has `a`, `b`")
      #expect(
        folder.message(changed("i5.npy,b", to: "i5.npy,c"))
          == """
          images.csv: 2 classes have too few images: `b` (2) and `c` (1). At least 3 are needed, one each for \
          training, validation, test
          """
      )
    }
  }

  @Test(arguments: ["NaN", "n/a", "NULL", "<NA>", ""])
  func `images without a label are left out unless the study file lists it`(label: String) throws {
    try inFolder { folder in
      #expect(
        folder.message(changed("i5.npy,b", to: "i5.npy,\(label)"))
          == "images.csv: class `b` has too few images: 2. At least 3 are needed, "
          + "one each for training, validation, test"
      )
      guard !label.isEmpty else { return }
      #expect(folder.message(changed(",b,", to: ",\(label),"), "classes: [a, \"\(label)\"]") == nil)
    }
  }

  @Test func `labels that list several classes are rejected`() throws {
    try inFolder { folder in
      for list in ["a|b", "b | c", "a;b"] {
        let expected = """
          images.csv line 7: the label `\(list)` lists several classes. To train a binary classifier \
          for each label, set `labels: all`. To keep only images \
          with a single class, list the classes, such as `classes: [a, b]`
          """
        #expect(folder.message(changed("i5.npy,b", to: "i5.npy,\(list)")) == expected)
      }
      let named = Self.good + "i5.npy,a|b,m5.npy\n"
      #expect(
        folder.message(named.replacingOccurrences(of: "i5.npy,b,m5.npy\n", with: ""), "classes: [a, b]")?
          .contains("class `b` has too few images") == true)
      let names = Self.good.replacingOccurrences(of: ",b,", with: ",\"a, with b\",")
      #expect(folder.message(names) == nil)
    }
  }

  @Test func `invalid pixels and masks are rejected`() throws {
    try inFolder { folder in
      func errorMessage(image: [Float]? = nil, mask: [Float]? = nil, _ shape: [Int] = [32, 32]) -> String? {
        let failure = DatasetsTests.message {
          if let image { try NumPyWriter.npy(shape: shape, floats: image).write(to: folder.file("x.npy")) }
          if let mask { try NumPyWriter.npy(shape: shape, floats: mask).write(to: folder.file("y.npy")) }
        }
        #expect(failure == nil)
        let table = image == nil ? changed("m1.npy", to: "y.npy") : changed("i1.npy", to: "x.npy")
        return folder.message(table)
      }

      var pixels = [Float](repeating: 3, count: 32 * 32)
      pixels[70] = .nan
      #expect(
        errorMessage(image: pixels)
          == "images.csv line 3: expected finite intensities, found nan at row 2, column 6 (from 0)")
      pixels[70] = -.infinity
      #expect(
        errorMessage(image: pixels)
          == "images.csv line 3: expected finite intensities, found -inf at row 2, column 6 (from 0)")
      for (value, text) in [(Float(0.5), "0.5"), (256, "256.0"), (-1, "-1.0"), (.nan, "nan")] {
        pixels[70] = value
        let advice = value > 0 ? ". If the values are weights, set `soft_masks: true`" : ""
        #expect(
          errorMessage(mask: pixels)
            == "images.csv line 3: mask `y.npy`: expected mask values, integers from 0 to 255, found \(text) at row 2, "
            + "column 6 (from 0)\(advice)")
      }
      let small = [Float](repeating: 1, count: 31 * 32)
      #expect(
        errorMessage(mask: small, [31, 32])
          == "images.csv line 3: mask `y.npy`: expected a mask of the image's size, 32 x 32, found 31 x 32")
      #expect(
        errorMessage(mask: small, [31, 32, 1])
          == "images.csv line 3: mask `y.npy`: expected a numeric array, rows x columns, found the shape (31, 32, 1)")
      #expect(
        errorMessage(image: small, [992])
          == """
          images.csv line 3: expected a numeric array, rows x columns or rows x columns x 1 or 3, in `x.npy`, found \
          the shape (992)
          """)
      #expect(
        folder.message(
          changed("m1.npy", to: "").replacingOccurrences(of: ",m", with: ",").replacingOccurrences(
            of: ",\\d?(\\.npy)?\n", with: ",\n", options: .regularExpression)) == nil)
      #expect(
        folder.message(Self.good, "relevant: [7, 9]")
          == """
          images.csv: no mask has the values 7 and 9; masks contain 0 and 1. Change `relevant` in the study file, for \
          example to [1]
          """
      )
    }
  }

  @Test func `images of unsupported or different sizes are rejected`() throws {
    try inFolder { folder in
      try NumPyWriter.npy(shape: [40, 32], uint8: (0..<40 * 32).map { UInt8($0 % 256) }).write(to: folder.file("x.npy"))
      let mixed = changed("i1.npy", to: "x.npy").replacingOccurrences(of: "m1.npy", with: "")
      #expect(
        folder.message(mixed)
          == """
          images.csv line 3: images differ in size: 40 x 32 here, 32 x 32 in images.csv line 2. Set `size` to resize \
          them
          """
      )
      #expect(folder.message(mixed, "size: [32, 32]") == nil)
      #expect(folder.message(mixed, "crop: {size: [36, 36]}") == nil)
      for number in 0..<6 {
        try NumPyWriter.npy(shape: [20, 600], uint8: [UInt8](repeating: 9, count: 12_000))
          .write(to: folder.file("i\(number).npy"))
      }
      let table = Self.good.replacingOccurrences(of: "m\\d.npy", with: "", options: .regularExpression)
      #expect(
        folder.message(table)
          == "images.csv line 2: expected 28 to 2048 rows and columns, found 20 x 600. Set `size` to resize the images")
      try NumPyWriter.npy(shape: [1, 16_385], uint8: [UInt8](repeating: 9, count: 16_385)).write(
        to: folder.file("i0.npy"))
      #expect(
        folder.message(table, "size: [32, 32]")
          == "images.csv line 2: expected 1 to 16384 rows and columns, found 1 x 16385")
    }
  }

  @Test func `files with other contents than their extension are rejected`() throws {
    try inFolder { folder in
      try Data("no image".utf8).write(to: folder.file("x.png"))
      try Data("no array".utf8).write(to: folder.file("x.npy"))
      try Data("no volume".utf8).write(to: folder.file("x.nii"))
      try Data("no volume".utf8).write(to: folder.file("x.nii.gz"))
      for name in ["x.png", "x.npy", "x.nii", "x.nii.gz"] {
        let table = changed("i1.npy,b,m1.npy", to: "\(name),b,")
        #expect(folder.message(table)?.hasPrefix("images.csv line 3: \(name): ") == true, "\(name)")
        guard !name.contains("nii") else { continue }
        let masks = changed("m1.npy", to: name)
        #expect(folder.message(masks)?.hasPrefix("images.csv line 3: mask `\(name)`: \(name): ") == true, "\(name)")
      }
      #expect(
        folder.message(changed("m1.npy", to: "x.nii"))
          == "images.csv line 3: column `mask`: expected an image file as its mask, found `x.nii`")
    }
  }
}
