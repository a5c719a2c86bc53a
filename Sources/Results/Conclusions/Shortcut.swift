import Datasets
import Statistics
import Studies

/// A feature of the images that the reference or the chosen arm demonstrably relies on, and that may not be a real
/// feature of the class.
package struct Shortcut: Encodable, Sendable, Equatable {
  package enum Evidence: Encodable, Sendable, Equatable {
    /// The predictions depend on a metadata column or on an image property. `high` and `low` are two cells of the same
    /// class, in which the arm's accuracy is high and low, respectively.
    case column(name: String, high: ColumnAnalysis.Cell, low: ColumnAnalysis.Cell)

    /// The accuracy falls if a region, such as the background, indicates a wrong class.
    case region(reliance: Reliance)
  }

  package let experiment: String

  /// The names of the arms that rely on the shortcut; at least one. `evidence` describes the first of these arms.
  package let arms: [String]

  package let evidence: Evidence

  /// The metric that shows whether an arm resists the shortcut; `nil` for a column that is not the study's `group`.
  package let metric: Metric?

  /// Returns the shortcuts that the given arms rely on. The study's `group` column comes first, then an image region,
  /// and then the other columns by increasing p-value.
  static func all(of arms: [ArmAnalysis], in experiment: ExperimentAnalysis) -> [Shortcut] {
    let columns = experiment.columns.sorted { $0.effects.map(\.p).min() ?? 1 < $1.effects.map(\.p).min() ?? 1 }
    let ofColumns = columns.compactMap { analysis -> Shortcut? in
      let followers = analysis.effects.filter(\.isSignificant).map(\.arm)
      guard let (high, low) = followers.first.flatMap(analysis.gap) else { return nil }
      // A texture that shows the class is also measured as sharpness or noise, whose borderline cases a model often
      // gets wrong. That is no sign of a shortcut, unless the model is worse than guessing on them.
      if analysis.column.kind == .property, let arm = arms[named: followers[0]],
        Reliance(of: arm)?.isFromSpreadEvidence == true, let accuracy = low.accuracies[arm.name],
        wilsonInterval(accuracy, observations: Double(low.patientCount)).upper >= arm.source.chanceAccuracy
      {
        return nil
      }
      let name = analysis.column.name
      return Shortcut(
        experiment: experiment.name, arms: followers, evidence: .column(name: name, high: high, low: low),
        metric: name == experiment.screening.group ? Metric(.worstGroupAccuracy) : nil)
    }
    let relying = arms.compactMap { arm in Reliance(of: arm).map { (arm.name, $0) } }.filter(\.1.isShown)
    let ofRegion = relying.prefix(1).map { _, reliance in
      Shortcut(
        experiment: experiment.name, arms: relying.map(\.0), evidence: .region(reliance: reliance),
        metric: reliance.metric)
    }
    return ofColumns.filter { $0.metric != nil } + ofRegion + ofColumns.filter { $0.metric == nil }
  }

  /// Returns whether the shortcut is the border around the center of the images.
  package func isBorder(in source: ImageSource) -> Bool { metric == .swapAccuracy && source.region.centerBox != nil }

  /// The name of the column; `nil` for a region.
  package var column: String? { if case .column(let name, _, _) = evidence { name } else { nil } }
}

extension ExperimentAnalysis {
  /// Returns whether a shortcut is a property of the images, or their border although no arm is trained without it.
  func isVague(_ shortcut: Shortcut) -> Bool {
    columns.contains { $0.column.name == shortcut.column && $0.column.kind == .property && shortcut.metric == nil }
      || (shortcut.isBorder(in: source) && !settings.alternatives.contains(where: \.seesOnlyCenter))
  }
}
