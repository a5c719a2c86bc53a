import Conclusions
import Documents
import Files
import Statistics
import Studies

/// The accuracy of each arm on ordinary images and in the swap test.
struct SwapTable {
  /// The maximum number of arms in a terminal: the reference, the chosen arm, and then the best.
  private static let maxTerminalRowCount = 6

  private static let titles = ["ordinary images", "own class’s surroundings", "another class’s"]

  private let assessment: Assessment

  /// - Precondition: the assessment has `swapTests`.
  init(_ assessment: Assessment) {
    self.assessment = assessment
  }

  private var objects: String { assessment.swapTests[0].reliance.objectCount.counted("held-out object") }

  private func accuracies(of arm: ArmAnalysis, _ reliance: SurroundingsReliance) -> [String] {
    let ordinary = arm.mean(of: assessment.experiment.source.accuracyMetric)
    return [ordinary, reliance.controlAccuracy, reliance.swapAccuracy].map { NumberText.percent($0) }
  }

  var table: Table {
    Table(
      caption: """
        Swap test: accuracy on the test images, and on \(objects) that are pasted into the surroundings of other \
        images. Reliance is the paired difference between the two kinds of surroundings. None of these figures \
        estimates the accuracy on real images from other places.
        """,
      columns: [.text("arm")] + Self.titles.map { .number($0) } + [
        .number("reliance (95\u{A0}% CI)", isHiddenOnPhones: true), .text("finding", isHiddenOnPhones: true),
      ],
      rows: assessment.swapTests.map { arm, reliance in
        [.arm(arm)] + (accuracies(of: arm, reliance) + [reliance.lossText, reliance.summary]).map { RichText($0) }
      })
  }

  var terminalTable: TerminalTable {
    let tests = assessment.swapTests
    let best = tests.sorted { $0.reliance.swapAccuracy > $1.reliance.swapAccuracy }.map(\.arm)
    let names = ([tests[0].arm, assessment.chosenArm] + best).map(\.name).uniqued().prefix(Self.maxTerminalRowCount)
    let rows = tests.filter { names.contains($0.arm.name) }.map { [$0.name] + accuracies(of: $0, $1) }
    let selection = rows.count < tests.count ? "; \(rows.count) of \(tests.count) arms" : ""
    return TerminalTable(
      title: "Accuracy in the swap test (\(objects)\(selection)):", rows: [["arm"] + Self.titles] + rows, textColumns: 4
    )
  }
}

extension Assessment {
  /// The sentence that the swap test has cleared the reference; `nil` if it has not, or if better evidence exists.
  var swapSentence: String? {
    guard let (arm, reliance) = swapTests.first, reliance.finding == .notDetected, !verdict.isExternal,
      followedColumn == nil
    else { return nil }
    return "The swap test finds no reliance of \(arm.quotedName) on the surroundings of its test images."
  }
}
