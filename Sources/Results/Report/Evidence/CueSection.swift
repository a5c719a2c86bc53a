import Conclusions
import Documents
import Evaluation

/// The section with the pictures of the cues, and their ranking for each arm.
struct CueSection {
  let analysis: Analysis

  /// The experiment or the label that the leading finding is about.
  let main: ExperimentAnalysis

  let hasPictures: Bool

  func section() throws -> Section {
    let figures = try analysis.tasks.filter { _ in hasPictures }.map { task -> Figure? in
      let label = task.experiments.first { $0.name == main.name } ?? task.experiments[0]
      let illustrated = task.experiments.compactMap(\.concepts).first { $0.profiles.contains { !$0.pictures.isEmpty } }
      let arm = label.followings.first?.arm ?? label.chosenArm.name
      return try CueFigure(
        found: label.dataset?.found ?? FoundCues(), illustrated: illustrated, format: label.source.format,
        className: label.source.className(at:)
      )
      .figure(of: label.reliances[arm] ?? [])?
      .introduced(by: "Experiment \(label.name), \(arm.inQuotes)", name: "\(label.name)-cues")
    }
    let tables = analysis.stacked { experiment in
      let arms = ([experiment.chosenArm] + experiment.arms.filter(\.isSelected)).map(\.name).uniqued()
      return [CueTable(models: arms.map { ($0, experiment.reliances[$0] ?? []) }).table]
    }
    let lacksConcepts = analysis.counts.pending == 0 && main.settings.findsConcepts && main.concepts == nil
    let note =
      "The concepts are missing. `heatsweep run` looks for them when the trials have ended, if it can get DINOv2."
    return Section(
      id: "cues", title: "Cues", style: .finding,
      blocks: figures.blocks + tables + (lacksConcepts ? [.paragraph(RichText(markingCodeIn: note))] : []))
  }
}
