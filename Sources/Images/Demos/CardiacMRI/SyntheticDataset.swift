import DatasetSources
import Images
import Randomness

/// Synthetic cardiac datasets, like the datasets of the paper that heatsweep implements (see `README.md`).
package enum SyntheticDataset: String, Codable, Sendable, CaseIterable {
  /// The paper's experiment 1: body size and fat differ between the sexes. No markers.
  case size

  /// The paper's experiment 2: bodies of one size, and a white tag in the corner of each male's image.
  /// Its raw value seeds the images, so that another one would change all results.
  case tag = "marker"

  /// An extreme shortcut: a white box in a different corner for each class.
  case corner

  /// Like `corner`, with smaller boxes at the middle of the four edges.
  case edge

  /// Like `corner`, with smaller boxes so near to the heart that its cells in a heatmap see them.
  case near

  package var hasMarkers: Bool { self != .size }

  /// The square of the `tag` dataset, one pixel from the edges.
  private static let tagSquare = PixelRectangle(rows: 95..<104, columns: 125..<134)

  /// A white square outside heart and fat; `nil` for none. Except in the `tag` dataset, each class has
  /// its own position.
  /// - Parameter isMarked: whether an image of the `tag` dataset has the marker. Ignored for the other datasets.
  func marker(for diagnosis: Diagnosis, isMarked: Bool) -> PixelRectangle? {
    switch self {
    case .size: return nil
    case .tag: return isMarked ? Self.tagSquare : nil
    case .corner: return Self.square(for: diagnosis, side: 19, at: [(0, 0), (0, 116), (86, 0), (86, 116)])
    case .edge: return Self.square(for: diagnosis, side: 12, at: [(0, 61), (46, 123), (46, 0), (93, 61)])
    case .near: return Self.square(for: diagnosis, side: 12, at: [(38, 20), (38, 103), (66, 20), (66, 103)])
    }
  }

  /// - Parameter origins: the first row and column of the squares for NOR, DCM, HCM and ARV.
  private static func square(
    for diagnosis: Diagnosis, side: Int, at origins: [(row: Int, column: Int)]
  ) -> PixelRectangle {
    let origin = origins[diagnosis.rawValue]
    return PixelRectangle(rows: origin.row..<origin.row + side, columns: origin.column..<origin.column + side)
  }

  /// Returns, for each variant of the dataset, the marker of each image.
  func markerPositions(isMarked: [Bool]) -> [ImageVariant: [PixelRectangle?]] {
    let noMarkers = [PixelRectangle?](repeating: nil, count: isMarked.count)
    switch self {
    case .size: return [:]
    case .tag:
      return [
        .removed: noMarkers, .added: isMarked.map { _ in Self.tagSquare },
        .swapped: isMarked.map { $0 ? nil : Self.tagSquare },
      ]
    case .corner, .edge, .near:
      // Moves the marker to the position of the next class.
      return [.removed: noMarkers, .swapped: isMarked.indices.map { marker(for: .forImage($0 + 1), isMarked: true) }]
    }
  }
}

extension ImageFormat {
  /// 105 x 135 pixels, 8-bit gray, four diagnoses, mask values by `Tissue`.
  package static let cardiac = ImageFormat(
    height: 105, width: 135, classes: Diagnosis.allCases.map(\.name), segments: Tissue.segments)
}

extension ImageDataset {
  /// Generates synthetic cardiac MRIs with their segmentations and diagnoses, as in the paper.
  ///
  /// Equal arguments give equal bytes on every machine, and a smaller dataset is a prefix of a larger one. Classes
  /// alternate.
  /// - Parameters:
  ///   - seed: sets that must not overlap, such as training and test images, need different seeds.
  ///   - shortcutStrength: for the `tag` dataset. The fraction of images, 0...1, in which the class decides whether
  ///     there is a marker: HCM and ARV images have one. In the remaining images, chance decides. If `nil`, the images
  ///     of males have the marker.
  package init(synthetic: SyntheticDataset, count: Int, seed: UInt64, shortcutStrength: Double? = nil) {
    precondition(count >= 0, "the number of images must not be negative")
    let format = ImageFormat.cardiac
    var unmarked: [UInt8] = []
    var masks: [UInt8] = []
    unmarked.reserveCapacity(count * format.pixelsPerImage)
    masks.reserveCapacity(count * format.pixelsPerImage)
    var markers: [PixelRectangle?] = []
    for index in 0..<count {
      let diagnosis = Diagnosis.forImage(index)
      var generator = RandomGenerator(seed: RandomGenerator.derive(seed, "image", synthetic.rawValue, String(index)))
      let anatomy = Anatomy(diagnosis: diagnosis, dataset: synthetic, using: &generator)
      var segmentation = Segmentation(of: anatomy)
      unmarked += segmentation.intensities(of: anatomy, using: &generator)
      let isMarked = shortcutStrength.map { Self.hasShortcutMarker($0, diagnosis, index, seed) } ?? anatomy.isMale
      let marker = synthetic.marker(for: diagnosis, isMarked: isMarked)
      if let marker { segmentation.fill(.marker, marker) }
      markers.append(marker)
      masks += segmentation.mask
    }
    var intensities = unmarked
    for case (let index, let marker?) in markers.enumerated() {
      intensities.paint(marker, start: index * format.valuesPerImage, width: format.width)
    }
    let positions = synthetic.markerPositions(isMarked: markers.map { $0 != nil })
    let variants = synthetic.hasMarkers ? ImageVariants(background: .uint8(unmarked), rectangles: positions) : nil
    self.init(
      format: format, intensities: .uint8(intensities), masks: masks,
      classIndices: Diagnosis.classIndices(count: count),
      variants: variants)
  }

  /// Uses a random generator of its own, so that the rest of the image does not depend on the strength.
  private static func hasShortcutMarker(
    _ strength: Double, _ diagnosis: Diagnosis, _ index: Int, _ seed: UInt64
  ) -> Bool {
    var generator = RandomGenerator(seed: RandomGenerator.derive(seed, "shortcut", String(index)))
    let followsClass = generator.uniform() < strength
    let isRandomlyMarked = generator.uniform() < 0.5
    let isMarkedClass = diagnosis == .hcm || diagnosis == .arv
    return followsClass ? isMarkedClass : isRandomlyMarked
  }
}
