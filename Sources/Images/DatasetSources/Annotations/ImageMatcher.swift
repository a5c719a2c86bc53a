/// Finds the images of a dataset to which masks or annotations belong.
struct ImageMatcher {
  /// An image file, a volume or an entry of an array.
  struct Image: Hashable {
    var path: ImagePath
    var name: String

    /// Indices in the manifest's entries. A volume can have an entry per slice.
    var entryIndices: [Int]
  }

  let images: [Image]
  private let imagesByName: [String: [Image]]

  init(_ entries: [ManifestEntry]) {
    let groups = Dictionary(grouping: entries.indices) { entries[$0].pixels }.values.sorted { $0[0] < $1[0] }
    images = groups.map { indices in
      let entry = entries[indices[0]]
      // Entries of arrays have numbers instead of names.
      let path = if case .arrayEntry(_, let number) = entry.pixels { "\(number)" } else { entry.name }
      return Image(path: ImagePath(path), name: entry.name, entryIndices: indices)
    }
    imagesByName = Dictionary(grouping: images, by: \.path.name)
  }

  /// The name of some image, for errors.
  var exampleName: String { quoted(images.first?.name ?? "no images") }

  /// Returns the image of each mask or annotation, or `nil` if it is not in the dataset. Errors begin with `location`.
  /// - Parameter candidates: the possible paths of each image, the most likely first.
  func images(for candidates: [[ImagePath]], location: String) throws -> [Image?] {
    // The path by which each image has been found.
    var usedPaths: [Image: ImagePath] = [:]
    let matches = try candidates.map { paths -> Image? in
      for path in paths {
        guard let image = try findImage(at: path, location: location) else { continue }
        // An image can have several masks, such as `1_mask_1` and `1_mask_2`, but not from different folders.
        if let other = usedPaths.updateValue(path, forKey: image), other.commonSuffixLength(with: path) == nil {
          throw DatasetError(
            location,
            "several files match the image \(quoted(image.name)). Select the folder that belongs to this dataset")
        }
        return image
      }
      return nil
    }
    // Annotations often have paths of another computer. A file name suffices if no other annotation or image has it.
    let pathsByName = Dictionary(grouping: Set(candidates.compactMap(\.first)), by: \.name)
    return zip(matches, candidates).map { match, paths in
      guard match == nil, let name = paths.first?.name, pathsByName[name]?.count == 1, let images = imagesByName[name],
        images.count == 1, usedPaths[images[0]] == nil
      else { return match }
      return images[0]
    }
  }

  /// Returns the image whose path ends with `path`, or the other way round; `nil` if there is none.
  private func findImage(at path: ImagePath, location: String) throws -> Image? {
    let candidates = (imagesByName[path.name] ?? []).filter { $0.path.commonSuffixLength(with: path) != nil }
    guard let maxLength = candidates.compactMap({ $0.path.commonSuffixLength(with: path) }).max() else { return nil }
    var best = candidates.filter { $0.path.commonSuffixLength(with: path) == maxLength }
    // `1.jpg` belongs to the image `1.jpg`, even if there is also `a/1.jpg`.
    if best.count > 1 { best = best.filter { $0.path.reversedComponents.count == path.reversedComponents.count } }
    guard best.count == 1 else {
      let names = candidates.prefix(2).map { quoted($0.name) }.joined(separator: " or ")
      throw DatasetError(location, "\(quoted(path.name)) can be \(names). Add the folder to its path")
    }
    return best[0]
  }
}
