/// The field `best` of `heatsweep status --json` and of `summary.json`: the best configuration of an experiment.
package struct BestConfiguration: Encodable, Sendable {
  /// A value that is a number or a string in JSON.
  private struct Value: Encodable {
    let value: SettingColumn.Value

    func encode(to encoder: any Encoder) throws {
      var container = encoder.singleValueContainer()
      switch value {
      case .number(let number): try container.encode(number)
      case .text(let text): try container.encode(text)
      }
    }
  }

  private let experiment: String
  private let arm: String
  private let trials: [String]
  private let settings: [String: Value]
  private let metric: SelectionMetric
  private let value: Double
  private let loss: Double?

  /// See `Leaderboard.optionsOfBest`.
  private let options: [String]

  /// Returns those of the experiments that have a model, searches first.
  package static func all(of leaderboards: [Leaderboard]) -> [BestConfiguration] {
    (leaderboards.filter(\.experiment.isSearch) + leaderboards.filter { !$0.experiment.isSearch }).compactMap(Self.init)
  }

  private init?(_ leaderboard: Leaderboard) {
    guard let best = leaderboard.best else { return nil }
    experiment = leaderboard.experiment.name
    arm = best.members[0].trial.arm.name
    trials = best.members.map(\.trial.id)
    settings = Dictionary(uniqueKeysWithValues: leaderboard.values(of: best).map { ($0.name, Value(value: $0.value)) })
    metric = leaderboard.ranking.metric
    value = best.value
    loss = best.loss
    options = leaderboard.optionsOfBest
  }
}
