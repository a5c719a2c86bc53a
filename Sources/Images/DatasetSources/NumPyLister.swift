import Foundation
import Images

/// Builds the manifest entries of NumPy arrays of images, masks, classes, patients, splits and subgroup labels.
enum NumPyLister {
  /// Lists the images of an archive, which can have `train_images`, `val_images` and `test_images` instead of `images`.
  static func entries(archive path: String, names: ArrayLocations) throws -> [ManifestEntry] {
    let archive = try withErrorLocation(path) { try NumPyArchive(contentsOf: URL(fileURLWithPath: path)) }

    func array(_ name: String) throws -> NumPyArray {
      guard archive.names.contains(name) else {
        let list = archive.names.quotedList()
        throw DatasetError(path, "no array \(quoted(name)); the archive contains \(list.isEmpty ? "none" : list)")
      }
      return try withErrorLocation("\(path): \(name)") { try archive.array(name) }
    }

    func entriesOfArrays(prefix: String) throws -> [ManifestEntry] {
      var resolved = names
      resolved.images = names.images ?? prefix + "images"
      resolved.labels = names.labels ?? prefix + "labels"
      resolved.masks = names.masks ?? archive.names.first { $0 == prefix + "masks" }
      resolved.patients = names.patients ?? archive.names.first { $0 == prefix + "patients" }
      resolved.split = names.split ?? archive.names.first { $0 == "split" }
      resolved.groups = names.groups ?? archive.names.first { $0 == prefix + "groups" }
      return try Self.entries(of: resolved, namePrefix: resolved.images ?? "", load: array)
    }

    // Each split can have its own arrays, as in MedMNIST (Yang et al., 2023).
    let hasArraysPerSplit = archive.names.contains("train_images") && !archive.names.contains("images")
    guard hasArraysPerSplit, names == ArrayLocations() else { return try entriesOfArrays(prefix: "") }
    let splitsByPrefix = [("train_", DatasetSplit.training), ("val_", .validation), ("test_", .test)]
    return try splitsByPrefix.flatMap { prefix, split -> [ManifestEntry] in
      guard archive.names.contains(prefix + "images") else { return [] }
      var entries = try entriesOfArrays(prefix: prefix)
      entries.set(\.split, to: split)
      return entries
    }
  }

  /// Lists the images of separate `.npy` files, whose paths are in `files`.
  static func entries(files: ArrayLocations) throws -> [ManifestEntry] {
    try Self.entries(of: files, namePrefix: URL(fileURLWithPath: files.images ?? "").lastPathComponent) { path in
      try withErrorLocation(path) { try NumPyArray(contentsOf: URL(fileURLWithPath: path)) }
    }
  }

  /// - Parameter namePrefix: the text before the index in each image's name, such as `images` in `images[5]`.
  private static func entries(
    of names: ArrayLocations, namePrefix: String, load array: (String) throws -> NumPyArray
  ) throws -> [ManifestEntry] {
    guard let imageValues = try names.images.map(array), let labelValues = try names.labels.map(array) else {
      throw DatasetError("npy", "missing file of images or labels")
    }
    let images = try ImageArray(imageValues, location: imageValues.file, allowsColor: true)
    let masks = try names.masks.map(array).map { try ImageArray($0, location: $0.file, allowsColor: false) }
    if let masks, masks.count != images.count || masks.size != images.size {
      let shapes = [images, masks].map { ImageArray.description(of: [$0.count, $0.size.rows, $0.size.columns]) }
      throw DatasetError(masks.location, expected: "masks of the images' shape \(shapes[0])", found: shapes[1])
    }
    let labels = try strings(labelValues, count: images.count)
    let patients = try names.patients.map { try strings(array($0), count: images.count) }
    let splits = try names.split.map { try self.splits(array($0), count: images.count) }
    let groups = try names.groups.map { try strings(array($0), count: images.count) }
    return try (0..<images.count).map { index in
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
      let shape = ImageArray.description(of: array.shape)
      throw DatasetError(array.file, expected: "\(count) entries, one per image", found: "the shape \(shape)")
    }
    if array.isString {
      return try withErrorLocation(array.file) { try array.strings() }.map(trimmed)
    }
    return try withErrorLocation(array.file) { try array.numbers() }.enumerated().map { index, number in
      // From 2^53 on, different integers are read as the same Double.
      guard number == number.rounded(), abs(number) < 0x1p53 else {
        let expected = abs(number) >= 0x1p53 ? "a string or an integer below 2^53" : "a string or an integer"
        throw DatasetError("\(array.file)[\(index)]", expected: expected, found: "\(number)")
      }
      return "\(Int(number))"
    }
  }
}
