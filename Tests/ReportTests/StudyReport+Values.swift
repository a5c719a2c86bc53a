import Conclusions
import Foundation
import Report
import Studies
import Testing
import TrialResults

/// The case of a `Finding`, without its values.
enum FindingKind {
  case incomplete, noModels, chance, belowChance, shortcut, follows, generalizationGap, confounded, comparison, result

  init(_ finding: Finding) {
    self =
      switch finding {
      case .incomplete: .incomplete
      case .noModels: .noModels
      case .chance(_, _, _, let isBelow): isBelow ? .belowChance : .chance
      case .shortcut: .shortcut
      case .follows: .follows
      case .generalizationGap: .generalizationGap
      case .confounded: .confounded
      case .comparison: .comparison
      case .result: .result
      }
  }
}

/// What a report concludes about the experiment that answers the study's question.
extension StudyReport {
  func summary(directory: String, studyFile: String? = nil) -> [String] {
    var report = self
    report.paths = StudyPaths(directory: directory, studyFile: studyFile)
    return report.summary
  }

  init(of study: Study, records: [TrialRecord], datasets: [DatasetRecord] = []) {
    self.init(
      study: study, studyText: "", records: records, datasets: datasets,
      versions: SyntheticStudy.versions)
  }

  var task: TaskAnalysis { analysis.tasks[0] }
  var experiment: ExperimentAnalysis { task.experiments[0] }
  var choice: ModelChoice? { experiment.choice }
  var nextStep: NextStep { conclusions[0].nextStep }
  var findingKinds: [FindingKind] { conclusions[0].findings.map(FindingKind.init) }
  var warningKinds: [Warning.Kind] { warnings.map(\.kind) }

  /// The comparison of each arm with its reference, as the first screen has it.
  var differences: [Difference] { task.verdicts.map(Difference.init) }
  var verdicts: [Verdict] { task.verdicts.map(\.verdict) }

  var shortcuts: [Shortcut] {
    conclusions[0].findings.compactMap { if case .shortcut(let shortcut) = $0 { shortcut } else { nil } }
  }

  var followings: [Following] {
    conclusions[0].findings.compactMap { if case .follows(let following) = $0 { following } else { nil } }
  }

  /// The cues that the findings say an arm follows, such as `arm0: Marks`.
  var followed: [String] {
    followings.flatMap { own in own.cues.filter(\.test.isFollowed).map { "\(own.arm): \($0.cue)" } }
  }

  var gaps: [GeneralizationGap] {
    conclusions[0].findings.compactMap { if case .generalizationGap(let gap) = $0 { gap } else { nil } }
  }

  /// The arms that the first screen says to use.
  var advisedArms: [String] { [conclusions[0].advisedArm].compactMap(\.self) }

  /// The summary for a terminal, with a line for each warning or remark, however long it is.
  func unwrappedSummary() -> [String] {
    summary.joined(separator: "\n").replacing("\n  ", with: " ").components(separatedBy: "\n")
  }

  /// Returns the text of the page, with plain spaces.
  func pageText() throws -> String {
    try #require(ReportTests.Reader.read(html())).text.replacingOccurrences(of: "\u{A0}", with: " ")
  }

  /// Checks the rules that the first screen of every finished study follows.
  func checkFirstScreen(sourceLocation: SourceLocation = #_sourceLocation) {
    let lines = summary(directory: "heatsweep-output-photographs")
    func check(_ holds: Bool, _ rule: String) {
      #expect(holds, "\(rule):\n\(lines.joined(separator: "\n"))", sourceLocation: sourceLocation)
    }

    let better = differences.filter { $0.verdict == .better }.map(\.arm)
    check(advisedArms.allSatisfy { better.contains($0) && task.isChosen($0) }, "only a better arm is advised")
    check(differences.map(\.arm) == Array(task.armNames.dropFirst()), "each other arm has a verdict")
    check(differences.allSatisfy { $0.metric == task.testSet.metric }, "all verdicts are about one metric")
    check(lines.count { $0.hasPrefix("warning: ") } == min(warnings.count, 3), "up to three warnings are shown")
    check(lines.count { $0.hasPrefix("Next, ") } == 1, "there is one next step")
    check(lines.allSatisfy { $0.count <= 100 }, "lines have up to 100 columns")
    let rows = firstScreen.table.rows
    check(Set(rows[0]).count == rows[0].count, "no metric is shown twice")
    guard !task.hasLabels else { return }
    check(
      rows.prefix(1 + task.armNames.count).dropFirst(2).map { $0[3] } == verdicts.map(\.word),
      "the table has the verdicts")
    let marked = rows.filter { $0[0].hasPrefix("* ") }.map { String($0[0].dropFirst(2)) }
    let isEnsemble = task.testSet.name != nil && choice?.trials.count ?? 0 > 1
    check(
      marked == [choice?.arm].compactMap(\.self).map { isEnsemble ? "ensemble of \($0)" : $0 },
      "the chosen arm is marked")
  }
}
