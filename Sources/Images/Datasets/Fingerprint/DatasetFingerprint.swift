import DatasetSources
import Documents
import Foundation
import Images
import PixelProcessing

/// Statistics of a dataset's files before preparation, similar to the dataset fingerprint of nnU-Net (Isensee et al.,
/// 2021). A model stores the fingerprint, and `FileConversion` compares new files with it. The fingerprint contains no
/// information about individual files.
package struct DatasetFingerprint: Codable, Sendable, Equatable {
  /// A file counts as a color image if at least this fraction of its pixels is not gray. A small logo stays below this
  /// threshold.
  static let minColorFraction = 0.001

  package let planes: SlicePlanes

  /// Whether all files state their orientation.
  let isAlwaysOriented: Bool

  /// Whether the affine transform of every file is the identity, in which case the true orientation is unknown.
  let areAllAffinesIdentity: Bool

  /// The range, over all files, of the fraction of pixels that are not gray.
  let colorFractions: ClosedRange<Double>

  /// The backdrop of the first transparent file; `nil` if no file is transparent.
  let backdrop: Backdrop?

  /// One profile per combination of bit depth and scaling, the most frequent first.
  let intensities: [IntensityProfile]

  /// The range of the pixel spacings (between rows and between columns) in millimeters, or `nil` unless most files
  /// state a spacing.
  let spacings: ClosedRange<Double>?

  // The ranges of the files' heights and widths in pixels, after reorientation.
  let rows: ClosedRange<Int>
  let columns: ClosedRange<Int>

  /// The range of the files' aspect ratios, width / height.
  let aspectRatios: ClosedRange<Double>

  /// The values in the mask files, or `nil` if no mask values are listed or named.
  let masks: MaskProfile?

  /// The rules by which the files were prepared, with what was derived from them.
  package let rules: PreparationRules?

  init(_ images: StoredImages, _ settings: DatasetSettings) {
    rules = settings.rules
    masks = MaskProfile(images, settings)
    let stacks = images.files.map(\.stack)
    planes = images.planes
    isAlwaysOriented = stacks.allSatisfy { $0.orientation != nil }
    areAllAffinesIdentity = stacks.allSatisfy { $0.grid?.affine.isIdentity == true }
    colorFractions = images.files.map(\.colorFraction).bounds ?? 0...0
    backdrop = stacks.compactMap(\.backdrop).first
    intensities = IntensityProfile.all(of: images.files, settings)
    spacings = stacks.areMostly { $0.spacing != nil } ? stacks.flatMap(\.distances).bounds : nil
    rows = stacks.map(\.fullSize.rows).bounds ?? 0...0
    columns = stacks.map(\.fullSize.columns).bounds ?? 0...0
    aspectRatios = stacks.map(\.fullSize.aspectRatio).bounds ?? 1...1
  }

  /// The reason why the fingerprint is invalid, or `nil` if it is valid. A fingerprint decoded from a model file can
  /// have an unusable display window.
  var rejectionReason: String? { intensities.lazy.compactMap { $0.window?.rejectionReason }.first }

  /// Whether no file has colors, however many channels they have.
  var isGray: Bool { colorFractions.upperBound < Self.minColorFraction }

  /// Whether all files have colors.
  var isColored: Bool { colorFractions.lowerBound >= Self.minColorFraction }

  var sizeText: String {
    "\(rows.text { "\($0)" }) x \(columns.text { "\($0)" }) pixels"
  }

  /// The names and the values of the properties, for users.
  private var properties: [(name: String, value: String)] {
    let orientation = planes.orientations.isEmpty ? "not stated" : planes.text
    return [
      ("orientation", orientation),
      ("channels", isGray ? "gray" : isColored ? "color" : "gray and color"),
      ("intensities", intensities.map(\.text).joined(separator: ", or ")),
      ("spacing", spacings.map { "\($0.text) mm" } ?? "not stated"),
      ("size", sizeText),
    ]
  }

  /// The fingerprint in one line, for the metadata of exported files.
  package var line: String {
    properties.map { "\($0.name): \($0.value)" }.joined(separator: "; ")
  }

  /// The fingerprint as a table with a heading.
  var table: String {
    "Fingerprint of the files\n\(TextTable(properties.map { [$0.name, $0.value] }, textColumns: 2))"
  }
}

extension PixelStack {
  /// The pixel spacing in millimeters as `[between rows, between columns]`, or an empty array if the file states none.
  var distances: [Double] {
    (spacing.map { [$0.rows, $0.columns] } ?? []).filter(\.isFinite)
  }
}

extension Array {
  /// Returns whether more than half of the elements meet a condition.
  func areMostly(_ condition: (Element) -> Bool) -> Bool {
    2 * count(where: condition) > count
  }
}

extension Array where Element: Comparable {
  /// The range from the smallest to the largest element; `nil` if there are none.
  var bounds: ClosedRange<Element>? {
    guard let lowest = self.min(), let highest = self.max() else { return nil }
    return lowest...highest
  }
}
