import Conclusions
import Documents
import Studies
import TrialResults

/// The study's design: the arms' differing settings as a table, shared settings as a line, and the outcomes of the
/// trials.
struct DesignSection {
  let analysis: Analysis

  var section: Section {
    Section(
      id: "design", title: "Study design", style: .expandedInPrint,
      blocks: analysis.tasks.map { $0.experiments[0] }.flatMap(settings) + [.table(outcomes)])
  }

  /// Table of the settings in which the experiment's arms differ, and a line with all others. The table is left out if
  /// an earlier experiment has the same arms.
  private func settings(_ experiment: ExperimentAnalysis) -> [Block] {
    let first = experiment.arms[0]
    // Settings of the mitigation are compared only among the arms that have one.
    let firstWithMitigation = experiment.arms.first(where: \.settings.mayHaveMitigation) ?? first
    let differing = SettingRow.all.filter { row in
      experiment.arms.contains { arm in
        guard row.requiresMitigation else { return !row.areEqual(arm.settings, first.settings) }
        return arm.settings.mayHaveMitigation && !row.areEqual(arm.settings, firstWithMitigation.settings)
      }
    }
    // If all arms have the same model, the experiment's `descriptions` already name it.
    let omitsModel = experiment.settings.hasCommonModel
    let shared = SettingRow.all.compactMap { row -> String? in
      guard !differing.contains(where: { $0.title == row.title }), !(omitsModel && row.describesModel) else {
        return nil
      }
      return row.text(firstWithMitigation.settings).map { "\(row.title): \($0)" }
    }
    let texts = (experiment.settings.descriptions + shared).joined(separator: "; ")
    let note = "Experiment \(experiment.name), all arms: \(texts)."
    guard !differing.isEmpty else { return [.note(note)] }
    let earlier = analysis.experiments.prefix { $0.name != experiment.name }.first { haveSameArms($0, experiment) }
    if let earlier {
      return [.note("Experiment \(experiment.name) has the same arms as experiment \(earlier.name). \(note)")]
    }
    return [.table(table(experiment, differing)), .note(note)]
  }

  /// A column per arm, or a row per arm if there are more than 8.
  private func table(_ experiment: ExperimentAnalysis, _ settings: [SettingRow]) -> Table {
    let arms = experiment.arms
    let titles = settings.map(\.title) + ["reference"]
    let values = arms.map { arm in
      let reference = experiment.reference(for: arm)
      let cells = settings.map { setting -> RichText in
        let text = setting.text(arm.settings) ?? "–"
        let isSame = reference.map { setting.areEqual(arm.settings, $0.settings) } ?? true
        return isSame ? RichText(text) : .highlighted(text)
      }
      return cells + [RichText(reference?.name ?? "–")]
    }
    let caption: RichText =
      "Arms of experiment \(experiment.name) by their differing settings. Highlighted: differs from the reference."
    guard arms.count > 8 else {
      return Table(
        caption: caption, columns: [.text("setting")] + arms.map { .text($0.name) },
        rows: titles.indices.map { index in [RichText(titles[index])] + values.map { $0[index] } })
    }
    return Table(
      caption: caption, columns: [.text("arm")] + titles.map { .text($0) },
      rows: zip(arms, values).map { arm, values in [.arm(arm)] + values })
  }

  private var outcomes: Table {
    var columns: [(title: String, count: (TrialCounts) -> Int)] = [
      ("planned", \.planned), ("included", \.included), ("below accuracy threshold", \.belowThreshold),
      ("diverged", \.diverged), ("failed", \.failed), ("pending", \.pending),
    ]
    if analysis.counts.searched != nil { columns.append(("only part of a search", { $0.searched ?? 0 })) }
    if analysis.counts.pruned != nil { columns.append(("pruned", { $0.pruned ?? 0 })) }
    if analysis.counts.cancelled != nil { columns.append(("cancelled", { $0.cancelled ?? 0 })) }
    return Table(
      caption: "Outcomes of the trials. Only included models are compared.",
      columns: [.text("experiment and arm")] + columns.map { .number($0.title) },
      rows: analysis.experiments.flatMap { experiment in
        experiment.arms.map { arm in
          [RichText("\(experiment.name) ") + .arm(arm)] + columns.map { RichText("\($0.count(arm.counts))") }
        }
      })
  }

  private func haveSameArms(_ first: ExperimentAnalysis, _ second: ExperimentAnalysis) -> Bool {
    first.arms.map(\.settings) == second.arms.map(\.settings)
      && zip(first.arms, second.arms).allSatisfy { first.reference(for: $0)?.name == second.reference(for: $1)?.name }
  }
}

extension Experiment {
  /// Whether all trials of all arms have the same network, initial weights, preprocessing and augmentation.
  var hasCommonModel: Bool {
    guard !arms.contains(where: \.samplesModel) else { return false }
    let rows = SettingRow.all.filter(\.describesModel)
    return arms.allSatisfy { arm in rows.allSatisfy { $0.areEqual(arm, arms[0]) } }
  }

  /// The settings that all arms share.
  var descriptions: [String] {
    let model = hasCommonModel ? arms.first?.modelDescriptions ?? [] : []
    let others = [
      "\(trialsPerArm.counted("trial")) per "
        + (finalTrials.map { "search, and \($0.counted("final seed"))" } ?? "arm")
        + (arms.contains(where: \.alternatives[0].isDeterministic) ? ", with equal linear probes trained once" : ""),
      requiredAccuracy.map { "models included with \($0)" } ?? "no model excluded for low accuracy",
      "heatmaps by \(evaluation.methods.map(\.title).joined(separator: ", "))",
    ]
    return [source.description.title, images.summary(for: source)] + model + others
  }

  /// The criteria for including a model, such as "validation accuracy of at least 95 %", or `nil` if there are none.
  var requiredAccuracy: String? {
    let minimums = [
      ("validation accuracy", minValidationAccuracy > 0 ? minValidationAccuracy : nil),
      ("robust accuracy on the validation images", minSelectionAccuracy),
    ]
    let criteria = minimums.compactMap { name, value in
      value.map { "\(name) of at least \(NumberText.shortPercent($0))" }
    }
    return criteria.isEmpty ? nil : criteria.joined(separator: " and ")
  }
}
