import Autodiff

/// The regions of one image, as a Boolean per pixel.
package struct ImageMasks: Sendable {
  /// The relevant region; `nil` without a mask, and if no pixel is irrelevant.
  package let inside: [Bool]?

  /// The weight of each pixel in the relevant region, from 0 to 1; `nil` unless the mask is soft.
  let weights: [Float]?

  /// The further regions that the dataset names and that the image has, by name.
  package let namedRegions: [String: [Bool]]

  package init(inside: [Bool]?, weights: [Float]? = nil, namedRegions: [String: [Bool]] = [:]) {
    self.inside = inside
    self.weights = weights
    self.namedRegions = namedRegions
  }
}

/// The heatmap of an image, and everything that metrics compare it with.
package struct MaskedHeatmap {
  /// The heatmap; `nil` if the heatmap has no positive value. Its fractions are then 0, since excluding such heatmaps
  /// would favor models with few meaningful ones.
  package let map: UpsampledMap?

  package let masks: ImageMasks

  /// The fractions of the heatmap in the regions that the image has.
  let fractions: (inside: Double?, onNamedRegions: [String: Double])

  /// The threshold for the intersection over union (see `ThresholdTuner`); `nil` if it is unknown.
  let iouThreshold: Float?

  /// The mean of all pixels of the method's heatmaps of validation images; `nil` if unknown.
  let meanValue: Float?

  /// The image (height x width x channels), and a function that computes the probability of the explained class for
  /// each of a batch of changed images. `nil` to omit slow metrics.
  package var prediction: (image: Tensor, score: (Tensor) -> [Double])?

  package init(_ map: UpsampledMap?, _ masks: ImageMasks, iouThreshold: Float? = nil, meanValue: Float? = nil) {
    self.map = map
    self.masks = masks
    self.iouThreshold = iouThreshold
    self.meanValue = meanValue
    let weighted = masks.weights.map { map?.fraction(weightedBy: $0) ?? 0 }
    let inside = weighted ?? masks.inside.map { map?.fraction(in: $0) ?? 0 }
    fractions = (inside, masks.namedRegions.mapValues { map?.fraction(in: $0) ?? 0 })
  }
}
