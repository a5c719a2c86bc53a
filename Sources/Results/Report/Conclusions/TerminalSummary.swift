import Documents
import Studies

extension StudyReport {
  /// Returns the beginning of the report as lines for a terminal.
  /// - Parameters:
  ///   - directory: the output directory, for the next command; `nil` if it is unknown.
  ///   - studyFile: the path of the study file, for the next command; `nil` if it is unknown.
  package func summary(directory: String? = nil, studyFile: String? = nil) -> [String] {
    guard let verdict, !isInterim else { return [finding] }
    let table = VerdictTable(verdict)
    let others = analysis.verdicts.dropFirst().flatMap { verdict in
      let sentences = [verdict.sentence(counts: analysis.counts)] + columns(of: verdict.experiment).map(\.sentence)
      return sentences.map { "\(verdict.experiment.name): \($0)" }
    }
    let ownColumns = columns(of: verdict.experiment)
    let next = NextStep(verdict, in: analysis, of: study).text(directory: directory, studyFile: studyFile)
    let cures = NextStep.cures(verdict, columns: ownColumns, in: analysis)
    let cureLines = cures.map { $0.text(directory: directory, studyFile: studyFile) }.map {
      "\($0.purpose.capitalizedStart): \($0.command)"
    }
    var paragraphs = [[finding], table.lines + [table.caption], ModelTable(verdict)?.lines ?? []]
    paragraphs += ColumnFindings(ownColumns)?.paragraphs ?? []
    paragraphs += [
      caveats.map { "caveat: \($0)" },
      others + bestLines(directory: directory) + [replicationSummary].compactMap(\.self),
      ["Next, \(next.purpose): \(next.command)"] + cureLines,
    ]
    return paragraphs.filter { !$0.isEmpty }.joined(separator: [""]).map { $0.replacing("\u{A0}", with: " ") }
  }
}
