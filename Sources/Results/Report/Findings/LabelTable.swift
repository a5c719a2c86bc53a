import Conclusions
import Documents
import Foundation
import Statistics
import Studies

/// The table and the sentences about all labels of a multi-label experiment, which every display shows.
struct LabelTable: Sendable {
  /// More labels are only counted in a sentence.
  private static let maxNamedCount = 4

  private let results: LabelResults

  /// The conclusions, one per row.
  let labels: [ConclusionText]

  /// Fails if the study has lost a label since the results were stored.
  init?(_ results: LabelResults, among experiments: [ConclusionText]) {
    self.results = results
    labels = results.rows.compactMap { row in experiments.first { $0.experiment.name == row.experiment } }
    guard labels.count == results.rows.count else { return nil }
  }

  var name: String { labels.first?.experiment.baseName ?? "" }

  /// Whether trials are pending, so that there are figures, but no findings.
  var isInterim: Bool { if case .unfinished = labels.first?.conclusion.mainResult { true } else { false } }

  private var arms: [String] { results.rows.flatMap(\.arms).map(\.arm).uniqued() }
  private var location: String { results.testSet?.inQuotes ?? "the internal test set" }

  /// What the study has found: what spoils the results, the shortcuts, the means, and the arms that differ.
  var sentences: [String] {
    let doubts = counted { words in
      words.conclusion.leadingCaveats.compactMap { caveat in
        switch caveat {
        case .inseparableProperties: "The result cannot be told from a shortcut"
        case .externalLoss(let loss): "Models are far worse on \(loss.testSet.inQuotes)"
        default: nil
        }
      }
    }
    let shortcuts = counted { words in [words.shortShortcut].compactMap(\.self).map { String($0.dropLast()) } }
    let differences = counted { words in
      decided(in: words).map {
        "\($0.arm.inQuotes) is \($0.outcome.word) than \($0.reference.inQuotes) in "
          + $0.metric.phrase(in: words.source)
      }
    }
    let metric = labels.first.map { $0.conclusion.metric.phrase(in: $0.source) } ?? ""
    let none =
      arms.count > 1 && differences.isEmpty ? ["No arm is shown to change the \(metric) of a single label."] : []
    return doubts + shortcuts + [meanSentence] + results.meanDifferences.map(sentence) + differences + none
  }

  private func sentence(about mean: LabelResults.MeanDifference) -> String {
    let metric = mean.metric.quantity == .auroc ? "AUROC" : "average precision"
    let text = NumberText.difference(mean.difference.value, mean.difference.interval, .fraction).text
    return """
      \(mean.arm.inQuotes) is \(mean.difference.value > 0 ? "better" : "worse") than \(mean.reference.inQuotes) in the \
      mean \(metric) of \(mean.labelCount) labels: \(text).
      """
  }

  private var meanSentence: String {
    guard let mean = results.means.first else { return "No arm has results for all labels." }
    let count = results.rows.count { !$0.arms.isEmpty }.counted("label")
    let place = results.testSet.map { " on \($0.inQuotes)" } ?? ""
    let isGuessing = mean.auroc.interval.map { $0.lower <= 0.5 } ?? false
    return """
      \(ConclusionText.subject(mean.arm)) \(isGuessing ? "is not clearly better than guessing: it " : "")has a mean \
      AUROC of \(NumberText.percent(mean.auroc.value)) over \(count)\(place), and a mean average precision of \
      \(NumberText.percent(mean.averagePrecision.value)).
      """
  }

  /// The caveats that all labels have, and then those of single labels that cast doubt on their results.
  var caveats: [CaveatText] {
    let byLabel = labels.map { $0.conclusion.allCaveats.map($0.text) }
    let common = (byLabel.first ?? []).filter { text in byLabel.allSatisfy { $0.contains { $0.point == text.point } } }
    let own = labels.flatMap { words in
      words.conclusion.caveatsForStudy.map(words.text).filter { text in !common.contains { $0.point == text.point } }
        .map { CaveatText(words.introducing($0.point), $0.explanation) }
    }
    return common + own
  }

  /// The sentence about the models that a user takes away.
  var modelSentence: String? {
    let chosen = labels.compactMap(\.conclusion.choice?.arm)
    let parts = chosen.uniqued().map { arm in "\(arm.inQuotes) for \(chosen.count { $0 == arm }.counted("label"))" }
    return parts.isEmpty ? nil : "The commands predict and export use \(parts.list("and"))."
  }

  /// Returns a sentence for each claim, with the labels for which it holds.
  private func counted(_ claims: (ConclusionText) -> [String]) -> [String] {
    let all = labels.flatMap { words in claims(words).map { (claim: $0, label: words.source.label ?? "") } }
    return all.map(\.claim).uniqued().map { claim in
      let names = all.filter { $0.claim == claim }.map(\.label)
      let list = names.count > Self.maxNamedCount ? "" : ": \(names.list("and"))"
      return "\(claim)\(claim.contains(", ") ? "," : "") for \(names.count) of \(labels.count) labels\(list)."
    }
  }

  private func decided(in words: ConclusionText) -> [Difference] {
    words.conclusion.differences.filter { $0.testSet == results.testSet && [.better, .worse].contains($0.outcome) }
  }

  private func findings(in words: ConclusionText) -> String {
    let shortcuts = words.conclusion.shortcuts.prefix(1).map { shortcut in
      if case .column(let name, _, _) = shortcut { "relies on \(name)" } else { "relies on \(words.source.shortcut)" }
    }
    let replaced = words.conclusion.choice?.wonComparison.map { ["use \($0.challenger.arm)"] } ?? []
    return (shortcuts + decided(in: words).map { "\($0.arm) \($0.outcome.word)" } + replaced).joined(separator: "; ")
  }

  /// Returns the titles, a row per label, and the means.
  /// - Parameter showsIntervals: whether each label has its intervals, and not only the means.
  func cells(showsIntervals: Bool) -> [[String]] {
    func texts(_ cells: [LabelResults.Cell], _ text: (Estimate) -> String) -> [String] {
      arms.flatMap { arm in
        cells.first { $0.arm == arm }.map { [$0.auroc, $0.averagePrecision].map(text) } ?? ["–", "–"]
      }
    }
    func number(_ value: Double) -> String {
      // As in sentences, only a perfect result is 100.
      NumberText.fixed(value < 1 ? min(100 * value, 99.9) : 100, 1)
    }
    func interval(_ estimate: Estimate) -> String {
      estimate.interval.map { "\(number($0.lower))–\(number($0.upper))" } ?? ""
    }
    func value(_ estimate: Estimate) -> String {
      number(estimate.value) + (showsIntervals && estimate.interval != nil ? " (\(interval(estimate)))" : "")
    }
    let findings = labels.map(findings)
    let hasFindings = !isInterim && findings.contains { !$0.isEmpty }
    let titles = ["label", "positives"] + arms.flatMap { ["\($0) AUROC", "AP"] } + ["finding"]
    var rows = zip(results.rows, findings).map {
      [$0.label, $0.arms.isEmpty ? "–" : "\($0.positiveCount)"] + texts($0.arms, value) + [$1]
    }
    rows.append(["mean", ""] + texts(results.means, value) + [""])
    if !showsIntervals { rows.append(["95\u{A0}% CI", ""] + texts(results.means, interval) + [""]) }
    return ([titles] + rows).map { hasFindings ? $0 : $0.dropLast() }
  }

  var caption: String {
    let end =
      isInterim
      ? "These are the models of the latest interim report." : "Findings are corrected for \(labels.count) labels."
    return """
      AUROC and average precision (AP) per image on \(location), in percent, with 95\u{A0}% confidence intervals. \
      Those of the means allow for the patients that labels share. \(end)
      """
  }

  var table: Table {
    let cells = cells(showsIntervals: true)
    return Table(
      caption: RichText(caption),
      columns: cells[0].map { ["label", "finding"].contains($0) ? .text($0) : .number($0) },
      rows: cells.dropFirst().map { $0.map { RichText($0) } })
  }

  /// The table for a terminal. Arms that do not fit beside the others follow in further tables.
  var terminalLines: [String] {
    let cells = cells(showsIntervals: false)
    func table(_ columns: Range<Int>) -> TerminalTable {
      let title = columns.contains(1) ? "AUROC and average precision (AP) on \(location), in percent:" : ""
      return TerminalTable(title: title, rows: cells.map { [$0[0]] + $0[columns] }, textColumns: columns.count + 1)
    }

    var parts = [1..<2]
    for start in stride(from: 2, to: 2 + 2 * arms.count, by: 2) {
      let last = parts.removeLast()
      let joined = last.lowerBound..<start + 2
      parts += start == 2 || table(joined).fits ? [joined] : [last, start..<start + 2]
    }
    // The findings are the last column, which is left out if it has no room.
    parts.append(parts.removeLast().lowerBound..<cells[0].count)
    return Array(parts.map { table($0).lines }.joined(separator: [""]))
  }
}
