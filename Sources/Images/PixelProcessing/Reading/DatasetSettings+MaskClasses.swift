import DatasetSources
import Parallelism
import Processes

/// Derives the classes of images from their masks, for the field `label_from_mask`.
extension DatasetSettings {
  /// Reads the masks if they define the classes, and returns the manifest with an entry for each image or slice whose
  /// mask shows one class.
  package func addingMaskClasses(to manifest: DatasetManifest) throws -> DatasetManifest {
    guard let maskClass = source.layout?.maskClass else { return manifest }
    let masked = manifest.entries.filter { $0.mask != nil }
    let results = concurrentMap(masked.count, threads: AvailableCores.count) { index in
      // The image is not reduced, since a small mark could vanish from its mask.
      Result {
        try StackReader.read(masked[index], settings: self).flatMap {
          try labeledSlices(of: masked[index], in: $0, maskClass)
        }
      }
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
    let omissions = [
      ("images without a mask, which would define their class", manifest.entries.filter { $0.mask == nil }),
      ("images whose masks have several values, since an image has one class", entries.filter(\.label.isEmpty)),
    ]
    for (reason, omitted) in omissions where !omitted.isEmpty {
      labeled.notes.add(.omission, "Left out \(reason)", files: omitted.map(\.name))
    }
    return labeled
  }

  /// Returns an entry for the image, or for each slice of a volume. Its label is empty if the mask has several classes.
  private func labeledSlices(of entry: ManifestEntry, in stack: PixelStack, _ maskClass: MaskLabelRule) throws
    -> [ManifestEntry]
  {
    try stack.checkSlice(of: entry)
    var masks = stack.masks ?? []
    var histogram = MaskHistogram()
    histogram.add(stack)
    // The noise of lossy compression would count as further values.
    if MaskEncoding(maskValues, histogram) == .noisyBinary {
      masks = MaskEncoding.noisyBinary.normalized(masks)
    }
    let regions = maskValues.regionByValue
    // Unless the study file lists colors, all of them have one value.
    let colors = stack.maskRemarks.compactMap { if case .otherColor(let color) = $0 { color.name } else { nil } }
    let usesColors = !colors.isEmpty && maskValues.configuredValues.isEmpty && !stack.isVolume
    return stack.sliceIndices(of: entry).map { slice in
      let values = masks[slice].presentValues.filter { $0 != 0 && regions[Int($0)] == .inside }
      let names = usesColors ? colors : values.map(maskValues.nameOrNumber)
      var labeled = entry
      labeled.label = maskClass.className(values: names) ?? ""
      if stack.isVolume { labeled.slice = stack.number(ofSlice: slice) }
      return labeled
    }
  }
}
