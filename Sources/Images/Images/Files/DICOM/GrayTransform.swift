/// The mapping from the stored values of a gray DICOM frame to intensities, and from these to displayed values (DICOM
/// PS3.3, C.11).
///
/// Intensities are in the file's unit, such as Hounsfield units. If the file displays the smallest value as white, they
/// are mirrored within their possible range, and so is the window.
struct GrayTransform: Sendable {
  private enum Modality {
    case linear(slope: Double, intercept: Double)
    case table(LookupTable)
  }

  private let modality: Modality

  /// The sum of the smallest and the largest possible intensity; `nil` unless intensities are mirrored.
  private let mirrorSum: Double?

  /// The display window; `nil` if the file states none.
  let window: DisplayWindow?

  /// Whether the smallest possible intensity is 0, and the largest 255.
  let hasByteValues: Bool

  /// The intensities of the pixels that only fill the image up to a rectangle; `nil` if the file states none.
  private(set) var padding: ClosedRange<Float>?

  /// Fails if the table of the modality is invalid.
  init?(_ elements: DICOMElements, frame: Int) {
    let isSigned = elements.integer("PixelRepresentation") == 1
    let rescale = elements.group("PixelValueTransformationSequence", ofFrame: frame)
    let bounds: [Double]
    if let item = rescale.item("ModalityLUTSequence") {
      guard let table = LookupTable(item, isSigned: isSigned) else { return nil }
      modality = .table(table)
      bounds = [0, table.entries.max() ?? 0]
    } else {
      let slope = rescale.number("RescaleSlope").flatMap { $0 == 0 ? nil : $0 } ?? 1
      let intercept = rescale.number("RescaleIntercept") ?? 0
      modality = .linear(slope: slope, intercept: intercept)
      let count = Double(1 << min(max(elements.integer("BitsStored") ?? 16, 1), 32))
      bounds = (isSigned ? [-count / 2, count / 2 - 1] : [0, count - 1]).map { $0 * slope + intercept }
    }
    hasByteValues = bounds == [0, 255]
    let isInverted =
      elements.texts["PhotometricInterpretation"] == "MONOCHROME1"
      || elements.texts["PresentationLUTShape"] == "INVERSE"
    let sum = bounds[0] + bounds[1]
    mirrorSum = isInverted ? sum : nil
    let stated = Self.window(
      elements.group("FrameVOILUTSequence", ofFrame: frame), isSigned: bounds.contains { $0 < 0 })
    window = isInverted ? stated?.mirrored(sum: sum) : stated
    let limits = intensities(of: Self.paddingLimits(elements, isSigned: isSigned)).filter(\.isFinite).sorted()
    if let lowest = limits.first, let highest = limits.last { padding = lowest...highest }
  }

  /// Returns the stored value of the padding, and the other end of its range if there is one (PS3.3, C.7.5.1.1.2).
  private static func paddingLimits(_ elements: DICOMElements, isSigned: Bool) -> [Float] {
    ["PixelPaddingValue", "PixelPaddingRangeLimit"].compactMap { keyword in
      let word = elements.number(keyword).map { isSigned && $0 >= 32_768 ? $0 - 65_536 : $0 }
      return (word ?? elements.number("Float" + keyword) ?? elements.number("DoubleFloat" + keyword)).map(Float.init)
    }
  }

  /// A table has precedence over a window, as in pydicom.
  private static func window(_ elements: DICOMElements, isSigned: Bool) -> DisplayWindow? {
    if let table = elements.item("VOILUTSequence").flatMap({ LookupTable($0, isSigned: isSigned) }) {
      return .table(first: table.first, levels: table.entries.map { Float(min($0 / table.white, 1)) })
    }
    guard let center = elements.number("WindowCenter"), let width = elements.number("WindowWidth"), width > 0,
      (abs(center) + width).isFinite
    else { return nil }
    switch elements.texts["VOILUTFunction"] {
    case "SIGMOID": return .sigmoid(center: center, width: width)
    case "LINEAR_EXACT": return .linear(black: center - width / 2, white: center + width / 2)
    default:
      guard width >= 1 else { return nil }
      return .linear(black: center - 0.5 - (width - 1) / 2, white: center - 0.5 + (width - 1) / 2)
    }
  }

  func intensities(of stored: [Float]) -> [Float] {
    let rescaled: [Float] =
      switch modality {
      case .linear(1, 0): stored
      case .linear(let slope, let intercept): stored.vectorMap { Float(Double($0) * slope + intercept) }
      case .table(let table): stored.map { Float(table.entries.entry(at: Double($0) - table.first)) }
      }
    guard let mirrorSum else { return rescaled }
    return rescaled.vectorMap { Float(mirrorSum - Double($0)) }
  }
}

/// An item of a sequence of lookup tables.
private struct LookupTable {
  /// The input of the first entry.
  let first: Double

  /// The entries of the table, of which there is at least one.
  let entries: [Double]

  /// The largest possible entry.
  let white: Double

  /// - Parameter isSigned: whether inputs can be negative.
  init?(_ item: DICOMElements, isSigned: Bool) {
    guard let descriptor = item.numbers["LUTDescriptor"], descriptor.count == 3, (1...16).contains(descriptor[2]),
      var words = item.numbers["LUTData"]
    else { return nil }
    // The descriptor and the data are words of 16 bits, which fit into `Int`.
    let count = descriptor[0] == 0 ? 65_536 : Int(descriptor[0])
    // Entries of 8 bits may share a word.
    if descriptor[2] == 8, words.count < count {
      words = words.flatMap { [Int($0) & 255, Int($0) >> 8] }.map(Double.init)
    }
    guard words.count >= count else { return nil }
    first = isSigned && descriptor[1] >= 32_768 ? descriptor[1] - 65_536 : descriptor[1]
    entries = Array(words.prefix(count))
    white = Double(1 << Int(descriptor[2]) - 1)
  }
}
