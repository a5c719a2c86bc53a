import DatasetSources
import Parallelism
import Processes

/// Derives the classes of images from their masks, for the field `label_from_mask`.
package struct MaskLabeler: Sendable {
  private let rule: MaskLabelRule
  private let settings: DatasetSettings

  /// Fails unless the masks define the classes.
  package init?(_ settings: DatasetSettings) {
    guard let rule = settings.source.layout?.maskClass else { return nil }
    self.rule = rule
    self.settings = settings
  }

  /// Reads the masks, and returns the manifest with an entry for each image or slice whose mask shows one class.
  package func labeled(_ manifest: DatasetManifest) throws -> DatasetManifest {
    let masked = manifest.entries.filter { $0.mask != nil }
    let results = concurrentMap(masked.count, threads: AvailableCores.count) { index in
      // The image is not reduced, since a small mark could vanish from its mask.
      let entry = masked[index]
      return Result { try StackReader.read(entry, settings: settings).flatMap { try labeledSlices(of: entry, in: $0) } }
    }
    var entries: [ManifestEntry] = []
    var labeled = manifest
    for (entry, result) in zip(masked, results) {
      do {
        entries += try result.get()
      } catch {
        labeled.unusableFiles.append(try UnusableFile(entry.name, error))
      }
    }
    labeled.entries = entries.filter { !$0.label.isEmpty }
    labeled.notes.add(
      .omission, "Left out images without a mask, which would define their class",
      files: manifest.entries.filter { $0.mask == nil }.map(\.name))
    labeled.notes.add(
      .omission, "Left out images whose masks have several values, since an image has one class",
      files: entries.filter(\.label.isEmpty).map(\.name))
    return labeled
  }

  /// Returns an entry for the image, or for each slice of a volume. Its label is empty if the mask has several classes.
  private func labeledSlices(of entry: ManifestEntry, in stack: PixelStack) throws -> [ManifestEntry] {
    try stack.checkSlice(of: entry)
    var masks = stack.masks ?? []
    var histogram = MaskHistogram()
    histogram.add(stack)
    // The noise of lossy compression would count as further values.
    if MaskEncoding(settings.maskValues, histogram) == .noisyBinary {
      masks = MaskEncoding.noisyBinary.normalized(masks)
    }
    let regions = settings.maskValues.regionByValue
    // Unless the study file lists colors, all of them have one value.
    let colors = stack.maskRemarks.compactMap { if case .otherColor(let color) = $0 { color.name } else { nil } }
    let usesColors = !colors.isEmpty && settings.maskValues.configuredValues.isEmpty && !stack.isVolume
    return stack.sliceIndices(of: entry).map { slice in
      let values = masks[slice].presentValues.filter { $0 != 0 && regions[Int($0)] == .inside }
      let names = usesColors ? colors : values.map(settings.maskValues.nameOrNumber)
      var labeled = entry
      labeled.label = rule.className(values: names) ?? ""
      if stack.isVolume { labeled.slice = stack.number(ofSlice: slice) }
      return labeled
    }
  }
}
