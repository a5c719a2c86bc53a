import Conclusions
import Documents
import Statistics
import Studies

/// The table of a verdict: every arm against the reference.
struct VerdictTable {
  struct Row {
    let arm: ArmAnalysis
    let value: String

    /// The difference from the reference with its interval. For the only arm of an experiment, it is the interval of
    /// the value.
    let difference: String

    let outcome: TestDecision?
    var qualification: String?
    let need: String?
  }

  private let verdict: TestSetVerdict
  private let rows: [Row]

  init(_ verdict: TestSetVerdict) {
    self.verdict = verdict
    let unit = verdict.metric.quantity.unit
    let estimate = verdict.reference.estimate(of: verdict.metric)
    let first = Row(
      arm: verdict.reference, value: unit.text(estimate?.value),
      difference: verdict.rows.isEmpty ? unit.text(estimate?.interval) ?? "–" : "", outcome: nil, need: nil)
    let others = verdict.rows.map { row -> Row in
      let arm = row.comparison.arm
      return Row(
        arm: arm, value: unit.text(row.comparison.armMean),
        difference: row.comparison.difference.text, outcome: row.outcome,
        qualification: row.qualification, need: row.needText)
    }
    rows = [first] + others
  }

  private var hasComparisons: Bool { rows.count > 1 }

  /// A phrase that says what the differences refer to; `nil` if it is the first row for all.
  private var matching: String? {
    verdict.rows.allSatisfy { $0.comparison.reference.name == verdict.reference.name }
      ? nil
      : "methods against the \(verdict.reference.settings.baseName.inQuotes) with the same values"
  }

  private var titles: [String] {
    let start = ["arm", verdict.metric.title(in: verdict.experiment.source)]
    guard hasComparisons else { return start + ["95\u{A0}% confidence interval"] }
    return start + ["difference (95\u{A0}% CI)", "verdict"]
      + (rows.contains { $0.need != nil } ? ["needed for a verdict"] : [])
  }

  /// The caption, which explains the numbers and what they are based on.
  var caption: String {
    let metric = verdict.metric
    let experiment = verdict.experiment
    let isPooled = experiment.source.countsPatients(in: metric)
    let winners = verdict.judgedArms.allSatisfy(\.isFinal) ? "final models" : "best configuration"
    let models = verdict.judgedArms.contains { $0.winner != nil } ? winners : "models"
    let start = "Means of each arm’s \(models) on the \(verdict.reference.testSetTitle)"
    let compared = verdict.rows.map(\.comparison).filter { $0.test != nil }
    guard let first = compared.first else {
      let count = isPooled ? verdict.reference.scores(of: metric).patientCount : 0
      return count > 0 ? "\(start), for \(count.counted(verdict.reference.testedNoun(metric)))." : "\(start)."
    }
    let counts = Set(compared.map(\.sampleSizes)).count == 1 ? first.sampleSizes : "different numbers of models"
    let sizes = [counts, matching].compactMap(\.self).joined(separator: "; ")
    let sources =
      switch first.pooled {
      case _ where compared.allSatisfy({ $0.pooled?.areStable == true }): "the test set, as the models hardly vary"
      case let test? where test.patientCount > 0 && test.modelVariance != nil: "the test set and the models"
      case let test? where test.patientCount > 0: "the test set only"
      default: "the models"
      }
    let unit = metric.quantity.unit
    let margin = unit == .fraction ? "\(NumberText.short(verdict.margin * 100))\u{A0}points" : "\(verdict.margin)"
    let familySize = (compared.first { $0.role != .unplanned } ?? first).familySize
    let correction = familySize > 1 ? ", corrected for \(familySize) comparisons" : ""
    return """
      \(start) (\(sizes)).\(compared.matchingNote) Intervals cover the uncertainty from \(sources). Better, worse: \
      significant\(correction). Equivalent: the interval is within ±\(margin).
      """
  }

  var table: Table {
    let columns: [Table.Column] = titles.enumerated().map { index, title in
      [1, 2].contains(index) ? .number(title) : .text(title, isHiddenOnPhones: index == 4)
    }
    let cells = rows.map { row -> [RichText] in
      let outcome = row.outcome.map { RichText.outcome($0).noting(row.qualification) } ?? "reference"
      return [.arm(row.arm), RichText(row.value), RichText(row.difference), outcome, RichText(row.need ?? "")]
    }
    return Table(caption: RichText(caption), columns: columns, rows: cells)
  }

  /// - Parameters:
  ///   - groups: the column that models follow, which adds each arm's worst group, and the adjusted arms.
  ///   - chosen: the arm that is shown however many there are.
  func terminalTable(groups: ColumnAnalysis?, chosen: ArmAnalysis) -> TerminalTable {
    let metric = verdict.metric
    let best = verdict.rows.sorted { $0.comparison.gain > $1.comparison.gain }.map(\.comparison.arm)
    let names = ([verdict.reference, chosen] + best).map(\.name).uniqued().prefix(TerminalTable.maxArmCount)
    let compared = rows.filter { names.contains($0.arm.name) }.map { row in
      let outcome = [row.outcome?.word ?? (hasComparisons ? "reference" : ""), row.qualification].compactMap(\.self)
      return (arm: row.arm, cells: [row.value, row.difference, outcome.joined(separator: " ")])
    }
    let adjusted = (groups?.adjustments ?? []).map { verdict.results(of: $0.comparison.arm) }.filter { arm in
      !rows.contains { $0.arm.name == arm.name }
    }
    let uncompared = adjusted.map { arm in
      (arm: arm, cells: [metric.quantity.unit.text(arm.mean(of: metric)), "", arm.name == chosen.name ? "chosen" : ""])
    }
    let all = compared + uncompared
    let cells = all.map { arm, cells in
      [arm.name] + cells + [groups.map { NumberText.percent($0.rankedCells(of: arm).first?.accuracy) } ?? ""]
    }
    let sizes = Set(verdict.rows.map { $0.comparison.sampleSizes(pair: "seed") }.filter { !$0.isEmpty })
    let isSearch = verdict.judgedArms.contains { $0.winner != nil }
    let details = [
      sizes.count == 1 ? sizes.first : nil, rows.count > names.count ? "\(names.count) of \(rows.count) arms" : nil,
      isSearch ? "the winner of each search" : nil, matching,
    ]
    let suffix = details.compactMap(\.self).joined(separator: "; ")
    let worstGroup = metric.scope.contains(.external) ? "internal worst group" : "worst-group accuracy"
    let location = verdict.testSet.name.map { " on \($0.inQuotes)" } ?? " on the internal test set"
    let header = hasComparisons ? Array(titles[2...3]) : [titles[2], ""]
    return TerminalTable(
      title: "\(titles[1])\(location)\(suffix.isEmpty ? "" : " (\(suffix))"):",
      rows: [["arm", "mean"] + header + [groups == nil ? "" : worstGroup]] + cells, textColumns: 5)
  }
}
