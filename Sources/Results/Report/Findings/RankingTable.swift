import Documents
import TrialResults

/// The best configurations of a search, as `summary.json` stores them for `status`.
package struct RankingTable: Codable, Sendable {
  private let title: String

  /// The titles of the columns, and a row per configuration.
  private let rows: [[String]]

  /// One line per arm with the settings of its winning configuration, in the syntax of a study file.
  private let winners: [String]

  /// Returns `nil` unless the experiment is a search with several configurations.
  package init?(_ leaderboard: Leaderboard) {
    rows = leaderboard.listedRows
    guard let title = leaderboard.title, !rows.isEmpty else { return nil }
    self.title = title
    winners = leaderboard.winningSettings.map { "winner of \($0.arm): \($0.fields)" }
  }

  package var lines: [String] { TerminalText.lines([title]) + TerminalText.lines(ofTable: rows) + winners }
}
