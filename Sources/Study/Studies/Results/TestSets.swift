import Statistics

/// The images on which a study's models were tested. Joins their predictions with the patients that the images show.
package struct TestSets: Sendable {
  package let datasets: [DatasetRecord]
  package private(set) var external: [ExternalTest]

  package init(datasets: [DatasetRecord] = [], external: [ExternalTest] = []) {
    self.datasets = datasets
    self.external = external
  }

  /// A model's predictions for one test set.
  package struct Tested: Sendable {
    /// That of an external test set; `nil` for the study's own test images.
    package let name: String?

    package let images: TestImages

    /// Per image or, for `Metric.Scope.patients`, per patient.
    package fileprivate(set) var predictions: ClassifierPredictions

    /// The patient of each prediction. Numbers are unique among all folds, or among all external test sets.
    package fileprivate(set) var patients: [Int]

    /// For each image, the prediction of the patient classifier; `nil` without one.
    fileprivate var patientPredictions: ClassifierPredictions?
  }

  /// Returns the same sets with only one of the external ones.
  package func only(_ test: ExternalTest) -> TestSets {
    TestSets(datasets: datasets, external: [test])
  }

  /// Returns the external test sets on which the models of an experiment were tested.
  package func externalTests(of experiment: String) -> [ExternalTest] {
    external.filter { $0.predictions?[experiment] != nil || $0.predictions == nil }
  }

  /// Returns a model's predictions for each test set of a scope; empty unless they are known for all.
  package func tested(_ record: TrialRecord, scope: Metric.Scope) -> [Tested] {
    var sets: [Tested] = []
    if scope.contains(.external) {
      sets = externalSets(of: record)
    } else if let own = ownSet(of: record) {
      sets = [own]
    }
    guard scope.contains(.patients) else { return sets }
    guard sets.contains(where: { !$0.images.patientNames.isEmpty && !$0.images.patients.isEmpty }) else { return [] }
    let pooledSets = sets.compactMap { set in
      (set.patientPredictions ?? set.predictions).pooled(byPatient: set.patients).map { predictions, patients in
        Tested(name: set.name, images: set.images, predictions: predictions, patients: patients)
      }
    }
    return pooledSets.count == sets.count ? pooledSets : []
  }

  private func ownSet(of record: TrialRecord) -> Tested? {
    guard let result = record.result, let images = datasets.testImages(of: record.trial),
      let probabilities = result.probabilities, images.files.count == result.trueClasses.count,
      probabilities.imageCount == result.trueClasses.count,
      let predictions = ClassifierPredictions(
        classCount: probabilities.classCount, trueClasses: result.trueClasses, predictedClasses: result.predictions,
        probabilities: probabilities.values)
    else { return nil }
    let folds = datasets.first { $0.experiment == record.trial.experiment.name }?.folds ?? []
    let first = folds.prefix(record.trial.fold ?? 0).reduce(0) { $0 + $1.files.count }
    let patients = images.patients.isEmpty ? Array(first..<first + images.files.count) : images.patients
    return Tested(
      name: nil, images: images, predictions: predictions, patients: patients,
      patientPredictions: result.patientProbabilities?.predictions(trueClasses: result.trueClasses))
  }

  private func externalSets(of record: TrialRecord) -> [Tested] {
    var sets: [Tested] = []
    var first = 0
    for test in externalTests(of: record.trial.experiment.name) {
      guard let stored = test.predictions?[record.trial.experiment.name],
        let predictions = stored.probabilities[record.trial.id]?.predictions(trueClasses: stored.trueClasses)
      else { return [] }
      let patients = stored.images.patients.isEmpty ? Array(stored.trueClasses.indices) : stored.images.patients
      var set = Tested(
        name: test.name, images: stored.images, predictions: predictions, patients: patients.map { first + $0 })
      if record.result?.patientProbabilities != nil {
        let probabilities = stored.patientProbabilities?[record.trial.id]
        set.patientPredictions = probabilities?.predictions(trueClasses: stored.trueClasses)
      }
      sets.append(set)
      first += stored.trueClasses.count
    }
    return sets
  }

  /// Returns the records with their `scopedMetrics`.
  package func completing(_ records: [TrialRecord]) -> [TrialRecord] {
    let byExperiment = Dictionary(grouping: records.filter { $0.result?.test != nil }, by: \.trial.experiment.name)
    let withoutClassifiers = Set(byExperiment.filter { !Self.canComparePatientClassifiers(of: $0.value) }.keys)
    var completed = records.map { record in
      var record = record
      if withoutClassifiers.contains(record.trial.experiment.name) { record.result?.patientProbabilities = nil }
      record.scopedMetrics = scopedMetrics(of: record)
      return record
    }
    // If the images of a patient differ in their classes, patients have no class, not even those of other folds.
    let withoutPatientMetrics = completed.filter { record in
      record.result?.test != nil && record.scopedMetrics[Metric(.testAccuracy, scope: .patients)] == nil
    }
    let withoutPatientClasses = Set(withoutPatientMetrics.map(\.trial.experiment.name))
    for index in completed.indices where withoutPatientClasses.contains(completed[index].trial.experiment.name) {
      completed[index].scopedMetrics = completed[index].scopedMetrics.filter { $0.key.scope != .patients }
    }
    return completed
  }

  /// Whether all tested models of an experiment have a classifier of patients, and those of its arms differ. They are
  /// equal if the arms differ only in how their heads are trained.
  private static func canComparePatientClassifiers(of records: [TrialRecord]) -> Bool {
    Dictionary(grouping: records, by: \.trial.replicate).values.allSatisfy { models in
      let probabilities = models.compactMap { $0.result?.patientProbabilities?.values }
      return Set(probabilities).count == models.count
    }
  }

  private func scopedMetrics(of record: TrialRecord) -> [Metric: Double] {
    func mean(_ values: [Double?]) -> Double? {
      values.contains(nil) ? nil : try? Statistics.mean(values.compactMap(\.self))
    }

    var metrics: [Metric: Double] = [:]
    let tests = externalTests(of: record.trial.experiment.name)
    for quantity in Metric.Quantity.predictionQuantities {
      metrics[Metric(quantity, scope: .external)] = mean(
        tests.map { $0.metrics[record.trial.id]?.overall[quantity]?.value })
    }
    for scope: Metric.Scope in [.patients, [.external, .patients]] {
      let sets = tested(record, scope: scope)
      for quantity in Metric.Quantity.predictionQuantities {
        metrics[Metric(quantity, scope: scope)] = mean(sets.map { $0.predictions.linearized(quantity)?.value })
      }
    }
    return metrics
  }
}

extension TestSets {
  /// Returns the values of some models of an experiment, with the influence of each patient if it is known.
  /// - Parameter records: results of `completing(_:)`.
  package func scores(of records: [TrialRecord], by metric: Metric) -> ModelScores {
    var scores = ModelScores(
      byReplicate: [:], foldCount: records.first?.trial.experiment.source.foldCount, patientCount: 0)
    var patients: Set<Int> = []
    for record in records {
      guard let value = metric.value(of: record), value.isFinite else { continue }
      let sets = tested(record, scope: metric.scope)
      let bySet = sets.compactMap { Self.linearized(metric, of: record, on: $0)?.clustered(by: $0.patients) }
      let mean = bySet.count == sets.count ? LinearizedMetric.mean(bySet) : nil
      let influences = mean?.influences ?? []
      scores.byReplicate[record.trial.replicate] = LinearizedMetric(value: value, influences: influences)
      patients.formUnion(sets.flatMap(\.patients))
    }
    scores.patientCount = patients.count
    return scores
  }

  /// The metric with an influence per prediction; `nil` if the results do not have a value for each.
  private static func linearized(_ metric: Metric, of record: TrialRecord, on set: Tested) -> LinearizedMetric? {
    let classes = set.predictions.trueClasses

    func meanOverClasses(_ values: [Double?]?) -> LinearizedMetric? {
      guard let values, values.count == classes.count else { return nil }
      return LinearizedMetric(meanOf: values, strata: classes)
    }

    /// The accuracy in the class, or the group of a class, in which it is lowest.
    func worstAccuracy(groups: [String]) -> LinearizedMetric? {
      let cells = Dictionary(grouping: classes.indices) { "\(classes[$0]) \(groups.isEmpty ? "" : groups[$0])" }
      let accuracies = cells.sorted { $0.key < $1.key }.compactMap { _, members in
        var outcomes = [Double?](repeating: nil, count: classes.count)
        for image in members {
          outcomes[image] = set.predictions.predictedClasses[image] == classes[image] ? 1 : 0
        }
        return LinearizedMetric(meanOf: outcomes)
      }
      return accuracies.min { $0.value < $1.value }
    }

    if let method = metric.method {
      return meanOverClasses(record.result?.imageMetrics[method]?[metric.quantity].map { $0.map(Double.init) })
    }
    return switch metric.quantity {
    case .worstClassAccuracy: worstAccuracy(groups: [])
    case .worstGroupAccuracy: worstAccuracy(groups: set.images.groups)
    case let quantity where quantity.changesMaskedRegions:
      meanOverClasses(record.result?.robustness?.outcomes?[quantity]?.values)
    case let quantity: set.predictions.linearized(quantity)
    }
  }
}

extension ClassProbabilities {
  /// Returns `nil` unless there are probabilities for all images.
  fileprivate func predictions(trueClasses: [Int]) -> ClassifierPredictions? {
    guard imageCount == trueClasses.count else { return nil }
    return ClassifierPredictions(
      classCount: classCount, trueClasses: trueClasses,
      predictedClasses: values.predictedClasses(classCount: classCount), probabilities: values)
  }
}
