import DatasetSources
import Statistics
import Studies

/// The study's own test images and its external test sets. This type matches the models' stored predictions with the
/// patients of the images, so that metrics and intervals can be computed per patient.
package struct TestSets: Sendable {
  package let datasets: [DatasetRecord]
  package let external: [ExternalTest]

  /// `externalPatients[experiment][testSetName][image]` is the number of the image's patient. A patient who is in
  /// several external test sets has the same number in all of them.
  private let externalPatients: [String: [String: [Int]]]

  package init(datasets: [DatasetRecord] = [], external: [ExternalTest] = []) {
    self.datasets = datasets
    self.external = external
    let experiments = Set(external.flatMap { $0.predictions.keys })
    externalPatients = Dictionary(
      uniqueKeysWithValues: experiments.map { experiment in
        var numbering = PatientNumbering()
        let numbers = external.compactMap { test in
          test.predictions[experiment].map { (test.name, numbering.numbers(of: $0)) }
        }
        return (experiment, Dictionary(numbers) { first, _ in first })
      })
  }

  /// A model's predictions for one test set.
  package struct Tested: Sendable {
    /// The name of an external test set; `nil` for the study's own test images.
    package let name: String?

    package let images: TestImages

    /// The predictions per image or, for `Metric.Scope.patients`, per patient.
    package fileprivate(set) var predictions: ClassifierPredictions

    /// The patient number of each prediction. Different patients have different numbers across all folds, or across all
    /// external test sets.
    package fileprivate(set) var patients: [Int]

    /// The indices in `images` of the images that have an element in `predictions`; `nil` if all images have one.
    fileprivate var counted: [Int]?

    /// The index in `images` of each prediction's image. This is meaningful only for predictions per image, and not per
    /// patient.
    package var imageIndices: [Int] { counted ?? Array(images.files.indices) }

    package var files: [String] { imageIndices.map { images.files[$0] } }

    /// The prediction for the patient of each image; `nil` unless the model has made such predictions.
    fileprivate(set) var patientPredictions: ClassifierPredictions?

    fileprivate func linearized(_ quantity: Metric.Quantity) -> LinearizedMetric? {
      predictions.linearized(quantity, patients: patients)
    }

    fileprivate func withPositiveClass(of trial: Trial) -> Tested {
      let positiveClass = trial.experiment.source.format.positiveClass
      var tested = self
      tested.predictions = predictions.withPositiveClass(positiveClass)
      tested.patientPredictions = patientPredictions?.withPositiveClass(positiveClass)
      return tested
    }

    /// Returns the predictions for some of the images; `nil` if there are none.
    fileprivate func subset(_ indices: [Int]) -> Tested? {
      guard indices.count < patients.count else { return self }
      guard let counted = predictions.subset(indices) else { return nil }
      var subset = self
      subset.predictions = counted
      subset.counted = indices.map { self.counted?[$0] ?? $0 }
      subset.patients = indices.map { patients[$0] }
      subset.patientPredictions = patientPredictions?.subset(indices)
      return subset
    }

    /// The same test set with one prediction per patient; `nil` if any patient has images of different classes.
    /// Without `patientPredictions`, the images stand for their patients, unless a named patient has several.
    fileprivate var byPatient: Tested? {
      guard let patientPredictions else {
        let names = images.patientNames.filter { !$0.isEmpty }
        return Set(names).count == names.count ? self : nil
      }
      let groups = Dictionary(grouping: patients.indices) { patients[$0] }.sorted { $0.key < $1.key }
      guard groups.allSatisfy({ Set($0.value.map { predictions.trueClasses[$0] }).count == 1 }),
        let counted = patientPredictions.subset(groups.map { $0.value[0] })
      else { return nil }
      return Tested(name: name, images: images, predictions: counted, patients: groups.map(\.key))
    }
  }

  /// Returns a copy that has the study's own test images and only the given external test set.
  package func only(_ test: ExternalTest) -> TestSets {
    TestSets(datasets: datasets, external: [test])
  }

  /// Returns the external test sets that have predictions for an experiment, and at least one image that is not
  /// excluded.
  package func externalTests(of experiment: String) -> [ExternalTest] {
    external.filter { $0.isEvidence(about: experiment) }
  }

  /// Returns a model's predictions for the study's own test set or, if `scope` contains `external`, for each external
  /// test set. The result is empty if the predictions are missing for any of these sets.
  package func tested(_ record: TrialRecord, scope: Metric.Scope) -> [Tested] {
    tested(meanOf: [record], scope: scope)
  }

  /// Returns the predictions of an ensemble of models for each test set of a scope; see `tested(_:scope:)`. The
  /// ensemble averages logits, as `heatsweep predict` does.
  /// - Parameter records: at least one trial, and only one unless the scope is external.
  package func tested(meanOf records: [TrialRecord], scope: Metric.Scope) -> [Tested] {
    let experiment = records[0].trial.experiment.name
    var sets = scope.contains(.external) ? [] : [ownSet(of: records[0])].compactMap(\.self)
    for test in scope.contains(.external) ? externalTests(of: experiment) : [] {
      guard let evidence = test.predictions[experiment]?.includedImages,
        let set = allImages(of: test, meanOf: records)?.subset(evidence)
      else { return [] }
      sets.append(set)
    }
    guard scope.contains(.patients) else { return sets }
    guard sets.contains(where: { !$0.images.patientNames.isEmpty && !$0.images.patients.isEmpty }) else { return [] }
    let byPatient = sets.compactMap(\.byPatient)
    return byPatient.count == sets.count ? byPatient : []
  }

  private func ownSet(of record: TrialRecord) -> Tested? {
    guard let result = record.result, let images = datasets.testImages(of: record.trial),
      images.files.count == result.trueClasses.count, let predictions = result.classifierPredictions
    else { return nil }
    let folds = datasets.first { $0.experiment == record.trial.experiment.name }?.folds ?? []
    let first = folds.prefix(record.trial.fold ?? 0).reduce(0) { $0 + $1.files.count }
    // If the patients are unknown, each image counts as a separate patient.
    let patients = images.patients.isEmpty ? Array(first..<first + images.files.count) : images.patients
    return Tested(
      name: nil, images: images, predictions: predictions, patients: patients,
      patientPredictions: result.patientPredictions
    ).withPositiveClass(of: record.trial)
  }

  /// Returns an ensemble's predictions for all images of an external test set, including the images that are excluded
  /// from the metrics; `nil` unless all of the models were tested on the set.
  func allImages(of test: ExternalTest, meanOf records: [TrialRecord]) -> Tested? {
    let experiment = records[0].trial.experiment.name
    guard let stored = test.predictions[experiment], let patients = externalPatients[experiment]?[test.name] else {
      return nil
    }
    let models = records.compactMap { record in
      stored.logits[record.trial.id].map { ($0, record.result?.operatingPoint) }
    }
    guard models.count == records.count, let byImage = ClassLogits.mean(of: models, stored.trueClasses) else {
      return nil
    }
    let patientPredictions = ClassifierPredictions(
      meanOf: records.map { stored.patientDecisions[$0.trial.id] }, trueClasses: stored.trueClasses)
    return Tested(
      name: test.name, images: stored.images, predictions: byImage, patients: patients,
      patientPredictions: patientPredictions
    ).withPositiveClass(of: records[0].trial)
  }

  /// Returns the records with their `scopedMetrics` filled in: the per-patient metrics, the external metrics, and the
  /// metrics that are pooled over folds.
  package func completing(_ records: [TrialRecord]) -> [TrialRecord] {
    var completed = records.map { record in
      var record = record
      record.scopedMetrics = scopedMetrics(of: record)
      return record
    }
    let ofOwnImages = completed.indices.filter { records[$0].trial.experiment.source.customDataset != nil }
    for indices in Dictionary(grouping: ofOwnImages, by: { Round(of: records[$0]) }).values {
      for metric in Metric.pooledOverFolds {
        let accuracy = worstImages(of: indices.map { records[$0] }, by: metric).map { $0.accuracy(on: $1) }
        for index in indices where records[index].result?.test != nil {
          completed[index].scopedMetrics[metric] = accuracy
        }
      }
    }
    // If any model of an experiment lacks per-patient metrics, such as when a patient in its fold has images of
    // different classes, the per-patient metrics are removed for all models of that experiment.
    let withoutPatientMetrics = completed.filter { record in
      record.result?.test != nil && record.scopedMetrics[Metric(.testAccuracy, scope: .patients)] == nil
    }
    let withoutPatientClasses = Set(withoutPatientMetrics.map(\.trial.experiment.name))
    for index in completed.indices where withoutPatientClasses.contains(completed[index].trial.experiment.name) {
      completed[index].scopedMetrics = completed[index].scopedMetrics.filter { $0.key.scope != .patients }
    }
    return completed
  }

  /// Pools the predictions of a round's models, and returns them with the image indices of the worst class or the worst
  /// group, depending on `metric`. Returns `nil` if there is no such class or group, or if the metric is not pooled.
  private func worstImages(of round: [TrialRecord], by metric: Metric) -> (pooled: PooledPredictions, images: [Int])? {
    guard let trial = round.first?.trial, metric.isPooled(in: trial.experiment.source) else { return nil }
    let isOfClasses = metric.quantity == .worstClassAccuracy
    guard isOfClasses || datasets.testImages(of: trial)?.groups.isEmpty == false else { return nil }
    let pooled = PooledPredictions(round, in: self)
    return (isOfClasses ? pooled.worstClass : pooled.worstGroup).map { (pooled, $0) }
  }

  private func scopedMetrics(of record: TrialRecord) -> [Metric: Double] {
    func mean(_ values: [Double?]) -> Double? {
      values.contains(nil) ? nil : try? Statistics.mean(values.compactMap(\.self))
    }

    var metrics: [Metric: Double] = [:]
    let tests = externalTests(of: record.trial.experiment.name)
    let quantities = Metric.Quantity.predictionQuantities.filter { record.trial.experiment.evaluates(Metric($0)) }
    for quantity in quantities where !tests.isEmpty {
      metrics[Metric(quantity, scope: .external)] = mean(
        tests.map { $0.metrics[record.trial.id]?.overall[quantity]?.value })
    }
    for scope: Metric.Scope in [.patients, [.external, .patients]] {
      let sets = tested(record, scope: scope)
      for quantity in quantities where !sets.isEmpty {
        metrics[Metric(quantity, scope: scope)] = mean(sets.map { $0.linearized(quantity)?.value })
      }
    }
    return metrics
  }

  /// Returns a metric's value for each of the given models of an arm, with the influence of each patient if it is
  /// known.
  /// - Parameters:
  ///   - records: records that `completing(_:)` has returned.
  ///   - value: returns the value of a model, such as `metric.value`.
  package func scores(of records: [TrialRecord], by metric: Metric, value: (TrialRecord) -> Double?) -> ModelScores {
    let defined = records.filter { value($0)?.isFinite == true }
    var scores = scores(of: defined, like: metric) { Self.linearized(metric, of: $0, on: $1) }
    for record in defined {
      scores.byReplicate[record.trial.replicate, default: LinearizedMetric(value: 0)].value = value(record) ?? 0
    }
    guard let source = records.first?.trial.experiment.source, metric.isPooled(in: source) else { return scores }
    // For a pooled metric, all models of a round have the same value. It is replaced by a value per model, so that the
    // variation between folds enters the statistics.
    for round in Dictionary(grouping: records, by: Round.init).values {
      guard let (pooled, images) = worstImages(of: round, by: metric) else { continue }
      scores.byReplicate.merge(pooled.accuracies(on: images)) { $1 }
      scores.observationCount = min(scores.observationCount, images.count)
    }
    return scores
  }

  /// Returns the control of the robust accuracy: the models' balanced accuracy on the same test images with regions of
  /// their own class. The unedited images, which may mislead already, serve only for results that lack the control.
  package func scoresWithAgreeingRegions(of records: [TrialRecord]) -> ModelScores {
    scores(of: records, like: .robustAccuracy) { record, set in
      let classes = set.predictions.trueClasses
      guard let exchanged = record.result?.robustness?.outcomes?[.robustAccuracy]?.values,
        exchanged.count == classes.count
      else { return nil }
      let unedited = classes.indices.map { image -> Double? in
        exchanged[image].map { _ in set.predictions.predictedClasses[image] == classes[image] ? 1 : 0 }
      }
      return LinearizedMetric(meanOf: record.result?.robustness?.controlOutcomes?.values ?? unedited, strata: classes)
    }
  }

  /// Returns a metric of the models' predictions, computed only on the test images whose true class is in `classes`.
  package func scores(of records: [TrialRecord], by metric: Metric, classes: Set<Int>) -> ModelScores {
    scores(
      of: records, like: metric,
      selecting: { set in
        set.subset(set.patients.indices.filter { classes.contains(set.predictions.trueClasses[$0]) })
      }, linearize: { $1.linearized(metric.quantity) })
  }

  /// Returns a metric of the ensemble of the given models on the external test sets, with the influence of each
  /// patient.
  /// - Parameter records: at least one trial.
  package func scores(ofMeanOf records: [TrialRecord], by metric: Metric) -> ModelScores {
    let sets = tested(meanOf: records, scope: metric.scope)
    var scores = ModelScores(Self.mean(over: sets) { $0.linearized(metric.quantity) })
    scores.range = metric.quantity.range
    return scores
  }

  /// Returns the scores that `linearize` computes for each model, leaving out the models for which it returns `nil`.
  /// `metric` determines only which test sets are used and the range of the values.
  private func scores(
    of records: [TrialRecord], like metric: Metric, selecting select: (Tested) -> Tested? = { $0 },
    linearize: (TrialRecord, Tested) -> LinearizedMetric?
  ) -> ModelScores {
    let trial = records.first?.trial
    var scores = ModelScores(values: [:], foldCount: trial?.experiment.source.foldCount)
    scores.areDeterministic = trial?.arm.isDeterministic == true
    scores.range = metric.quantity.range
    scores.isExternal = metric.scope.contains(.external)
    var countsByFold: [Int?: Int] = [:]
    for record in records {
      let sets = tested(record, scope: metric.scope).compactMap(select)
      scores.byReplicate[record.trial.replicate] = Self.mean(over: sets) { linearize(record, $0) }
      countsByFold[scores.isExternal ? nil : record.trial.fold] =
        sets.isEmpty ? record.result?.test?.imageCount : sets.reduce(0) { $0 + $1.patients.count }
    }
    scores.observationCount = countsByFold.values.reduce(0, +)
    return scores
  }

  /// Returns the mean of a metric over some test sets, with an influence per patient; `nil` unless all have a value.
  private static func mean(over sets: [Tested], linearize: (Tested) -> LinearizedMetric?) -> LinearizedMetric? {
    let metrics = sets.compactMap { linearize($0)?.clustered(by: $0.patients) }
    return metrics.count == sets.count ? .mean(metrics) : nil
  }

  /// Returns a model's metric on one test set, with an influence per prediction; `nil` if the stored results do not
  /// have a value per prediction.
  private static func linearized(_ metric: Metric, of record: TrialRecord, on set: Tested) -> LinearizedMetric? {
    let classes = set.predictions.trueClasses

    func meanOverClasses(_ values: [Double?]?) -> LinearizedMetric? {
      guard let values, values.count == classes.count else { return nil }
      return LinearizedMetric(meanOf: values, strata: classes)
    }

    if let method = metric.method {
      return meanOverClasses(record.result?.imageMetrics[method]?[metric.quantity].map { $0.map(Double.init) })
    }
    return switch metric.quantity {
    case .worstClassAccuracy:
      (0..<set.predictions.classCount).compactMap { set.predictions.accuracy(ofClass: $0) }.min { $0.value < $1.value }
    case .worstGroupAccuracy: nil
    case let quantity where quantity.isSwapTestMetric: record.result?.swap?[quantity]?.accuracy
    case let quantity where quantity.changesMaskedRegions:
      meanOverClasses(record.result?.robustness?.outcomes?[quantity]?.values)
    case let quantity: set.linearized(quantity)
    }
  }
}

/// The key that groups the models whose predictions are pooled. The models of one round are on different folds, so each
/// image is tested by at most one of them.
private struct Round: Hashable {
  let experiment: String
  let arm: String
  let number: Int
  let isUsable: Bool

  init(of record: TrialRecord) {
    experiment = record.trial.experiment.name
    arm = record.trial.arm.name
    number = record.trial.round
    isUsable = record.isUsable
  }
}

extension TrialResult {
  /// The predictions for the test images; `nil` unless the logits of all are stored.
  var classifierPredictions: ClassifierPredictions? {
    guard let logits, logits.imageCount == trueClasses.count else { return nil }
    return ClassifierPredictions(
      classCount: logits.classCount, trueClasses: trueClasses, predictedClasses: predictions, logits: logits.values)
  }

  /// The balanced accuracy of `Robustness.controlOutcomes`; `nil` without these.
  var robustControlAccuracy: Double? {
    robustness?.controlOutcomes.flatMap { LinearizedMetric(meanOf: $0.values, strata: trueClasses)?.value }
  }

  /// The prediction for the patient of each test image; `nil` without such predictions.
  var patientPredictions: ClassifierPredictions? {
    ClassifierPredictions(meanOf: [patientDecisions], trueClasses: trueClasses)
  }
}

/// Assigns patient numbers across several external test sets. Patients in different sets get the same number if they
/// share an image or have the same name.
private struct PatientNumbering {
  private enum Key: Hashable {
    case image(UInt64)
    case name(String)
  }

  private var known: [Key: Int] = [:]
  private var count = 0

  /// Returns the patient number of each image in a test set, reusing the numbers of patients from earlier sets.
  mutating func numbers(of set: ExternalTest.Predictions) -> [Int] {
    let images = set.trueClasses.indices
    let own = set.images.patients.isEmpty ? Array(images) : set.images.patients
    var numbers = own
    var added: [Key: Int] = [:]
    var used: Set<Int> = []
    for (_, members) in Dictionary(grouping: images, by: { own[$0] }).sorted(by: { $0.key < $1.key }) {
      var keys = members.map { set.fingerprints[$0] }.filter { $0 != 0 }.map(Key.image)
      if !set.images.patientNames.isEmpty,
        let name = TextNormalization.normalizedPatient(set.images.patientNames[members[0]])
      {
        keys.append(.name(name))
      }
      // Two different patients of the same set never get the same number.
      let number = keys.compactMap { known[$0] }.first { !used.contains($0) } ?? count
      count = max(count, number + 1)
      used.insert(number)
      for key in keys {
        added[key] = number
      }
      for image in members {
        numbers[image] = number
      }
    }
    known.merge(added) { first, _ in first }
    return numbers
  }
}
