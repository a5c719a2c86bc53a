import Conclusions
import Studies

/// The section with the confusion matrices of more than two classes. For two, sensitivity and specificity say the same.
struct ConfusionSection {
  let analysis: Analysis

  var section: Section { Section(id: "confusion", title: "Confusion matrix", blocks: tables { $0 > 2 }) }

  func tables(whereClassCount isShown: (Int) -> Bool) -> [Block] {
    analysis.stacked { experiment in
      guard isShown(experiment.source.format.classes.count) else { return [] }
      return experiment.chosenResults.compactMap { table(of: $0, experiment: experiment.name) }
    }
  }

  /// Returns the confusion matrix of an arm, as the mean of its included models; `nil` without predictions.
  private func table(of arm: ArmAnalysis, experiment name: String) -> Table? {
    let source = arm.source
    let classes = source.format.classes
    let names =
      source.labelCount > 1 ? classes.indices.map { $0 == source.format.positiveClass ? "present" : "absent" } : classes
    let experiment = source.labelCount > 1 ? "" : " of experiment \(name)"
    return arm.confusion()?.table(
      classes: names, caption: "Confusion matrix of the chosen arm\(experiment) on the \(arm.testSetTitle). ")
  }
}
