import Datasets
import Statistics
import Studies

/// The predictions of an arm's models for the study's own test images, with the folds of a cross-validation joined. A
/// single fold has too few images of the rare combinations of class and column.
package struct PooledPredictions: Sendable {
  private struct Model {
    let replicate: Int

    /// The images of the model's fold.
    let images: Range<Int>

    let predictedClasses: [Int]
  }

  /// The true class of each image.
  package private(set) var classes: [Int] = []

  /// The number of each image's patient.
  package private(set) var patients: [Int] = []

  /// For each image, the classes that the models which were tested on it have predicted; at least one.
  package private(set) var predictions: [[Int]] = []

  private var folds: [TestImages] = []
  private var models: [Model] = []

  /// Leaves out the models whose test images are unknown.
  package init(_ records: [TrialRecord], in testSets: TestSets) {
    let byFold = Dictionary(grouping: records) { $0.trial.fold ?? 0 }.sorted { $0.key < $1.key }
    for (_, members) in byFold {
      let tested = members.compactMap { record in
        testSets.tested(record, scope: []).first.map { (replicate: record.trial.replicate, set: $0) }
      }
      guard let first = tested.first?.set, first.patients.count == first.predictions.trueClasses.count else { continue }
      let images = classes.count..<classes.count + first.patients.count
      classes += first.predictions.trueClasses
      patients += first.patients
      predictions += first.patients.indices.map { image in tested.map { $0.set.predictions.predictedClasses[image] } }
      folds.append(first.images)
      models += tested.map { Model(replicate: $0, images: images, predictedClasses: $1.predictions.predictedClasses) }
    }
  }

  /// Returns the index of each image's value; `nil` if the values are unknown.
  package func values(of column: ScreenedColumn) -> [Int]? {
    let byFold = folds.compactMap { $0.column(column)?.indices }
    return byFold.count == folds.count && !folds.isEmpty ? Array(byFold.joined()) : nil
  }

  /// For each image, the index of its fold among those that have models.
  package var foldIndices: [Int] { folds.enumerated().flatMap { repeatElement($0, count: $1.files.count) } }

  package func patientCount(of images: [Int]) -> Int {
    Set(images.map { patients[$0] }).count
  }

  /// Returns the images of each combination of class and value that has enough patients, by class and then by value.
  /// - Parameter values: one per image.
  private func largeCells(values: [Int]) -> [[Int]] {
    Dictionary(grouping: values.indices) { [classes[$0], values[$0]] }
      .sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
      .filter { patientCount(of: $0) >= Metric.Quantity.minPatientsPerSubgroup }
  }

  private var imagesByClass: [[Int]] { Dictionary(grouping: classes.indices) { classes[$0] }.valuesInKeyOrder }

  /// The images of the class on which the models are least accurate; `nil` without images.
  var worstClass: [Int]? { imagesByClass.min { accuracy(on: $0) < accuracy(on: $1) } }

  /// The images of the large cell of class and group on which the models are least accurate; `nil` without such cells.
  var worstGroup: [Int]? {
    let groups = folds.flatMap(\.groups)
    guard groups.count == classes.count else { return nil }
    let indices = Dictionary(uniqueKeysWithValues: zip(Set(groups).sorted(), 0...))
    return largeCells(values: groups.compactMap { indices[$0] }).min { accuracy(on: $0) < accuracy(on: $1) }
  }

  /// Returns the mean accuracy of the models on some images, of which there is at least one.
  package func accuracy(on images: [Int]) -> Double {
    let fractions = images.map { image in
      Double(predictions[image].count { $0 == classes[image] }) / Double(predictions[image].count)
    }
    return fractions.reduce(0, +) / Double(images.count)
  }

  /// Returns the accuracy of each model on some images, by replicate, with the influence of each patient.
  ///
  /// A model of a cross-validation gets the pooled value, plus its own images' deviations from it, times the number of
  /// folds. The mean over the folds is then the pooled value, even if some folds have none of the images.
  /// - Parameter images: at least one.
  func accuracies(on images: [Int]) -> [Int: LinearizedMetric] {
    let pooled = accuracy(on: images)
    let counted = Set(images)
    let metrics = models.map { model in
      let weights = model.images.map { counted.contains($0) ? Double(folds.count) / Double(images.count) : 0 }
      let outcomes = zip(model.predictedClasses, classes[model.images]).map { $0 == $1 ? 1.0 : 0 }
      let value = zip(weights, outcomes).reduce(pooled) { $0 + $1.0 * ($1.1 - pooled) }
      let metric = LinearizedMetric(
        value: value, influences: zip(weights, outcomes).map { $0 * ($1 - value) }, weights: weights)
      return (model.replicate, metric.clustered(by: Array(patients[model.images])))
    }
    return Dictionary(metrics) { first, _ in first }
  }
}
