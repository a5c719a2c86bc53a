import Statistics
import Studies

/// Results on images from elsewhere, beside those on the study's own test images.
extension StudyReport {
  var externalSection: Section? {
    let tables = externalTests.flatMap { test in analysis.experiments.compactMap { table(test, $0) } }
    guard !tables.isEmpty else { return nil }
    return Section(id: "external", title: "New images", blocks: tables.map { .table($0) })
  }

  private func table(_ test: ExternalTest, _ experiment: ExperimentAnalysis) -> Table? {
    let arms = experiment.arms.filter { arm in arm.included.contains { test.metrics[$0.trial.id] != nil } }
    guard !arms.isEmpty else { return nil }
    let metrics = [Metric.Quantity.balancedAccuracy, .auroc, .sensitivity, .specificity, .calibrationError]
      .map { Metric($0) }.filter { $0.isDefined(for: experiment.source) }
    let counts = test.imageCounts.sorted { $0.key < $1.key }.map { "\($0.value) of \($0.key)" }.joined(separator: ", ")
    return Table(
      caption: """
        Experiment \(experiment.name) on \(test.name) (\(counts)): the median model of each arm, with 95 % confidence \
        intervals over the images. After the slash: the median on the study’s own test images.
        """,
      columns: [.text("arm")] + Table.Column.metrics(metrics, in: experiment.source),
      rows: arms.map { arm in
        [.arm(arm)]
          + metrics.map { metric -> RichText in
            guard let estimate = test.median(of: metric.quantity, in: arm) else { return "–" }
            let unit = metric.quantity.unit
            let own = RichText(" / \(unit.text(arm.median(of: metric)?.value))")
            return (RichText.strong(unit.text(estimate.value)) + own).noting(unit.text(estimate.interval))
          }
      })
  }
}

extension ExternalTest {
  /// The median of the arm's models; the mean of the two middle ones if their number is even.
  func median(of quantity: Metric.Quantity, in arm: ArmAnalysis) -> Estimate? {
    let estimates = arm.included.compactMap { metrics[$0.trial.id]?.overall[quantity] }.sorted { $0.value < $1.value }
    guard !estimates.isEmpty else { return nil }
    let lower = estimates[(estimates.count - 1) / 2]
    let upper = estimates[estimates.count / 2]
    var median = Estimate(value: (lower.value + upper.value) / 2)
    if let first = lower.interval, let second = upper.interval {
      median.interval = ConfidenceInterval(
        lower: (first.lower + second.lower) / 2, upper: (first.upper + second.upper) / 2, confidence: first.confidence)
    }
    return median
  }
}
