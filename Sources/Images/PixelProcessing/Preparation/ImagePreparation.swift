import DatasetSources
import Images

/// Converts an image, or the slices of a volume, to dataset images: normalizes, resamples, crops and resizes.
/// If the region is the center, black bars are cut off, and no step lets the border change the center.
package struct ImagePreparation {
  private let settings: DatasetSettings
  private let stack: PixelStack

  /// The region that each mask value stands for, if any.
  private let regions: [Region?]

  private let isInside: [Bool]

  /// Whether each mask value marks something: the relevant region or, if masks mark that, the irrelevant one.
  private let isMarked: [Bool]

  /// The size of the image after resampling to the requested spacing.
  private let resampledSize: PixelSize

  /// The size of the image after reducing to the requested resolution.
  private let reducedSize: PixelSize

  private let preparedSize: PixelSize

  /// The resampled masks.
  private let masks: [[UInt8]]?

  /// Whether black bars are cut off.
  package let hasBars: Bool

  private let cropWindow: CropWindow
  private let convertsToGray: Bool

  /// For each slice, the window that maps intensities to gray levels; `nil` to keep intensities as they are.
  private let intensityWindows: [DisplayWindow]?

  private let requiredBits: Int

  package init(_ settings: DatasetSettings, _ stack: PixelStack, location: String) throws {
    self.settings = settings
    self.stack = stack
    regions = settings.maskValues.regionByValue
    isInside = regions.map { $0 == .inside }
    isMarked = regions.enumerated().map { value, region in
      guard settings.maskValues.marksIrrelevantRegion else { return region == .inside }
      return region != .inside && UInt8(value) != settings.maskValues.irrelevantBoxValue
    }
    let resampled = try Self.resampledSize(stack, settings.spacing, location)
    resampledSize = resampled
    masks = stack.masks.map { $0.map { NearestResize.resize($0, from: stack.size, to: resampled) } }
    let stated = Self.cropWindow(settings.crop, masks, isInside: isInside, in: resampled)
    let scan = settings.rules?.centerBox.map { _ in
      settings.rules?.usualValues?.hasBars == true ? stack.scan(settings) : PixelRectangle(stack.size)
    }
    hasBars = scan.map { $0 != PixelRectangle(stack.size) } ?? false
    cropWindow = scan.map { stated.limited(to: $0.scaled(from: stack.size, to: resampled)) } ?? stated
    reducedSize = settings.maxResolution.map(cropWindow.size.reduced) ?? cropWindow.size
    preparedSize = settings.size ?? stated.size
    convertsToGray = settings.color == .gray && stack.channels == 3
    let fitsIn8Bits = (settings.intensities ?? .full) == .full && stack.bitDepth == .uint8
    requiredBits = fitsIn8Bits ? 8 : 16
    // 8-bit images that are only cropped stay exactly as they are.
    let keepsSize = resampled == stack.size && reducedSize == cropWindow.size && preparedSize == cropWindow.size
    let keepsIntensities = fitsIn8Bits && keepsSize && !convertsToGray
    let center = settings.rules?.measuredBox.pixels(in: cropWindow.rectangle).scaled(from: resampled, to: stack.size)
    intensityWindows = keepsIntensities ? nil : Self.intensityWindows(of: stack, settings, center: center)
  }

  private static func intensityWindows(
    of stack: PixelStack, _ settings: DatasetSettings, center: PixelRectangle?
  ) -> [DisplayWindow] {
    if let fixed = stack.fixedWindows(settings) { return fixed }
    let (black, white) = stack.bounds(settings.scaling(for: stack.bitDepth), in: center)
    return stack.slices.map { _ in .linear(black: black, white: white) }
  }

  /// Returns those of some slices that models learn from.
  /// - Parameter slices: the indices of the slices that have one class.
  package func selectedSlices(among slices: [Int]) -> [Int] {
    guard stack.isVolume else { return slices }
    switch settings.slices {
    case .all: return slices
    case .middle: return [stack.middleSlice].filter(slices.contains)
    case .masked:
      let masked = slices.filter { stack.masks?[$0].contains { isInside[Int($0)] } == true }
      return masked.isEmpty ? slices : masked
    }
  }

  /// Whether models are tested on the other slices too, since a new volume has no mask by which to leave them out.
  package var testsAllSlices: Bool { settings.slices == .masked && !settings.needsMasks }

  /// Returns the way back from the prepared slices to the voxels of their file; `nil` for a single image.
  package func geometry(name: String) -> VolumeGeometry? {
    guard stack.isVolume else { return nil }
    return VolumeGeometry(stack, name: name, resampledSize: resampledSize, crop: cropWindow, preparedSize: preparedSize)
  }

  package func image(of slice: Int) -> PreparedImage {
    let channels = convertsToGray ? 1 : stack.channels
    let stored = ImageRows(stack.slices[slice], size: stack.size, channels: stack.channels)
    let values = resized(stored.mapping(channels: channels) { levels(of: $0, inSlice: slice) })
    let croppedMask = masks.map { cropWindow.crop($0[slice], from: resampledSize) }
    let maskValues = croppedMask.map {
      coveringArtifacts(of: slice, NearestResize.resize($0, from: cropWindow.size, to: preparedSize))
    }
    // Weights are kept even if they are too low for the relevant region.
    let mask = settings.maskValues.areSoft == true ? maskValues : maskValues?.map { regions[Int($0)] == nil ? 0 : $0 }
    let insideCount = mask?.count { isInside[Int($0)] } ?? 0
    let maskContent: MaskContent =
      if insideCount > 0 {
        .relevantRegion
      } else if mask == nil {
        .missing
      } else if maskValues == mask {
        .nothing
      } else {
        .unmappedValues
      }
    // Values are clamped, since those out of range, which rounding or a changing file can cause, would crash the
    // program.
    let intensities: Intensities =
      if intensityWindows == nil {
        .uint8(values.map { UInt8(min(max($0, 0), 255)) })
      } else {
        .uint16(values.map { UInt16((min(max($0, 0), 1) * 65_535).rounded()) })
      }
    return PreparedImage(
      size: preparedSize, channels: channels, intensities: intensities, requiredBits: requiredBits,
      maskValues: insideCount > 0 ? mask : nil,
      mask: StoredMask(
        content: maskContent, loss: maskLoss(of: slice, cropped: croppedMask, resized: maskValues),
        insideFraction: Double(insideCount) / Double(preparedSize.rows * preparedSize.columns)),
      contentLoss: contentLoss(in: values, channels: channels))
  }

  /// Returns the levels that some pixels of a slice are shown with.
  private func levels(of stored: [Float], inSlice slice: Int) -> [Float] {
    var values = intensityWindows?[slice].apply(to: stored) ?? stored
    if let padding = stack.padding(ofSlice: slice) {
      values = zip(stored, values).map { padding.contains($0) ? 0 : $1 }
    }
    return convertsToGray ? Self.luma(values) : values
  }

  /// Brings a slice to the prepared size.
  private func resized(_ slice: ImageRows) -> [Float] {
    let box = settings.rules?.centerBox
    let center = box?.pixels(in: cropWindow.rectangle)
    let resampled = slice.resized(
      to: resampledSize, isolating: center.map { ($0.scaled(from: resampledSize, to: stack.size), $0) })
    return [reducedSize, preparedSize].reduce(resampled.cropped(to: cropWindow)) { image, size in
      image.resized(
        to: size,
        isolating: box.map { ($0.pixels(in: PixelRectangle(image.size)), $0.pixels(in: PixelRectangle(size))) })
    }.values
  }

  /// Returns a prepared mask that also marks the pixels into which resizing has blurred a marked artifact or box.
  private func coveringArtifacts(of slice: Int, _ mask: [UInt8]) -> [UInt8] {
    let values = settings.maskValues
    let isArtifact = (0...UInt8.max).map {
      $0 == values.irrelevantBoxValue || (values.marksIrrelevantRegion && !isInside[Int($0)])
    }
    guard settings.rules != nil, values.areSoft != true, let original = stack.masks?[slice],
      let artifact = mask.first(where: { isArtifact[Int($0)] })
    else { return mask }
    let traces = resized(ImageRows(original.map { isArtifact[Int($0)] ? 1 : 0 }, size: stack.size, channels: 1))
    return zip(mask, traces).map { $1 > 0 && isInside[Int($0)] ? artifact : $0 }
  }

  /// Finds the last step before which the mask still marked something, unless it does so in the end.
  private func maskLoss(of slice: Int, cropped: [UInt8]?, resized: [UInt8]?) -> MaskLoss? {
    func marksAnything(_ mask: (some Sequence<UInt8>)?) -> Bool {
      mask?.contains { isMarked[Int($0)] } == true
    }

    if marksAnything(resized) { return nil }
    if marksAnything(cropped) { return .resizing }
    if marksAnything(masks?[slice]) { return .cropping }
    if marksAnything(stack.masks?[slice]) { return .resampling }
    return marksAnything(stack.lostMaskValues) ? .resizing : nil
  }

  private static func resampledSize(_ stack: PixelStack, _ targetSpacing: Double?, _ location: String) throws
    -> PixelSize
  {
    guard let targetSpacing, let spacing = stack.spacing else { return stack.size }

    func side(_ count: Int, _ spacing: Double) throws -> Int {
      let side = (Double(count) * spacing / targetSpacing).rounded()
      guard spacing > 0, side >= 1, side <= Double(PixelSize.maxDecodedSide) else {
        throw DatasetError(
          location,
          "\(count) pixels of \(spacing) mm cannot be resampled to \(targetSpacing) mm: expected a result of 1 to "
            + "\(PixelSize.maxDecodedSide) pixels"
        ).caused(by: .invalidSpacing)
      }
      return Int(side)
    }

    return PixelSize(
      rows: try side(stack.size.rows, spacing.rows), columns: try side(stack.size.columns, spacing.columns))
  }

  private static func cropWindow(_ crop: Crop?, _ masks: [[UInt8]]?, isInside: [Bool], in size: PixelSize) -> CropWindow
  {
    let centeringMasks = crop?.center == .mask ? masks ?? [] : []
    let box = CropWindow.boundingBox(around: centeringMasks, isInside: isInside, width: size.columns)
    let (rows, columns) = box ?? (0..<size.rows, 0..<size.columns)
    return CropWindow(size: crop?.size ?? size, rows: rows, columns: columns)
  }

  /// The ITU-R BT.601 luma of RGB values.
  private static func luma(_ values: [Float]) -> [Float] {
    stride(from: 0, to: values.count, by: 3).map { pixel -> Float in
      let red = Double(values[pixel])
      let green = Double(values[pixel + 1])
      let blue = Double(values[pixel + 2])
      return Float(0.299 * red + 0.587 * green + 0.114 * blue)
    }
  }
}

/// Notices if the preparation leaves next to nothing of an image.
extension ImagePreparation {
  /// The fraction of the range from black to white within which levels look the same.
  private static let minContrast: Float = 0.02

  /// The number of different intensities from which a file has a texture that can be lost.
  private static let minIntensityCount = 16

  /// A remark if four fifths of the different intensities in the file get the same level, as with a `range` in other
  /// units, or beside a value such as -9999 for missing data.
  package var intensityLoss: FileRemark? {
    guard let intensityWindows, requiredBits > 8 else { return nil }
    let middle = stack.middleSlice
    let padding = stack.padding(ofSlice: middle)
    let values = Set(stack.slices[middle].evenlySpacedSample(of: 2003)).filter { padding?.contains($0) != true }
      .sorted()
    guard values.count >= Self.minIntensityCount else { return nil }
    let low = values[values.count / 10]
    let high = values[values.count * 9 / 10]
    let levels = intensityWindows[middle].apply(to: [low, high])
    guard abs(levels[1] - levels[0]) < Self.minContrast else { return nil }
    return FileRemark(
      .lostContrast,
      """
      most of its intensities, \((Double(low)...Double(high)).text), become nearly one shade; in a study, \
      `intensities: {range: [BLACK, WHITE]}` chooses those to keep
      """)
  }

  private func contentLoss(in prepared: [Float], channels: Int) -> FileRemark? {
    func varies(_ values: [Float], channels: Int, by contrast: Float) -> Bool {
      let limit = intensityWindows == nil ? 255 * contrast : contrast
      return values.indices.contains { abs(values[$0] - values[$0 % channels]) > limit }
    }

    // The outer slices of volumes are often blank.
    guard !stack.isVolume, !varies(prepared, channels: channels, by: Self.minContrast) else { return nil }
    let original = intensityWindows?[0].apply(to: stack.slices[0]) ?? stack.slices[0]
    guard varies(original, channels: stack.channels, by: 5 * Self.minContrast) else { return nil }
    let steps = [
      ("`color: gray`", convertsToGray), ("`spacing`", resampledSize != stack.size), ("`crop`", settings.crop != nil),
      ("`max_resolution`", reducedSize != cropWindow.size), ("`size`", preparedSize != cropWindow.size),
    ]
    return FileRemark(.lostContent, "is blank after \(steps.filter(\.1).map(\.0).list("and")), though its file is not")
  }
}

/// An image with its final size. When it is stored, it may still be converted to the bit depth and the channels of the
/// whole dataset.
package struct PreparedImage {
  package var size: PixelSize
  package var channels: Int

  /// The pixel values, size.rows x size.columns x channels.
  package var intensities: Intensities

  /// The bit depth with which the image must be stored, 8 or 16. `intensities` may have more: resizing always results
  /// in 16.
  package var requiredBits: Int

  /// The mask, size.rows x size.columns, with 0 for values without a region; `nil` if there is no mask or no relevant
  /// region.
  package var maskValues: [UInt8]?

  package var mask: StoredMask

  /// A remark if the image is blank although its file is not.
  package var contentLoss: FileRemark?
}

extension ClosedRange<Double> {
  package var text: String { text { String(format: "%.5g", $0) } }
}

extension ClosedRange {
  /// Returns a text such as `1 to 3`, or a single value if both bounds look the same.
  package func text(_ format: (Bound) -> String) -> String {
    [lowerBound, upperBound].map(format).uniqued().joined(separator: " to ")
  }
}
