import Conclusions
import Studies
import TrialResults

/// The slices that count most for some patients, with a panel per patient and arm.
struct SliceFigure {
  let experiment: ExperimentAnalysis
  let saved: [SavedExample]

  /// Returns the figure; `nil` without volumes.
  func figure() throws -> Figure? {
    let format = experiment.source.format.shown
    let slices = saved.compactMap { slice in
      slice.example.slice.map { (arm: slice.arm, trial: slice.trialID, example: slice.example, label: $0) }
    }
    let panels = try slices.map(\.label.patient).uniqued().flatMap { patient in
      try experiment.arms.compactMap { arm -> Panel? in
        let own = slices.filter { $0.label.patient == patient && $0.arm == arm.name }
        guard let label = own.first?.label else { return nil }
        let items = try own.map { _, _, example, label in
          let evidence = NumberText.percent(Double(label.evidence))
          return try ImageGrid.Item(
            example.pixels, format, mask: example.mask, map: example.heatmap, label: evidence,
            description: "test image \(example.image), \(evidence) of the evidence")
        }
        let classes = format.classes
        let outcome = label.predictedClass == label.trueClass ? "right" : "taken for \(classes[label.predictedClass])"
        let title = "\(classes[label.trueClass]), \(outcome): \(arm.name)"
        return ImageGrid(
          title: title, format: format, items: items, columns: TrialExamples.slicesPerPatient,
          imageWidth: ImageGrid.imageWidthForThreeColumns
        ).panel
      }
    }
    let rows = slices.map { arm, trial, example, label in
      [arm, trial, "\(example.image)"] + [label.trueClass, label.predictedClass].map { format.classes[$0] }
        + ["\(label.evidence)"]
    }
    return Figure(
      of: experiment, "slices", title: "The slices that count most",
      caption: """
        the first test patients of each class, each with the slices that count most for the prediction of one model \
        per arm, and with their HiResCAM heatmaps. A percentage is the slice’s fraction of the evidence for the \
        predicted class. It shows what the model uses, which need not be the finding.
        """,
      panels: panels,
      data: DataTable(columns: ["arm", "trial_id", "image", "class", "patient_predicted", "evidence"], rows: rows))
  }
}
