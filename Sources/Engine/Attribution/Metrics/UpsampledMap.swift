/// An attribution map as shown over an image: its positive part, divided by its maximum and upsampled bilinearly.
package struct UpsampledMap: Sendable {
  /// The pixels of the map: height x width values between 0 and 1.
  package let pixels: [Float]

  /// The number of columns of pixels.
  package let width: Int

  package var mean: Double { Double(pixels.reduce(0, +)) / Double(pixels.count) }

  /// Returns `nil` if no value is positive, or if a value is not finite. Negative values count as 0.
  package init?(_ map: some Sequence<Float>, upsampling: BilinearUpsampling) {
    let map = Array(map)
    guard let maximum = map.max(), maximum > 0, map.allSatisfy(\.isFinite) else { return nil }
    pixels = upsampling.upsample(map.map { max($0, 0) / maximum })
    width = upsampling.geometry.columns.pixelCount
  }

  /// Returns the map after a change of its pixels, divided by its new maximum; `nil` if no value is positive.
  package func changing(_ change: ([Float]) -> [Float]) -> UpsampledMap? {
    let changed = change(pixels)
    guard let maximum = changed.max(), maximum > 0 else { return nil }
    return UpsampledMap(pixels: changed.map { $0 / maximum }, width: width)
  }

  private init(pixels: [Float], width: Int) {
    self.pixels = pixels
    self.width = width
  }

  /// Creates the mean of several layers' maps of the same image, divided by its maximum. Returns `nil` if none of them
  /// has a positive value.
  package init?(meanOf maps: [UpsampledMap?]) {
    let defined = maps.compactMap(\.self)
    guard let first = defined.first else { return nil }
    guard defined.count > 1 else {
      self = first
      return
    }
    let sums = first.pixels.indices.map { index in defined.reduce(0) { $0 + $1.pixels[index] } }
    guard let mean = first.changing({ _ in sums }) else { return nil }
    self = mean
  }

  /// The fraction of the map in a soft region: each pixel counts with its weight, from 0 to 1.
  package func fraction(weightedBy weights: [Float]) -> Double {
    precondition(pixels.count == weights.count, "a region has a weight for each pixel")
    let total = pixels.reduce(0) { $0 + Double($1) }
    guard total > 0 else { return 0 }
    var inside = 0.0
    for (value, weight) in zip(pixels, weights) {
      inside += Double(value * weight)
    }
    return inside / total
  }

  /// The fraction of the map in a region, a Boolean per pixel.
  package func fraction(in region: [Bool]) -> Double {
    precondition(pixels.count == region.count, "a region has a value for each pixel")
    var inside = 0.0
    var total = 0.0
    for (value, isInside) in zip(pixels, region) {
      total += Double(value)
      if isInside { inside += Double(value) }
    }
    // The sum can only be 0 if the map has more cells than the image has pixels, which does not occur in practice.
    return total > 0 ? inside / total : 0
  }
}
