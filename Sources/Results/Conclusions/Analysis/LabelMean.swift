import Documents
import Statistics
import TrialResults

/// Averages a metric over the labels of a multi-label experiment.
///
/// All labels are tested on the same patients, so their errors are correlated, and the interval of the mean must take
/// that into account. Each label has its own numbering of the patients. This type therefore identifies patients across
/// labels by their name or, if they have no name, by their alphabetically first image file.
struct LabelMean {
  /// `patients[label][number]` converts a patient's number within one label to a number that all labels share. For
  /// example, `patients[1][0] == 7` means that patient 0 of label 1 is patient 7 in the mean.
  private var patients: [[Int]] = []

  /// - Parameter armsByLabel: for each label, the arms whose metrics will be averaged.
  init(_ armsByLabel: [[ArmAnalysis]]) {
    guard armsByLabel.count > 1 else { return }
    var numbers: [String: Int] = [:]
    patients = armsByLabel.map { arms in
      var keys: [Int: String] = [:]
      for set in arms.flatMap(\.included).uniqued(by: \.trial.fold).compactMap({ arms[0].tested($0) }) {
        let names = Dictionary(zip(set.images.files, set.images.patientNames).filter { !$1.isEmpty }) { $1 }
        for (patient, file) in zip(set.outcomes.patients, set.outcomes.images.map { set.images.files[$0] }) {
          keys[patient] = names[file] ?? min(keys[patient] ?? file, file)
        }
      }
      for key in keys.valuesInKeyOrder where numbers[key] == nil { numbers[key] = numbers.count }
      // A number that belongs to no test patient has no influence on any metric, so it can be mapped to 0.
      return (0..<(keys.keys.max() ?? -1) + 1).map { keys[$0].flatMap { numbers[$0] } ?? 0 }
    }
  }

  /// Returns the mean of a metric over the labels; `nil` if any label has no model.
  /// - Parameter scores: the metric's values for each label, in the order of `armsByLabel`.
  func mean(of scores: [ModelScores]) -> ModelScores? {
    guard scores.count > 1 else { return scores.first }
    let renumbered = zip(scores, patients).map { original, patients in
      var label = original
      label.byReplicate = original.byReplicate.mapValues { $0.weights.isEmpty ? $0 : $0.clustered(by: patients) }
      return label
    }
    return ModelScores(meanOf: renumbered)
  }
}
