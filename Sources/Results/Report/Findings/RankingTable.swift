import Documents
import TrialResults

/// The best configurations of a search, as `summary.json` stores them for `status`.
package struct RankingTable: Codable, Sendable {
  private let title: String

  /// The titles of the columns, and a row per configuration.
  private let rows: [[String]]

  /// Fails unless a search has several configurations.
  package init?(_ leaderboard: Leaderboard) {
    rows = leaderboard.listedRows
    guard let title = leaderboard.title, !rows.isEmpty else { return nil }
    self.title = title
  }

  package var lines: [String] {
    // The file may come from someone else.
    guard let titles = rows.first, rows.allSatisfy({ $0.count == titles.count }) else { return [] }
    let table = TextTable(rows, textColumns: titles.dropLast(3).count).lines
    return ([title] + table.map { "  \($0)" }).map { $0.replacing("\u{A0}", with: " ") }
  }
}
