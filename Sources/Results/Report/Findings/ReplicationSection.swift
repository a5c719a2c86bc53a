import Conclusions
import Documents
import Statistics
import Studies

/// The section that compares the study with the published results that its file quotes.
struct ReplicationSection {
  let published: [PublishedComparison]
  let analysis: Analysis

  private var replications: [Replication] { published.compactMap { Replication($0, in: analysis) } }

  /// A text that states how many of the published results the study confirms; `nil` if it has none to compare.
  var summary: String? {
    guard !published.isEmpty else { return nil }
    // The first few models cannot show a significant difference, which would look like a failure to replicate.
    guard analysis.counts.pending == 0 else { return "Replication: not decided until all trials have finished." }
    let replications = replications
    let others = replications.filter { !$0.agrees }
    let total = published.count.counted("published result")
    let setups = replications.filter(\.agrees).map(\.setup).uniqued()
    let scope = setups.isEmpty ? "" : ", with \(setups.joined(separator: ", or "))"
    var summary = "Replicated: \(replications.count - others.count) of \(total)\(scope)."
    if !others.isEmpty { summary += " Not replicated: \(others.map(\.title).joined(separator: "; "))." }
    let missing = published.filter { Replication($0, in: analysis) == nil }.map {
      "\($0.metric.name), experiment \($0.experiment)"
    }
    if !missing.isEmpty { summary += " Not compared, since an arm has no value: \(missing.joined(separator: "; "))." }
    return summary
  }

  var section: Section? {
    guard let summary else { return nil }
    let method = """
      The published figures are quoted from the study file, which is at the end of this report. A result is replicated \
      if both studies find a significant difference in the same direction, or neither finds one. The groups are \
      compared as independent ones, without a correction for multiple comparisons. A Shapiro–Wilk p below 0.05 means \
      that a group’s values are not normally distributed; the Mann–Whitney test does not assume that they are.
      """
    return Section(
      id: "published", title: "Comparison with published results",
      blocks: [.paragraph(.strong(summary)), .note(method)] + replications.map { .table($0.table) })
  }
}

/// A comparison from a publication, repeated with this study's models and the paper's analysis (see `README.md`):
/// models below the accuracy threshold are excluded, and the two arms are compared as independent samples.
private struct Replication {
  let published: PublishedComparison
  let experiment: ExperimentAnalysis
  let statistics: GroupComparison

  /// Returns `nil` if an arm has no model with a value.
  init?(_ published: PublishedComparison, in analysis: Analysis) {
    guard let experiment = analysis.experiments.first(where: { $0.name == published.experiment }) else { return nil }
    let values = [published.reference, published.treatment].map { group in
      experiment.arms[named: group.arm]?.values(of: published.metric) ?? []
    }
    guard let statistics = try? compareGroups(values[0], values[1]) else { return nil }
    self.published = published
    self.experiment = experiment
    self.statistics = statistics
  }

  /// Whether both studies find a significant difference in the same direction, or neither finds one.
  var agrees: Bool {
    let level = significanceLevel
    guard published.p < level, statistics.p < level else { return (published.p < level) == (statistics.p < level) }
    return isPublishedTreatmentHigher == (statistics.rankBiserial > 0)
  }

  /// Whether the published treatment has the higher values, by ranks or medians if possible, since an outlier can
  /// reverse the means.
  private var isPublishedTreatmentHigher: Bool {
    let reference = published.reference
    let treatment = published.treatment
    if let u = published.u { return 2 * u < Double(reference.modelCount * treatment.modelCount) }
    guard let first = reference.median, let second = treatment.median else { return treatment.mean > reference.mean }
    return second > first
  }

  var title: String { "\(published.metric.title(in: experiment.source)), experiment \(experiment.name)" }

  /// A phrase that names this study's network and number of training images, since both may differ from the
  /// publication.
  var setup: String {
    let arms = [published.reference, published.treatment].compactMap { experiment.arms[named: $0.arm]?.settings }
    let networks = arms.flatMap(\.alternatives).map(\.model.name.inQuotes).uniqued().joined(separator: " or ")
    return "the network \(networks) and \(experiment.settings.images.training.counted("training image"))"
  }

  var table: Table {
    let reference = published.reference
    let treatment = published.treatment
    let unit = published.metric.quantity.unit

    func row(_ title: String, _ published: [String], _ own: [String]) -> [RichText] {
      [title, published.joined(separator: " → "), own.joined(separator: " → ")].map { RichText($0) }
    }

    let means = [reference, treatment].map { experiment.arms[named: $0.arm]?.mean(of: published.metric) }
    // `GroupComparison.u` is the statistic of the second group.
    let u = Double(statistics.countA * statistics.countB) - statistics.u
    let normality = [statistics.shapiroA, statistics.shapiroB].map { $0.map { NumberText.probability($0.p) } ?? "–" }
    let threshold = experiment.settings.requiredAccuracy.map { " Included are models with \($0)." } ?? ""
    return Table(
      caption: "\(title), internal test set: arm \(reference.arm) → arm \(treatment.arm).\(threshold)",
      columns: [.text("statistic"), .number("published"), .number("this study")],
      rows: [
        row(
          "models", [reference, treatment].map { "\($0.modelCount)" },
          [statistics.countA, statistics.countB].map { "\($0)" }),
        row("mean", [reference.mean, treatment.mean].map(unit.text), means.map(unit.text)),
        row(
          "median", reference.median == nil ? ["–"] : [reference.median, treatment.median].map(unit.text),
          [statistics.medianA, statistics.medianB].map(unit.text)),
        row("Shapiro–Wilk p", ["–"], normality),
        row("Mann–Whitney U", [published.u.map(NumberText.short) ?? "–"], [NumberText.short(u)]),
        row("two-sided p", [NumberText.probability(published.p)], [NumberText.probability(statistics.p)]),
      ])
  }
}
