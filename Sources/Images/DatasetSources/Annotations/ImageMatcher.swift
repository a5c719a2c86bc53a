/// Finds the images of a dataset to which masks or annotations belong.
struct ImageMatcher {
  /// An image file, a volume or a sample in a NumPy array.
  struct Image: Hashable {
    var path: ImageMatchKey
    var name: String
    var pixels: PixelSource

    /// Indices in the manifest's entries. A volume can have an entry per slice.
    var entryIndices: [Int]
  }

  let images: [Image]
  private let imagesByName: [String: [Image]]

  init(_ entries: [ManifestEntry]) {
    let groups = Dictionary(grouping: entries.indices) { entries[$0].pixels }.values.sorted { $0[0] < $1[0] }
    images = groups.map { indices in
      let entry = entries[indices[0]]
      // Samples in arrays have indices instead of names.
      let path = if case .arrayEntry(_, let index) = entry.pixels { "\(index)" } else { entry.name }
      return Image(path: ImageMatchKey(path), name: entry.name, pixels: entry.pixels, entryIndices: indices)
    }
    imagesByName = Dictionary(grouping: images, by: \.path.name)
  }

  /// The name of some image, for errors.
  var exampleName: String { quoted(images.first?.name ?? "no images") }

  /// Returns the image of each mask or annotation, or `nil` if it is not in the dataset.
  /// - Parameter candidatePaths: for each mask or annotation, the possible paths of its image, the most likely first.
  /// - Throws: `DatasetError` if a path matches several images, or files from different folders match one image.
  func images(for candidatePaths: [[ImageMatchKey]], location: String) throws -> [Image?] {
    // The longest path by which each image has been found. Its other paths are suffixes of it.
    var longestPaths: [Image: ImageMatchKey] = [:]
    var matches = [Image?](repeating: nil, count: candidatePaths.count)
    for (index, paths) in candidatePaths.enumerated() {
      guard let (image, path) = try firstMatch(among: paths, location: location) else { continue }
      // An image can have several masks, such as `1_mask_1` and `1_mask_2`, but not from different folders.
      let longest = longestPaths[image, default: path]
      guard longest.suffixMatchLength(with: path) != nil else {
        let advice = "Select the folder that belongs to this dataset"
        throw DatasetError(location, "several files match the image \(quoted(image.name)). \(advice)")
      }
      longestPaths[image] = longest.folders.count > path.folders.count ? longest : path
      matches[index] = image
    }
    // Annotations often have absolute paths from the machine on which they were made, so a unique file name suffices.
    // But if they know an image's folder by its name, an annotation in another folder is about another image.
    let knownFolders = Set(
      longestPaths.filter { !$0.path.folders.isEmpty && !$1.folders.isEmpty }.keys.map(\.path.folders))
    let pathsByName = Dictionary(grouping: Set(candidatePaths.compactMap(\.first)), by: \.name)
    for (index, paths) in candidatePaths.enumerated() where matches[index] == nil {
      guard let name = paths.first?.name, pathsByName[name]?.count == 1, let named = imagesByName[name],
        named.count == 1
      else { continue }
      if longestPaths[named[0]] == nil, !knownFolders.contains(named[0].path.folders) { matches[index] = named[0] }
    }
    return matches
  }

  /// Returns the first path that ends with the path of an image, or the other way round, and the best such image.
  private func firstMatch(among paths: [ImageMatchKey], location: String) throws -> (Image, ImageMatchKey)? {
    for path in paths {
      let imagesByLength = Dictionary(grouping: imagesByName[path.name] ?? []) { $0.path.suffixMatchLength(with: path) }
      guard let maxLength = imagesByLength.keys.compactMap(\.self).max() else { continue }
      let tied = imagesByLength[maxLength, default: []]
      // `1.jpg` belongs to the image `1.jpg`, even if there is also `a/1.jpg`.
      let best = tied.count == 1 ? tied : tied.filter { $0.path == path }
      if best.count == 1 { return (best[0], path) }
      let names = (best.isEmpty ? tied : best).prefix(2).map { quoted($0.name) }.joined(separator: " or ")
      throw DatasetError(location, "\(quoted(path.name)) can be \(names). Add the folder to its path")
    }
    return nil
  }
}
