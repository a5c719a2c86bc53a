import Foundation
import TestKit

/// A version of heatsweep whose files all later versions read. `scripts/golden/release-fixtures` writes them.
enum Release: String, CaseIterable {
  case version3 = "3.0"
  case version4 = "4.0"
  case version5 = "5.0"

  /// The folder with the archives of the fixtures, and their checksums.
  var folder: URL { repositoryRoot.appending(path: "Tests/heatsweepTests/Golden/\(rawValue)") }

  var trainingVersion: Int {
    switch self {
    case .version3: 4
    case .version4: 5
    case .version5: 6
    }
  }
}
