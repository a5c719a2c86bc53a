import Mitigations
import Networks
import Statistics
import Studies

/// Marks images that are unlike the training images, whatever the cause: those whose features are far from the
/// principal components of the training images' features. It needs no labels.
///
/// It holds only statistics over many patients, and no features of any of them.
package struct NoveltyDetector: Codable, Sendable {
  /// The features of an image of the study.
  package struct Sample {
    let features: [Float]
    let patient: Int

    /// Whether the features are like those of a new image. They are not if the network has learned from the image.
    let standsForNewImage: Bool

    package init(features: [Float], patient: Int, standsForNewImage: Bool) {
      self.features = features
      self.patient = patient
      self.standsForNewImage = standsForNewImage
    }
  }

  private let source: PooledFeatures
  private let subspace: PrincipalSubspace

  /// The distance above which an image is `Familiarity.unusual`.
  private let unusualDistance: Float

  /// The distance above which an image is `Familiarity.unfamiliar`.
  private let unfamiliarDistance: Float

  private static let maxComponentCount = 32
  private static let foldCount = 5

  /// The mean of fewer patients would say too much about each.
  private static let minPatientCount = 8

  private static let minHeldOutPatientCount = 3

  /// The size of a stored detector in bytes per feature: a mean, a scale and the components, as Float32 in Base64.
  static let maxBytesPerFeature = 6 * (2 + maxComponentCount)

  /// Fits the components to all samples. The limits come from a cross-validation over the patients who stand for new
  /// ones, since components are closer to the images that they were fitted to.
  /// - Returns: `nil` if there are too few patients, or if the features are not finite.
  package init?(_ samples: [Sample], of source: PooledFeatures) {
    let heldOutPatients = Set(samples.filter(\.standsForNewImage).map(\.patient)).sorted()
    let patientCount = Set(samples.map(\.patient)).count
    guard patientCount >= Self.minPatientCount, heldOutPatients.count >= Self.minHeldOutPatientCount else { return nil }
    let rows = samples.map(\.features)
    // With more components, too little of any image would remain unexplained, or they would describe single patients.
    let varyingCount = rows[0].indices.count { index in rows.contains { $0[index] != rows[0][index] } }
    let componentCount = min(Self.maxComponentCount, varyingCount / 8, samples.count / 4, patientCount / 2)
    let folds = Dictionary(uniqueKeysWithValues: heldOutPatients.enumerated().map { ($1, $0 % Self.foldCount) })
    let distances = Set(folds.values).sorted().flatMap { fold in
      let others = samples.filter { folds[$0.patient] != fold }.map(\.features)
      let subspace = PrincipalSubspace(of: others, componentCount: componentCount)
      return samples.filter { folds[$0.patient] == fold }.map { subspace.distance(to: $0.features) }
    }

    func limit(_ probability: Double) -> Float {
      Float(upperPredictionLimit(of: distances, independentCount: heldOutPatients.count, exceededWith: probability))
    }

    self.source = source
    subspace = PrincipalSubspace(of: rows, componentCount: componentCount)
    unusualDistance = limit(0.05)
    unfamiliarDistance = limit(0.01)
    guard (distances + [subspace.distance(to: rows[0])]).allSatisfy(\.isFinite), unfamiliarDistance.isFinite else {
      return nil
    }
  }

  /// Features that are not finite are unfamiliar.
  package func familiarity(of features: [Float]) -> Familiarity {
    let distance = Float(subspace.distance(to: features))
    if distance <= unusualDistance { return .familiar }
    return distance <= unfamiliarDistance ? .unusual : .unfamiliar
  }

  /// - Precondition: the detector `fits` the network.
  func familiarities(in batch: ImageBatch, by network: FittedNetwork) throws -> [Familiarity] {
    try source.values(in: batch, by: network).map(familiarity(of:))
  }

  /// Whether the detector, which may come from a file, can be applied to the features of a network.
  func fits(_ network: Network) -> Bool {
    subspace.isValid && subspace.featureCount == source.count && source.fits(network)
  }
}
