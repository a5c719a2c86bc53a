import Conclusions
import Documents
import Statistics
import Studies

/// The accuracy of each arm on original images and in the swap test.
struct SwapTable {
  static let titles = ["original images", "own class’s background", "another class’s"]

  /// The evidence, which must have `swapTests`.
  let evidence: Evidence

  private var objects: String { evidence.swapTests[0].gap.objectCount.counted("held-out object") }

  private func accuracies(of arm: ArmAnalysis, _ gap: BackgroundGap) -> [String] {
    let original = arm.mean(of: evidence.experiment.source.accuracyMetric)
    return [original, gap.controlAccuracy, gap.swapAccuracy].map { NumberText.percent($0) }
  }

  var table: Table {
    Table(
      caption: """
        Swap test: accuracy on the internal test set, and on \(objects) that are pasted into the backgrounds of other \
        images. The background gap is the paired difference between the two kinds of backgrounds. None of these \
        numbers estimates the accuracy on real images from other sources.
        """,
      columns: [.text("arm")] + Self.titles.map { .number($0) } + [
        .number("background gap (95\u{A0}% CI)", isHiddenOnPhones: true), .text("finding", isHiddenOnPhones: true),
      ],
      rows: evidence.swapTests.map { arm, gap in
        [.arm(arm)] + (accuracies(of: arm, gap) + [gap.lossText, gap.summary]).map { RichText($0) }
      })
  }

  var terminalTable: TerminalTable {
    let tests = evidence.swapTests
    let best = tests.sorted { $0.gap.swapAccuracy > $1.gap.swapAccuracy }.map(\.arm)
    let names = ([tests[0].arm, evidence.chosenArm] + best).map(\.name).uniqued().prefix(TerminalTable.maxArmCount)
    let rows = tests.filter { names.contains($0.arm.name) }.map { [$0.name] + accuracies(of: $0, $1) }
    let selection = rows.count < tests.count ? "; \(rows.count) of \(tests.count) arms" : ""
    return TerminalTable(
      title: "Swap test: accuracy on the internal test set (\(objects)\(selection)):",
      rows: [["arm"] + Self.titles] + rows, textColumns: 4)
  }
}

extension Evidence {
  /// The sentence that the swap test has cleared the reference; `nil` if it has not, or if better evidence exists.
  var swapSentence: String? {
    guard let (arm, gap) = swapTests.first, gap.finding == .notDetected, !verdict.isExternal,
      followedColumn == nil
    else { return nil }
    return "The swap test finds no reliance of \(arm.quotedName) on the background of its test images."
  }
}
