import DatasetSources
import Datasets
import Images
import Statistics

/// The predictions of an arm's models for the study's own test images, by image, with the folds of a cross-validation
/// concatenated. A single fold has too few images with rare combinations of class and column value.
package struct PooledPredictions: Sendable {
  /// The true class of each image.
  package private(set) var classes: [Int] = []

  /// The patient number of each image.
  package private(set) var patients: [Int] = []

  /// `predictions[image]` has the class predicted by each model that was tested on the image; at least one.
  package private(set) var predictions: [[Int]] = []

  private var folds: [TestImages] = []

  /// Pools the predictions of the given models. Models whose test images are unknown are left out.
  package init(_ records: [TrialRecord], in table: OutcomeTable) {
    for members in Dictionary(grouping: records, by: { $0.trial.fold ?? 0 }).valuesInKeyOrder {
      let tests = members.compactMap { table.test(of: $0) }.filter(\.outcomes.arePatientsKnown)
      guard let first = tests.first else { continue }
      classes += first.outcomes.trueClasses
      patients += first.outcomes.patients
      predictions += first.outcomes.images.map { image in tests.map { $0.outcomes.predictedClasses[image] } }
      folds.append(first.images)
    }
  }

  /// Returns, for each image, the index of its value in `column.values`; `nil` if the column is not stored for all
  /// folds.
  package func values(of column: ScreenedColumn) -> [Int]? {
    let byFold = folds.compactMap { $0.column(column)?.indices }
    return byFold.count == folds.count && !folds.isEmpty ? Array(byFold.joined()) : nil
  }

  package func patientCount(of images: [Int]) -> Int {
    Set(images.map { patients[$0] }).count
  }

  /// Returns the mean accuracy of the models on the images with the given indices, of which there must be at least one.
  package func accuracy(on images: [Int]) -> Double {
    let fractions = images.map { image in
      Double(predictions[image].count { $0 == classes[image] }) / Double(predictions[image].count)
    }
    return fractions.reduce(0, +) / Double(images.count)
  }
}
