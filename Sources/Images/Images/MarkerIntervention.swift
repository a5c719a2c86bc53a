/// A change of images that affects only the marker, a mark that correlates with the class. If predictions change as
/// well, the model relies on the marker.
public enum MarkerIntervention: String, Codable, Sendable, CaseIterable, CodingKeyRepresentable {
  case removed

  /// Not available if each class has its own marker.
  case added

  /// Makes the marker point to a wrong class: the next one if each class has its own marker. Otherwise, the marker is
  /// removed from images that have it and added to all others.
  case swapped
}

/// A rectangle of pixels.
public struct PixelRectangle: Sendable, Equatable {
  public var rows: Range<Int>
  public var columns: Range<Int>

  public init(rows: Range<Int>, columns: Range<Int>) {
    self.rows = rows
    self.columns = columns
  }
}

/// The data needed for marker interventions on a dataset.
public struct MarkerData: Sendable {
  /// Laid out as `ImageDataset.intensities`.
  public var unmarked: Intensities

  /// For each available intervention, the rectangle of the marker in each image afterwards; `nil` for no marker.
  public var positions: [MarkerIntervention: [PixelRectangle?]]

  /// For each image, row by row, 0 to 255; empty for white markers.
  public var patterns: [[UInt8]] = []

  public init(unmarked: Intensities, positions: [MarkerIntervention: [PixelRectangle?]]) {
    self.unmarked = unmarked
    self.positions = positions
  }
}

extension ImageDataset {
  /// `nil` if the intervention is not available. Masks stay as they are.
  public func applying(_ intervention: MarkerIntervention) -> ImageDataset? {
    guard let markers, let positions = markers.positions[intervention] else { return nil }
    var intensities = markers.unmarked
    for (index, position) in positions.enumerated() {
      guard let position else { continue }
      intensities.paint(
        position, start: valueRange(of: index).lowerBound, width: format.width, channels: format.channels,
        pattern: markers.patterns.isEmpty ? nil : markers.patterns[index])
    }
    var changed = self
    changed.intensities = intensities
    changed.metadata.digest = nil
    return changed
  }
}
