import Documents

/// The masks that `MaskFinder` has recognized among the files of a dataset.
struct FoundMasks {
  /// The paths of all masks, also of those without an image.
  private(set) var paths: Set<String> = []

  /// The paths of the masks without an image.
  private(set) var unpairedPaths: Set<String> = []

  private var masksByImage: [PixelSource: [ImageFile]] = [:]

  /// A number for each mask, by path. The masks of one series have the same number.
  private var seriesByPath: [String: Int] = [:]

  /// - Parameter masks: each with its image, if it has one.
  mutating func addSeries(_ masks: [(mask: ImageFile, image: ImageFile?)]) {
    let series = paths.count
    for (mask, image) in masks {
      paths.insert(mask.path)
      seriesByPath[mask.path] = series
      if let image, mask.pixels.canBeMask(of: image.pixels) {
        masksByImage[image.pixels, default: []].append(mask)
      } else {
        unpairedPaths.insert(mask.path)
      }
    }
  }

  func masks(of image: PixelSource) -> [ImageFile] {
    masksByImage[image] ?? []
  }

  /// Gives their masks to the images that have none yet, and notes which files these are.
  /// - Returns: whether any image got a mask.
  @discardableResult
  func add(to manifest: inout DatasetManifest) -> Bool {
    let indices = manifest.entries.indices.filter { index in
      manifest.entries[index].mask == nil && !masks(of: manifest.entries[index].pixels).isEmpty
    }
    for index in indices {
      manifest.entries[index].mask = MaskSource(masks(of: manifest.entries[index].pixels).map(\.pixels))
    }
    guard !indices.isEmpty else { return false }
    let series = Dictionary(grouping: masksByImage.values.joined().map(\.path)) { seriesByPath[$0] ?? 0 }
    let names = series.sorted { $0.key < $1.key }.prefix(3).map { quoted($0.value.min() ?? "") }.list("and")
    let unitedCount = masksByImage.values.count { $0.count > 1 }
    let united = unitedCount > 0 ? " Several masks of an image are united, in \(unitedCount.counted("case"))." : ""
    manifest.notes.append(ManifestNote("Files such as \(names) are read as masks.\(united)", kind: .recognizedMasks))
    return true
  }
}
