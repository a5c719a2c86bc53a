import DatasetSources
import Datasets
import Documents

/// The fields of a generated study file that say how to interpret the folder, such as where its labels come from. Each
/// possible interpretation (a `DatasetProposal`) is called a reading.
extension StudyDraft {
  /// The comment at the end of each line that heatsweep has guessed.
  static let guessComment = "a guess"

  /// The fields that all readings of the folder share. If the user has to choose a reading, the remaining fields of
  /// each reading follow as comments.
  var readingEntries: [YAMLEntry] {
    guard scan.needsChoice else { return commonEntries }
    return commonEntries + [
      .comment("Choose how to read the folder: remove the `#` before the fields of one alternative.")
    ]
      + alternatives.flatMap { [.comment($0.title)] + $0.entries.map(YAMLEntry.disabled) } + [
        .comment("End of the alternatives.")
      ]
  }

  /// Returns the error that asks the user to choose or confirm a reading of the folder; `nil` if no choice is needed.
  /// - Parameters:
  ///   - path: the path of the study file.
  ///   - text: the contents of the study file, from which the error takes its line numbers.
  package func choiceError(inFile path: String, text: String) -> DatasetError? {
    guard scan.needsChoice else { return nil }
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    let details = alternatives.flatMap { title, entries in
      let start = (lines.firstIndex { $0.hasSuffix(title) } ?? 0) + 2
      return ["  \(title)"] + zip(start..., entries.yaml.split(separator: "\n")).map { "       line \($0)  \($1)" }
    }
    let problem =
      alternatives.count > 1
      ? "the folder can be read in \(alternatives.count) ways. Remove the `#` from the lines of one of them"
      : "the labels are not certain. If this reading is right, remove the `#` from its lines"
    return DatasetError(path, "\(problem), and run the command again:").adding(details: details)
  }

  private var commonEntries: [YAMLEntry] {
    let all = scan.proposals.map(entries)
    // If a single reading needs the user's confirmation, all of its fields are written as comments.
    if scan.needsChoice, all.count == 1 { return [] }
    return all[0].filter { entry in all.allSatisfy { $0.contains { [$0].yaml == [entry].yaml } } }
  }

  private var alternatives: [(title: String, entries: [YAMLEntry])] {
    let common = commonEntries.map { [$0].yaml }
    return scan.proposals.enumerated().map { index, proposal in
      // The comment "a guess" is removed from these fields, since the user chooses them explicitly.
      let own = entries(of: proposal).filter { !common.contains([$0].yaml) }.map { $0.commented(nil) }
      return ("\(index + 1). \(proposal.name.safeForLine)", own)
    }
  }

  private func entries(of proposal: DatasetProposal) -> [YAMLEntry] {
    let dataset = settings(of: proposal)
    var fields = dataset.source.layout?.yamlEntries(formatPath: directory.abbreviating) ?? []
    if dataset.patients != .unstated {
      fields.append(.field("patients", dataset.patients == .eachFile ? "none" : dataset.patients.patterns.yamlValue))
    }
    if let path = dataset.annotations { fields.append(.field("annotations", self.path(path))) }
    if pseudoMasks == nil, let masks = dataset.maskFolder.map(path) ?? dataset.maskSearch.map({ .text($0.rawValue) }) {
      fields.append(.field("masks", masks))
    }
    if let positive = dataset.positive, !scan.needsChoice { fields.append(.field("positive", .text(positive))) }
    if let files = dataset.splitFiles { fields.append(.field("split", .mapping(files.entries.map { ($0, path($1)) }))) }
    if case .column(let name) = dataset.folds { fields.append(.field("split", ["folds": .text(name)])) }
    fields = fields.map { entry in
      if case .field(let name, _, _) = entry, ["root", "folder"].contains(name) {
        entry
      } else {
        entry.commented(Self.guessComment)
      }
    }
    if case .random(let count) = dataset.folds {
      let reason = "cross-validation: each model is tested on a different fold"
      fields.append(.field("split", ["folds": .number(count)], comment: reason))
    }
    return fields + (pseudoMasks?.fields(relativeTo: directory) ?? [])
  }
}

extension YAMLEntry {
  fileprivate func commented(_ comment: String?) -> YAMLEntry {
    if case .field(let name, let value, _) = self { .field(name, value, comment: comment) } else { self }
  }
}
