import Documents
import TrialResults

/// The best configurations of a search, as `summary.json` stores them for `status`.
package struct RankingTable: Codable, Sendable {
  private let title: String

  /// The titles of the columns, and a row per configuration.
  private let rows: [[String]]

  /// A line with the settings of each arm's winner, as a study file has them.
  private let winners: [String]

  /// Fails unless a search has several configurations.
  package init?(_ leaderboard: Leaderboard) {
    rows = leaderboard.listedRows
    guard let title = leaderboard.title, !rows.isEmpty else { return nil }
    self.title = title
    winners = leaderboard.winningSettings.map { "winner of \($0.arm): \($0.fields)" }
  }

  package var lines: [String] { TerminalText.lines([title]) + TerminalText.lines(ofTable: rows) + winners }
}
