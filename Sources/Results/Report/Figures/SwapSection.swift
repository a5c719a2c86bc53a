import Conclusions
import Documents
import Images
import Studies
import TrialResults

extension StudyReport {
  /// Returns the images of the main experiment's swap test; `nil` if it has none.
  func swapSection(showsImages: Bool) throws -> Section? {
    let reference = main.mainReference
    let examples = swaps.filter { showsImages && $0.experiment == main.name && $0.arm == reference.name }
    let source = main.source
    let figure = try Figure(
      swaps: examples.map(\.example), format: source.format, region: source.region,
      model: "a model of \(reference.quotedName)",
      className: source.className(at:)
    )?.attributed(to: main.name)
    return figure.map { Section(id: "swap", title: "Swap test", blocks: [.figure($0)]) }
  }
}

extension Figure {
  /// Creates a figure of example images from the swap test, each beside its original, or returns `nil` if there are
  /// none.
  /// - Parameter model: a phrase that names the model whose predictions are shown, such as "the model".
  init?(
    swaps: [TrialExamples.Example], format: ImageFormat, region: RegionSource, model: String, className: (Int) -> String
  ) throws {
    let labeled = swaps.compactMap { example in example.swap.map { (example: example, label: $0) } }
    guard !labeled.isEmpty else { return nil }
    let surroundings = region.surroundings
    let panels = try labeled.map(\.example.image).uniqued().map { image in
      let versions = labeled.filter { $0.example.image == image }
      let items = try versions.map { example, label in
        let outcome = label.predictedClass == label.trueClass ? "right" : "wrong"
        let prediction = "\(outcome): \(className(label.predictedClass))"
        let background = label.backgroundClass.map { "\(surroundings) of \(className($0))" } ?? "original"
        return try ImageGrid.Item(
          example.pixels, format, label: prediction, description: "test image \(image), \(background), \(prediction)")
      }
      let title = "\(className(versions[0].label.trueClass)): original, own class’s \(surroundings), another’s"
      return ImageGrid(title: title, format: format, items: items, columns: 3, imageWidth: 168).panel
    }
    let rows = labeled.map { example, label -> [String] in
      let indices = [label.trueClass, label.backgroundClass, label.predictedClass]
      return ["\(example.image)"] + indices.map { $0.map { format.classes[$0] } ?? "" }
    }
    self.init(
      name: "swap", title: "Swapped \(surroundings)s",
      caption: """
        images of the swap test, with the predictions of \(model). They are the first ones in which the \
        \(surroundings) misleads it, if there are any.
        """,
      panels: panels, data: DataTable(columns: ["image", "class", "background", "predicted"], rows: rows))
  }
}
