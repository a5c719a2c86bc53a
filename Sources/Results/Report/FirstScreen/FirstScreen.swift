import Conclusions
import Documents
import Studies

/// What a user sees first: one finding, one table, a few warnings and one next step.
///
/// `summary.json` stores these texts, and the terminal, `status`, the report and the live page all show them.
package struct FirstScreen: Codable, Sendable, Equatable {
  private static let maxWarningCount = 3

  /// The sentences of the finding. The first is the headline.
  package let finding: [String]

  package let table: ResultTable

  /// The most important warnings, followed by a sentence that counts any others.
  package let warnings: [String]

  /// The next step as the beginning of a sentence, and its command, with the placeholders `DIRECTORY` and `STUDY`.
  package let nextStep: String
  private let command: String

  init(of task: TaskAnalysis, _ conclusion: Conclusion, warnings all: [Warning], in study: Study, text: String) {
    finding = task.sentences(about: conclusion)
    table = ResultTable(of: task, conclusion, in: study)
    let restCount = all.count - Self.maxWarningCount
    warnings =
      all.prefix(Self.maxWarningCount).map(\.text)
      + (restCount > 0 ? ["The report has \(restCount.counted("more warning"))."] : [])
    let step = conclusion.nextStep.text(for: task, in: study, fileText: text)
    nextStep = "Next, \(step.purpose):"
    command = step.command
  }

  /// The finding as one text.
  package var text: String { finding.joined(separator: " ") }

  package func command(with paths: StudyPaths) -> String { paths.filling(command) }

  /// Returns the screen for a terminal. Only the command can make a line longer than 100 characters, since it has to be
  /// copied whole.
  package func lines(with paths: StudyPaths) -> [String] {
    let labeled = warnings.enumerated().map { ($0 < Self.maxWarningCount ? "warning: " : "") + $1 }
    return TerminalText.joined([
      TerminalText.lines([text], indentation: ""), table.lines, TerminalText.lines(labeled),
      TerminalText.lines(ofStep: nextStep, command: command(with: paths)),
    ])
  }

  /// Returns the parts of the report that follow its title, which is the finding.
  func sections(with paths: StudyPaths) -> [Section] {
    [
      Section(id: "verdict", title: "Verdict", style: .finding, blocks: [.table(table.table)]),
      Section(id: "warnings", title: "Warnings", style: .warning, blocks: [.list(warnings)]),
      Section(
        id: "next", title: "Next step", style: .finding,
        blocks: [.paragraph(RichText(markingCodeIn: nextStep) + " " + .code(command(with: paths)))]),
    ]
  }
}
