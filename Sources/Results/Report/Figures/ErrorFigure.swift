import Images

/// Misclassified images with their heatmaps.
struct ErrorFigure {
  let errors: [ExampleMap]
  let className: (String) -> String

  /// Returns the figure; `nil` without errors.
  func figure() throws -> Figure? {
    guard !errors.isEmpty else { return nil }
    let panels = try errors.map { try ImageGrid(heatmapOf: $0, title: className($0.className)).panel }
    return Figure(
      name: "errors", title: "Errors with the highest probability",
      caption: """
        the images that are classified wrongly with the highest probability, each beside its heatmap, below which \
        is the predicted class with its probability. Look for wrong labels among them. Yellow: the parts of the image \
        that the prediction depends on most.\(errors.occlusionSuffix)
        """,
      panels: panels + [.colorBar],
      data: DataTable(
        columns: ["trial_id", "class", "predicted"], rows: errors.map { [$0.trialID, $0.className, $0.prediction] }))
  }
}
