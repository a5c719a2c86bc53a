import Attribution
import Evaluation
import Statistics
import Studies

/// What each model of a study did on each test set, after each edit. The report, the tables, the live page and
/// TensorBoard take all their figures of test images from it.
package struct OutcomeTable: Sendable {
  private struct Key: Hashable {
    let trial: Int

    /// The name of an external test set; `nil` for the study's own test images.
    var testSet: String?

    var isPerPatient = false
  }

  /// A metric that is computed from the outcomes of all folds.
  private struct Pooled {
    let value: Double
    let imageCount: Int

    /// The share of one model, by which the variation between the folds enters the statistics.
    let share: LinearizedMetric
  }

  package let datasets: [DatasetRecord]
  package private(set) var external: [ExternalTest]

  /// The patient of each image, by experiment and external test set. A patient has the same number in all test sets.
  private var externalPatients: [String: [String: [Int]]] = [:]

  private var cells: [Key: ModelTest] = [:]
  private var pooled: [Quantity: [Int: Pooled]] = [:]

  /// The trials that have no metrics per patient on their own test images, since some model of their experiment has
  /// none, as when a patient in its fold has images of several classes.
  private var trialsWithoutPatients: Set<Int> = []

  /// - Parameter records: trials with distinct numbers, and with all folds of their rounds.
  package init(_ records: [TrialRecord], datasets: [DatasetRecord] = [], external: [ExternalTest] = []) {
    self.datasets = datasets
    self.external = external
    let tested = records.filter { $0.result?.test != nil }.sortedByNumber()
    for (experiment, members) in Dictionary(grouping: tested, by: \.trial.experiment.name) {
      var numbering = PatientNumbering()
      for test in external {
        externalPatients[experiment, default: [:]][test.name] = test.predictions[experiment].map {
          numbering.numbers(of: $0)
        }
      }
      // Version 5.0 zoomed in another way. Models that are compared must have had the same images.
      let replaced = Edit.all.map(\.name).filter { name in
        members.compactMap(\.result?.test?.versions).contains { $0[name] == nil && $0[Edit.Step(name).name] != nil }
      }
      for var record in members {
        for name in replaced { record.result?.test?.versions[name] = nil }
        add(ownTest(of: record), for: record, testSet: nil)
        for test in externalTests(of: experiment) {
          add(self.test(ofMeanOf: [record], on: test), for: record, testSet: test.name)
        }
      }
      for part in Dictionary(grouping: members, by: \.isReplaced).values
      where part.contains(where: { tests(of: $0, scope: .patients).isEmpty }) {
        trialsWithoutPatients.formUnion(part.map(\.trial.number))
      }
    }
    for round in Dictionary(grouping: tested, by: \.round).values {
      for quantity in Quantity.pooled { pool(round, by: quantity) }
    }
  }

  private mutating func add(_ test: ModelTest?, for record: TrialRecord, testSet: String?) {
    cells[Key(trial: record.trial.number, testSet: testSet)] = test
    cells[Key(trial: record.trial.number, testSet: testSet, isPerPatient: true)] = test?.byPatient
  }

  private func ownTest(of record: TrialRecord) -> ModelTest? {
    guard let result = record.result?.test else { return nil }
    let trial = record.trial
    let images = datasets.testImages(of: trial).flatMap { $0.files.count == result.trueClasses.count ? $0 : nil }
    let folds = datasets.first { $0.experiment == trial.experiment.name }?.folds ?? []
    // Without patients, each image counts as one, with a number that no other fold has.
    let first = folds.prefix(trial.fold ?? 0).reduce(0) { $0 + $1.files.count }
    let patients = images?.patients.isEmpty == true ? Array(first..<first + result.trueClasses.count) : nil
    return ModelTest(result, on: images, format: trial.experiment.source.format, patients: patients)
  }

  private mutating func pool(_ round: [TrialRecord], by quantity: Quantity) {
    guard Metric(quantity).isPooled(in: round[0].trial.experiment.source) else { return }
    let folds = round.compactMap { record in
      test(of: record)?.outcomes(for: Metric(quantity)).map { (trial: record.trial.number, $0) }
    }
    .filter(\.1.arePatientsKnown)
    guard !folds.isEmpty, let score = quantity.score(of: Outcomes(pooling: folds.map(\.1))) else { return }
    var start = 0
    for (trial, outcomes) in folds {
      let share = score.share(of: start..<start + outcomes.count, foldCount: folds.count)
      // Without any weight, a fold that has none of the images would pass for one with unknown patients.
      let patients = outcomes.count > 0 ? outcomes.patients : [0]
      pooled[quantity, default: [:]][trial] = Pooled(
        value: score.value, imageCount: score.weights.count { $0 > 0 }, share: share.clustered(by: patients))
      start += outcomes.count
    }
  }

  /// Returns a copy that has the study's own test images and only the given external test set.
  package func only(_ test: ExternalTest) -> OutcomeTable {
    var table = self
    table.external = [test]
    return table
  }

  /// Returns the external test sets that have predictions for an experiment, and at least one image that counts.
  package func externalTests(of experiment: String) -> [ExternalTest] {
    external.filter { $0.isEvidence(about: experiment) }
  }

  // MARK: Cells

  /// Returns what a model did on each image of one test set, by default on the study's own.
  package func test(of record: TrialRecord, on testSet: String? = nil) -> ModelTest? {
    cells[Key(trial: record.trial.number, testSet: testSet)]
  }

  /// Returns what a model did on the study's own test set or on each external one; empty if any of these is missing.
  package func tests(of record: TrialRecord, scope: Metric.Scope) -> [ModelTest] {
    let names = scope.contains(.external) ? externalTests(of: record.trial.experiment.name).map(\.name) : [String?.none]
    let isPerPatient = scope.contains(.patients)
    return Self.complete(
      names.map { cells[Key(trial: record.trial.number, testSet: $0, isPerPatient: isPerPatient)] }, scope: scope)
  }

  /// Returns what the ensemble of some models did on each external test set, as in `heatsweep predict`.
  package func tests(ofMeanOf records: [TrialRecord], scope: Metric.Scope) -> [ModelTest] {
    let all = externalTests(of: records[0].trial.experiment.name).map { test(ofMeanOf: records, on: $0) }
    return Self.complete(scope.contains(.patients) ? all.map { $0?.byPatient } : all, scope: scope)
  }

  private static func complete(_ tests: [ModelTest?], scope: Metric.Scope) -> [ModelTest] {
    let known = tests.compactMap(\.self)
    let hasPatients = known.contains { !$0.images.patientNames.isEmpty && !$0.images.patients.isEmpty }
    return known.count == tests.count && (hasPatients || !scope.contains(.patients)) ? known : []
  }

  /// Returns what the ensemble of some models did on the images of an external test set that count; `nil` unless all of
  /// the models were tested on it.
  package func test(ofMeanOf records: [TrialRecord], on test: ExternalTest) -> ModelTest? {
    let experiment = records[0].trial.experiment
    guard let stored = test.predictions[experiment.name], let result = stored.result(ofMeanOf: records) else {
      return nil
    }
    let patients = externalPatients[experiment.name]?[test.name]
    return ModelTest(result, on: stored.images, format: experiment.source.format, patients: patients)
      .subset(stored.includedImages)
  }

  // MARK: Figures

  /// Returns a metric of a model; `nil` if it is undefined, or if only an upper bound of it is known. An external
  /// metric is the mean over the external test sets.
  package func value(of metric: Metric, for record: TrialRecord) -> Double? {
    guard !isUpperBound(metric, for: record) else { return nil }
    return pooled[metric.quantity]?[record.trial.number]?.value ?? score(of: metric, for: record) { $0 }?.value
  }

  package func isUpperBound(_ metric: Metric, for record: TrialRecord) -> Bool {
    test(of: record)?.obstacle(to: metric)?.leavesUpperBound == true
  }

  private func score(of metric: Metric, for record: TrialRecord, selecting select: (ModelTest) -> ModelTest)
    -> LinearizedMetric?
  {
    let number = record.trial.number
    guard !metric.isPooled(in: record.trial.experiment.source) else { return pooled[metric.quantity]?[number]?.share }
    guard metric.scope != .patients || !trialsWithoutPatients.contains(number) else { return nil }
    return tests(of: record, scope: metric.scope).map(select).score(of: metric.quantity, by: metric.method)
  }

  /// Returns a metric's value or upper bound for each of some models of an arm, with the influence of each patient.
  /// - Parameter select: returns the part of a test set that counts.
  package func scores(
    of records: [TrialRecord], by metric: Metric, selecting select: (ModelTest) -> ModelTest = { $0 }
  ) -> ModelScores {
    let trial = records.first?.trial
    var scores = ModelScores(values: [:], foldCount: trial?.experiment.source.foldCount)
    scores.areDeterministic = trial?.settings.isDeterministic == true
    scores.range = metric.quantity.range
    scores.isExternal = metric.scope.contains(.external)
    var countsByFold: [Int?: Int] = [:]
    for record in records {
      guard let score = score(of: metric, for: record, selecting: select), score.value.isFinite else { continue }
      scores.byReplicate[record.trial.replicate] = score
      let counts = tests(of: record, scope: metric.scope).map(select).map(\.outcomes)
        .map { $0.arePatientsKnown ? $0.count : record.trial.experiment.images.test }
      countsByFold[scores.isExternal ? nil : record.trial.fold] = counts.reduce(0, +)
    }
    let pooledCounts = records.compactMap { pooled[metric.quantity]?[$0.trial.number]?.imageCount }
    scores.observationCount = pooledCounts.reduce(countsByFold.values.reduce(0, +), min)
    return scores
  }

  /// Returns an external metric of the ensemble of some models, with its interval over the patients.
  package func estimate(ofMeanOf records: [TrialRecord], by metric: Metric) -> Estimate? {
    var scores = ModelScores(tests(ofMeanOf: records, scope: metric.scope).score(of: metric.quantity, by: nil))
    scores.range = metric.quantity.range
    return scores.mean()
  }
}

extension [ModelTest] {
  /// Returns the mean of a metric over the test sets; `nil` unless all have a value.
  fileprivate func score(of quantity: Quantity, by method: AttributionMethodKind?) -> LinearizedMetric? {
    let scores = compactMap { $0.score(of: method.map { Metric($0, quantity) } ?? Metric(quantity)) }
    return scores.count == count ? .mean(scores) : nil
  }
}

extension Metric {
  /// Returns whether the metric is computed once from the outcomes of all folds. The worst group of the user's own
  /// images is found in that way even if there is only one.
  package func isPooled(in source: ImageSource) -> Bool {
    source.foldCount != nil
      ? Quantity.pooled.contains(quantity) : quantity == .worstGroupAccuracy && source.customDataset != nil
  }
}

extension TrialRecord {
  /// What the models have in common whose outcomes are pooled. They are on different folds, so that each image is
  /// tested by at most one of them.
  fileprivate var round: [AnyHashable] { [trial.roundID, isUsable, isReplaced] }
}

extension Trial {
  /// A value that is equal for the trials of an arm that together test each fold once.
  package var roundID: [String] { [experiment.name, armName, "\(round)"] }
}

extension Quantity {
  /// The quantities of which a single fold may have too few images.
  fileprivate static let pooled = all.filter { minima.contains($0) || $0.requirement == .concepts }
}
