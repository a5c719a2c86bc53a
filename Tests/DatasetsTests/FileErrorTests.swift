import Datasets
import Foundation
import Images
import Randomness
import StudyTestKit
import Testing

@Suite struct ArrayErrorTests {
  /// The error of preparing arrays of six images of two classes after changes, without the folder.
  private func errorMessage(_ changes: [String: Data?], _ yaml: String = "") throws -> String? {
    var result: String?
    try inTemporaryDirectory { folder in
      let values = speckles(6 * 32 * 33)
      var arrays: [String: Data] = [
        "images": NumPyWriter.npy(shape: [6, 32, 33], uint8: values),
        "masks": NumPyWriter.npy(shape: [6, 32, 33], uint8: values.map { $0 > 200 ? 1 : 0 }),
        "labels": NumPyWriter.npy(shape: [6], int64: [0, 1, 0, 1, 0, 1]),
      ]
      for (name, data) in changes {
        arrays[name] = data
      }
      for (name, data) in arrays {
        try data.write(to: folder.appendingPathComponent("\(name).npy"))
      }
      let files = arrays.keys.sorted().map { "\($0): \($0).npy" }.joined(separator: ", ")
      result = message { _ = try settings("npy: {\(files)}\n\(yaml)", in: folder).prepare(seed: 1) }?
        .replacingOccurrences(of: folder.standardizedFileURL.path + "/", with: "")
    }
    return result
  }

  private func numbers(_ shape: [Int], _ value: Float = 1) -> Data {
    NumPyWriter.npy(shape: shape, floats: [Float](repeating: value, count: shape.reduce(1, *)))
  }

  @Test func `valid arrays are accepted`() throws {
    #expect(try errorMessage([:]) == nil)
    #expect(try errorMessage(["labels": numbers([6, 1])]) == "images.npy: expected 2 to 1000 classes, found 1: `1`")
  }

  @Test func `arrays of wrong shapes are rejected`() throws {
    let shapes =
      "images.npy: expected a numeric array, images x rows x columns or images x rows x columns x 1 or 3, "
      + "found the shape "
    #expect(try errorMessage(["images": numbers([32, 33])]) == shapes + "(32, 33)")
    #expect(try errorMessage(["images": numbers([6, 32, 33, 5])]) == shapes + "(6, 32, 33, 5)")
    #expect(try errorMessage(["images": numbers([0, 32, 33])]) == shapes + "(0, 32, 33)")
    #expect(
      try errorMessage(["images": numbers([6, 0, 33])])
        == "images.npy: expected 1 to 16384 rows and columns, found the shape (6, 0, 33)")
    #expect(
      try errorMessage(["masks": numbers([6, 33, 32])])
        == "masks.npy: expected masks of the images' shape (6, 32, 33), found (6, 33, 32)")
    #expect(
      try errorMessage(["masks": numbers([5, 32, 33])])
        == "masks.npy: expected masks of the images' shape (6, 32, 33), found (5, 32, 33)")
    #expect(
      try errorMessage(["masks": numbers([6, 32, 33, 3])])
        == "masks.npy: expected a numeric array, images x rows x columns, found the shape (6, 32, 33, 3)")
    #expect(
      try errorMessage(["labels": numbers([5])]) == "labels.npy: expected 6 entries, one per image, found the shape (5)"
    )
    #expect(
      try errorMessage(["patients": numbers([7])])
        == "patients.npy: expected 6 entries, one per image, found the shape (7)")
    #expect(
      try errorMessage(["split": numbers([6])])
        == "split.npy[0]: expected `training`, `validation` or `test`, or all of 0, 1 and 2, found `1`")
  }

  @Test func `invalid numbers are rejected`() throws {
    #expect(
      try errorMessage(["labels": numbers([6], 0.5)]) == "labels.npy[0]: expected a string or an integer, found 0.5")
    #expect(
      try errorMessage(["labels": numbers([6], .nan)]) == "labels.npy[0]: expected a string or an integer, found nan")
    #expect(
      try errorMessage(["labels": numbers([6], 0x1p53)])?.hasPrefix(
        "labels.npy[0]: expected a string or an integer below 2^53, found ")
        == true)
    #expect(
      try errorMessage(["images": numbers([6, 32, 33], .infinity)])
        == "images.npy[0]: expected finite intensities, found inf at row 0, column 0 (from 0)")
    #expect(
      try errorMessage(["masks": numbers([6, 32, 33], 300)])
        == "masks.npy[0]: expected mask values, integers from 0 to 255, found 300.0 at row 0, column 0 (from 0)"
        + ". If the values are weights, set `soft_masks: true`")
    #expect(
      try errorMessage(["masks": numbers([6, 32, 33], 0)])
        == "images.npy: all masks are empty: no pixel has a value other than 0")
  }

  @Test func `too few patients are rejected`() throws {
    #expect(
      try errorMessage(["patients": NumPyWriter.npy(shape: [6], int64: [1, 1, 1, 2, 2, 2])])
        == """
        images.npy: 2 classes have too few patients: `0` (2) and `1` (2). At least 3 are needed, one each for \
        training, validation, test
        """
    )
    // Three patients of both classes suffice.
    #expect(
      try errorMessage(["patients": NumPyWriter.npy(shape: [6], int64: [1, 1, 2, 2, 3, 3])]) == nil)
  }

  @Test func `invalid archives are rejected`() throws {
    func errorMessage(_ yaml: String) throws -> String? {
      let golden = try Golden.url("").standardizedFileURL.path + "/"
      return message { _ = try settings(yaml).prepare(seed: 1) }?.replacingOccurrences(of: golden, with: "")
    }

    #expect(
      try errorMessage("npz: arrays/renamed.npz")
        == "arrays/renamed.npz: no array `images`; the archive contains `x`, `y`, `m`")
    #expect(
      try errorMessage("npz: arrays/renamed.npz\narrays: {images: x, labels: y, masks: q}")
        == "arrays/renamed.npz: no array `q`; the archive contains `x`, `y`, `m`")
    #expect(try errorMessage("npz: arrays/renamed.npz\narrays: {images: x, labels: y}") == nil)
    #expect(
      try errorMessage("npz: arrays/all.npz\nsplit: {training: 0.5, validation: 0.3, test: 0.2}")
        == "arrays/all.npz: remove `split` from the study file: the dataset defines the splits")
    #expect(
      try errorMessage("npz: arrays/all.npz\narrays: {labels: split}")
        == "arrays/all.npz: no images of classes `test` and `val` in training; "
        + "no images of classes `train` and `val` in test; every split needs every class")
    #expect(
      try errorMessage("npz: table/images.csv")?.hasPrefix("table/images.csv: ") == true)
    #expect(
      try errorMessage("npy: {images: arrays/all.npz, labels: arrays/all.npz}")?.hasPrefix("arrays/all.npz: ") == true)
  }
}

@Suite struct VolumeErrorTests {
  /// The error of preparing a copy of the ACDC folder after a change, without the folder.
  private func errorMessage(_ yaml: String = "", after change: (URL) throws -> Void) throws -> String? {
    var result: String?
    try withCopy(of: "acdc") { copy in
      try change(copy)
      let folder = copy.deletingLastPathComponent()
      result = message { _ = try settings("acdc: acdc\nsize: [32, 32]\n\(yaml)", in: folder).prepare(seed: 1) }?
        .replacingOccurrences(of: folder.standardizedFileURL.path + "/", with: "")
    }
    return result
  }

  /// The error of an `Info.cfg` with this text.
  private func errorMessage(info: String) throws -> String? {
    try errorMessage { try Data(info.utf8).write(to: $0.appendingPathComponent("patient002/Info.cfg")) }
  }

  private func move(_ from: String, _ to: String) -> (URL) throws -> Void {
    { folder in
      let target = folder.appendingPathComponent(to)
      try? FileManager.default.removeItem(at: target)
      try FileManager.default.copyItem(at: folder.appendingPathComponent(from), to: target)
    }
  }

  private func remove(_ names: String...) -> (URL) throws -> Void {
    { folder in
      for name in names {
        try FileManager.default.removeItem(at: folder.appendingPathComponent(name))
      }
    }
  }

  @Test func `invalid Info.cfg files are rejected`() throws {
    let path = "acdc/patient002/Info.cfg"
    #expect(try errorMessage(info: "ED: 1\nES: 9\nGroup: DCM\n") == nil)
    #expect(try errorMessage(info: "ED: 1\r\nES: 9\r\nGroup: DCM\r\n") == nil)
    // Each class has only three patients, of whom these errors leave one out.
    let tooFew = "has too few patients: 2"
    #expect(try errorMessage(info: "ED: 1\nES: 9\n")?.contains(tooFew) == true)
    #expect(
      try errorMessage(info: "ED: 1\nES: 9\nGroup: XYZ\n")
        == "\(path) line 3: expected one of the groups NOR, MINF, DCM, HCM, RV, found `XYZ`")
    #expect(try errorMessage(info: "Group: DCM\nED: 1\n") == "\(path): missing line `ES: FRAME`")
    #expect(
      try errorMessage(info: "Group: DCM\nED: first\nES: 9\n")
        == "\(path) line 2: expected a frame number from 1 to 9999, found `first`")
    #expect(
      try errorMessage(info: "Group: DCM\nED: 99999999999999999999\nES: 9\n")
        == "\(path) line 2: expected a frame number from 1 to 9999, found `99999999999999999999`")
    #expect(try errorMessage(info: "Group: DCM\nGroup: DCM\n") == "\(path) line 2: duplicate field `Group`")
    #expect(try errorMessage(info: "Group: DCM\nED: 2\nES: 3\n")?.contains(tooFew) == true)
    #expect(
      try errorMessage(after: remove("patient002/Info.cfg"))?.contains(tooFew) == true)
    #expect(
      try errorMessage { try Data([0x47, 0x0A, 0xFF]).write(to: $0.appendingPathComponent("patient002/Info.cfg")) }
        == "\(path) line 2: expected UTF-8 text, found other bytes; save the file as UTF-8")
    #expect(
      try errorMessage { folder in
        for number in 1...15 {
          try FileManager.default.removeItem(at: folder.appendingPathComponent(String(format: "patient%03d", number)))
        }
      }
        == """
        acdc: no patients found; expected patient001/Info.cfg, patient002/Info.cfg, ..., here or in training/ and \
        testing/
        """
    )
  }

  @Test func `folder of test patients that cannot be read is an error`() throws {
    let problem = try errorMessage { folder in
      try FileManager.default.createSymbolicLink(atPath: folder.path + "/testing", withDestinationPath: "/nowhere")
    }
    #expect(problem == "acdc: the link `testing` leads to `/nowhere`, which does not exist")
  }

  @Test func `invalid volumes are rejected`() throws {
    let frame = "patient001/patient001_frame01"
    let path = "acdc/\(frame).nii.gz"
    let truncated = try errorMessage { folder in
      let file = folder.appendingPathComponent("\(frame).nii.gz")
      try Data(contentsOf: file).prefix(300).write(to: file)
    }
    #expect(truncated?.hasPrefix("\(path): ") == true)
    #expect(truncated?.contains("\n") == false)
    #expect(
      try errorMessage(after: move("\(frame).nii.gz", "\(frame)_gt.nii.gz"))?.hasPrefix(
        "\(path): mask `patient001_frame01_gt.nii.gz`: slice 0: expected mask values, integers from 0 to 255, found ")
        == true)
    #expect(try errorMessage(after: remove("\(frame)_gt.nii.gz")) == nil)
    #expect(
      try errorMessage("spacing: 100", after: { _ in })
        == "\(path): 20 pixels of 1.25 mm cannot be resampled to 100.0 mm: expected a result of 1 to 16384 pixels")
  }

  @Test func `links to files outside the dataset's folder are rejected`() throws {
    let message = try errorMessage { folder in
      let outside = folder.deletingLastPathComponent().appendingPathComponent("elsewhere.nii.gz")
      let file = folder.appendingPathComponent("patient001/patient001_frame01.nii.gz")
      try FileManager.default.moveItem(at: file, to: outside)
      try FileManager.default.createSymbolicLink(at: file, withDestinationURL: outside)
    }
    #expect(
      message
        == "acdc/patient001/patient001_frame01.nii.gz: the link `patient001/patient001_frame01.nii.gz` "
        + "leads outside the dataset's folder")
  }

  @Test func `invalid slices in a table are rejected`() throws {
    func errorMessage(_ change: (String) -> String) throws -> String? {
      var result: String?
      try withCopy(of: "mixed") { copy in
        let file = copy.appendingPathComponent("images.csv")
        try Data(change(String(contentsOf: file, encoding: .utf8)).utf8).write(to: file)
        result = message { _ = try settings("table: images.csv\nsize: [32, 32]", in: copy).prepare(seed: 1) }?
          .replacingOccurrences(of: copy.standardizedFileURL.path + "/", with: "")
      }
      return result
    }

    func replacing(_ text: String, _ other: String) -> (String) -> String {
      { $0.replacingOccurrences(of: text, with: other) }
    }

    #expect(try errorMessage { $0 } == nil)
    #expect(
      try errorMessage(replacing("volume-mask.nii,2", "volume-mask.nii,3"))
        == "images.csv line 11: expected a slice from 0 to 2, found 3")
    #expect(
      try errorMessage(replacing("volume-mask.nii,2", "volume-mask.nii,-1"))
        == "images.csv line 11: column `slice`: expected a slice number from 0, found `-1`")
    let repeated = try errorMessage(replacing("volume-mask.nii,2", "volume-mask.nii,"))
    #expect(repeated?.hasSuffix("is already listed in line 11 with another `slice`") == true, "\(repeated ?? "")")
    #expect(
      try errorMessage(replacing("deep0-mask.png,", "deep0-mask.png,1"))
        == "images.csv line 2: the image is not a volume: remove 1 from the column `slice`, or state the patient whose "
        + "volume has this slice")
    #expect(
      try errorMessage(replacing("b,volume-mask.nii", "b,deep0-mask.png"))
        == "images.csv line 11: column `mask`: expected a volume as its mask, found `deep0-mask.png`")
  }
}
