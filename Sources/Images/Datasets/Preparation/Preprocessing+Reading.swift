import DatasetSources
import Documents
import Images
import PixelProcessing

extension Preprocessing {
  /// Reads and prepares new images, and converts their masks to the values of the training masks. Unusable files are
  /// left out and listed in the result's `unusableFiles`, which the caller must check.
  /// - Parameters:
  ///   - allowsMismatch: whether to use files that cannot be converted to match the training files.
  ///   - progress: periodically receives a progress message. If it throws, reading stops.
  package func read(
    _ list: ImageList, allowsMismatch: Bool = false, progress: (String) throws -> Void = { _ in }
  ) throws -> NewImages {
    let target = TargetFormat(self, hasMasks: list.entries.hasMasks, allowsMismatch: allowsMismatch)
    let draft = DatasetDraft(file: nil, checkSpace: DatasetStore.memoryCheck(location: "the new images"))
    let reader = DatasetReader(
      settings: target.settings, classes: format.classes, entries: list.entries, unusable: list.unusableFiles,
      draft: draft, target: target)
    let stored = try reader.read(progress: progress)
    let samples = stored.samples
    let emptyMask = try [UInt8](repeating: 0, count: format.pixelsPerImage).withUnsafeBytes(draft.add)
    let metadata = SplitMetadata(
      intensityPositions: samples.map(\.pixelPosition), maskPositions: samples.map { $0.mask.position ?? emptyMask },
      classIndices: samples.map(\.classIndex), hasMask: samples.map { $0.mask.position != nil },
      names: samples.map(\.name), groupIndices: [], hashes: samples.map(\.hashes),
      patientHashes: samples.map { $0.patientHashes(withHeader: list.heedsHeaders) })
    var images = ImageDataset(format: target.format, file: try draft.data(), metadata: metadata)
    let hasPatients = samples.contains { $0.file.stack.isVolume || $0.patient.isNamed }
    let names = samples.patientNames
    images.setPatients(samples.map(\.patient), names: hasPatients ? samples.map { names[$0.patient] ?? "" } : nil)
    images.setViews(samples.map(\.view))
    return NewImages(
      images: images, unusableFiles: stored.unusableFiles, warnings: warnings(about: samples, in: list),
      remarks: stored.remarks, fileSizes: samples.map(\.file.stack.fullSize), labels: samples.map(\.labels),
      inputRows: samples.map(\.inputRows), volumeSlices: samples.map(\.slice))
  }

  private func warnings(about samples: [Sample], in list: ImageList) -> [String] {
    samples.chunked { $0.file === $1.file }.flatMap { slices -> [String] in
      let sample = slices[slices.startIndex]
      let masked = slices.filter { $0.mask.position != nil }
      let stack = sample.file.stack
      // Small images and empty masks are reported only for predictions. In a test set they are normal: small images
      // were enlarged in training too, and healthy patients have empty masks.
      var problems = [sizeWarning(for: stack, includesSmallImages: list.purpose == .prediction)].compactMap(\.self)
      if let loss = slices.compactMap(\.mask.loss).first, masked.allSatisfy({ $0.mask.loss != nil }) {
        problems.append("\(loss.step(settings)) empties the mask")
      } else if list.purpose == .prediction, sample.mask.content != .missing, masked.isEmpty {
        problems.append("the mask marks no relevant region")
      }
      if !stack.hasConsistentMaskPosition {
        problems.append(
          "only the image or only the mask has a position in space; their voxels are matched in file order")
      }
      if stack.maskRemarks.contains(.resized) { problems.append("the mask has another size; scaled to the image") }
      return problems.map { "\(sample.fileName.safeForLine): \($0)" }
    }
  }

  /// Returns a warning if resizing distorts the image's aspect ratio or enlarges it more than twofold, unless the same
  /// happened to training files.
  private func sizeWarning(for stack: PixelStack, includesSmallImages: Bool) -> String? {
    guard settings.crop == nil, knowsTrainingImages else { return nil }
    let size = stack.fullSize
    let target = PixelSize(rows: format.height, columns: format.width)
    let tolerance = 1.25

    func hasShape(among ratios: ClosedRange<Double>) -> Bool {
      size.aspectRatio * tolerance >= ratios.lowerBound && size.aspectRatio <= ratios.upperBound * tolerance
    }

    func isShort(_ side: Int, for target: Int, among sides: ClosedRange<Int>?) -> Bool {
      2 * side < target && Double(side) * tolerance < Double(sides?.lowerBound ?? target)
    }

    let usualRatios = [target.aspectRatio...target.aspectRatio, fingerprint?.aspectRatios].compactMap(\.self)
    let isStretched = !usualRatios.contains(where: hasShape)
    let isSmall =
      isShort(size.rows, for: target.rows, among: fingerprint?.rows)
      || isShort(size.columns, for: target.columns, among: fingerprint?.columns)
    guard isStretched || (includesSmallImages && isSmall) else { return nil }
    return "\(isStretched ? "stretched" : "enlarged") from \(size) pixels to the training images' "
      + "\(format.height) x \(format.width); predictions may be unreliable"
  }
}

/// The result of `Preprocessing.read`.
package struct NewImages {
  /// The images, in the order of the `ImageList` and of their volumes. Images without a label have the class index 0.
  package let images: ImageDataset

  /// The files that were left out.
  package let unusableFiles: UnusableFiles

  /// A line for each file of an unusual size, or whose mask may be wrong.
  package let warnings: [String]

  /// The remarks about headers, and about differences from the training files.
  package let remarks: [FileRemark]

  package let fileSizes: [PixelSize]

  /// The labels of each image in a multi-label test set.
  package let labels: [ImageLabels]

  /// For each image, the indices in `ImageList.inputNames` of the rows that list it.
  package let inputRows: [[Int]]

  /// The `Sample.slice` of each image. The slices of a volume are adjacent.
  package let volumeSlices: [(volume: VolumeGeometry, index: Int)?]
}
