import Foundation
import Images

/// NumPy arrays of images, masks, classes, patients, splits and groups.
enum NumPyLayout {
  /// Lists the images of an archive, which can have `train_images`, `val_images` and `test_images` instead of `images`.
  static func manifest(archive path: String, names: ArrayNames) throws -> DatasetManifest {
    let archive = try withErrorLocation(path) { try NumPyArchive(contentsOf: URL(fileURLWithPath: path)) }

    func array(_ name: String) throws -> NumPyArray {
      guard archive.names.contains(name) else {
        let names = archive.names.prefix(20).map(quoted).joined(separator: ", ")
        throw DatasetError(path, "no array \(quoted(name)); the archive contains \(names.isEmpty ? "none" : names)")
      }
      return try withErrorLocation("\(path): \(name)") { try archive.array(name) }
    }

    func existing(_ name: String) -> String? {
      archive.names.contains(name) ? name : nil
    }

    func manifest(prefix: String) throws -> DatasetManifest {
      var found = names
      found.masks = names.masks ?? existing(prefix + "masks")
      found.patients = names.patients ?? existing(prefix + "patients")
      found.split = names.split ?? existing("split")
      found.groups = names.groups ?? existing(prefix + "groups")
      let images = names.images ?? prefix + "images"
      return try self.manifest(
        images: array(images), labels: array(names.labels ?? prefix + "labels"), found, namePrefix: images, array)
    }

    guard names == ArrayNames(), !archive.names.contains("images"), archive.names.contains("train_images") else {
      return try manifest(prefix: "")
    }
    // Each split has its own arrays, as in MedMNIST (Yang et al., 2023).
    var combined = DatasetManifest(entries: [])
    for (prefix, split) in zip(["train_", "val_", "test_"], DatasetSplit.allCases)
    where archive.names.contains(prefix + "images") {
      var entries = try manifest(prefix: prefix).entries
      entries.set(\.split, to: split)
      combined.entries += entries
    }
    return combined
  }

  static func manifest(files: ArrayNames) throws -> DatasetManifest {
    func array(_ path: String) throws -> NumPyArray {
      try withErrorLocation(path) { try NumPyArray(contentsOf: URL(fileURLWithPath: path)) }
    }

    guard let images = files.images, let labels = files.labels else {
      throw DatasetError("npy", "missing file of images or labels")
    }
    return try manifest(
      images: array(images), labels: array(labels), files, namePrefix: URL(fileURLWithPath: images).lastPathComponent,
      array)
  }

  /// - Parameters:
  ///   - names: the names of the arrays that are not required.
  ///   - namePrefix: the first part of image names; the second is the index, as in `images[5]`.
  ///   - array: returns an array by its name.
  private static func manifest(
    images imageValues: NumPyArray, labels labelValues: NumPyArray, _ names: ArrayNames, namePrefix: String,
    _ array: (String) throws -> NumPyArray
  ) throws -> DatasetManifest {
    let images = try ImageArray(imageValues, location: imageValues.file, allowsColor: true)
    let masks = try names.masks.map(array).map { try ImageArray($0, location: $0.file, allowsColor: false) }

    func shape(_ array: ImageArray) -> String {
      ImageArray.description(of: [array.count, array.size.rows, array.size.columns])
    }

    if let masks, shape(masks) != shape(images) {
      throw DatasetError(masks.location, expected: "masks of the images' shape \(shape(images))", found: shape(masks))
    }
    let labels = try strings(labelValues, count: images.count)
    let patients = try names.patients.map { try strings(array($0), count: images.count) }
    let splits = try names.split.map { try self.splits(array($0), count: images.count) }
    let groups = try names.groups.map { try strings(array($0), count: images.count) }
    let entries = try (0..<images.count).map { index in
      guard ClassName.isValid(labels[index]) else {
        throw DatasetError(
          "\(labelValues.file)[\(index)]", expected: ClassName.requirement, found: quoted(labels[index]))
      }
      let name = "\(namePrefix)[\(index)]"
      return ManifestEntry(
        pixels: .arrayEntry(images, index: index), mask: masks.map { .pixels(.arrayEntry($0, index: index)) },
        label: labels[index], patient: patients.map { .named($0[index]) } ?? .unknown(file: name),
        split: splits?[index], group: groups?[index], location: "\(images.location)[\(index)]", name: name,
        path: name)
    }
    var manifest = DatasetManifest(entries: entries)
    manifest.unitePatients()
    return manifest
  }

  private static func splits(_ array: NumPyArray, count: Int) throws -> [DatasetSplit] {
    let names = try strings(array, count: count)
    let splits = DatasetSplit.splits(named: Set(names))
    return try names.enumerated().map { index, name in
      guard let split = splits[name] else {
        throw DatasetError("\(array.file)[\(index)]", expected: DatasetSplit.expectedNames, found: quoted(name))
      }
      return split
    }
  }

  private static func strings(_ array: NumPyArray, count: Int) throws -> [String] {
    guard array.shape == [count] || array.shape == [count, 1] else {
      throw DatasetError(
        array.file, expected: "\(count) entries, one per image",
        found: "the shape \(ImageArray.description(of: array.shape))")
    }
    if array.isString {
      return try withErrorLocation(array.file) { try array.strings() }.map { $0.trimmingCharacters(in: .whitespaces) }
    }
    return try withErrorLocation(array.file) { try array.numbers() }.enumerated().map { index, number in
      // Above 2^53, a Double cannot represent every integer.
      guard number == number.rounded(), abs(number) <= 0x1p53 else {
        throw DatasetError("\(array.file)[\(index)]", expected: "a string or an integer", found: "\(number)")
      }
      return "\(Int(number))"
    }
  }
}

extension NumPyArray {
  /// A description of the contents, for errors.
  package var contents: String { isString ? "strings" : "the shape \(ImageArray.description(of: shape))" }
}

/// An array of images or masks. A class, so that thousands of manifest entries share one array.
package final class ImageArray: Sendable, Hashable {
  package let array: NumPyArray

  /// The file, and the array in it, for errors.
  package let location: String

  package let count: Int
  package let channels: Int
  package let size: PixelSize

  package var isUInt8: Bool { array.isUInt8 }

  /// - Parameter allowsColor: whether three channels are valid, too.
  package init(_ array: NumPyArray, location: String, allowsColor: Bool) throws {
    let shape = array.shape
    let expected =
      "a numeric array, images x rows x columns" + (allowsColor ? " or images x rows x columns x 1 or 3" : "")
    let allowedChannels = allowsColor ? [1, 3] : [1]
    let isValid = shape.count == 3 || (shape.count == 4 && allowedChannels.contains(shape[3]))
    guard !array.isString, isValid, shape[0] >= 1 else {
      throw DatasetError(location, expected: expected, found: array.contents).caused(by: .unsupportedFile)
    }
    let sides = 1...PixelSize.maxSourceSide
    guard sides.contains(shape[1]), sides.contains(shape[2]) else {
      throw DatasetError(location, expected: "1 to \(PixelSize.maxSourceSide) rows and columns", found: array.contents)
        .caused(by: .unsupportedFile)
    }
    guard shape[0] <= DatasetManifest.maxImages else {
      throw DatasetError(location, expected: "at most \(DatasetManifest.maxImages) images", found: "\(shape[0])")
    }
    self.array = array
    self.location = location
    count = shape[0]
    channels = shape.count == 4 ? shape[3] : 1
    size = PixelSize(rows: shape[1], columns: shape[2])
  }

  package static func description(of shape: [Int]) -> String {
    "(" + shape.map(String.init).joined(separator: ", ") + ")"
  }

  /// The values of an entry, height x width x channels.
  package func values(at index: Int) throws -> [Float] {
    try withErrorLocation("\(location)[\(index)]") { try array.numbers(at: index) }
  }

  package static func == (first: ImageArray, second: ImageArray) -> Bool {
    first === second
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(ObjectIdentifier(self))
  }
}
