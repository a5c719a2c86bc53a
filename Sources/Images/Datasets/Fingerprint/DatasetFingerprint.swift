import DatasetSources
import Documents
import Foundation
import Images
import PixelProcessing

/// What the files of a dataset were like before they were prepared, like the dataset fingerprint of nnU-Net (Isensee et
/// al., 2021). A model stores it, and `FileConversion` compares new files with it. It says nothing about single files.
package struct DatasetFingerprint: Codable, Sendable, Equatable {
  /// The fraction of colored pixels from which a file counts as having colors. A small logo has fewer.
  static let minColorFraction = 0.001

  package let planes: SlicePlanes

  /// Whether all files state their orientation.
  let isAlwaysOriented: Bool

  /// Whether the transform of all files is the identity, so that their true orientation is unknown.
  let areAllAffinesIdentity: Bool

  /// The fractions of the pixels of a file that are not gray.
  let colorFractions: ClosedRange<Double>

  /// The backdrop of the first transparent file; `nil` if no file is transparent.
  let backdrop: Backdrop?

  /// The kinds of intensities, the most frequent one first.
  let intensities: [IntensityProfile]

  /// The distances of rows and of columns in millimeters; `nil` if no file states them.
  let spacings: ClosedRange<Double>?

  // The sides of the files in pixels, after they were reoriented.
  let rows: ClosedRange<Int>
  let columns: ClosedRange<Int>

  /// The widths of the files divided by their heights.
  let aspectRatios: ClosedRange<Double>

  /// The values in the masks; `nil` if none are listed or named.
  let masks: MaskProfile?

  init(_ images: StoredImages, _ settings: DatasetSettings) {
    masks = MaskProfile(images, settings)
    let stacks = images.files.map(\.stack)
    planes = images.planes
    isAlwaysOriented = stacks.allSatisfy { $0.orientation != nil }
    areAllAffinesIdentity = stacks.allSatisfy { $0.grid?.affine.isIdentity == true }
    colorFractions = images.files.map(\.colorFraction).bounds ?? 0...0
    backdrop = stacks.compactMap(\.backdrop).first
    intensities = IntensityProfile.all(of: images.files, settings)
    spacings = stacks.flatMap(\.distances).bounds
    rows = stacks.map(\.fullSize.rows).bounds ?? 0...0
    columns = stacks.map(\.fullSize.columns).bounds ?? 0...0
    aspectRatios = stacks.map(\.fullSize.aspectRatio).bounds ?? 1...1
  }

  /// The reason why files cannot be converted to this fingerprint, which may come from a file; `nil` if they can.
  var rejectionReason: String? { intensities.lazy.compactMap { $0.window?.rejectionReason }.first }

  /// Whether no file has colors, however many channels they have.
  var isGray: Bool { colorFractions.upperBound < Self.minColorFraction }

  /// Whether all files have colors.
  var isColored: Bool { colorFractions.lowerBound >= Self.minColorFraction }

  /// The one linear window in which all CT files were displayed; `nil` if there is none.
  var ctWindow: DisplayWindow? {
    guard let window = intensities.first(where: \.isCT)?.window, case .linear = window else { return nil }
    return window
  }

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
  /// The distances of rows and of columns in millimeters; empty if the file states none.
  var distances: [Double] {
    (spacing.map { [$0.rows, $0.columns] } ?? []).filter(\.isFinite)
  }
}

extension Array where Element: Comparable {
  /// The range from the smallest to the largest element; `nil` if there are none.
  var bounds: ClosedRange<Element>? {
    guard let lowest = self.min(), let highest = self.max() else { return nil }
    return lowest...highest
  }
}
