import Conclusions
import Studies

/// The section with the pictures of the concepts, and the tests of whether the arms follow them.
struct ConceptSection {
  let analysis: Analysis

  /// The experiment or the label that the leading finding is about.
  let main: ExperimentAnalysis

  let hasPictures: Bool

  func section() throws -> Section {
    let figures = try analysis.tasks.filter { _ in hasPictures }.map { task -> Figure? in
      let label = task.experiments.first { $0.name == main.name } ?? task.experiments[0]
      let illustrated = task.experiments.compactMap(\.concepts).first { $0.profiles.contains { !$0.pictures.isEmpty } }
      guard let record = label.concepts else { return nil }
      return try ConceptFigure(
        record: record, illustrated: illustrated ?? record, format: label.source.format,
        className: label.source.className(at:)
      )
      .figure(followed: label.followings.flatMap(\.concepts))?
      .introduced(by: "Experiment \(label.name)", name: "\(label.name)-concepts")
    }
    let tables = analysis.stacked { experiment in
      let arms = analysis.counts.pending > 0 ? [] : experiment.arms.filter(\.isSelected)
      return [
        ConceptFigure.table(of: experiment.concepts?.concepts.all ?? [], tests: arms.map { ($0.name, $0.conceptTests) })
      ]
    }
    let lacksConcepts = analysis.counts.pending == 0 && main.settings.findsConcepts && main.concepts == nil
    let note =
      "The concepts are missing. `heatsweep run` looks for them when the trials have ended, if it can get DINOv2."
    return Section(
      id: "concepts", title: "Concepts", style: .finding,
      blocks: figures.blocks + tables + (lacksConcepts ? [.paragraph(RichText(markingCodeIn: note))] : []))
  }
}
