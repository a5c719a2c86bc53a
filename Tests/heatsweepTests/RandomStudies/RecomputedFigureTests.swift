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

    caption = summary["first_screen"]["table"]["caption"]
    positive = re.search("The positive class is “(.*)”", caption)

    def recomputed(title, experiment, arm):
        """Returns the figure that a column of the first screen should show, on the latest test set."""
        table = arms[next((name for name in arms if name != "internal"), "internal")]
        own = (table if (experiment, arm) in table.index else arms["internal"]).loc[experiment, arm]
        prefix = "patient_" if "per patient" in title else ""
        name = re.sub(r" per patient| of .*| \(95.*", "", title).lower().replace(" ", "_").replace("-", "_")
        classes = next(item["classes"] for item in summary["arms"] if item["experiment"] == experiment)
        if name == "recall":
            name += "_" + title.removeprefix("recall of ").removesuffix(" per patient")
        if name in ("sensitivity", "specificity"):
            name = "recall_" + next(item for item in classes if (item == positive[1]) == (name == "sensitivity"))
        if name == "average_precision":
            name += "_" + next(item["label"] for item in summary["labels"] if item.get("experiment") == experiment)
        if name == "score":
            worst = own.filter(regex="^(robust|swap|worst_group)_accuracy").min()
            per_patient = "balanced accuracy per patient" in " ".join(titles + [caption])
            return (2 * own["patient_balanced_accuracy" if per_patient else "balanced_accuracy"] + worst) / 3
        return own.filter(regex=f"^{prefix}{re.escape(name)}(_upper_bound)?$").dropna().iloc[0]

    titles, *rows = summary["first_screen"]["table"]["rows"]
    compared = 0
    for name, *cells in rows:
        for title, cell in zip(titles[1:], cells):
            shown = re.match(r"(?:[*≤]\s*)?([\d.]+)\s%(?! to)", cell)
            if not shown or name == "mean" or name.startswith("* ensemble") or title.endswith("ensemble"):
                continue
            if titles[0] == "arm":
                place = summary["arms"][0]["experiment"], name.removeprefix("* ")
            else:
                label = next(item for item in summary["labels"] if item.get("label") == name)
                place = label["experiment"], title.partition(" of ")[2] or label["arm"]
            value = recomputed(title, *place)
            assert abs(100 * value - float(shown[1])) < 0.0501, (name, title, cell, value)
            compared += 1
    assert compared, "no cell was compared"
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
