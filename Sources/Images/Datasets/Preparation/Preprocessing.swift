import DatasetSources
import Foundation
import Images
import PixelProcessing

/// The preparation that a model's training images went through. It is the first step of the model, and prepares new
/// images in the same way.
package struct Preprocessing: Codable, Sendable {
  private(set) var settings: DatasetSettings
  package let format: ImageFormat

  /// What the training files were like; `nil` for built-in datasets and for the networks of other programs.
  package let fingerprint: DatasetFingerprint?

  /// Whether new images need a mask, since the crop depends on it.
  package var needsMasks: Bool { settings.needsMasks }

  package var height: Int { format.height }

  package var width: Int { format.width }

  /// The same preprocessing without the location of the training images, for files that leave this machine.
  package var withoutPaths: Preprocessing {
    var preprocessing = self
    preprocessing.settings.source = settings.source.withoutPaths
    preprocessing.settings.maskFolder = nil
    preprocessing.settings.annotations = nil
    preprocessing.settings.counterexampleFolder = nil
    return preprocessing
  }

  /// - Parameter settings: the settings of the training images; `nil` if these were from a built-in dataset.
  package init(_ settings: DatasetSettings?, format: ImageFormat, fingerprint: DatasetFingerprint? = nil) {
    var fileSettings = settings ?? DatasetSettings(source: .files(.folder("")))
    // As in built-in datasets, the file type determines which values are shown as black and as white.
    if settings == nil { fileSettings.intensities = .full }
    fileSettings.size = PixelSize(rows: format.height, columns: format.width)
    if format.channels == 1 { fileSettings.color = .gray }
    fileSettings.ctWindow = format.ctWindow
    self.settings = fileSettings
    self.format = format
    self.fingerprint = fingerprint
  }

  /// The reason why no images can be read with this preprocessing, which may come from a file; `nil` if they can.
  package var rejectionReason: String? {
    if let error = format.rejectionReason ?? settings.preparationError ?? fingerprint?.rejectionReason { return error }
    let hasSize = settings.size == PixelSize(rows: format.height, columns: format.width)
    let hasChannels = format.channels == 3 || settings.color == .gray
    return hasSize && hasChannels ? nil : "`size` and `color` do not give the images that the model takes"
  }

  /// A NumPy expression that normalizes `pixels`, the values of a file or volume. It may use `is_8_bit`, `is_16_bit`
  /// and `window`, which is `None` or the intensities of black and white that a DICOM file states. For CT files, it
  /// may have the one window that serves all of them.
  package var intensityExpression: String {
    guard format.bits == 16 else { return "pixels / 127.5 - 1" }
    let bitDepths = settings.source.possibleBitDepths
    var bounds = bitDepths.map { IntensityScaling.resolved(settings.intensities, for: $0).numPyBounds }
    // Only image files have 16 bits.
    if settings.intensities == nil, bitDepths.contains(.uint16) {
      // Only files whose type does not define white, such as DICOM files, can have a `window`. Other types with equal
      // bounds get the same text, so that the loop below can merge them.
      let last = bounds[bounds.count - 1]
      bounds = bounds.map { $0 == last ? "window or \($0)" : $0 }
      if case .linear(let black, let white)? = format.ctWindow ?? fingerprint?.ctWindow {
        bounds[bounds.count - 1] = IntensityScaling.range(low: black, high: white).numPyBounds
      }
    }
    // Builds an expression such as `[0, 255] if is_8_bit else [pixels.min(), pixels.max()]` from its end.
    var choice = bounds[bounds.count - 1]
    for (bitDepth, bound) in zip(bitDepths, bounds).dropLast().reversed() where bound != choice {
      choice = "\(bound) if \(bitDepth == .uint8 ? "is_8_bit" : "is_16_bit") else \(choice)"
    }
    return "numpy.interp(pixels, \(choice), [-1, 1])"
  }

  package var sizeDescription: String {
    let reduction = settings.resolution.map { "reduced to a longer side of at most \($0) pixels, then " } ?? ""
    let size = "\(format.height) x \(format.width) pixels"
    let steps = [
      settings.spacing.map { "volumes resampled to \($0) mm per pixel" },
      settings.crop.map { "cropped to \($0.size) pixels around the center of the \($0.center.rawValue)" },
      "\(reduction)resized to \(size) as by Pillow's Image.resize with BILINEAR in mode F",
      format.channels == 1 ? "RGB to gray by 0.299 red + 0.587 green + 0.114 blue" : nil,
    ]
    return steps.compactMap { $0 }.joined(separator: ", ")
  }

  /// Reads and prepares new images, with their masks in the values of the training masks. Unusable files are left out,
  /// and named in the result, which the caller has to check.
  /// - Parameters:
  ///   - allowsMismatch: whether files that cannot be converted to the fingerprint are usable.
  ///   - progress: receives a line from time to time. Its errors stop the reading.
  package func read(
    _ list: ImageList, allowsMismatch: Bool = false, progress: (String) throws -> Void = { _ in }
  ) throws -> NewImages {
    let hasMasks = list.entries.contains { $0.mask != nil }
    let target = TargetFormat(self, hasMasks: hasMasks, allowsMismatch: allowsMismatch)
    let draft = DatasetDraft(file: nil, checkSpace: DatasetStore.memoryCheck(location: "the new images"))
    let reader = DatasetReader(
      settings: target.settings, classes: format.classes, entries: list.entries, unusable: list.unusableFiles,
      draft: draft, target: target)
    let stored = try ImageDecoder.withReusedMemory { try reader.read(progress: progress) }
    let samples = stored.samples
    let emptyMask = try [UInt8](repeating: 0, count: format.pixelsPerImage).withUnsafeBytes { try draft.add($0) }
    let metadata = SplitMetadata(
      intensityPositions: samples.map(\.pixelPosition), maskPositions: samples.map { $0.maskPosition ?? emptyMask },
      classIndices: samples.map(\.classIndex), hasMask: samples.map { $0.maskPosition != nil },
      names: samples.map(\.name), groupIndices: [], hashes: samples.map(\.hashes))
    var images = ImageDataset(format: target.format, file: try draft.data(), metadata: metadata)
    let hasPatients = samples.contains { $0.file.stack.isVolume || $0.patient.name.map(Patient.named) == $0.patient }
    let names = samples.patientNames
    images.setPatients(samples.map(\.patient), names: hasPatients ? samples.map { names[$0.patient] ?? "" } : nil)
    images.setViews(samples.map(\.view))
    return NewImages(
      images: images, unusableFiles: stored.unusableFiles, warnings: warnings(about: samples, in: list),
      remarks: stored.remarks)
  }

  private func warnings(about samples: [Sample], in list: ImageList) -> [String] {
    let masked = Set(samples.filter { $0.maskPosition != nil }.map { ObjectIdentifier($0.file) })
    let marked = Set(samples.filter { $0.maskPosition != nil && $0.maskLoss == nil }.map { ObjectIdentifier($0.file) })
    let lossByFile = samples.compactMap { sample in sample.maskLoss.map { (ObjectIdentifier(sample.file), $0) } }
    let losses = Dictionary(lossByFile) { first, _ in first }
    var files: Set<ObjectIdentifier> = []
    return samples.filter { files.insert(ObjectIdentifier($0.file)).inserted }.flatMap { sample -> [String] in
      let stack = sample.file.stack
      // In a dataset, small images were enlarged for the training as well, and healthy patients have empty masks.
      var problems = [sizeWarning(for: stack, includesSmallImages: !list.hasLabels)].compactMap(\.self)
      let file = ObjectIdentifier(sample.file)
      if let loss = losses[file], !marked.contains(file) {
        problems.append("\(loss.step(settings)) empties the mask")
      } else if !list.hasLabels, sample.maskContent != .missing, !masked.contains(file) {
        problems.append("the mask marks no relevant region")
      }
      if !stack.hasConsistentMaskPosition {
        problems.append(
          "only the image or only the mask has a position in space; their voxels are matched in file order")
      }
      if stack.maskRemarks.contains(.resized) { problems.append("the mask has another size; scaled to the image") }
      return problems.map { "\(sample.fileName): \($0)" }
    }
  }

  /// Warns if resizing stretches the image, or enlarges it to more than double, and did so to no training file.
  private func sizeWarning(for stack: PixelStack, includesSmallImages: Bool) -> String? {
    guard settings.crop == nil else { return nil }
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
  /// The images, in the order of their list. Images without a label have the first class.
  package let images: ImageDataset

  /// The files that were left out.
  package let unusableFiles: UnusableFiles

  /// A line for each file of an unusual size, or whose mask may be wrong.
  package let warnings: [String]

  /// The remarks about headers, and about differences from the training files.
  package let remarks: [FileRemark]
}

extension DatasetSource {
  /// The source with only what new images need: patterns, and the names of tables, columns and arrays.
  fileprivate var withoutPaths: DatasetSource {
    switch self {
    case .arrays: return .files(.folder(""))
    case .archive(_, let names): return .archive(path: "", names: names)
    case .files(let layout):
      var portable = layout.withoutMasks.moved(to: "")
      portable.images = layout.images.map(\.withoutFolder)
      return .files(portable)
    }
  }

  fileprivate var possibleBitDepths: [PixelStack.BitDepth] {
    guard let layout else { return [.uint8, .unknown] }
    return layout.isACDC ? [.unknown] : [.uint8, .uint16, .unknown]
  }
}

extension IntensityScaling {
  fileprivate var numPyBounds: String {
    func list(_ low: Double, _ high: Double) -> String {
      "[" + [low, high].map { "\($0)".replacing(/\.0$/, with: "") }.joined(separator: ", ") + "]"
    }

    return switch self {
    // This case is left only for files whose type does not define white: for all other files, `resolved` has replaced
    // `full` by a range.
    case .full: "[pixels.min(), pixels.max()]"
    case .percentiles(let low, let high): "numpy.percentile(pixels, \(list(low, high)))"
    case .range(let low, let high): list(low, high)
    }
  }
}
