import Images
import Networks
import Statistics

/// Marks images that are unlike the training images, whatever the cause: those whose features are far from the
/// principal components of the training images' features, and blank ones, whose features may be in distribution.
///
/// It holds only statistics over many patients, and no features of any of them.
package struct OODDetector: Codable, Sendable {
  /// The detector's input for one image.
  package struct Observation {
    let features: [Float]

    /// The standard deviation of the pixels around the mean of their channel.
    let contrast: Float

    package init(features: [Float], contrast: Float) {
      self.features = features
      self.contrast = contrast
    }

    /// Returns the observation of each image.
    /// - Precondition: the features `fit` the network.
    package static func all(in batch: ImageBatch, of source: PooledFeatures, by network: FittedNetwork) throws
      -> [Observation]
    {
      try zip(source.values(in: batch, by: network), batch.contrasts()).map(Observation.init)
    }
  }

  /// An image of the study.
  package struct Sample {
    let observation: Observation
    let patient: Int
    let classIndex: Int

    /// Whether the features are like those of a new image. They are not if the network has learned from the image.
    let standsForNewImage: Bool

    package init(_ observation: Observation, patient: Int, classIndex: Int, standsForNewImage: Bool) {
      self.observation = observation
      self.patient = patient
      self.classIndex = classIndex
      self.standsForNewImage = standsForNewImage
    }
  }

  private let source: PooledFeatures
  private let subspace: PrincipalSubspace

  /// The distance above which an image is `OODLevel.unusual`.
  private let unusualDistance: Float

  /// The distance above which an image is `OODLevel.outOfDistribution`.
  private let oodDistance: Float

  /// The contrast below which an image is blank, and so `OODLevel.outOfDistribution`.
  private let minContrast: Float

  /// `minContrast` is this fraction of a low contrast of the study's images: the 3rd percentile, since a few of them
  /// may be blank themselves.
  private static let blankFraction: Float = 0.25

  private static let maxComponentCount = 32
  private static let foldCount = 5

  /// The mean of fewer patients would say too much about each.
  private static let minPatientCount = 8

  private static let minHeldOutPatientCount = 3

  /// The size of a stored detector in bytes per feature: a mean, a scale and the components, as Float32 in Base64.
  package static let maxBytesPerFeature = 6 * (2 + maxComponentCount)

  /// Fits the components to all samples. The limits come from a cross-validation over the patients who stand for new
  /// ones, since components are closer to the images that they were fitted to.
  /// - Returns: `nil` if there are too few patients, or if the features are not finite.
  package init?(_ samples: [Sample], of source: PooledFeatures) {
    let heldOutPatients = Set(samples.filter(\.standsForNewImage).map(\.patient)).sorted()
    let patientCount = Set(samples.map(\.patient)).count
    guard patientCount >= Self.minPatientCount, heldOutPatients.count >= Self.minHeldOutPatientCount else { return nil }
    let rows = samples.map(\.observation.features)
    // With more components, too little of any image would remain unexplained, or they would describe single patients.
    let varyingCount = rows[0].indices.count { index in rows.contains { $0[index] != rows[0][index] } }
    let componentCount = min(Self.maxComponentCount, varyingCount / 8, samples.count / 4, patientCount / 2)
    let folds = Dictionary(uniqueKeysWithValues: heldOutPatients.enumerated().map { ($1, $0 % Self.foldCount) })
    let heldOut = Set(folds.values).sorted().flatMap { fold in
      let others = samples.filter { folds[$0.patient] != fold }.map(\.observation.features)
      let subspace = PrincipalSubspace(of: others, componentCount: componentCount)
      return samples.filter { folds[$0.patient] == fold }.map { ($0, subspace.distance(to: $0.observation.features)) }
    }
    guard heldOut.allSatisfy({ $1.isFinite }) else { return nil }
    let distances = Self.distancesOfFarthestClass(heldOut)

    func limit(_ probability: Double) -> Float {
      Float(upperPredictionLimit(of: distances, independentCount: heldOutPatients.count, exceededWith: probability))
    }

    self.source = source
    subspace = PrincipalSubspace(of: rows, componentCount: componentCount)
    unusualDistance = limit(0.05)
    oodDistance = limit(0.01)
    let contrasts = samples.map(\.observation.contrast).sorted()
    minContrast = Self.blankFraction * contrasts[max(1, 3 * contrasts.count / 100)]
    guard subspace.distance(to: rows[0]).isFinite, oodDistance.isFinite else { return nil }
  }

  /// Returns the distances, scaled so that each class has the median of the farthest class.
  ///
  /// The components describe a rare class less well than a common one. With limits for all images together, nearly all
  /// false alarms would then hit the rare class, which is usually the diseased one.
  private static func distancesOfFarthestClass(_ heldOut: [(sample: Sample, distance: Double)]) -> [Double] {
    let classes = Dictionary(grouping: heldOut, by: \.sample.classIndex)
    let medians = classes.compactMapValues { members -> Double? in
      let median = members.map(\.distance).sorted()[members.count / 2]
      return median > 0 && Set(members.map(\.sample.patient)).count >= minHeldOutPatientCount ? median : nil
    }
    guard let farthest = medians.values.max() else { return heldOut.map(\.distance) }
    return heldOut.map { $0.distance * farthest / medians[$0.sample.classIndex, default: farthest] }
  }

  /// Features that are not finite are out-of-distribution.
  package func oodLevel(of observation: Observation) -> OODLevel {
    guard observation.contrast >= minContrast else { return .outOfDistribution }
    let distance = Float(subspace.distance(to: observation.features))
    if distance <= unusualDistance { return .inDistribution }
    return distance <= oodDistance ? .unusual : .outOfDistribution
  }

  /// - Precondition: the detector `fits` the network.
  func oodLevels(in batch: ImageBatch, by network: FittedNetwork) throws -> [OODLevel] {
    try Observation.all(in: batch, of: source, by: network).map(oodLevel(of:))
  }

  /// Whether the detector, which may come from a file, can be applied to the features of a network.
  func fits(_ network: Network) -> Bool {
    subspace.isValid && subspace.featureCount == source.count && source.fits(network)
  }
}

extension ImageDataset {
  /// Returns the standard deviation of an image's pixels, from -1 to 1, around the mean of their channel.
  func contrast(of index: Int) -> Float {
    let values = pixels(of: index, channels: format.channels)
    let step = format.channels / 3
    // A gray pixel has its value three times. Subtracting the first pixel keeps a plain image at exactly 0.
    let origin = SIMD3<Double>(SIMD3(values[0], values[step], values[2 * step]))
    var sums = SIMD3<Double>.zero
    var squares = SIMD3<Double>.zero
    for first in stride(from: 0, to: values.count, by: format.channels) {
      let color = SIMD3(Double(values[first]), Double(values[first + step]), Double(values[first + 2 * step])) - origin
      sums += color
      squares += color * color
    }
    let count = Double(format.pixelsPerImage)
    return Float(max((squares - sums * sums / count).sum() / (3 * count), 0).squareRoot())
  }
}
