import DatasetSources
import Images
import Randomness

/// The structure that a pixel shows. Raw values are mask values.
package enum Tissue: UInt8, CaseIterable, Sendable {
  case background = 0
  case leftCavity = 11
  case rightCavity = 12
  case leftMyocardium = 13
  case rightMyocardium = 14
  case fat = 15

  /// The white box in a corner of the image, which is no tissue.
  case marker = 16

  /// The segments of all tissues except the background.
  static let segments = [
    Segment(value: leftCavity.rawValue, name: "left cavity", region: .inside),
    Segment(value: rightCavity.rawValue, name: "right cavity", region: .inside),
    Segment(value: leftMyocardium.rawValue, name: "left heart wall", region: .inside),
    Segment(value: rightMyocardium.rawValue, name: "right heart wall", region: .inside),
    Segment(value: fat.rawValue, name: "body fat", region: .named("fat")),
    Segment(value: marker.rawValue, name: "marker", region: .marker),
  ]
}

/// The tissue of each pixel. Parts outside the image are cut off. Rounding is to nearest, ties to even, as in the
/// Python code that generated the paper's images.
package struct Segmentation {
  /// The tissue of each pixel as raw values of `Tissue`, 105 x 135.
  package private(set) var mask = [UInt8](
    repeating: Tissue.background.rawValue, count: ImageFormat.cardiac.pixelsPerImage)

  /// Draws a heart in the middle of the image. Later parts cover earlier parts.
  package init(of anatomy: Anatomy) {
    let left = anatomy.left
    let right = anatomy.right
    // Heart and fat have a common bounding box, which is centered in the image.
    let heartLength = 2 * (left.outerRadius + right.outerRadius)
    let width = max(heartLength, anatomy.fatLength).rounded(.up) + 2
    let height = (2 * left.outerRadius + anatomy.headroom).rounded(.up)
    let originX = Self.round((Double(ImageFormat.cardiac.width) - 1 - width) / 2)
    let originY = Self.round((Double(ImageFormat.cardiac.height) - 1 - height) / 2)
    let leftX = left.outerRadius + 1 + max(0, anatomy.fatLength - heartLength) / 2
    let rightX = leftX + left.outerRadius + right.outerRadius - 1
    let centerY = originY + Self.round(height - 1 - left.outerRadius)
    let leftCenter = (x: originX + Self.round(leftX), y: centerY)
    let rightCenter = (x: originX + Self.round(rightX), y: centerY)

    fillDisc(.leftMyocardium, center: leftCenter, radius: left.outerRadius)
    fillDisc(.rightMyocardium, center: rightCenter, radius: right.outerRadius)
    if anatomy.leftFatLevel != nil {
      // As in the paper's images, a left wall that contains fat covers the right wall where they meet.
      fillDisc(.leftMyocardium, center: leftCenter, radius: left.outerRadius)
    }
    fillDisc(.leftCavity, center: leftCenter, radius: left.radius)
    fillDisc(.rightCavity, center: rightCenter, radius: right.radius)

    let fatStart = originX + Self.round(width / 2 - anatomy.fatLength / 2)
    let fatEnd = originX + Self.round(width / 2 + anatomy.fatLength / 2)
    fill(.fat, PixelRectangle(rows: originY..<originY + 4, columns: fatStart..<fatEnd))
  }

  mutating func fill(_ tissue: Tissue, _ rectangle: PixelRectangle) {
    for y in rectangle.rows.clamped(to: 0..<ImageFormat.cardiac.height) {
      for x in rectangle.columns.clamped(to: 0..<ImageFormat.cardiac.width) {
        mask[y * ImageFormat.cardiac.width + x] = tissue.rawValue
      }
    }
  }

  /// Labels the pixels closer to the center than the radius.
  private mutating func fillDisc(_ tissue: Tissue, center: (x: Int, y: Int), radius: Double) {
    let extent = Int(radius.rounded(.up))
    let squaredRadius = radius * radius
    for y in (center.y - extent..<center.y + extent + 1).clamped(to: 0..<ImageFormat.cardiac.height) {
      for x in (center.x - extent..<center.x + extent + 1).clamped(to: 0..<ImageFormat.cardiac.width) {
        let (dx, dy) = (x - center.x, y - center.y)
        if Double(dx * dx + dy * dy) < squaredRadius { mask[y * ImageFormat.cardiac.width + x] = tissue.rawValue }
      }
    }
  }

  private static func round(_ length: Double) -> Int {
    Int(length.rounded(.toNearestOrEven))
  }

  private static let fatIntensity = 0.9 * 255
  private static let cavityIntensity = 0.8 * 255
  private static let plainMuscleIntensity = 0.2 * 255
  private static let noiseDeviation = 2.0

  /// The intensity of each pixel's tissue plus normally distributed noise. The background is black, markers are white.
  ///
  /// Random numbers are drawn row by row. Intensities are clamped to 0...255 and truncated to integers, as in NumPy.
  func intensities(of anatomy: Anatomy, using generator: inout RandomGenerator) -> [UInt8] {
    mask.map { value in
      let intensity: Double
      switch Tissue(rawValue: value) {
      case .leftCavity, .rightCavity: intensity = Self.cavityIntensity
      case .leftMyocardium: intensity = Self.muscleIntensity(fatLevel: anatomy.leftFatLevel, using: &generator)
      case .rightMyocardium: intensity = Self.muscleIntensity(fatLevel: anatomy.rightFatLevel, using: &generator)
      case .fat: intensity = Self.fatIntensity
      case .marker: return 255
      case .background, nil: return 0
      }
      return UInt8(min(max(0, intensity + Self.noiseDeviation * generator.normal()), 255))
    }
  }

  /// Plain muscle, or a random mixture with up to `fatLevel` fat.
  private static func muscleIntensity(fatLevel: Double?, using generator: inout RandomGenerator) -> Double {
    guard let fatLevel else { return plainMuscleIntensity }
    return plainMuscleIntensity + fatLevel * (fatIntensity - plainMuscleIntensity) * generator.uniform()
  }
}
