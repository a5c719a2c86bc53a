import Foundation
import TestKit

/// A version of heatsweep whose files all later versions read. `scripts/golden/release-fixtures` writes them.
enum Release: String, CaseIterable {
  case version1 = "1.0"
  case version2 = "2.0"
  case version21 = "2.1"

  /// The folder with the archives of the fixtures, and their checksums.
  var folder: URL { repositoryRoot.appending(path: "Tests/heatsweepTests/Golden/\(rawValue)") }

  var trainingVersion: Int {
    switch self {
    case .version1: 1
    case .version2: 2
    case .version21: 3
    }
  }

  /// Returns what later versions keep of a table or a JSON file that this release has written.
  func promises(in file: URL, hasSearch: Bool = false) throws -> PromisedOutput {
    let output = try PromisedOutput(file).withoutCorrectedAdvice
    return self == .version1 ? output.withoutCorrectedStatistics(hasSearch: hasSearch) : output
  }

  /// Returns a study file of this release with the changes that the changelog asks for.
  func upgradedStudyFile(_ text: String) -> String {
    guard self == .version1 else { return text }
    let renamed = text.replacing("scenario: marker", with: "scenario: tag")
    return text.contains("class_weights") ? renamed : renamed + "class_weights: none\n"
  }
}
