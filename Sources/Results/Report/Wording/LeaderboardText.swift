import Documents
import Foundation
import Search
import Studies
import TrialResults

/// The words for the ranking of a search, which `status`, the live page, the terminal and the report share.
extension Leaderboard {
  /// The number of configurations that `status` and the live page list.
  package static let maxListedCount = 5

  /// The line above the ranking; `nil` unless a search has a model.
  package var title: String? {
    guard experiment.isSearch, !ranking.configurations.isEmpty else { return nil }
    return "Configurations\(hasOtherExperiments ? " of \(experiment.name)" : "") by \(ranking.metric.title):"
  }

  func title(of setting: SearchDimension) -> String {
    experiment.title(ofSetting: setting.name)
  }

  /// The titles and a row for each of the best configurations; empty unless a search has several.
  var listedRows: [[String]] {
    guard experiment.isSearch, ranking.configurations.count > 1 else { return [] }
    let titles = ["configuration"] + settings.map(title(of:)) + ["models", ranking.metric.title, "validation loss"]
    let rows = ranking.configurations.prefix(Self.maxListedCount).map { configuration -> [String] in
      let values = settings.map { self.value(of: $0, in: configuration)?.shortText ?? "" }
      let results = [configuration.modelCountText, NumberText.percent(configuration.value), configuration.lossText]
      return [name(of: configuration)] + values + results
    }
    return [titles] + rows
  }

  /// The sampled settings of each arm's winner, as YAML for an item of `start_from` or of `arms`.
  package var winningSettings: [(arm: String, fields: String)] {
    experiment.arms.compactMap { arm in
      let sampled = (winner(of: arm).map(self.values(of:)) ?? []).filter { arm.samples($0.name) }
      var values = SettingValues(uniqueKeysWithValues: sampled.map { ($0.name, $0.value) })
      for (name, value) in sampled where value.number != nil {
        values[name] = Double(value.shortText).map(SettingValue.number)
        // Rounding may move a number out of its range, or make it differ from its choice.
        if !arm.search.space.canSample(values) { values[name] = value }
      }
      let titled = SettingValues(values.map { (arm.title(ofSetting: $0), $1) }) { $1 }
      return values.isEmpty ? nil : (arm.name, titled.yamlText)
    }
  }

  /// Returns a phrase for the terminal with a finished trial's validation metric and the best value so far, or `nil` if
  /// the trial has no value.
  package func progressText(after record: TrialRecord) -> String? {
    guard let value = record.selectionValue else { return nil }
    var text = "\(ranking.metric.title) \(NumberText.percent(value))"
    if record.state == .pruned { text += " after epoch \(record.result?.epochs.count ?? 0)" }
    if let best = ranking.configurations.first(where: \.isRepresentative) {
      text += ", best \(best.trials.count > 1 ? "mean " : "")\(NumberText.percent(best.value))"
    }
    return text.replacing("\u{A0}", with: " ")
  }
}

extension Configuration {
  /// The number of usable models, such as `5`, or `3 of 5` if some trials were excluded or some folds have no model.
  var modelCountText: String {
    let lostCount = trials.count { $0.hasKnownOutcome && !$0.isUsable && $0.state != .pruned }
    let missingCount = lostCount + (trials[0].trial.experiment.source.foldCount ?? 1) - foldCount
    return "\(members.count)" + (missingCount > 0 ? " of \(members.count + missingCount)" : "")
  }

  /// The validation loss with four significant digits, since it decides between the best models, whose losses are tiny.
  var lossText: String { loss.map { String(format: "%.4g", $0) } ?? "–" }
}

extension SearchDimension {
  /// The axis labels for a categorical setting's choices, or an empty array for a range. Brackets and field names are
  /// removed from mappings and lists, unless the labels would then be ambiguous.
  package var categoryLabels: [String] {
    let texts = distribution.choices.map(\.shortText)
    let labels = texts.map { $0.replacing(/\w+: |[{}\[\]]/, with: "") }
    return Set(labels).count == labels.count ? labels : texts
  }
}

extension SettingValue {
  /// The value in the syntax of a study file. Long numbers, such as sampled values, are rounded to four significant
  /// digits.
  package var shortText: String {
    guard let number, description.count > 8 else { return description }
    return String(format: "%.4g", number)
  }
}
