import Documents
import Statistics
import TrialResults

/// Averages a metric over labels. All labels are tested on the same patients, so that their errors are correlated. Each
/// label numbers its patients in its own way, and they are matched here by their name, or by their first image.
struct LabelMean {
  /// `patients[label][number]` is the number that a patient of this label has in the mean.
  private var patients: [[Int]] = []

  /// - Parameter armsByLabel: for each label, the arms whose metrics will be averaged.
  init(_ armsByLabel: [[ArmAnalysis]]) {
    guard armsByLabel.count > 1 else { return }
    var numbers: [String: Int] = [:]
    patients = armsByLabel.map { arms in
      var keys: [Int: String] = [:]
      for set in arms.flatMap(\.included).uniqued(by: \.trial.fold).compactMap({ arms[0].tested($0) }) {
        let names = Dictionary(zip(set.images.files, set.images.patientNames).filter { !$1.isEmpty }) { $1 }
        for (patient, file) in zip(set.patients, set.files) {
          keys[patient] = names[file] ?? min(keys[patient] ?? file, file)
        }
      }
      for key in keys.valuesInKeyOrder where numbers[key] == nil { numbers[key] = numbers.count }
      // Numbers that no test patient has are without influence.
      return (0..<(keys.keys.max() ?? -1) + 1).map { keys[$0].flatMap { numbers[$0] } ?? 0 }
    }
  }

  /// Returns the mean of one metric per label; `nil` if a label has no model.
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
