import Documents

/// The masks that `MaskFinder` has detected among the files of a dataset.
struct FoundMasks {
  /// The paths of all masks, also of those without an image.
  private(set) var paths: Set<String> = []

  /// The paths of the masks without an image.
  private(set) var unpairedPaths: Set<String> = []

  private(set) var masksByImage: [PixelSource: [ImageFile]] = [:]

  /// The first paired mask of each group of similarly named files, as examples for the note to the user.
  private var examples: [String] = []

  /// - Parameter masks: each with its image, if it has one.
  mutating func addGroup(_ masks: [(mask: ImageFile, image: ImageFile?)]) {
    for (mask, image) in masks {
      paths.insert(mask.name)
      if let image, mask.pixels.canBeMask(of: image.pixels) {
        masksByImage[image.pixels, default: []].append(mask)
      } else {
        unpairedPaths.insert(mask.name)
      }
    }
    if let example = masks.map(\.mask.name).filter({ !unpairedPaths.contains($0) }).min() { examples.append(example) }
  }

  /// Assigns the masks to the entries that have none yet, and adds a note with examples.
  func add(to manifest: inout DatasetManifest) {
    guard manifest.entries.contains(where: { $0.mask == nil && masksByImage[$0.pixels] != nil }) else { return }
    for (index, entry) in manifest.entries.enumerated() where entry.mask == nil {
      let masks = masksByImage[entry.pixels, default: []].map(\.pixels)
      manifest.entries[index].mask = MaskSource(masks, of: entry.pixels, location: entry.location)
    }
    let names = examples.prefix(3).map(quoted).list("and")
    let merged = Self.mergeNote(for: masksByImage.values).map { " \($0)" } ?? ""
    let end = "are read as masks.\(merged)"
    let message = DatasetMessage("Files such as \(names) \(end)", withoutNames: "Some files \(end)")
    manifest.notes.append(ManifestNote(message, kind: .recognizedMasks))
  }

  /// Returns a sentence that counts the images with several masks; `nil` if there are none.
  static func mergeNote(for masksOfImages: some Sequence<some Collection>) -> String? {
    let count = masksOfImages.count { $0.count > 1 }
    return count > 0 ? "Merged the masks of \(count.counted("image")) with more than one mask." : nil
  }
}
