import Documents
import Statistics
import Studies

/// The analysis of one experiment of the study file, on the most recently added test set. A multi-label experiment has
/// one `ExperimentAnalysis` per label, and the metrics of its arms are means over the labels.
package struct TaskAnalysis: Sendable {
  /// The analysis of each label. An experiment without labels has a single element.
  package internal(set) var experiments: [ExperimentAnalysis]

  /// The latest test set, once for each label that has results on it. If no label has results, the only element is the
  /// first label's own test set.
  private let sets: [TestSet]

  /// The comparisons of the means over the labels; empty for a single label.
  package internal(set) var meanComparisons: [ArmComparison] = []

  init(_ experiments: [ExperimentAnalysis]) {
    self.experiments = experiments
    let all = experiments.flatMap(\.testSets)
    // A stamped letter misleads the models only on the study's own test images, so external test sets are ignored in an
    // experiment with a stamp.
    let external = experiments[0].source.stampedClass == nil ? experiments[0].mainReference.table.external : []
    let latest = external.map(\.name).last(where: all.map(\.name).contains)
    let tested = all.filter { $0.name == latest && $0.arms.haveValues(of: $0.metric) }
    // A label without positive test images has no AUROC, and is left out of the means.
    let complete = tested.filter { $0.overall.quantity == .auroc }
    sets = [complete, tested].first { !$0.isEmpty } ?? [all[0]]
    guard hasLabels else { return }
    let rows = experiments.flatMap { experiment in testSet(of: experiment).map(experiment.verdicts) ?? [] }
    meanComparisons = [testSet.metric, Metric(.averagePrecision, scope: testSet.overall.scope)].uniqued().flatMap {
      metric in
      armNames.compactMap { name in
        let own = rows.filter {
          $0.arm.name == name && $0.metric == testSet.metric && ($0.armMean ?? $0.referenceMean) != nil
        }
        let role = metric == testSet.metric ? own.first?.role : nil
        return own.isEmpty
          ? nil
          : ArmComparison(
            own.map { ($0.arm, $0.reference) }, by: metric, experiment: self.name, role: role ?? .secondary)
      }
    }
  }

  package var name: String { experiments[0].settings.baseName }
  package var source: ImageSource { experiments[0].source }
  package var hasLabels: Bool { experiments.count > 1 }

  /// The first of the `sets`. Its name and its choice of metrics apply to all labels.
  package var testSet: TestSet { sets[0] }

  /// Returns one label's results on the task's `testSet`; `nil` if the label was not tested on that set.
  package func testSet(of experiment: ExperimentAnalysis) -> TestSet? {
    experiment.testSets.first { $0.name == testSet.name }
  }

  /// The names of the arms, beginning with the reference.
  package var armNames: [String] {
    ([experiments[0].mainReference] + experiments.flatMap(\.arms)).map(\.name).uniqued()
  }

  /// The comparison of each arm, except the main reference, with its reference, by the metric of the `testSet`.
  package var verdicts: [ArmComparison] {
    hasLabels ? meanComparisons.filter { $0.metric == testSet.metric } : experiments[0].verdicts(on: testSet)
  }

  /// Returns a metric's values for the models of the named arm, averaged over the labels. Returns `nil` if this arm has
  /// no values for a label for which another arm has values.
  func scores(of name: String, by metric: Metric) -> ModelScores? {
    let tested = sets.filter { $0.arms.haveValues(of: metric) }
    let arms = tested.compactMap { $0.arms[named: name] }
    return arms.count == tested.count ? LabelMean(arms.map { [$0] }).mean(of: arms.map { $0.scores(of: metric) }) : nil
  }

  /// Returns the named arm's mean of a metric, with its confidence interval; `nil` if the arm has no value.
  package func estimate(of name: String, by metric: Metric) -> Estimate? {
    let arm = testSet.arms[named: name]
    guard hasLabels else { return arm?.estimate(of: metric) }
    return scores(of: name, by: metric)?.mean().map { arm?.isOptimistic == true ? Estimate(value: $0.value) : $0 }
  }
}
