import Randomness

/// The difference between the classes of a dataset in a property, and the edit of that strength.
package struct PropertyEdit: Codable, Sendable, Equatable {
  package let property: EditableProperty

  /// The classes to which the edit points, in ascending order: some, but not all.
  package let classes: [Int]

  /// The mean `value` in these classes minus the mean in the others, which is positive.
  package let difference: Double

  /// The `value` midway between the two means.
  package let midpoint: Double

  /// The weight of each of the `PropertyMeasures` in `value`.
  let weights: SIMD8<Double>

  /// The arguments of `EditableProperty.edit` that change `value` by about `difference`.
  let tint: SIMD3<Double>
  var amount: Double

  /// The words for an edited image and for the opposite, such as "blurrier" and "sharper".
  package var comparatives: (more: String, less: String) {
    func hue(_ tint: SIMD3<Double>) -> String {
      tint.x == tint.max() ? "redder" : tint.y == tint.max() ? "greener" : "bluer"
    }
    return switch property {
    case .color: (hue(tint), hue(-tint))
    case .brightness: ("brighter", "darker")
    case .contrast: ("higher in contrast", "lower in contrast")
    case .sharpness: ("blurrier", "sharper")
    case .noise: ("noisier", "less noisy")
    case .compression: ("more compressed", "less compressed")
    }
  }

  /// Returns whether decoded numbers are finite and within their limits.
  package func isValid(classCount: Int) -> Bool {
    (1..<max(classCount, 1)).contains(classes.count) && classes == Set(classes).sorted()
      && classes.allSatisfy { $0 >= 0 && $0 < classCount } && difference > 0
      && [difference, midpoint, weights.sum()].allSatisfy(\.isFinite) && (tint * tint).sum() < 1.001
      && (0...property.amounts.max).contains(amount)
  }

  /// Returns the property of an image, which is higher toward `classes`; NaN if it is undefined.
  package func value(of measures: PropertyMeasures) -> Double {
    measures.sum(weights: weights)
  }

  /// Returns an image of another class after the edit toward `classes`, and with only the edit's side effects. The
  /// control equals `pixels` unless the edit clips colors or converts the image to JPEG.
  package func versions(
    of pixels: [Float], format: ImageFormat, using random: inout RandomGenerator
  ) -> (control: [Float], edited: [Float]) {
    let edited = property.edit(pixels, format: format, by: amount, tint: tint, using: &random)
    let control =
      switch property {
      case .color: format.rounding(property.edit(edited, format: format, by: -amount, tint: tint, using: &random))
      case .compression: format.rounding(property.edit(pixels, format: format, by: 0, using: &random))
      default: pixels
      }
    return (control, format.rounding(edited))
  }

  /// Returns a copy of a training image of any class with a random other amount of the property.
  package func copy(of pixels: [Float], format: ImageFormat, using random: inout RandomGenerator) -> [Float] {
    // The classes may differ by less than a shortcut adds, if they differ in the other direction by nature.
    var change = min(max(amount, property.amounts.typical) * random.uniform(in: 0.5...2), property.amounts.max)
    if property != .noise, property != .compression, random.uniform() < 0.5 {
      // Usual unsharp masks are about twice as wide as the blur that undoes them.
      change = property == .sharpness ? -min(4 * change, property.amounts.max) : -change
    }
    return format.rounding(property.edit(pixels, format: format, by: change, tint: tint, using: &random))
  }
}
