import Documents
import Files
import Foundation
import Studies

/// The words for the ranking of a search, which `status`, the live page, the terminal and the report share.
extension Leaderboard {
  /// The number of configurations that `status` and the live page list.
  package static let maxListedCount = 5

  /// The line above the ranking; `nil` unless a search has a model.
  package var title: String? {
    guard experiment.isSearch, !ranking.configurations.isEmpty else { return nil }
    return "Configurations\(hasOtherExperiments ? " of \(experiment.name)" : "") by \(ranking.metric.title):"
  }

  /// The titles and a row for each of the best configurations; empty unless a search has several.
  var listedRows: [[String]] {
    guard experiment.isSearch, ranking.configurations.count > 1 else { return [] }
    let titles = ["configuration"] + settings.map(\.name) + ["models", ranking.metric.title, "validation loss"]
    let rows = ranking.configurations.prefix(Self.maxListedCount).map { configuration -> [String] in
      let values = settings.map { self.value(of: $0, in: configuration)?.shortText ?? "" }
      let results = [configuration.modelCountText, NumberText.percent(configuration.value), configuration.lossText]
      return [name(of: configuration)] + values + results
    }
    return [titles] + rows
  }

  /// The best configurations of a search. Settings that have no room are left out.
  var terminalTable: TerminalTable? {
    guard !listedRows.isEmpty else { return nil }
    let all = ranking.configurations.count
    let selection = all > Self.maxListedCount ? "The best \(Self.maxListedCount) of \(all)" : "All"
    let tables = (0...settings.count).reversed().map { count in
      TerminalTable(
        title: "\(selection) configurations; the validation loss breaks ties:",
        rows: listedRows.map { $0.prefix(1 + count) + $0.suffix(3) }, textColumns: 1 + count)
    }
    return tables.first(where: \.fits) ?? tables.last
  }
}

extension Configuration {
  /// The number of included models, such as `5`, or `3 of 5` if some are lost or if folds have none.
  var modelCountText: String {
    let lostCount = trials.count { $0.hasKnownOutcome && !$0.isIncluded }
    let missingCount = lostCount + (trials[0].trial.experiment.source.foldCount ?? 1) - foldCount
    return "\(members.count)" + (missingCount > 0 ? " of \(members.count + missingCount)" : "")
  }

  /// The validation loss with four significant digits, since it decides between the best models, whose losses are tiny.
  var lossText: String { loss.map { String(format: "%.4g", $0) } ?? "–" }
}

extension SweptSetting {
  /// The listed values for an axis; empty for a range. Mappings and lists lose their brackets and the names of their
  /// fields, unless only these tell them apart.
  package var categoryLabels: [String] {
    guard case .categories(let categories) = spacing else { return [] }
    let texts = categories.map(\.shortText)
    let labels = texts.map { $0.replacing(/\w+: |[{}\[\]]/, with: "") }
    return Set(labels).count == labels.count ? labels : texts
  }
}

extension SettingColumn.Value {
  /// The value as a study file can have it. Long numbers, which were sampled, have four significant digits.
  package var shortText: String {
    guard let number, description.count > 8 else { return description }
    return String(format: "%.4g", number)
  }
}
