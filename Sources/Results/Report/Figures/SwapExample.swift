import Conclusions
import Studies
import TrialResults

/// A picture of the swap test, with what a model has predicted for it.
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
  /// Returns the pictures and the table of the main experiment's swap test; `nil` if it has none.
  func swapSection(showsPictures: Bool) throws -> Section? {
    guard let main, let reference = main.swapTests.first?.arm else { return nil }
    let examples = swaps.filter { showsPictures && $0.experiment == main.experiment.name && $0.arm == reference.name }
    let figure = try main.experiment.swapFigure(examples, of: reference).map { [Block.figure($0)] } ?? []
    return Section(
      id: "swap", title: "Swap test", style: main.isAboutSurroundings ? .finding : .plain,
      blocks: figure + [.table(SwapTable(main).table)])
  }
}

extension ExperimentAnalysis {
  fileprivate func swapFigure(_ examples: [SwapExample], of arm: ArmAnalysis) throws -> Figure? {
    func kind(_ label: TrialExamples.SwapLabel) -> String {
      guard let surroundings = label.surroundingsClass else { return "Test image" }
      return surroundings == label.trueClass ? "In its own class’s surroundings" : "In another class’s surroundings"
    }

    let panels = try examples.map { kind($0.label) }.uniqued().map { title in
      let items = try examples.filter { kind($0.label) == title }.map { swap in
        let label = swap.label
        let outcome = label.predictedClass == label.trueClass ? "right" : "wrong"
        let prediction = "\(outcome): \(source.className(at: label.predictedClass))"
        return try PictureGrid.Item(
          swap.example.pixels, source.format, label: prediction,
          description: "test image \(swap.example.image), \(source.className(at: label.trueClass)), \(prediction)")
      }
      return PictureGrid(title: title, format: source.format, items: items, pictureWidth: 168).panel
    }
    let classes = source.format.classes
    let rows = examples.map { swap -> [String] in
      let indices = [swap.label.trueClass, swap.label.surroundingsClass, swap.label.predictedClass]
      return ["\(swap.example.image)"] + indices.map { $0.map { classes[$0] } ?? "" }
    }
    return figure(
      "swap", title: "Swapped surroundings",
      caption: """
        objects of the swap test, with the predictions of a model of \(arm.quotedName). They are the first on which \
        the surroundings mislead it, if there are any.
        """,
      panels: panels, data: DataTable(columns: ["image", "class", "surroundings", "predicted"], rows: rows))
  }
}
