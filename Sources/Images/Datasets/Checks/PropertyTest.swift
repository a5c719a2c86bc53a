import DatasetSources
import Foundation
import Images
import Parallelism
import Processes
import Statistics

/// Measures how well incidental properties of images, such as sharpness, predict their class, using the nearest
/// neighbors among other patients. If classes come from different sources, models learn these instead of the objects.
struct PropertyTest {
  private static let maxImages = 2000
  private static let neighborCount = 25

  /// The number of patients that each class needs for the test.
  private static let minPatients = 10

  let samples: [Sample]
  let classCount: Int
  let pixels: StoredPixels
  let maskValues: MaskValues

  /// The accuracies of all properties that differ between images, best first.
  func results() -> [DatasetSummary.PropertyAccuracy] {
    let chosen = chosenImages
    // If only some images have a mask, different parts of the images would be compared.
    let isMasked = maskValues.marksIrrelevantRegion == true || samples.allSatisfy { $0.maskPosition != nil }
    let isRelevant = isMasked ? maskValues.regions.map { $0 == .inside } : nil
    let all = concurrentMap(chosen.count, threads: AvailableCores.count) {
      ImageProperties(samples[chosen[$0]], pixels, isRelevant: isRelevant)
    }
    return ImageProperty.allCases.compactMap { property -> DatasetSummary.PropertyAccuracy? in
      let values = all.map { $0.values[property] ?? [] }
      guard let first = values.first, !first.isEmpty, values.contains(where: { $0 != first }),
        let accuracy = accuracy(chosen, values)
      else { return nil }
      return .init(property: property.rawValue, accuracy: accuracy.value, interval: accuracy.interval)
    }.sorted { $0.accuracy > $1.accuracy }
  }

  /// The same number of images of each class, as far as possible, evenly distributed over the dataset.
  private var chosenImages: [Int] {
    (0..<classCount).flatMap { classIndex in
      let images = samples.indices.filter { samples[$0].classIndex == classIndex }
      let count = min(images.count, Self.maxImages / classCount)
      return (0..<count).map { images[$0 * images.count / count] }
    }
  }

  /// The mean accuracy over the classes for one image of each patient.
  private func accuracy(_ chosen: [Int], _ values: [[Double]]) -> Estimate? {
    var patients: Set<Patient> = []
    let tested = chosen.indices.filter { patients.insert(samples[chosen[$0]].patient).inserted }
    let numbers = Dictionary(uniqueKeysWithValues: patients.enumerated().map { ($1, $0) })
    let patientNumbers = chosen.map { numbers[samples[$0].patient] ?? 0 }
    let dimensions = values[0].count
    let values = values.flatMap(\.self)
    let classes = chosen.map { samples[$0].classIndex }
    let testedClasses = Dictionary(grouping: tested) { classes[$0] }
    guard testedClasses.count == classCount, testedClasses.values.allSatisfy({ $0.count >= Self.minPatients }) else {
      return nil
    }
    let predictions = concurrentMap(tested.count, threads: AvailableCores.count) { position -> Int in
      let index = tested[position]
      var classSizes = [Double](repeating: 0, count: classCount)
      var distances = [Double](repeating: .infinity, count: chosen.count)
      // In ascending order.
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
      return best[position % best.count]
    }
    let trueClasses = tested.map { classes[$0] }
    let confusion = ConfusionMatrix(classCount: classCount, trueClasses: trueClasses, predictedClasses: predictions)
    return confusion.balancedAccuracy
  }
}

extension DatasetChecks {
  func checkProperties() {
    let chance = 1 / Double(summary.classes.count)
    // With masks of objects, properties are measured inside the object, where classes may rightly differ.
    let hasObjectMasks =
      settings.maskValues.marksIrrelevantRegion != true && samples.allSatisfy { $0.maskPosition != nil }
    // The limits are well above what datasets without a shortcut reach, and higher for properties in which objects can
    // differ.
    let revealing = summary.properties.filter { result in
      let lower = result.interval?.lower ?? result.accuracy
      let canBelongToObject = ImageProperty(rawValue: result.property)?.canBelongToObject == true
      if canBelongToObject, hasObjectMasks { return false }
      let limit = canBelongToObject ? 0.5 : 0.35
      return (lower - chance) / (1 - chance) > limit
    }
    guard let best = revealing.first else { return }

    func percent(_ fraction: Double) -> String {
      String(format: "%.0f %%", 100 * fraction)
    }

    let others = revealing.dropFirst().prefix(3).map { "\($0.property) \(percent($0.accuracy))" }
    let name = best.property.prefix(1).uppercased() + best.property.dropFirst()
    var advice = ""
    if revealing.contains(where: { $0.property == ImageProperty.sharpness.rawValue }) {
      advice =
        "To take the detail from all images that one class lacks, set `resolution`, such as half of the longer side of "
        + "`size`. "
    }
    warn(
      isSerious: true,
      "\(name) alone predicts the class in \(percent(best.accuracy)) of the images "
        + "(\((others + ["chance: \(percent(chance))"]).joined(separator: "; "))). Unless \(best.property) is what "
        + "distinguishes the classes, it is a shortcut, and accuracy on images from elsewhere may be far lower. "
        + "\(advice)Test the models on such images: heatsweep test STUDY FOLDER",
      testSetBias: "\(best.property) alone reveals the class")
  }
}
