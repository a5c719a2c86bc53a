import DatasetSources
import Datasets
import Documents
import Images
import Models
import PixelProcessing

/// Warnings about the inference settings of a third-party network, such as its input size, that heatsweep has to assume
/// because neither the study file nor the model file specifies them.
extension Experiment {
  /// Returns a warning that lists the assumed inference settings of an arm's network; `nil` if there are none.
  func assumedInferenceSettingsWarning(for settings: TrainingSettings) -> String? {
    guard let file = settings.weights, !file.assumptions.isEmpty else { return nil }
    let inference = InferenceSettings(
      classes: source.format.classes, size: PixelSize(rows: source.format.height, columns: source.format.width),
      normalization: settings.inputNormalization ?? .inception,
      activation: settings.classificationLoss == .crossEntropy ? .softmax : .sigmoid)
    let phrases = file.assumptions.map { "\(inference.phrase(of: $0)) (`\($0.fieldName)`)" }
    return "\(file.title): assuming \(phrases.joined(separator: "; "))"
  }

  /// Tries other inference settings than the assumed ones on a sample of the training images, and returns a warning for
  /// each third-party network that then classifies clearly better.
  /// - Throws: `WeightsError` if a network's file is missing or has changed.
  package func wrongInferenceSettingsWarnings(on training: ImageDataset) throws -> [DatasetWarning] {
    let sample = InferenceSettingsCheck.sample(ofClasses: training.classIndices)
    return try alternatives.compactMap(\.weights).uniqued().filter { !$0.assumptions.isEmpty }.compactMap { file in
      let normalization = alternatives.first { $0.weights == file }?.inputNormalization
      // A network that was trained for other classes cannot be evaluated on this dataset's classes.
      guard let network = try file.thirdPartyNetwork(for: source.format, normalization: normalization),
        network.outputCount == source.format.classes.count, file.headChange == nil
      else { return nil }
      let check = InferenceSettingsCheck(of: network, assuming: file.assumptions)
      let finding = try check.run(fileSize: nil) { preprocessing in
        let size = PixelSize(rows: preprocessing.height, columns: preprocessing.width)
        return training.resized(sample, to: size, channels: training.format.channels)
      }
      return finding.map { Self.warning(about: $0, file: file.title) }
    }
  }

  private static func warning(about finding: InferenceSettingsCheck.Finding, file: String) -> DatasetWarning {
    let fields = finding.changes.map { "`\(finding.inference.field(of: $0))`" }.list("and")
    let better = Int((100 * finding.accuracy).rounded())
    let assumed = Int((100 * finding.assumedAccuracy).rounded())
    return DatasetWarning(
      "\(file) probably needs \(fields): it then gets \(better) % of a sample right, instead of \(assumed) %.",
      details:
        """
        The sample is \(finding.imageCount) training images, classified before any training. The study keeps its \
        settings.
        """,
      canOverturnConclusion: true)
  }
}
