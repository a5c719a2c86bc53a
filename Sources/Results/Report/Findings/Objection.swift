import Conclusions
import Files
import Studies

/// The reason why `predict` and `export` need `--arm`: the chosen arm has lost on an external test set.
package struct Objection: Codable, Sendable, Equatable {
  /// The names of the experiments or labels that it is about.
  package let experiments: [String]

  /// A clause with the figures of both arms.
  package let text: String

  /// The names of the better arm and of the chosen one.
  package let arms: [String]

  static func all(of task: TaskAnalysis) -> [Objection] {
    task.objections.compactMap { comparison in
      guard let (winner, loser) = comparison.outcome else { return nil }
      let label = task.label(of: comparison.experiment)
      let text = """
        \(task.subject([loser.name])) is worse than \(task.subject([winner.name])) on \
        \((comparison.testSet ?? "").inQuotes)\(label.map { " for \($0.inQuotes)" } ?? ""), with \(comparison.loss)
        """
      return Objection(
        experiments: label == nil ? task.experiments.map(\.name) : [comparison.experiment], text: text,
        arms: [winner.name, loser.name])
    }.uniqued(by: \.experiments)
  }
}
