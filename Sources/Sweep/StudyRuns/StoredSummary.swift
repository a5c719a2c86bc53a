import Cluster
import Conclusions
import Files
import Foundation
import Processes
import Report
import TrialResults

/// The part of `summary.json` that commands read, so that they need not analyze the results again.
struct StoredSummary: Decodable {
  let firstScreen: FirstScreen
  let otherFindings: [String]
  let choices: [ModelChoice]
  let objections: [Objection]
  let trialsAtChance: [String]
  let rankings: [RankingTable]
  private let resultsDigest: String

  init(_ report: StudyReport) {
    firstScreen = report.firstScreen
    otherFindings = report.otherFindings
    choices = report.choices
    objections = report.objections
    trialsAtChance = report.trialsAtChance
    rankings = report.rankings
    resultsDigest = ""
  }

  /// Fails if the file is missing or damaged.
  init?(in directory: URL) {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    let file = OutputEntry.summary.url(in: directory)
    guard let summary = try? decoder.decode(Self.self, from: Data(contentsOf: file)) else { return nil }
    self = summary
  }

  /// Returns a digest of all inputs of the analysis: the version, the store's revision, and the files beside it.
  static func digest(of header: StoreHeader, in directory: URL) -> String {
    var hash = BLAKE2b()
    hash.update("\(CurrentExecutable.version) \(header.revision)")
    for entry in [OutputEntry.datasets, .concepts, .properties, .laterEdits, .externalTests] {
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
