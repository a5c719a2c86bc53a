import Documents
import Studies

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
    guard let verdict, !isInterim else { return Self.lines([finding]) }
    let steps = nextSteps.enumerated().flatMap { index, step in
      let (purpose, command) = step.text(directory: directory, studyFile: studyFile)
      let start = index == 0 ? "Next, \(purpose):" : "\(purpose.capitalizedStart):"
      let line = "\(start) \(command)"
      return line.count <= TerminalTable.width ? [line] : Self.lines([start]) + ["  \(command)"]
    }
    let start = [Self.lines(findings + [bestText].compactMap(\.self)), table(of: verdict).lines]
    let end = [Self.lines(shortCaveats.map { "caveat: \($0)" }), steps]
    // Further experiments get the room that is left.
    let screens = analysis.verdicts.indices.prefix(Self.maxLineCount).reversed().map { count in
      let others = Self.lines(otherVerdicts(count: count) + [replicationSummary].compactMap(\.self))
      return (start + [others] + end).filter { !$0.isEmpty }.joined(separator: [""])
        .map { $0.replacing("\u{A0}", with: " ") }
    }
    return screens.first { $0.count <= Self.maxLineCount } ?? screens[screens.count - 1]
  }

  /// Returns sentences as lines of a terminal. Each begins a line, and its further lines are indented.
  package static func lines(_ sentences: [String]) -> [String] {
    sentences.flatMap { $0.wrapped(toWidth: TerminalTable.width, indentation: "  ") }
      .map { $0.replacing("\u{A0}", with: " ") }
  }

  /// The first sentence of each caveat. If there are more than four, all except the first three are only counted.
  private var shortCaveats: [String] {
    let all = texts(.caveat).map(\.firstSentence).uniqued()
    guard all.count > Self.maxCaveatCount + 1 else { return all }
    return all.prefix(Self.maxCaveatCount) + ["The report has \(all.count - Self.maxCaveatCount) more."]
  }

  /// Returns the table that shows the findings best.
  private func table(of verdict: Verdict) -> TerminalTable {
    let cure = nextSteps.compactMap { if case .predictAdjusted(_, _, let arm) = $0 { arm } else { nil } }.first
    let arms = VerdictTable(verdict).terminalTable(groups: shortcut?.column, cure: cure)
    let isExternal = verdict.metric.scope.contains(.external)
    let comparesMethods = Set(verdict.experiment.judgedArms.map(\.settings.baseName)).count > 1
    if !comparesMethods, !isExternal, let table = search?.terminalTable { return table }
    if !verdict.rows.isEmpty { return arms }
    if !isExternal, let column = shortcut?.column { return CellTable(column, maxRowCount: 6).terminalTable }
    return ModelTable(verdict)?.terminalTable ?? arms
  }

  /// Returns the findings of some further experiments, and a sentence that counts the rest.
  private func otherVerdicts(count: Int) -> [String] {
    let others = analysis.verdicts.dropFirst()
    let shown = others.prefix(count).map { verdict in
      let sentences = [shortcut(of: verdict)?.shortSentence, verdict.sentence(counts: analysis.counts)]
      return verdict.experiment.introducing(sentences.compactMap(\.self).joined(separator: " "))
    }
    let restCount = others.count - count
    return shown + (restCount > 0 ? ["The report has \(restCount.counted("more experiment"))."] : [])
  }
}
