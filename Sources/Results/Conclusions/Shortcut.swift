import Datasets
import Studies

/// Something that the reference or the chosen arm is shown to rely on, and that may not be a true sign of the class.
package struct Shortcut: Encodable, Sendable, Equatable {
  package enum Evidence: Encodable, Sendable, Equatable {
    /// The predictions follow a column, or a property of the images. The two cells are of the same class.
    case column(name: String, high: ColumnAnalysis.Cell, low: ColumnAnalysis.Cell)

    /// The accuracy falls if a region, such as the background, indicates a wrong class.
    case region(reliance: Reliance)
  }

  package let experiment: String

  /// The arms that rely on the shortcut; at least one. The evidence is about the first.
  package let arms: [String]

  package let evidence: Evidence

  /// The metric that shows whether an arm resists the shortcut; `nil` for a column that is not the study's `group`.
  package let metric: Metric?

  /// Returns the shortcuts of some arms. Those that the study file declares come first, and then the most significant.
  static func all(of arms: [ArmAnalysis], in experiment: ExperimentAnalysis) -> [Shortcut] {
    let columns = experiment.columns.sorted { $0.effects.map(\.p).min() ?? 1 < $1.effects.map(\.p).min() ?? 1 }
    let ofColumns = columns.compactMap { analysis -> Shortcut? in
      let followers = analysis.effects.filter(\.isSignificant).map(\.arm)
      guard let (high, low) = followers.first.flatMap(analysis.gap) else { return nil }
      let name = analysis.column.name
      return Shortcut(
        experiment: experiment.name, arms: followers, evidence: .column(name: name, high: high, low: low),
        metric: name == experiment.screening.group ? Metric(.worstGroupAccuracy) : nil)
    }
    let relying = arms.compactMap { arm in Reliance(of: arm).map { (arm.name, $0) } }.filter(\.1.drop.isLarge)
    let ofRegion = relying.prefix(1).map { _, reliance in
      Shortcut(
        experiment: experiment.name, arms: relying.map(\.0), evidence: .region(reliance: reliance),
        metric: reliance.metric)
    }
    return ofColumns.filter { $0.metric != nil } + ofRegion + ofColumns.filter { $0.metric == nil }
  }

  /// The name of the column; `nil` for a region.
  package var column: String? { if case .column(let name, _, _) = evidence { name } else { nil } }
}
