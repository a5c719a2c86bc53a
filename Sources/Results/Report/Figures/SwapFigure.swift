import Documents
import Images
import Studies
import TrialResults

/// Example images from the swap test, each beside its original.
struct SwapFigure {
  let swaps: [TrialExamples.Example]
  let format: ImageFormat
  let region: RegionSource

  /// A phrase that names the model whose predictions are shown, such as "the model".
  let model: String

  let className: (Int) -> String

  /// Returns the figure; `nil` without images of the swap test.
  func figure() throws -> Figure? {
    let labeled = swaps.compactMap { example in example.swap.map { (example: example, label: $0) } }
    guard !labeled.isEmpty else { return nil }
    let noun = region.backgroundNoun
    let panels = try labeled.map(\.example.image).uniqued().map { image in
      let versions = labeled.filter { $0.example.image == image }
      let items = try versions.map { example, label in
        let outcome = label.predictedClass == label.trueClass ? "right" : "wrong"
        let prediction = "\(outcome): \(className(label.predictedClass))"
        let background = label.backgroundClass.map { "\(noun) of \(className($0))" } ?? "original"
        return try ImageGrid.Item(
          example.pixels, format.shown, label: prediction,
          description: "test image \(image), \(background), \(prediction)")
      }
      let title = "\(className(versions[0].label.trueClass)): original, own class’s \(noun), another’s"
      return ImageGrid(title: title, format: format.shown, items: items, columns: 3, imageWidth: 168).panel
    }
    let rows = labeled.map { example, label -> [String] in
      let indices = [label.trueClass, label.backgroundClass, label.predictedClass]
      return ["\(example.image)"] + indices.map { $0.map { format.classes[$0] } ?? "" }
    }
    return Figure(
      name: "swap", title: "Swapped \(noun)s",
      caption: """
        images of the swap test, with the predictions of \(model). They are the first ones in which the \
        \(noun) misleads it, if there are any.
        """,
      panels: panels, data: DataTable(columns: ["image", "class", "background", "predicted"], rows: rows))
  }
}
