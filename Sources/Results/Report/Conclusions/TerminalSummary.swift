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
    let others = analysis.verdicts.dropFirst().map { "\($0.experiment.name): \($0.sentence(counts: analysis.counts))" }
    let next = NextStep(verdict, in: analysis).text(directory: directory, studyFile: studyFile)
    let paragraphs = [
      [finding], table.lines + [table.caption], ModelTable(verdict)?.lines ?? [], caveats.map { "caveat: \($0)" },
      others + bestLines(directory: directory) + [replicationSummary].compactMap(\.self),
      ["Next, \(next.purpose): \(next.command)"],
    ]
    return paragraphs.filter { !$0.isEmpty }.joined(separator: [""]).map { $0.replacing("\u{A0}", with: " ") }
  }
}
