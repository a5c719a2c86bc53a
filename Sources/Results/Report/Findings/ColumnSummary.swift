import Conclusions
import Statistics
import Studies

/// An item of `columns` in `summary.json`.
struct ColumnSummary: Encodable {
  /// The change of the rate of `classes` by `value`.
  struct Effect: Encodable {
    let arm: String
    let value: String
    let classes: [String]
    let difference: Double
    let lower: Double?
    let upper: Double?
    let p: Double
    let followed: Bool
  }

  struct Cell: Encodable {
    let `class`: String
    let value: String
    let images: Int
    let patients: Int

    /// The accuracies by the names of the arms.
    let accuracy: [String: Double]
  }

  /// The differences of an adjusted arm from its reference, each with `difference`, `lower` and `upper`.
  struct Adjustment: Encodable {
    let arm: String
    let reference: String

    /// The mean accuracy over the cells.
    let balanced: [String: Double]

    let overall: [String: Double]
  }

  let experiment: String
  let name: String
  let sentence: String

  /// The mutual information with the class, in bits.
  let information: Double

  let effects: [Effect]
  let cells: [Cell]
  let adjustments: [Adjustment]

  init(_ analysis: ColumnAnalysis) {
    let column = analysis.column
    let classes = analysis.experiment.source.format.classes
    experiment = analysis.experiment.name
    name = column.name
    sentence = analysis.sentence
    information = column.information
    effects = analysis.effects.map { effect in
      let estimate = effect.difference.estimate
      return Effect(
        arm: effect.arm.name, value: column.values[effect.contrast.value],
        classes: effect.contrast.favoredClasses.map { classes[$0] }, difference: estimate.value,
        lower: estimate.interval?.lower, upper: estimate.interval?.upper, p: effect.difference.p,
        followed: effect.isFollowed)
    }
    cells = analysis.cells.map { cell in
      let accuracies = Dictionary(zip(analysis.arms.map(\.name), cell.accuracies)) { first, _ in first }
      return Cell(
        class: classes[cell.classIndex], value: column.values[cell.value], images: cell.imageCount,
        patients: cell.patientCount, accuracy: accuracies.compactMapValues(\.self))
    }
    adjustments = analysis.adjustments.map { adjustment in
      Adjustment(
        arm: adjustment.comparison.arm.name, reference: adjustment.comparison.reference.name,
        balanced: adjustment.balanced?.difference.fields(valueKey: "difference") ?? [:],
        overall: adjustment.comparison.effect?.difference.fields(valueKey: "difference") ?? [:])
    }
  }
}
