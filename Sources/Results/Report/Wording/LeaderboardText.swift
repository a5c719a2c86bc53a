import Documents
import Files
import Foundation
import Studies

/// The words for what wins, which `status`, the live page, the terminal and the report share.
extension Leaderboard {
  /// The number of configurations that `status` and the live page list.
  package static let maxListedCount = 5

  /// A sentence about the best configuration; `nil` if there is none.
  package var bestSentence: String? {
    guard let best else { return nil }
    let scope = (hasOtherExperiments ? " of \(experiment.name)" : "") + (isFinal ? "" : " so far")
    let models = best.modelCountText
    let mean =
      models == "1" ? "" : models == "\(best.members.count)" ? ", mean of \(models) models" : ", with \(models) models"
    let result = "\(ranking.metric.title) (\(NumberText.percent(best.value))\(mean))"
    return "Best configuration\(scope) by \(result): \(description(of: best))."
  }

  /// A warning that the ranking cannot choose between arms that a study compares; `nil` if it has only one.
  package var rankingCaveat: String? {
    guard best != nil, ranking.metric != .robustAccuracy, Set(experiment.arms.map(\.baseName)).count > 1 else {
      return nil
    }
    return "Validation images have the shortcuts of the training images; the verdict says which arm to use."
  }

  /// Returns the command that exports the best configuration; `nil` unless a search has one.
  /// - Parameter directory: the output directory; `nil` for a placeholder.
  package func exportCommand(directory: String?) -> String? {
    guard experiment.isSearch, best != nil else { return nil }
    return (["heatsweep", "export", directory ?? "DIRECTORY"] + optionsOfBest).map(\.shellWord).joined(separator: " ")
  }

  /// Returns lines for a terminal: the best configuration and, after a search, the runners-up and how to export it.
  package func lines(directory: String) -> [String] {
    guard let bestSentence else { return [] }
    var details = listedRows.isEmpty ? [] : TextTable(listedRows, textColumns: 1 + settings.count).lines
    if let command = exportCommand(directory: directory) { details.append("to export it: \(command)") }
    return ([bestSentence] + details.map { "  \($0)" }).map { $0.replacing("\u{A0}", with: " ") }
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

  /// The best configurations of a search. Settings that have no room are in `bestSentence` for the winner.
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

  /// Returns the name of a configuration with its settings, such as `size-a-07 (learning_rate 0.001234)`.
  private func description(of configuration: Configuration) -> String {
    let texts = values(of: configuration).map { "\($0.name) \($0.value.shortText)" }
    return name(of: configuration) + (texts.isEmpty ? "" : " (\(texts.joined(separator: ", ")))")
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
