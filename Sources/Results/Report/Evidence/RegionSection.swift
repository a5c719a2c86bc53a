import Conclusions
import Images
import Studies
import TrialResults

/// The section that shows the regions that models have predicted. It is empty if no model predicts regions.
struct RegionSection {
  let analysis: Analysis

  /// The examples of predicted regions that are shown.
  let regions: [SavedExample]

  func section() throws -> Section {
    let figures = try analysis.experiments.flatMap { experiment -> [Figure?] in
      // If the dataset has no masks, the heatmap figure already shows the predicted regions for the internal test set.
      let examples = regions.filter {
        $0.experiment == experiment.name && (experiment.source.hasMasks || $0.testSet != nil)
      }
      return try examples.map(\.testSet).uniqued().enumerated().map { number, testSet in
        try figure(of: experiment, examples.filter { $0.testSet == testSet }, number: number + 1)
      }
    }
    let tables = analysis.stacked { [table(of: $0)] }
    return Section(id: "regions", title: "Predicted regions", style: .collapsed, blocks: tables + figures.blocks)
  }

  private func table(of experiment: ExperimentAnalysis) -> Table {
    let tests = experiment.mainReference.table.externalTests(of: experiment.name)
    let rows = experiment.arms.flatMap { arm -> [[RichText]] in
      func row(_ name: String, overlap: (TrialRecord) -> RegionOverlap?) -> [RichText]? {
        guard let missing = arm.included.mean(of: { overlap($0)?.missingFraction }) else { return nil }
        let dice = arm.included.mean { overlap($0)?.dice }
        // Without masks there is no Dice score, so a row is useful only if no region was found in some images.
        guard dice != nil || missing > 0 else { return nil }
        let texts = [name, dice == nil ? "no masks" : NumberText.percent(dice), NumberText.percent(missing)]
        return [.arm(arm)] + texts.map { RichText($0) }
      }

      let own = row("internal") { $0.result?.regionOverlap }
      let external = tests.map { test in row(test.name) { test.regionOverlaps[$0.trial.id] } }
      return ([own] + external).compactMap(\.self)
    }
    return Table(
      caption: """
        The regions that the models find without masks; means of the models. The Dice coefficient \
        is 100\u{A0}% if the predicted region equals the mask, and 0 if they do not overlap.
        """,
      columns: [.text("arm"), .text("test set"), .number("Dice with the masks"), .number("no region found")], rows: rows
    )
  }

  /// Returns a figure of the predicted regions, with one panel per arm.
  /// - Parameter examples: the examples of one test set.
  private func figure(of experiment: ExperimentAnalysis, _ examples: [SavedExample], number: Int) throws -> Figure? {
    let format = experiment.source.format.shown.markingRegion
    let panels = try examples.map(\.arm).uniqued().map { arm in
      // Several models of an arm may have saved examples.
      let trialID = examples.first { $0.arm == arm }?.trialID
      let items = try examples.filter { $0.trialID == trialID }.map(\.example).map { example in
        try ImageGrid.Item(
          example.pixels, format, mask: example.mask, map: example.heatmap, label: "image \(example.image)",
          description: "the predicted region of image \(example.image)")
      }
      return ImageGrid(title: arm, format: format, items: items, imageWidth: 168).panel
    }
    let images = examples.first?.testSet.map { "images of “\($0)”" } ?? "test images"
    return Figure(
      of: experiment, "regions-\(number)", title: "Predicted regions in \(images)",
      caption: """
        the first \(images) of each class, with the probability of the region by one model of each arm (yellow is \
        highest). Outline: the mask, which the localizer has not seen.
        """,
      panels: panels,
      data: DataTable(
        columns: ["arm", "trial_id", "image"], rows: examples.map { [$0.arm, $0.trialID, "\($0.example.image)"] }))
  }
}

extension ImageFormat {
  /// The same format with masks that are 255 in the relevant region, as in the examples of predicted regions.
  var markingRegion: ImageFormat {
    var format = self
    format.hasSoftMasks = false
    format.segments = [Segment(value: 255, name: "mask", region: .inside)]
    return format
  }
}
