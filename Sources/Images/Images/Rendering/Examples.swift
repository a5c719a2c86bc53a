/// A model's heatmap for one image.
package struct ExampleMap: Sendable, Equatable {
  /// The rank among all test images by the fraction of the heatmap in the region `inside`.
  package enum Rank: String, Sendable, CaseIterable {
    case best, median, worst
  }

  package var experiment: String
  package var arm: String
  package var trialID: String

  /// The index among the model's test images.
  package var image = 0

  package var className: String
  package var format: ImageFormat

  /// The image in 8 bits, height x width x channels.
  package var pixels: [UInt8]

  /// The mask values, height x width.
  package var mask: [UInt8]

  /// Whether the image has a mask. Otherwise, `mask` is 0 everywhere.
  package var hasMask = true

  /// The attribution map upsampled to height x width, with negative values set to 0.
  package var map: [Float]

  /// The same by hierarchical occlusion; `nil` unless it was computed.
  package var occlusionMap: [Float]?

  /// The rank of the heatmap among the model's heatmaps; `nil` for the example of a class, which is the same image for
  /// all arms.
  package var rank: Rank?

  /// The predicted class with its probability, such as `dog 98 %`.
  package var prediction = ""

  package var isError = false

  package init(
    experiment: String, arm: String, trialID: String, className: String, format: ImageFormat, pixels: [UInt8],
    mask: [UInt8], map: [Float], rank: Rank? = nil
  ) {
    self.experiment = experiment
    self.arm = arm
    self.trialID = trialID
    self.format = format
    self.className = className
    self.pixels = pixels
    self.mask = mask
    self.map = map
    self.rank = rank
  }
}

extension ExampleMap {
  /// The fraction of the heatmap inside the mask; `nil` if no value is positive, or if no mask divides the image.
  package var fractionInside: Double? {
    let weights = format.maskWeights
    guard weights.contains(1), hasMask, mask.contains(where: { weights[Int($0)] > 0 }) else { return nil }
    let isInside = format.membership(of: .inside)
    guard mask.contains(where: { !isInside[Int($0)] }) else { return nil }
    var inside = 0.0
    var total = 0.0
    for (value, maskValue) in zip(map, mask) where value > 0 && value.isFinite {
      total += Double(value)
      inside += Double(value * weights[Int(maskValue)])
    }
    return total > 0 ? inside / total : nil
  }
}
