import Documents

/// The masks that `MaskFinder` has recognized among the files of a dataset.
struct FoundMasks {
  /// The paths of all masks, also of those without an image.
  private(set) var paths: Set<String> = []

  /// The paths of the masks without an image.
  private(set) var unpairedPaths: Set<String> = []

  private var masksByImage: [PixelSource: [MaskFinder.File]] = [:]

  /// A number for each mask, by path. The masks of one series have the same number.
  private var seriesByPath: [String: Int] = [:]

  /// - Parameter masks: each with its image, if it has one.
  mutating func addSeries(_ masks: [(mask: MaskFinder.File, image: MaskFinder.File?)]) {
    let series = paths.count
    for (mask, image) in masks {
      paths.insert(mask.path)
      seriesByPath[mask.path] = series
      if let image, mask.source.canBeMask(of: image.source) {
        masksByImage[image.source, default: []].append(mask)
      } else {
        unpairedPaths.insert(mask.path)
      }
    }
  }

  func masks(of image: PixelSource) -> [MaskFinder.File] {
    masksByImage[image] ?? []
  }

  /// Says which files are the masks of images; `nil` if none are.
  var note: ManifestNote? {
    let paired = masksByImage.values.joined().map(\.path)
    let examples = Dictionary(grouping: paired) { seriesByPath[$0] ?? 0 }.sorted { $0.key < $1.key }
    guard !examples.isEmpty else { return nil }
    let names = examples.prefix(3).map { quoted($0.value.min() ?? "") }.list("and")
    let unitedCount = masksByImage.values.count { $0.count > 1 }
    let united = unitedCount > 0 ? " Several masks of an image are united, in \(unitedCount.counted("case"))." : ""
    return "Files such as \(names) are read as masks.\(united)"
  }

  /// Gives their masks to the images that have none yet, and notes which files these are.
  /// - Returns: whether any image got a mask.
  @discardableResult
  func add(to manifest: inout DatasetManifest) -> Bool {
    let indices = manifest.entries.indices.filter { index in
      manifest.entries[index].mask == nil && !masks(of: manifest.entries[index].pixels).isEmpty
    }
    for index in indices {
      manifest.entries[index].mask = MaskSource(masks(of: manifest.entries[index].pixels).map(\.source))
    }
    guard !indices.isEmpty, let note else { return false }
    manifest.notes.append(note)
    return true
  }
}
