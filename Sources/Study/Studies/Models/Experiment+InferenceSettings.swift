import DatasetSources
import Datasets
import Documents
import Images
import Models
import Networks
import PixelProcessing

extension WeightsFile {
  /// Returns the network for images of a format; `nil` unless this is an ONNX file that heatsweep has not exported.
  func thirdPartyNetwork(for format: ImageFormat, normalization: InputNormalization?) throws -> ThirdPartyNetwork? {
    guard isONNX, isResolved else { return nil }
    let data = try contents()
    guard !Pipeline.isExport(onnx: data) else { return nil }
    var options = InferenceSettings.Options()
    options.size = PixelSize(rows: format.height, columns: format.width)
    options.normalization = normalization
    let classifier = try? ThirdPartyNetwork(data, name: path, options: options) { format.classes }
    // If that fails, the network may be a pretrained backbone, whose outputs are not the classes of these images.
    return try classifier ?? ThirdPartyNetwork(data, name: path, options: options)
  }
}

extension ThirdPartyNetwork {
  /// Returns an error message if the network cannot be trained on images of a format; otherwise `nil`.
  func trainingError(for format: ImageFormat) -> String? {
    guard inference.activation != .identity else {
      return "the network computes probabilities, but training needs logits; export it without that step"
    }
    guard inference.classes.count == format.classes.count, let statedClasses else { return nil }
    let isPermuted = statedClasses != format.classes && Set(statedClasses) == Set(format.classes)
    return isPermuted ? "its outputs are in another order; set `\(inference.field(of: .classes))` in `data`" : nil
  }

  /// Returns the inference settings (input size, normalization, order of classes, output activation) that are guessed,
  /// since neither the file of the third-party network nor the study file declares them.
  func assumptions(for source: ImageSource, isNormalizationKnown: Bool, isLossKnown: Bool) -> [InferenceSettings.Kind] {
    let settings = source.customDataset?.settings
    // The outputs matter only if the classifier is kept, which needs one for each class.
    let keepsUnnamedOutputs = inference.classes.count == source.format.classes.count && statedClasses == nil
    return InferenceSettings.Kind.allCases.filter { kind in
      switch kind {
      case .classes: keepsUnnamedOutputs && settings?.classes == nil
      case .size: statedSize != inference.size && settings != nil && settings?.size == nil
      case .preprocessing: !isNormalizationKnown
      case .activation: keepsUnnamedOutputs && !isLossKnown
      }
    }
  }
}

extension Experiment {
  /// Returns a warning that lists the guessed inference settings of an arm's network; `nil` if there are none.
  func assumptionsWarning(for arm: Arm) -> String? {
    guard let file = arm.weights, !file.assumptions.isEmpty else { return nil }
    let inference = InferenceSettings(
      classes: source.format.classes, size: PixelSize(rows: source.format.height, columns: source.format.width),
      normalization: arm.inputNormalization ?? .inception,
      activation: arm.classificationLoss == .crossEntropy ? .softmax : .sigmoid)
    let phrases = file.assumptions.map { kind in
      // `field(of:)` returns YAML such as `size: [224, 224]`, of which only the key is shown.
      let fieldName = inference.field(of: kind).prefix { $0 != ":" }
      return "\(inference.phrase(of: kind)) (`\(fieldName)`)"
    }
    return "\(file.title): assuming \(phrases.joined(separator: "; "))"
  }

  /// Returns a warning for each network that classifies the training images clearly better under other inference
  /// settings than the assumed ones.
  /// - Throws: `WeightsError` if its file is missing or has changed.
  package func conventionWarnings(on training: ImageDataset) throws -> [DatasetWarning] {
    let sample = InferenceSettingsCheck.sample(ofClasses: training.classIndices)
    let arms = alternatives
    return try arms.compactMap(\.weights).uniqued().filter { !$0.assumptions.isEmpty }.compactMap { file in
      let normalization = arms.first { $0.weights == file }?.inputNormalization
      // A backbone that was trained for other classes has no accuracy.
      guard let network = try file.thirdPartyNetwork(for: source.format, normalization: normalization),
        network.inference.classes == source.format.classes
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
      details: "These are \(finding.imageCount) training images, before any training. The study keeps its settings.",
      canOverturnConclusion: true)
  }
}
