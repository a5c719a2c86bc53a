import Cluster
import Conclusions
import Files
import Foundation
import Processes
import Report
import TrialResults

/// The part of `summary.json` that commands read, so that they need not analyze the results again.
struct StoredSummary: Decodable {
  let conclusions: [Conclusion]
  let rankings: [RankingTable]
  private let resultsDigest: String

  /// Fails if the file is missing or damaged.
  init?(in directory: URL) {
    guard let summary: Self = decodeSummary(in: directory) else { return nil }
    self = summary
  }

  /// Returns a digest of all inputs of the analysis: the version, the store's revision, datasets and external tests.
  static func digest(of header: StoreHeader, in directory: URL) -> String {
    var hash = BLAKE2b()
    hash.update("\(CurrentExecutable.version) \(header.revision)")
    for entry in [OutputEntry.datasets, .externalTests] {
      let data = try? Data(contentsOf: entry.url(in: directory))
      hash.update("\n\(data?.count ?? -1)\n")
      data?.withUnsafeBytes { hash.update($0) }
    }
    return hash.hexDigest
  }

  func isCurrent(for header: StoreHeader, in directory: URL) -> Bool {
    resultsDigest == Self.digest(of: header, in: directory)
  }
}

/// The part of `summary.json` that all versions write alike, and that says which models they have chosen.
struct StoredChoices: Decodable {
  private struct Entry: Decodable {
    let experiment: String
    let choice: EarlierChoice?
  }

  private let conclusions: [Entry]
  private let trials: TrialCounts
  private let versions: [String: String]

  /// Returns the models that another version has chosen for a finished study, by experiment.
  ///
  /// Any command may be the first to write the summary again. Each summary therefore passes them on to the next one.
  /// - Parameter trialCount: the current number of trials. A study that has grown is meant to get another model.
  static func ofOtherVersion(in directory: URL, trialCount: Int) -> [String: EarlierChoice] {
    guard let stored: Self = decodeSummary(in: directory), stored.trials.planned == trialCount else { return [:] }
    let summary = StoredSummary(in: directory)
    let isOfOtherVersion = summary == nil || stored.versions["heatsweep"] != SoftwareVersions.current.heatsweep
    var choices: [String: EarlierChoice] = [:]
    for entry in stored.conclusions {
      let passedOn = summary?.conclusions.first { $0.experiment == entry.experiment }?.earlierChoice
      choices[entry.experiment] = passedOn ?? (isOfOtherVersion && stored.trials.pending == 0 ? entry.choice : nil)
    }
    return choices
  }
}

private func decodeSummary<Part: Decodable>(in directory: URL) -> Part? {
  let decoder = JSONDecoder()
  decoder.keyDecodingStrategy = .convertFromSnakeCase
  return try? decoder.decode(Part.self, from: Data(contentsOf: OutputEntry.summary.url(in: directory)))
}
