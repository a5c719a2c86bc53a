import Images

extension Figure {
  /// Creates the figure of misclassified images with their heatmaps, or returns `nil` if `errors` is empty.
  init?(errors: [ExampleMap], className: (String) -> String) throws {
    guard !errors.isEmpty else { return nil }
    let panels = try errors.map { example in
      let prediction = example.error ?? ""
      return try ImageGrid(heatmapOf: example, title: className(example.className), label: prediction).panel
    }
    self.init(
      name: "errors", title: "Errors with the highest probability",
      caption: """
        the images that are classified wrongly with the highest probability, each beside its heatmap, below which \
        is the predicted class with its probability. Look for wrong labels among them. Yellow: the parts of the image \
        that the prediction depends on most.\(errors.occlusionSuffix)
        """,
      panels: panels,
      data: DataTable(
        columns: ["trial_id", "class", "predicted"], rows: errors.map { [$0.trialID, $0.className, $0.error ?? ""] }))
  }
}
