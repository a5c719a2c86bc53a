import DatasetSources
import Images
import PixelProcessing

/// Intensity statistics of the files in a dataset that have the same bit depth and are mapped to gray levels in the
/// same way.
struct IntensityProfile: Codable, Sendable, Equatable {
  /// How the intensities that are mapped to black and to white are determined.
  enum Scaling: String, Codable {
    /// Numbers that are equal for all files: the limits of their type, or the `range` of the study file.
    case fixed

    /// The window that a DICOM file states.
    case window

    /// Statistics of each file, so that its unit does not matter.
    case relative
  }

  struct Kind: Codable, Hashable {
    let depth: BitDepth
    let scaling: Scaling
  }

  /// How a new file can be mapped to gray levels that match the files of this profile.
  enum Conversion {
    /// The file matches if `DatasetSettings.intensities` is set to this value.
    case scaling(IntensityScaling?)

    /// No matching conversion is known. The associated value is the reason.
    case mismatch(String)
  }

  /// The factor by which a new file's span (maximum minus minimum intensity) may lie outside the range of the training
  /// files' spans. A change of units, such as 0 to 1 instead of 0 to 255, exceeds this factor.
  private static let maxSpanFactor = 10.0

  /// An intensity between air and tissue in Hounsfield units.
  private static let maxAirIntensity = -500.0

  /// A new file is assumed to contain padding if its minimum is more than this many Hounsfield units below the minimum
  /// of all training files.
  private static let minPaddingDistance = 500.0

  let kind: Kind

  /// The range of the files' minimum intensities.
  private let minima: ClosedRange<Double>

  /// The highest intensity of all files.
  private let maximum: Double

  /// The range of the files' spans (maximum minus minimum intensity), or `nil` if all files are constant.
  private let spans: ClosedRange<Double>?

  /// Whether most files are volumes.
  let areVolumes: Bool

  /// Whether most files have a `SourceFile.whiteLevel`.
  private let usesWholeDepth: Bool

  /// The display window that all files share, or all CT files if `isCT`, or `nil` if they have different windows or
  /// none. Also `nil` for a lookup table, which would be too large to store.
  let window: DisplayWindow?

  /// Whether most files are CT files with a window.
  let isCT: Bool

  private enum CodingKeys: String, CodingKey {
    case kind, minima, maximum, spans, usesWholeDepth, window, isCT
    case areVolumes = "hasOnlyVolumes"
  }

  /// Returns the profiles of some files, the most frequent one first.
  static func all(of files: [SourceFile], _ settings: DatasetSettings) -> [IntensityProfile] {
    let groups = Dictionary(grouping: files) { Kind($0.stack, settings) }.sorted { first, second in
      (second.value.count, first.key.depth.rawValue, first.key.scaling.rawValue)
        < (first.value.count, second.key.depth.rawValue, second.key.scaling.rawValue)
    }
    return groups.map { IntensityProfile($0.key, $0.value, settings) }
  }

  private init(_ kind: Kind, _ files: [SourceFile], _ settings: DatasetSettings) {
    self.kind = kind
    minima = files.map(\.intensities.lowerBound).bounds ?? 0...0
    maximum = files.map(\.intensities.upperBound).max() ?? 0
    spans = files.map(\.span).filter { $0 > 0 }.bounds
    areVolumes = files.areMostly(\.stack.isVolume)
    usesWholeDepth = files.areMostly { $0.whiteLevel != nil }
    isCT = kind.scaling == .window && files.areMostly(\.stack.isCT)
    let windowed = isCT ? files.filter(\.stack.isCT) : files
    let windows = kind.scaling == .window ? windowed.flatMap { $0.stack.displayWindows(settings) ?? [] } : []
    if let first = windows.first, windows.allSatisfy({ $0 == first }) {
      window = if case .table = first { nil } else { first }
    } else {
      window = nil
    }
  }

  /// Returns how to map a new file to gray levels that match the files of this profile.
  /// - Parameter settings: the settings with which the files of this profile were prepared.
  func conversion(of file: SourceFile, _ settings: DatasetSettings) -> Conversion {
    switch kind.scaling {
    case .relative:
      let scaling = settings.scaling(for: kind.depth)
      return .scaling(scaling == .full ? .percentiles(low: 0, high: 100) : scaling)
    case .window: return windowConversion(of: file, settings)
    case .fixed: return fixedConversion(of: file, settings)
    }
  }

  /// Returns the reasons why a new file's gray levels may still differ from the training files after conversion.
  /// - Parameter settings: the settings with which the new file is prepared.
  func doubts(about file: SourceFile, _ settings: DatasetSettings) -> [FileRemark] {
    guard kind.scaling != .relative else { return doubtsAboutOwnScale(of: file) }
    guard settings.intensities == nil, let own = file.stack.displayWindows(settings)?.first(where: { $0 != window })
    else { return [] }
    let text = "is displayed in its own window, \(own)"
    if isCT, let window {
      return [FileRemark(.window, "\(text), but all training files were displayed in another window, \(window)")]
    }
    // Other modalities are meant to be viewed in the window that the file states, but a CT file may state the window
    // for any kind of tissue.
    guard kind.scaling == .fixed, file.stack.isCT else { return [] }
    return [FileRemark(.window, "\(text), and the training files do not state a window")]
  }

  /// Returns the remarks for a file that is scaled by its own values. The gray level of a tissue then depends on
  /// what else the file contains.
  private func doubtsAboutOwnScale(of file: SourceFile) -> [FileRemark] {
    var remarks: [FileRemark] = []
    if areVolumes, !file.stack.isVolume {
      let text = "is a single image and is scaled on its own, and the training files were scaled as whole volumes"
      remarks.append(FileRemark(.singleImage, text))
    } else if !areVolumes, file.stack.isVolume {
      let text = """
        is scaled as a whole volume, and training files were scaled as single images, which gives other gray levels; \
        list the files of a DICOM series in a table, with a row for each
        """
      remarks.append(FileRemark(.singleImage, text))
    }
    // Before version 4, the padding of training files counted for their percentiles.
    if file.stack.padding(ofSlice: 0)?.contains(Float(minima.lowerBound)) == true {
      let text = "is scaled without its padding, but training files were scaled with that value; train the model again"
      remarks.append(FileRemark(.padding, text))
    }
    if hasAir, file.intensities.lowerBound < minima.lowerBound - Self.minPaddingDistance {
      let text = """
        has \(file.text), and the training files have \(kind.depth.text(intensities)); padding below air changes all \
        gray levels, unless the study has `intensities: {range: [LOW, HIGH]}`
        """
      remarks.append(FileRemark(.padding, text))
    }
    return remarks
  }

  private func windowConversion(of file: SourceFile, _ settings: DatasetSettings) -> Conversion {
    if let windows = file.stack.displayWindows(settings) {
      // Hounsfield units mean the same in all files. Other windows, and curves, are part of how a device shows images.
      let isLinear = windows.allSatisfy { if case .linear = $0 { true } else { false } }
      guard isCT, file.stack.isCT, isLinear, case .linear(let black, let white)? = window else { return .scaling(nil) }
      return hasSameOffset(file) ? .scaling(.range(low: black, high: white)) : scaleMismatch(of: file)
    }
    // An exported image, such as a PNG file, already has the viewer's window applied.
    if let white = file.whiteLevel { return .scaling(.range(low: 0, high: white)) }
    guard case .linear(let black, let white)? = window else {
      return .mismatch(
        "the file states no window and has \(file.text), and the training files were displayed in their DICOM windows")
    }
    return hasSameScale(file) ? .scaling(.range(low: black, high: white)) : scaleMismatch(of: file)
  }

  private func fixedConversion(of file: SourceFile, _ settings: DatasetSettings) -> Conversion {
    let stack = file.stack
    if stack.bitDepth == kind.depth {
      // An 8-bit image can have any contrast, so its intensity range is not compared.
      return kind.depth == .uint8 || hasSameScale(file) ? .scaling(settings.intensities) : scaleMismatch(of: file)
    }
    let scaling = settings.scaling(for: kind.depth)
    let hasStatedRange = scaling == settings.intensities
    // The 8-bit training files may have been exported from DICOM files like this file, so its own window is used.
    if kind.depth == .uint8, !hasStatedRange, stack.displayWindows(settings) != nil { return .scaling(nil) }
    if let white = file.whiteLevel, let whiteLevel, case .range(let low, let high) = scaling {
      let bounds = [low, high].map { $0 * white / whiteLevel }
      // A damaged model file can contain any range, so the bounds may overflow.
      if bounds.allSatisfy(\.isFinite) { return .scaling(.range(low: bounds[0], high: bounds[1])) }
    }
    // Intensities keep their meaning when they are stored in another numeric type, unless they were rescaled to fit
    // into 8 bits.
    let areBytes = [file.intensities, intensities].allSatisfy { $0.lowerBound >= 0 && $0.upperBound <= 255 }
    let areComparable = areBytes || (stack.bitDepth != .uint8 && kind.depth != .uint8)
    return hasStatedRange && areComparable && hasSameScale(file) ? .scaling(scaling) : scaleMismatch(of: file)
  }

  /// The intensity that the files' type defines as white; `nil` if there is none, or if they use fewer bits.
  private var whiteLevel: Double? {
    switch kind.depth {
    case .uint8: 255
    case .uint16: usesWholeDepth ? 65_535 : nil
    case .unknown: nil
    }
  }

  private var intensities: ClosedRange<Double> { minima.lowerBound...max(maximum, minima.lowerBound) }

  /// Returns whether a file's intensities are plausibly in the same units as the files of this profile. Returns `true`
  /// for a constant image, whose scale cannot be judged.
  private func hasSameScale(_ file: SourceFile) -> Bool {
    guard file.span > 0, let spans else { return true }
    // A slice at the end of a volume can be almost empty.
    let canBeFaint = areVolumes && !file.stack.isVolume
    let minSpan = spans.lowerBound / Self.maxSpanFactor / (canBeFaint ? Self.maxSpanFactor : 1)
    return file.span >= minSpan && file.span <= spans.upperBound * Self.maxSpanFactor && hasSameOffset(file)
  }

  /// Whether all files seem to have Hounsfield units.
  private var hasAir: Bool { minima.upperBound < Self.maxAirIntensity }

  /// Returns `false` if the file's intensity range does not overlap the range of this profile, or if one of the two
  /// uses Hounsfield units while the other is shifted so that air is 0.
  private func hasSameOffset(_ file: SourceFile) -> Bool {
    let minimum = file.intensities.lowerBound
    let lacksAir = hasAir && minimum >= 0
    let addsAir = minima.lowerBound >= 0 && minimum < Self.maxAirIntensity
    return file.span == 0 || (file.intensities.overlaps(intensities) && !lacksAir && !addsAir)
  }

  private func scaleMismatch(of file: SourceFile) -> Conversion {
    .mismatch("the file has \(file.text), and the training files have \(kind.depth.text(intensities))")
  }

  /// The profile as a phrase, such as `8 bits with values from 0 to 250`.
  var text: String {
    let values = kind.depth.text(intensities)
    return switch kind.scaling {
    case .fixed: values
    case .relative: "\(values), scaled per file"
    case .window: "\(values), \(window.map { "in one window, \($0)" } ?? "in the windows that the files state")"
    }
  }
}

extension IntensityProfile.Kind {
  /// Creates the kind that a file has with some settings, as `ImagePreparation` applies them.
  init(_ stack: PixelStack, _ settings: DatasetSettings) {
    depth = stack.bitDepth
    if settings.intensities == nil, stack.displayWindows(settings) != nil {
      scaling = .window
    } else if case .range = settings.scaling(for: depth) {
      scaling = .fixed
    } else {
      scaling = .relative
    }
  }
}

extension BitDepth {
  fileprivate func text(_ intensities: ClosedRange<Double>) -> String {
    let isConstant = intensities.lowerBound == intensities.upperBound
    let values = "\(isConstant ? "the value" : "values from") \(intensities.text)"
    return switch self {
    case .uint8: "8 bits with \(values)"
    case .uint16: "16 bits with \(values)"
    case .unknown: values
    }
  }
}

extension SourceFile {
  fileprivate var intensities: ClosedRange<Double> { Double(minIntensity)...Double(maxIntensity) }

  fileprivate var span: Double { Double(maxIntensity) - Double(minIntensity) }

  fileprivate var text: String { stack.bitDepth.text(intensities) }
}
