import DatasetSources
import Documents
import Foundation
import Parallelism
import Processes
import Statistics

/// Measures how well incidental properties of images, such as sharpness, predict their class, using the nearest
/// neighbors among other patients. If classes come from different sources, models learn these instead of the objects.
package struct PropertyTest {
  private static let maxImages = 2000
  private static let neighborCount = 25

  /// The number of patients that a class needs to take part in the test.
  package static let minPatients = 10

  /// The maximum number of classes that take part, so that each has enough images.
  package static let maxClasses = maxImages / minPatients

  private let samples: [Sample]

  /// The indices of the images of each class that takes part.
  private let imagesByClass: [[Int]]

  package init(samples: [Sample]) {
    self.samples = samples
    let all = Dictionary(grouping: samples.indices) { samples[$0].classIndex }.sorted { $0.key < $1.key }.map(\.value)
    let large = all.filter { images in Set(images.map { samples[$0].patient }).count >= Self.minPatients }
    imagesByClass = large.count > 1 ? large.evenlySpacedSample(of: Self.maxClasses) : []
  }

  /// The number of classes that take part; 0 if fewer than two have enough patients.
  package var classCount: Int { imagesByClass.count }

  /// The accuracies of all properties that differ between images, best first.
  package func results(in pixels: StoredPixels, maskValues: MaskValues) -> [PropertyAccuracy] {
    let chosenByClass = imagesByClass.map(chosenImages)
    let chosen = chosenByClass.flatMap(\.self)
    let classes = chosenByClass.enumerated().flatMap { repeatElement($0, count: $1.count) }
    // If only some images have a mask, different parts of the images would be compared.
    let isMasked = maskValues.marksIrrelevantRegion || samples.allSatisfy { $0.maskPosition != nil }
    let isRelevant = isMasked ? maskValues.regionByValue.map { $0 == .inside } : nil
    let all = concurrentMap(chosen.count, threads: AvailableCores.count) {
      ImageProperties(samples[chosen[$0]], pixels, isRelevant: isRelevant)
    }
    return ImageProperty.allCases.compactMap { property -> PropertyAccuracy? in
      let values = all.map { $0.values[property] ?? [] }
      guard let first = values.first, !first.isEmpty, values.contains(where: { $0 != first }),
        let (tested, predictions) = predictions(chosen, classes, values),
        let accuracy = predictions.confusion.balancedAccuracy
      else { return nil }
      let separation = ClassSeparation(
        bestIn: predictions, classIndices: imagesByClass.map { samples[$0[0]].classIndex },
        borderColors: tested.map { all[$0].borderColor })
      return PropertyAccuracy(
        property: property.rawValue, accuracy: accuracy.value, interval: accuracy.interval, separation: separation)
    }.sorted { $0.accuracy > $1.accuracy }
  }

  /// Chooses the same number of images of each class, as far as possible, evenly distributed over the dataset.
  private func chosenImages(among images: [Int]) -> [Int] {
    let count = Self.maxImages / classCount
    let chosen = images.evenlySpacedSample(of: count)
    guard Set(chosen.map { samples[$0].patient }).count < Self.minPatients else { return chosen }
    return images.uniqued { samples[$0].patient }.evenlySpacedSample(of: count)
  }

  /// Returns the predictions for one image of each patient in each class, and the indices of these among the chosen.
  private func predictions(
    _ chosen: [Int], _ classes: [Int], _ values: [[Double]]
  ) -> (tested: [Int], predictions: ClassifierPredictions)? {
    let patientNumbers = chosen.map { samples[$0].patient }.firstIndices
    let tested = chosen.indices.uniqued { [classes[$0], patientNumbers[$0]] }
    let dimensions = values[0].count
    let values = values.flatMap(\.self)
    let votes = concurrentMap(tested.count, threads: AvailableCores.count) { position -> (Int, [Float]) in
      let index = tested[position]
      var classSizes = [Double](repeating: 0, count: classCount)
      var distances = [Double](repeating: .infinity, count: chosen.count)
      // The distances to the nearest neighbors, in ascending order.
      var nearest = [Double](repeating: .infinity, count: Self.neighborCount)
      for other in chosen.indices where patientNumbers[other] != patientNumbers[index] {
        var distance = 0.0
        for dimension in 0..<dimensions {
          distance += abs(values[index * dimensions + dimension] - values[other * dimensions + dimension])
        }
        distances[other] = distance
        classSizes[classes[other]] += 1
        guard distance < nearest[Self.neighborCount - 1] else { continue }
        nearest.removeLast()
        nearest.insert(distance, at: nearest.firstIndex { distance < $0 } ?? nearest.count)
      }
      // All images with nearly equal values are neighbors.
      let maxDistance = min(max(nearest[Self.neighborCount - 1], 1), .greatestFiniteMagnitude)
      var counts = [Double](repeating: 0, count: classCount)
      for other in chosen.indices where distances[other] <= maxDistance {
        counts[classes[other]] += 1
      }
      let fractions = zip(counts, classSizes).map { $0 / max($1, 1) }
      // If classes are about equally likely, the choice must not favor any.
      let best = fractions.indices.filter { fractions[$0] >= (fractions.max() ?? 0) * 0.8 }
      return (best[position % best.count], fractions.map { Float(log($0 + 1e-3)) })
    }
    return ClassifierPredictions(
      classCount: classCount, trueClasses: tested.map { classes[$0] }, predictedClasses: votes.map(\.0),
      logits: votes.flatMap(\.1)
    ).map { (tested, $0) }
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
}
