import DatasetSources
import Foundation
import Images

/// A remark about an image's mask, of which the dataset warns.
package enum MaskRemark: Hashable, Sendable {
  /// The mask had another size than its image.
  case resized

  /// Lossy compression had changed the mask's colors.
  case noisyColors

  /// The mask has a color, not black, that the study file does not list.
  case otherColor(MaskColor)

  /// Annotations state the size of the image as if it were not rotated for display.
  case exchangedSides

  /// An annotated object extends far beyond the image.
  case exceedsImage

  /// The mask had other voxels than its image, and was placed by their positions in space.
  case placed

  /// The mask was placed by its position, and a part of what it marks is outside of the image.
  case placedOutside
}

extension PixelStack {
  /// The factor by which the aspect ratios of a mask and its image may differ.
  private static let maxStretch = 1.02

  /// Reads the mask of an image, or the masks of a volume's slices.
  /// - Parameter location: the location of the image, for errors.
  mutating func readMasks(_ source: MaskSource, _ colors: MaskColors, location: String) throws {
    switch source {
    case .pixels(let pixels): masks = try readMasks(pixels, colors, location)
    case .files(let files):
      var combined: [[UInt8]] = []
      for file in files {
        let masks = try readMasks(file, colors, location)
        try checkCount(of: masks, location)
        combined = combined.isEmpty ? masks : zip(combined, masks).map { zip($0, $1).map { max($0, $1) } }
      }
      masks = combined
    case .byLabel(let files): try readMasks(.files(files.values.flatMap(\.self)), colors, location: location)
    case .shapes(let shapes): masks = [try drawMask(shapes, location)]
    case .unusable(let error): throw error
    }
    try checkCount(of: masks ?? [], location)
  }

  private func checkCount(of masks: [[UInt8]], _ location: String) throws {
    guard masks.count != slices.count else { return }
    throw DatasetError(location, expected: "\(slices.count) masks, one per slice", found: "\(masks.count)")
      .caused(by: .maskSize)
  }

  private mutating func drawMask(_ shapes: [MaskShape], _ location: String) throws -> [UInt8] {
    let imageSize = fullSize
    var shapes = shapes
    // Some tools ignore the rotation of photographs (EXIF). The coordinates then probably refer to the displayed image.
    for index in shapes.indices
    where imageSize != imageSize.transposed && shapes[index].imageSize == imageSize.transposed {
      maskRemarks.insert(.exchangedSides)
      shapes[index].imageSize = nil
    }
    for shape in shapes {
      // Fractions of the sides refer to an image of 1 x 1.
      if let size = shape.imageSize, size.rows > 1 || size.columns > 1, !hasImageRatio(size) {
        throw DatasetError(
          location, expected: "annotations of an image of \(imageSize)",
          found:
            "the size \(size). Correct it in the annotations, or remove it if coordinates are in pixels of the image"
        ).caused(by: .maskSize)
      }
      if shape.outline.exceeds(shape.imageSize ?? imageSize) { maskRemarks.insert(.exceedsImage) }
    }
    var mask = [UInt8](repeating: 0, count: size.rows * size.columns)
    draw(shapes, on: &mask, size, imageSize: imageSize)
    if size != imageSize {
      let inside = shapes.filter { !$0.outline.exceeds($0.imageSize ?? imageSize) }
      noteLoss(from: inside.map(\.value), to: mask)
    }
    return mask
  }

  private mutating func readMasks(
    _ pixels: PixelSource, _ colors: MaskColors, _ imageLocation: String
  ) throws -> [[UInt8]] {
    func maskLocation(_ file: URL) -> String {
      "\(imageLocation): mask \(quoted(file.lastPathComponent))"
    }

    switch pixels {
    case .image(let url):
      let location = maskLocation(url)
      var mask = try withErrorLocation(location) {
        try ImageDecoder.readMask(FileBytes(contentsOf: url), minSize: (size.rows, size.columns))
      }
      if let segmentation = DICOMSegmentation(mask) { return try masks(of: segmentation, location) }
      if let part, mask.frameCount == part.fileFrameCount { mask = mask.selecting(frames: part.frames) }
      if mask.dicom != nil, grid != nil, mask.channels == 1 {
        let volume = try StackReader.stack(mask, location)
        if volume.grid != nil { return try masks(of: volume, colors, location) }
      }
      let values = try colors.values(of: mask, location: location, remarks: &maskRemarks)
      let maskSize = PixelSize(rows: mask.height, columns: mask.width)
      let fileSize = PixelSize(rows: mask.fullHeight, columns: mask.fullWidth)
      return try mask.frames(of: values).map { try fitted($0, maskSize, fileSize: fileSize, location) }
    case .array(let url):
      let location = maskLocation(url)
      let array = try withErrorLocation(location) { try NumPyArray(contentsOf: url) }
      guard !array.isString, array.shape.count == 2, !array.shape.contains(0) else {
        throw DatasetError(location, expected: "a numeric array, rows x columns", found: array.shapeDescription)
          .caused(by: .unsupportedMask)
      }
      let size = PixelSize(rows: array.shape[0], columns: array.shape[1])
      let numbers = try withErrorLocation(location) { try array.imageValues() }
      let values = try colors.values(of: [numbers], width: size.columns) { _ in location }[0]
      return [try fitted(values, size, location)]
    case .arrayEntry(let array, let index):
      let location = "\(array.location)[\(index)]"
      let values = try colors.values(of: [array.values(at: index)], width: array.size.columns) { _ in location }[0]
      return [try fitted(values, array.size, location)]
    case .volume(let url): return try masks(of: StackReader.volume(url, maskLocation(url)), colors, maskLocation(url))
    case .series(let urls):
      let location = maskLocation(urls[0])
      return try masks(of: StackReader.series(urls, location), colors, location)
    }
  }

  private func hasImageRatio(_ size: PixelSize) -> Bool {
    let stretch = Double(size.columns * fullSize.rows) / Double(size.rows * fullSize.columns)
    return (1 / Self.maxStretch...Self.maxStretch).contains(stretch)
  }

  /// Scales a mask to the size of the image if both have the same aspect ratio.
  /// - Parameter fileSize: larger than `maskSize` if the mask was reduced while it was decoded.
  private mutating func fitted(
    _ mask: [UInt8], _ maskSize: PixelSize, fileSize: PixelSize? = nil, _ location: String
  ) throws -> [UInt8] {
    let fileSize = fileSize ?? maskSize
    if fileSize != fullSize {
      guard hasImageRatio(fileSize) else {
        var advice = ""
        if fileSize == fullSize.transposed {
          advice = ". Rotate the mask like the image, as it is displayed"
        } else if fileSize.rows < fullSize.rows, fileSize.columns < fullSize.columns {
          advice = ". If masks are cropped to their objects, set `annotations` instead, such as to a file of COCO"
        }
        throw DatasetError(location, expected: "a mask of the image's size, \(fullSize)", found: "\(fileSize)\(advice)")
          .caused(by: .maskSize)
      }
      maskRemarks.insert(.resized)
    }
    // The image may have been reduced while it was decoded.
    let scaled = NearestResize.resize(mask, from: maskSize, to: size)
    if maskSize != size { noteLoss(from: mask, to: scaled) }
    return scaled
  }

  private mutating func noteLoss(from values: [UInt8], to scaled: [UInt8]) {
    guard !isVolume else { return }
    lostMaskValues.formUnion(Set(values.presentValues).subtracting(scaled.presentValues))
  }
}
