import Datasets
import Images
import Statistics
import Studies

/// The predictions of an arm's models for the study's own test images, with the folds of a cross-validation
/// concatenated. The folds are pooled because a single fold has too few images with rare combinations of class and
/// column value.
package struct PooledPredictions: Sendable {
  private struct Model {
    let replicate: Int

    /// The indices that the test images of the model's fold have in the pooled arrays.
    let images: Range<Int>

    let predictedClasses: [Int]
  }

  /// The true class of each image.
  package private(set) var classes: [Int] = []

  /// The patient number of each image.
  package private(set) var patients: [Int] = []

  /// `predictions[image]` has the class predicted by each model that was tested on the image; at least one.
  package private(set) var predictions: [[Int]] = []

  private var folds: [TestImages] = []
  private var models: [Model] = []

  /// Pools the predictions of the given models. Models whose test images are unknown are left out.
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

  /// Returns, for each image, the index of its value in `column.values`; `nil` if the column is not stored for all
  /// folds.
  package func values(of column: ScreenedColumn) -> [Int]? {
    let byFold = folds.compactMap { $0.column(column)?.indices }
    return byFold.count == folds.count && !folds.isEmpty ? Array(byFold.joined()) : nil
  }

  /// The fold index of each image. Folds without a model are skipped in this numbering.
  package var foldIndices: [Int] { folds.enumerated().flatMap { repeatElement($0, count: $1.files.count) } }

  package func patientCount(of images: [Int]) -> Int {
    Set(images.map { patients[$0] }).count
  }

  /// Groups the image indices by class and value, and returns the groups that have at least `minPatientsPerSubgroup`
  /// patients, sorted by class and then by value.
  /// - Parameter values: the index of each image's value.
  private func largeCells(values: [Int]) -> [[Int]] {
    Dictionary(grouping: values.indices) { [classes[$0], values[$0]] }
      .sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
      .filter { patientCount(of: $0) >= Metric.Quantity.minPatientsPerSubgroup }
  }

  private var imagesByClass: [[Int]] { Dictionary(grouping: classes.indices) { classes[$0] }.valuesInKeyOrder }

  /// The image indices of the class on which the models are least accurate; `nil` without images.
  var worstClass: [Int]? { imagesByClass.min { accuracy(on: $0) < accuracy(on: $1) } }

  /// The image indices of the combination of class and group on which the models are least accurate. Combinations with
  /// fewer than `minPatientsPerSubgroup` patients are not considered. It is `nil` if no combination is large enough.
  var worstGroup: [Int]? {
    let groups = folds.flatMap(\.groups)
    guard groups.count == classes.count else { return nil }
    let indices = Dictionary(uniqueKeysWithValues: zip(Set(groups).sorted(), 0...))
    // Results of heatsweep 3.0 have a name for the images without a group.
    return largeCells(values: groups.compactMap { indices[$0] })
      .filter { !["", ImageColumn.unknown].contains(groups[$0[0]]) }
      .min { accuracy(on: $0) < accuracy(on: $1) }
  }

  /// Returns the mean accuracy of the models on the images with the given indices, of which there must be at least one.
  package func accuracy(on images: [Int]) -> Double {
    let fractions = images.map { image in
      Double(predictions[image].count { $0 == classes[image] }) / Double(predictions[image].count)
    }
    return fractions.reduce(0, +) / Double(images.count)
  }

  /// Returns each model's accuracy on the given images, with the influence of each patient, keyed by replicate number.
  ///
  /// In a cross-validation, a model is tested on only some of the images. Its value is then
  /// `pooled + foldCount * sum(outcome - pooled) / images.count`, where `pooled` is the accuracy of all models
  /// together, an outcome is 1 or 0, and the sum runs over the given images in the model's fold. The mean over the
  /// folds equals `pooled`, even if some folds have none of the images.
  /// - Parameter images: indices into the pooled arrays; at least one.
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
