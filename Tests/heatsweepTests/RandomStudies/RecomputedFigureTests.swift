import Foundation
import TestKit
import Testing

private let python = Python.withModules("pandas", "sklearn")

/// Runs the manual's recipe on the files of random studies, and compares its figures with those of their reports.
@Suite(.integration(if: python != nil, "needs Python with pandas and scikit-learn")) struct RecomputedFigureTests {
  /// Follows the recipe, whose result is `arms`.
  private static let comparison = #"""
    import json, re
    summary = json.load(open("output/summary.json"))
    compared = 0
    for arm in summary["arms"]:
        if (arm["experiment"], arm["arm"]) not in arms["internal"].index:
            continue
        for name, value in arms["internal"].loc[arm["experiment"], arm["arm"]].dropna().items():
            if name in arm["means"]:
                assert abs(arm["means"][name]["mean"] - value) < 1e-5, (arm["arm"], name, value, arm["means"][name])
                compared += 1
    assert compared, "no figure was compared"

    def figures(experiment, arm):
        """Returns all figures of an arm, with the score by its formula."""
        found = [table.loc[experiment, arm].dropna() for table in arms.values() if (experiment, arm) in table.index]
        if not found:
            return []
        own = arms["internal"].loc[experiment, arm].dropna()
        worst = own.filter(regex="^(robust|swap|worst_group)_accuracy").min()
        return [*pd.concat(found), *(2 * own.filter(regex="balanced_accuracy$") + worst) / 3]

    titles, *rows = summary["first_screen"]["table"]["rows"]
    for name, *cells in rows:
        if titles[0] == "arm":
            known = figures(summary["arms"][0]["experiment"], name.removeprefix("* "))
        else:
            labels = [label for label in summary["labels"] if label.get("label") == name]
            known = [value for label in labels for value in figures(label["experiment"], label["arm"])]
        for title, cell in zip(titles[1:], cells):
            shown = re.match(r"(?:[*≤]\s*)?(\d+\.\d)\s%", cell)
            if shown and (titles[0] == "arm" or labels):
                assert any(abs(100 * value - float(shown[1])) < 0.0501 for value in known), (name, title, cell, known)
    """#

  /// The first seeds with each feature that changes how a figure is computed.
  private static var sampleSeeds: [Int] {
    let files = (0..<500).lazy.map { RandomStudyFile(seed: RandomStudyRun.fileSeed(of: $0, attempt: 0)) }
    let seeds = ["folds: ", "{patient}", "final_trials", "labels: all", "external", "irrelevant"].compactMap { text in
      files.firstIndex { $0.text.contains(text) && (2...4).contains($0.dataset?.classCount ?? 0) }
    }
    return Set(seeds).sorted()
  }

  @Test(.serialized, arguments: RandomStudyTests.chosenSeeds ?? (isThorough ? Array(0..<100) : sampleSeeds))
  func `recipe of the manual gives the figures of the first screen`(seed: Int) throws {
    let run = try RandomStudyRun(seed: seed)
    let directory = try run.complete()
    let recipe = try #require(DocumentationPage(named: "results").code(in: "python").first).text
    let script = recipe.replacing("results/", with: "output/") + Self.comparison
    let outcome = try #require(python).run(["-c", script], in: directory)
    #expect(outcome.status == 0, "RANDOM_STUDY_SEEDS=\(seed): \(outcome.errors)\n\(run.file.text)")
  }
}
