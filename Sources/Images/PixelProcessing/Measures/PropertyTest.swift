import DatasetSources
import Documents
import Foundation
import Images
import Parallelism
import Processes
import Statistics
import Synchronization

/// Measures how well incidental properties of images, such as sharpness, predict their class, using the nearest
/// neighbors among other patients. If classes come from different sources, models learn these instead of the objects.
package struct PropertyTest {
  private static let maxImages = 2000
  private static let neighborCount = 25

  /// The number of images with the very same value, such as a format, from which no others are neighbors.
  private static let minTieCount = 5

  /// The number of patients that a class needs to take part in the test.
  package static let minPatients = 10

  /// The maximum number of classes that take part, so that each has enough images.
  package static let maxClasses = maxImages / minPatients

  private let samples: [Sample]
  private let pixels: StoredPixels
  private let measurements: Measurements

  /// Whether each mask value is relevant; `nil` to measure whole images.
  private let isRelevant: [Bool]?

  /// The properties of the images that have been measured, which the tests of all labels of a dataset share.
  package final class Measurements: Sendable {
    fileprivate let byImage = Mutex<[String: ImageProperties]>([:])

    package init() {}
  }

  /// The indices of the training images of each class that takes part.
  private let imagesByClass: [[Int]]

  /// The indices of the test images of these classes, unless they count as training images.
  private let testImagesByClass: [[Int]]

  private struct MeasuredImage {
    /// The index of its class among those that take part.
    let classIndex: Int

    let patient: Int
    let properties: ImageProperties
  }

  /// What the neighbors of an image say about its class.
  private struct Vote {
    /// The fraction of each class that is among the neighbors from other patients.
    let fractions: [Double]

    /// A hash of all neighbors, with those of the image's own patient.
    let neighborhood: Int
  }

  /// - Parameter randomSplits: the splits that were sampled from the same images. If the training images are among
  ///   them, the others differ from these only by chance, and count as training images.
  package init(
    samples: [Sample], randomSplits: [DatasetSplit], pixels: StoredPixels, maskValues: MaskValues,
    measurements: Measurements
  ) {
    self.samples = samples
    self.pixels = pixels
    self.measurements = measurements
    // If only some images have a mask, different parts of the images would be compared.
    let isMasked = maskValues.marksIrrelevantRegion || samples.allSatisfy { $0.mask.position != nil }
    isRelevant = isMasked ? maskValues.regionByValue.map { $0 == .inside } : nil
    let splits: [DatasetSplit?] = randomSplits.contains(.training) ? randomSplits : [.training]
    let training = samples.indices.filter { splits.contains(samples[$0].split) }
    let all = Dictionary(grouping: training) { samples[$0].classIndex }.valuesInKeyOrder
    let large = all.filter { images in Set(images.map { samples[$0].patient }).count >= Self.minPatients }
    imagesByClass = large.count > 1 ? large.evenlySpacedSample(of: Self.maxClasses) : []
    let test = splits.contains(.test) ? [] : samples.indices.filter { samples[$0].split == .test }
    let testByClass = Dictionary(grouping: test) { samples[$0].classIndex }
    testImagesByClass = imagesByClass.map { testByClass[samples[$0[0]].classIndex] ?? [] }
  }

  /// The number of classes that take part; 0 if fewer than two have enough patients.
  package var classCount: Int { imagesByClass.count }

  /// The accuracies of all properties that differ between training images, best first.
  package var results: [PropertyAccuracy] {
    let training = measured(imagesByClass)
    // Only one image of each patient in each class is predicted, so that the predictions are independent.
    let cases = training.uniqued { [$0.classIndex, $0.patient] }
    let testCases = measured(testImagesByClass).uniqued { [$0.classIndex, $0.patient] }
    let classIndices = imagesByClass.map { samples[$0[0]].classIndex }
    return ImageProperty.allCases.compactMap { property -> PropertyAccuracy? in
      let values = training.map { $0.properties.values[property] ?? [] }
      guard let first = values.first, !first.isEmpty, values.contains(where: { $0 != first }),
        let own = predictions(for: cases, from: training, by: property), let accuracy = Self.accuracy(of: own)
      else { return nil }
      let separation = ClassSeparation(bestIn: own, classIndices: classIndices)
      let test = predictions(for: testCases, from: training, by: property)
      let againstRest = classIndices.firstIndex(of: separation.classIndex).flatMap { test?.oneVersusRest[$0] }
      let auroc = againstRest?.auroc.map { Estimate(value: $0.value, interval: againstRest?.normalInterval(of: $0)) }
      return PropertyAccuracy(
        property: property.rawValue, accuracy: accuracy.value, interval: accuracy.interval, separation: separation,
        testAccuracy: test.flatMap(Self.accuracy),
        testAUROC: auroc)
    }.sorted { $0.accuracy > $1.accuracy }
  }

  /// Returns the class of which the property of each image is most typical, judged by other patients.
  package func likeliestClasses(of images: [Sample], by result: PropertyAccuracy) -> [Int] {
    guard let property = result.kind else { return [] }
    let patients = Dictionary(zip(samples.map(\.patient), samples.indices)) { first, _ in first }
    let measuredImages = concurrentMap(images.count, threads: AvailableCores.count) {
      MeasuredImage(classIndex: 0, patient: patients[images[$0].patient] ?? -1, properties: properties(of: images[$0]))
    }
    let votes = votes(for: measuredImages, from: measured(imagesByClass), by: property)
    return averagingTies(votes).map { fractions in
      samples[imagesByClass[fractions.indices.max { fractions[$0] < fractions[$1] } ?? 0][0]].classIndex
    }
  }

  private func properties(of sample: Sample) -> ImageProperties {
    let key = "\(sample.name) \(sample.pixelPosition) \(isRelevant == nil ? 0 : sample.mask.position ?? 0)"
    let properties =
      measurements.byImage.withLock { $0[key] } ?? ImageProperties(sample, pixels, isRelevant: isRelevant)
    measurements.byImage.withLock { $0[key] = properties }
    return properties
  }

  private func measured(_ imagesByClass: [[Int]]) -> [MeasuredImage] {
    let patients = samples.map(\.patient).firstIndices
    let chosen = imagesByClass.enumerated().flatMap { index, images in
      chosenImages(among: images).map { (index, $0) }
    }
    return concurrentMap(chosen.count, threads: AvailableCores.count) { position in
      let (classIndex, image) = chosen[position]
      return MeasuredImage(classIndex: classIndex, patient: patients[image], properties: properties(of: samples[image]))
    }
  }

  private static func accuracy(of outcomes: Outcomes) -> Estimate? {
    outcomes.balancedAccuracy.map { Estimate(value: $0.value, interval: outcomes.combinedInterval(of: $0)) }
  }

  /// Chooses the same number of images of each class, as far as possible, evenly distributed over the dataset.
  private func chosenImages(among images: [Int]) -> [Int] {
    let count = Self.maxImages / classCount
    let chosen = images.evenlySpacedSample(of: count)
    guard Set(chosen.map { samples[$0].patient }).count < Self.minPatients else { return chosen }
    return images.uniqued { samples[$0].patient }.evenlySpacedSample(of: count)
  }

  /// Predicts the classes of images from the chosen training images of other patients; `nil` if there are no images.
  private func predictions(
    for tested: [MeasuredImage], from chosen: [MeasuredImage], by property: ImageProperty
  ) -> Outcomes? {
    guard !tested.isEmpty else { return nil }
    let votes = votes(for: tested, from: chosen, by: property)
    let predicted = votes.map(\.fractions).enumerated().map { position, fractions in
      // If classes are about equally likely, the choice must not favor any.
      let best = fractions.indices.filter { fractions[$0] >= (fractions.max() ?? 0) * 0.8 }
      return best[position % best.count]
    }
    return Outcomes(
      classCount: classCount, trueClasses: tested.map(\.classIndex), predictedClasses: predicted,
      logits: averagingTies(votes).joined().map { Float(log($0 + 1e-3)) })
  }

  /// An image is missing from the votes for its own class, which would rank images with the same neighbors in reverse.
  private func averagingTies(_ original: [Vote]) -> [[Double]] {
    var votes = original.map(\.fractions)
    let ties = Dictionary(grouping: original.indices) { original[$0].neighborhood }.values
    for members in ties where members.count >= Self.minPatients {
      let mean = (0..<classCount).map { index in members.reduce(0) { $0 + votes[$1][index] } / Double(members.count) }
      for member in members {
        votes[member] = mean
      }
    }
    return votes
  }

  private func votes(for tested: [MeasuredImage], from chosen: [MeasuredImage], by property: ImageProperty) -> [Vote] {
    let classes = chosen.map(\.classIndex)
    let patients = chosen.map(\.patient)
    // Arrays and volumes lack the properties of image files.
    let missing = (chosen[0].properties.values[property] ?? []).map { _ in 0.0 }
    let values = chosen.flatMap { $0.properties.values[property] ?? missing }
    let dimensions = missing.count
    return concurrentMap(tested.count, threads: AvailableCores.count) { position in
      let patient = tested[position].patient
      let own = tested[position].properties.values[property] ?? missing
      var classSizes = [Double](repeating: 0, count: classCount)
      var distances = [Double](repeating: .infinity, count: chosen.count)
      // The distances to the nearest neighbors, in ascending order.
      var nearest = [Double](repeating: .infinity, count: Self.neighborCount)
      for other in chosen.indices {
        var distance = 0.0
        for dimension in 0..<dimensions {
          distance += abs(own[dimension] - values[other * dimensions + dimension])
        }
        distances[other] = distance
        guard patients[other] != patient else { continue }
        classSizes[classes[other]] += 1
        guard distance < nearest[Self.neighborCount - 1] else { continue }
        nearest.removeLast()
        nearest.insert(distance, at: nearest.firstIndex { distance < $0 } ?? nearest.count)
      }
      // All images with nearly equal values are neighbors.
      let radius = nearest[Self.minTieCount - 1] == 0 ? 0 : nearest[Self.neighborCount - 1]
      let maxDistance = min(max(radius, 1), .greatestFiniteMagnitude)
      var counts = [Double](repeating: 0, count: classCount)
      var neighborhood = Hasher()
      for other in chosen.indices where distances[other] <= maxDistance {
        neighborhood.combine(other)
        if patients[other] != patient { counts[classes[other]] += 1 }
      }
      return Vote(fractions: zip(counts, classSizes).map { $0 / max($1, 1) }, neighborhood: neighborhood.finalize())
    }
  }
}

/// The accuracy with which a property that does not depend on what images show predicts their class.
package struct PropertyAccuracy: Codable, Sendable, Hashable {
  /// The property of the images, such as `file format` or `sharpness`.
  package var property: String

  /// The mean accuracy over the classes, 0 to 1.
  package var accuracy: Double

  /// The 95 % confidence interval over the patients, or over the images if these are independent.
  package var interval: ConfidenceInterval?

  /// The class that the property tells best from all others. With many classes, the accuracy hides it.
  package var separation: ClassSeparation

  /// The accuracy on the dataset's own test images, which are predicted from the training images; `nil` if it has none.
  package var testAccuracy: Estimate?

  /// The AUROC of the class of `separation` on these test images.
  package var testAUROC: Estimate?

  package var kind: ImageProperty? { ImageProperty(rawValue: property) }
}
