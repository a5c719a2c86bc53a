import Documents

/// The masks that `MaskFinder` has recognized among the files of a dataset.
struct FoundMasks {
  /// The paths of all masks, also of those without an image.
  private(set) var paths: Set<String> = []

  /// The paths of the masks without an image.
  private(set) var unpairedPaths: Set<String> = []

  private var masksByImage: [PixelSource: [ImageFile]] = [:]

  /// The first path in each series of masks, of those that have an image.
  private var examples: [String] = []

  /// - Parameter masks: each with its image, if it has one.
  mutating func addSeries(_ masks: [(mask: ImageFile, image: ImageFile?)]) {
    for (mask, image) in masks {
      paths.insert(mask.path)
      if let image, mask.pixels.canBeMask(of: image.pixels) {
        masksByImage[image.pixels, default: []].append(mask)
      } else {
        unpairedPaths.insert(mask.path)
      }
    }
    if let example = masks.map(\.mask.path).filter({ !unpairedPaths.contains($0) }).min() { examples.append(example) }
  }

  func masks(of image: PixelSource) -> [ImageFile] {
    masksByImage[image] ?? []
  }

  /// Gives their masks to the images that have none yet, and notes which files these are.
  /// - Returns: whether any image got a mask.
  @discardableResult
  func add(to manifest: inout DatasetManifest) -> Bool {
    var isAdded = false
    for (index, entry) in manifest.entries.enumerated() where entry.mask == nil {
      guard let masks = masksByImage[entry.pixels] else { continue }
      manifest.entries[index].mask = MaskSource(masks.map(\.pixels), of: entry.pixels, location: entry.location)
      isAdded = true
    }
    guard isAdded else { return false }
    let names = examples.prefix(3).map(quoted).list("and")
    let unitedCount = masksByImage.values.count { $0.count > 1 }
    let united = unitedCount > 0 ? " Several masks of an image are united, in \(unitedCount.counted("case"))." : ""
    manifest.notes.append(ManifestNote("Files such as \(names) are read as masks.\(united)", kind: .recognizedMasks))
    return true
  }
}
