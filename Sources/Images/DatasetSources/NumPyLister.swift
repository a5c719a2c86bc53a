import Documents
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
    guard hasArraysPerSplit, [names.images, names.labels].allSatisfy({ $0 == nil }) else {
      return try entriesOfArrays(prefix: "")
    }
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
    let several = try names.labelPolicy.map { try Self.labels(labelValues, count: images.count, policy: $0) }
    if several == nil, labelValues.shape.count == 2, labelValues.shape[1] > 1 {
      throw DatasetError(labelValues.file, "each image has \(labelValues.shape[1]) labels. \(MultiLabel.advice)")
    }
    let labels = try several?.map { _ in "" } ?? strings(labelValues, count: images.count)
    let patients = try names.patients.map { try strings(array($0), count: images.count) }
    let splits = try names.split.map { try self.splits(array($0), count: images.count) }
    let groups = try names.groups.map { try strings(array($0), count: images.count) }
    return try (0..<images.count).map { index in
      guard several != nil || ClassName.isValid(labels[index]) else {
        throw DatasetError(
          "\(labelValues.file)[\(index)]", expected: ClassName.requirement, found: quoted(labels[index]))
      }
      let name = "\(namePrefix)[\(index)]"
      return ManifestEntry(
        pixels: .arrayEntry(images, index: index), mask: masks.map { .pixels(.arrayEntry($0, index: index)) },
        label: labels[index], labels: several?[index] ?? ImageLabels(),
        patient: patients.map { .named($0[index]) } ?? .unknown(file: name),
        split: splits?[index], group: groups?[index], location: "\(images.location)[\(index)]", name: name,
        path: name)
    }
  }

  /// Reads an array of the shape (images, labels). Labels are named by the numbers of their columns, from 0.
  private static func labels(_ array: NumPyArray, count: Int, policy: LabelPolicy) throws -> [ImageLabels] {
    guard !array.isString, array.shape.count == 2, array.shape[0] == count else {
      throw DatasetError(array.file, expected: "\(count) rows with a number per label", found: array.shapeDescription)
    }
    let names = (0..<array.shape[1]).map { policy.label(named: "\($0)") }
    let numbers = try withErrorLocation(array.file) { try array.numbers() }
    let meanings = Dictionary(uniqueKeysWithValues: Set(numbers.map { "\($0)" }).map { ($0, policy.value(of: $0)) })
    return try (0..<count).map { row in
      let values = try numbers[row * names.count..<(row + 1) * names.count].map { number in
        guard case let value?? = meanings["\(number)"] else {
          throw DatasetError("\(array.file)[\(row)]", "\(number) has no meaning. Give it one in `label_values`")
        }
        return value
      }
      return ImageLabels(Dictionary(zip(names, values), uniquingKeysWith: max))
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
