import DatasetSources
import PixelProcessing

/// Descriptions of the preprocessing steps, as text and as NumPy code, for the metadata of exported files.
extension Preprocessing {
  /// A NumPy expression that normalizes `pixels`, the values of a file or volume. It may use `is_8_bit`, `is_16_bit`
  /// and `window`, which is `None` or the intensities of black and white that a DICOM file states. For CT files, it
  /// may contain the window that all training files share.
  package var intensityExpression: String {
    guard format.bits == 16 else { return "pixels / 127.5 - 1" }
    let bitDepths = settings.source.possibleBitDepths
    var bounds = bitDepths.map { IntensityScaling.resolved(settings.intensities, for: $0).numPyBounds }
    // Arrays and volumes have 8 bits or an unknown range; only image files can have 16.
    if settings.intensities == nil, bitDepths.contains(.uint16) {
      // Only files without a fixed range of intensities, such as DICOM files, can have a `window`. Other types with
      // equal bounds get the same text, so that the loop below can merge them.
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
    let reduction = settings.maxResolution.map { "reduced to a longer side of at most \($0) pixels, then " } ?? ""
    let size = "\(format.height) x \(format.width) pixels"
    let steps = [
      settings.spacing.map { "volumes resampled to \($0) mm per pixel" },
      settings.crop.map { "cropped to \($0.size) pixels around the center of the \($0.center.rawValue)" },
      "\(reduction)resized to \(size) as by Pillow's Image.resize with BILINEAR in mode F",
      format.channels == 1 ? "RGB to gray by 0.299 red + 0.587 green + 0.114 blue" : nil,
    ]
    return steps.compactMap { $0 }.joined(separator: ", ")
  }
}

extension DatasetSource {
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
    // This case is left only for files without a fixed range of intensities: for all other files, `resolved` has
    // replaced `full` by a range.
    case .full: "[pixels.min(), pixels.max()]"
    case .percentiles(let low, let high): "numpy.percentile(pixels, \(list(low, high)))"
    case .range(let low, let high): list(low, high)
    }
  }
}
