/// A path by which masks and annotations are matched with images: in lower case, without extension and common folders.
package struct ImagePath: Hashable {
  static let imageFolders: Set = ["images", "imgs", "jpegimages"]

  static let annotationFolders: Set = [
    "annotations", "labels", "mask", "masks", "segmentationclass", "segmentationobject",
  ]

  /// The folder names that matching ignores, since images and their annotations are often in folders such as
  /// `train/images` and `train/labels`.
  private static let ignoredFolders = imageFolders.union(annotationFolders).union([".", ".."])

  /// The file's name, then its folders, innermost first.
  fileprivate private(set) var components: [String]

  /// - Parameter path: absolute or relative, with slashes or backslashes.
  package init(_ path: String) {
    var components = path.lowercased().split { $0 == "/" || $0 == "\\" }.map(String.init)
    var name = components.popLast() ?? ""
    if let ending = AnnotationFiles.fileExtensions.first(where: name.hasSuffix) { name.removeLast(ending.count) }
    // Some tools keep an extension before their own, as in `1.jpg.json` and `1.webp.jpg`.
    for _ in 0..<2 {
      name = String(ImageFileName(name).stem)
    }
    self.components = [name] + components.reversed().filter { !Self.ignoredFolders.contains($0) }
  }

  var name: String { components[0] }

  func renamed(_ name: String) -> ImagePath {
    var path = self
    path.components[0] = name
    return path
  }

  /// The number of components of the shorter path if the longer path ends with the shorter path; `nil` otherwise.
  func agreement(with other: ImagePath) -> Int? {
    let count = min(components.count, other.components.count)
    return components.prefix(count) == other.components.prefix(count) ? count : nil
  }
}

/// Finds the images of a dataset to which masks or annotations belong.
struct ImageMatcher {
  /// An image file, a volume or an entry of an array.
  struct Image {
    var path: ImagePath
    var name: String

    /// Indices in the manifest's entries. A volume can have an entry per slice.
    var entryIndices: [Int]
  }

  let images: [Image]
  private let indicesByName: [String: [Int]]

  init(_ entries: [ManifestEntry]) {
    let groups = Dictionary(grouping: entries.indices) { entries[$0].pixels }.values.sorted { $0[0] < $1[0] }
    let images = groups.map { indices -> Image in
      let entry = entries[indices[0]]
      // Entries of arrays have numbers instead of names.
      let path = if case .arrayEntry(_, let number) = entry.pixels { "\(number)" } else { entry.name }
      return Image(path: ImagePath(path), name: entry.name, entryIndices: indices)
    }
    self.images = images
    indicesByName = Dictionary(grouping: images.indices) { images[$0].path.name }
  }

  /// Returns the index in `images` for each mask or annotation; `nil` if the dataset does not have its image.
  ///
  /// The path of the image must end with one of the possible paths, the most likely first, or the other way round. As
  /// annotations often have paths on another computer, equal file names are enough if nothing else has the same name.
  func imageIndices(for candidates: [[ImagePath]], location: String) throws -> [Int?] {
    var matches: [Int?] = []
    // The path by which each image has been found.
    var usedPaths: [Int: ImagePath] = [:]
    for paths in candidates {
      var match: (index: Int, path: ImagePath)?
      for path in paths where match == nil {
        match = try findImage(at: path, location: location).map { ($0, path) }
      }
      matches.append(match?.index)
      guard let (index, path) = match else { continue }
      // An image can have several masks, such as `1_mask_1` and `1_mask_2`, but not from different folders.
      if let other = usedPaths[index], other.agreement(with: path) == nil {
        throw DatasetError(
          location,
          "several files match the image \(quoted(images[index].name)). Select the folder that belongs to this dataset")
      }
      usedPaths[index] = path
    }
    let nameCounts = Dictionary(grouping: Set(candidates.compactMap(\.first)), by: \.name).mapValues(\.count)
    for (position, paths) in candidates.enumerated() where matches[position] == nil {
      guard let name = paths.first?.name, nameCounts[name] == 1, let indices = indicesByName[name],
        indices.count == 1, usedPaths[indices[0]] == nil
      else { continue }
      matches[position] = indices[0]
    }
    return matches
  }

  /// The index of the image whose path ends with `path`, or the other way round; `nil` if there is none.
  private func findImage(at path: ImagePath, location: String) throws -> Int? {
    let candidates = (indicesByName[path.name] ?? []).compactMap { index in
      images[index].path.agreement(with: path).map { (index: index, agreement: $0) }
    }
    guard let maxAgreement = candidates.map(\.agreement).max() else { return nil }
    var best = candidates.filter { $0.agreement == maxAgreement }.map(\.index)
    // `1.jpg` belongs to the image `1.jpg`, even if there is also `a/1.jpg`.
    if best.count > 1 { best = best.filter { images[$0].path.components.count == path.components.count } }
    guard best.count == 1 else {
      let names = candidates.prefix(2).map { quoted(images[$0.index].name) }.joined(separator: " or ")
      throw DatasetError(location, "\(quoted(path.name)) can be \(names). Add the folder to its path")
    }
    return best[0]
  }
}
