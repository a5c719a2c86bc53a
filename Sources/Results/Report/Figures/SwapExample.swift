import Conclusions
import Studies
import TrialResults

/// An image of the swap test, with what a model has predicted for it.
package struct SwapExample: Sendable, Equatable {
  fileprivate let experiment: String
  fileprivate let arm: String
  fileprivate let example: TrialExamples.Example
  fileprivate let label: TrialExamples.SwapLabel

  static func all(in saved: TrialExamples?, of trial: Trial) -> [SwapExample] {
    (saved?.examples ?? []).compactMap { example in
      example.swap.map {
        SwapExample(experiment: trial.experiment.name, arm: trial.arm.name, example: example, label: $0)
      }
    }
  }
}

extension StudyReport {
  /// Returns the images and the table of the main experiment's swap test; `nil` if it has none.
  func swapSection(showsImages: Bool) throws -> Section? {
    guard let main, let reference = main.swapTests.first?.arm else { return nil }
    let examples = swaps.filter { showsImages && $0.experiment == main.experiment.name && $0.arm == reference.name }
    let figure = try main.experiment.swapFigure(examples, of: reference).map { [Block.figure($0)] } ?? []
    return Section(
      id: "swap", title: "Swap test", style: main.isAboutBackground ? .finding : .plain,
      blocks: figure + [.table(SwapTable(main).table)])
  }
}

extension ExperimentAnalysis {
  fileprivate func swapFigure(_ examples: [SwapExample], of arm: ArmAnalysis) throws -> Figure? {
    func kind(_ label: TrialExamples.SwapLabel) -> String {
      guard let background = label.backgroundClass else { return "Test image" }
      return background == label.trueClass ? "In its own class’s background" : "In another class’s background"
    }

    let panels = try examples.map { kind($0.label) }.uniqued().map { title in
      let items = try examples.filter { kind($0.label) == title }.map { swap in
        let label = swap.label
        let outcome = label.predictedClass == label.trueClass ? "right" : "wrong"
        let prediction = "\(outcome): \(source.className(at: label.predictedClass))"
        return try ImageGrid.Item(
          swap.example.pixels, source.format, label: prediction,
          description: "test image \(swap.example.image), \(source.className(at: label.trueClass)), \(prediction)")
      }
      return ImageGrid(title: title, format: source.format, items: items, imageWidth: 168).panel
    }
    let classes = source.format.classes
    let rows = examples.map { swap -> [String] in
      let indices = [swap.label.trueClass, swap.label.backgroundClass, swap.label.predictedClass]
      return ["\(swap.example.image)"] + indices.map { $0.map { classes[$0] } ?? "" }
    }
    return figure(
      "swap", title: "Swapped backgrounds",
      caption: """
        objects of the swap test, with the predictions of a model of \(arm.quotedName). They are the first on which \
        the background misleads it, if there are any.
        """,
      panels: panels, data: DataTable(columns: ["image", "class", "background", "predicted"], rows: rows))
  }
}
