import Conclusions
import Documents

/// The screen with which a study ends. How its numbers were made, and what cannot be known, is only on the page.
extension StudyReport {
  /// A terminal has 24 lines, of which the path of the report needs two.
  private static let maxLineCount = 22

  /// Returns the findings, a table, a line for each caveat, and the next commands. Only a command can make a line
  /// longer than 100 characters, since it has to be copied whole.
  /// - Parameters:
  ///   - directory: the output directory, for the next command; `nil` if it is unknown.
  ///   - studyFile: the path of the study file, for the next command; `nil` if it is unknown.
  package func summary(directory: String? = nil, studyFile: String? = nil) -> [String] {
    guard let main, let words = findings.experiments.first, !isInterim else { return Self.lines([finding]) }
    let steps = words.conclusion.nextSteps.enumerated().flatMap { index, step in
      let (purpose, command) = words.text(of: step, directory: directory, studyFile: studyFile)
      return Self.lines(ofStep: index == 0 ? "Next, \(purpose):" : "\(purpose.capitalizedStart):", command: command)
    }
    let end = [Self.lines(findings.caveatLines(names: names)), steps]
    if findings.mainLabels != nil {
      let tables = findings.labelTables
      let lines = tables.map { (tables.count > 1 ? ["Experiment \($0.name)"] : []) + $0.terminalLines }
      // The findings follow the tables, which may be longer than the screen.
      let winners = analysis.experiments.filter { $0.source.labelCount > 1 }.flatMap(winnerLines)
      return Self.screen(of: [winners] + lines + [Self.lines(findings.sentences + findings.models)] + end)
    }
    let sentences = findings.sentences + [main.swapSentence].compactMap(\.self) + words.modelSentences
    let start = [Self.lines(sentences), table(of: main).lines, winnerLines(of: main.experiment)]
    // Further experiments get the room that is left.
    let screens = conclusions.indices.prefix(Self.maxLineCount).reversed().map { count in
      let others = Self.lines(otherVerdicts(count: count) + [replicationSummary].compactMap(\.self))
      return Self.screen(of: start + [others] + end)
    }
    return screens.first { $0.count <= Self.maxLineCount } ?? screens[screens.count - 1]
  }

  private static func screen(of blocks: [[String]]) -> [String] {
    blocks.filter { !$0.isEmpty }.joined(separator: [""]).map { $0.replacing("\u{A0}", with: " ") }
  }

  /// Returns sentences as lines of a terminal. Each begins a line, and its further lines are indented.
  package static func lines(_ sentences: [String]) -> [String] {
    sentences.flatMap { $0.safeForLine.wrapped(toWidth: TerminalTable.width, indentation: "  ") }
      .map { $0.replacing("\u{A0}", with: " ") }
  }

  /// Returns a next step on one line, or with its command on a line of its own.
  static func lines(ofStep start: String, command: String) -> [String] {
    let line = "\(start) \(command)"
    return line.count <= TerminalTable.width ? [line] : lines([start]) + ["  \(command)"]
  }

  /// Returns the settings of the winners. Those of an only arm and label are in the sentence about its model.
  private func winnerLines(of experiment: ExperimentAnalysis) -> [String] {
    let winners = experiment.leaderboard.winningSettings
    let label = experiment.source.labelCount > 1 ? " for \(experiment.source.label ?? "")" : ""
    guard experiment.arms.count > 1 || !label.isEmpty else { return [] }
    return Self.lines(winners.map { "winner of \($0.arm)\(label): \($0.fields.replacing(": ", with: ":\u{A0}"))" })
  }

  /// Returns the table that shows the findings best.
  private func table(of evidence: Evidence) -> TerminalTable {
    let verdict = evidence.verdict
    if evidence.isAboutBackground, !verdict.isExternal { return SwapTable(evidence: evidence).terminalTable }
    let arms = VerdictTable(verdict).terminalTable(groups: evidence.followedColumn, chosen: evidence.chosenArm)
    let comparesMethods = Set(verdict.judgedArms.map(\.settings.baseName)).count > 1
    if !comparesMethods, !verdict.isExternal, let table = verdict.experiment.leaderboard.terminalTable { return table }
    if !verdict.rows.isEmpty { return arms }
    if !verdict.isExternal, let column = evidence.followedColumn {
      return CellTable(column, maxRowCount: 6).terminalTable
    }
    return ModelTable(evidence)?.terminalTable ?? arms
  }

  /// Returns the findings of some further experiments, and a sentence that counts the rest.
  private func otherVerdicts(count: Int) -> [String] {
    let others = findings.experiments.dropFirst()
    let shown = others.prefix(count).map { words in
      let optimism = words.conclusion.qualifications.contains(.optimistic) ? "That is optimistic." : nil
      return words.introducing(
        [words.shortShortcut, words.mainResult, optimism].compactMap(\.self).joined(separator: " "))
    }
    let restCount = others.count - count
    return shown + (restCount > 0 ? ["The report has \(restCount.counted("more experiment"))."] : [])
  }
}
