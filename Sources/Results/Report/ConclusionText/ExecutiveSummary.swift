import Conclusions
import Documents
import Studies

/// The conclusions of a study in words. The terminal, `status`, both pages and Python all show these.
package struct ExecutiveSummary: Sendable {
  private static let maxCaveatCount = 3

  /// The texts of the experiments, beginning with the one that answers the study's question.
  let experiments: [ConclusionText]

  /// The tables of the experiments with several labels, in the same order.
  var labelTables: [LabelTable] {
    experiments.compactMap(\.conclusion.labels).compactMap { LabelTable($0, among: experiments) }
  }

  /// The table that answers the study's question; `nil` unless that experiment has several labels.
  var mainLabels: LabelTable? { experiments.first?.conclusion.labels == nil ? nil : labelTables.first }

  /// The same table for the live page, with the titles in its first row.
  package var table: (caption: String, rows: [[String]])? {
    mainLabels.map { ($0.caption, $0.cells(showsIntervals: true)) }
  }

  private let labelWarnings: [String]

  package init(_ conclusions: [Conclusion], of study: Study) {
    labelWarnings = study.labelWarnings
    experiments = conclusions.compactMap { conclusion in
      study.experiments.first { $0.name == conclusion.experiment }.map {
        ConclusionText(
          conclusion: conclusion, experiment: $0, hasOtherExperiments: study.experiments.count > 1,
          isOnlyExperimentOfFile: Set(study.experiments.map(\.baseName)).count == 1)
      }
    }
  }

  /// What the study has found, the most important first: what is wrong with the chosen model, a shortcut, the main
  /// result, the results of external tests, and what they leave out. The first sentence is the headline.
  package var sentences: [String] {
    guard let main = experiments.first else { return ["The study has no trials."] }
    if let mainLabels, !mainLabels.isInterim { return Headline.terminal.fitting(mainLabels.sentences) }
    var start = [main.shortcut, main.mainResult]
    if main.shortcut == nil, let other = experiments.first(where: { $0.shortcut != nil }) {
      start = [other.shortcut.map(other.introducing), main.introducing(main.mainResult)]
    }
    var leading = main.leadingCaveats
    if main.hasOtherExperiments, !leading.isEmpty { leading[0] = main.introducing(leading[0]) }
    return Headline.terminal.fitting(
      leading + (start + [main.externalResults]).compactMap(\.self) + main.qualifications)
  }

  /// The headline of a page, and the sentences that follow it as one text.
  package var page: (title: String, lead: String) {
    let all = Headline.page.fitting(sentences)
    return (all[0], all.dropFirst().joined(separator: " "))
  }

  /// The `sentences` as one text.
  package var text: String { sentences.joined(separator: " ") }

  /// The sentences about the chosen model of each experiment that has one.
  package var models: [String] {
    labelTables.compactMap(\.modelSentence) + experiments.filter { $0.source.labelCount == 1 }.flatMap(\.modelSentences)
  }

  /// The most important caveats, which stand right below the main result.
  package var caveats: [String] { allCaveats.prefix(Self.maxCaveatCount).map(\.text) }

  var furtherCaveats: [String] { allCaveats.dropFirst(Self.maxCaveatCount).map(\.text) }

  /// The point of each caveat, for a terminal. If there are more than four, all except three are only counted.
  func caveatLines(names: NameTable) -> [String] {
    var points = allCaveats.map(\.point).uniqued()
    if points.count > Self.maxCaveatCount + 1 {
      points = points.prefix(Self.maxCaveatCount) + ["The report has \(points.count - Self.maxCaveatCount) more."]
    }
    return points.map { "caveat: \(names.resolvingReferences(in: $0))" }
  }

  /// Returns what `status` shows, which is only the models until the study has ended.
  package func statusSentences(hasVerdict: Bool, names: NameTable = NameTable()) -> [String] {
    hasVerdict ? ["verdict: \(sentences[0])"] + sentences.dropFirst() + models + caveatLines(names: names) : models
  }

  /// The caveats of the first experiment, and those of the others that it does not share.
  private var allCaveats: [CaveatText] {
    guard let main = experiments.first else { return [] }
    let labels = mainLabels?.labels ?? [main]
    let shared = labels.flatMap(\.conclusion.allCaveats)
    let others = experiments.filter { !labels.map(\.experiment.name).contains($0.experiment.name) }.flatMap { other in
      other.conclusion.caveatsForStudy.filter { !shared.contains($0) }.map { caveat in
        let text = other.text(of: caveat)
        return CaveatText(other.introducing(text.point), text.explanation)
      }
    }
    let omissions = labelWarnings.map { CaveatText("\($0.capitalizedStart).") }
    return omissions + (mainLabels?.caveats ?? main.conclusion.caveats.map(main.text)) + others
  }
}
