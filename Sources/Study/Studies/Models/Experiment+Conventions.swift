import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import ModelExchange
import Models
import Networks
import PixelProcessing

extension WeightsFile {
  /// Returns the network for images of a format; `nil` unless this is the ONNX file of another program.
  func foreignNetwork(
    for format: ImageFormat, normalization: InputNormalization?
  ) throws -> ForeignNetwork? {
    guard isONNX, !digest.isEmpty else { return nil }
    let data = try contents()
    guard !Pipeline.isExport(onnx: data) else { return nil }
    var options = Conventions.Options()
    options.size = PixelSize(rows: format.height, columns: format.width)
    options.normalization = normalization
    // A backbone has other classes.
    return try (try? ForeignNetwork(data, name: path, options: options) { format.classes })
      ?? ForeignNetwork(data, name: path, options: options)
  }
}

extension Experiment {
  /// Returns the line that says what is assumed about the network of an arm; `nil` if nothing is.
  func assumptionLine(for arm: Arm) -> String? {
    guard let file = arm.weights, !file.assumptions.isEmpty else { return nil }
    let conventions = Conventions(
      classes: source.format.classes, size: PixelSize(rows: source.format.height, columns: source.format.width),
      normalization: arm.inputNormalization ?? .inception,
      activation: arm.classificationLoss == .crossEntropy ? .softmax : .sigmoid)
    let phrases = file.assumptions.map { kind in
      "\(conventions.phrase(of: kind)) (`\(conventions.field(of: kind).prefix { $0 != ":" })`)"
    }
    return "\(file.title): assuming \(phrases.joined(separator: "; "))"
  }

  /// Returns a warning for each network that classifies the training images clearly better under other conventions
  /// than the assumed ones.
  /// - Throws: `WeightsError` if its file is missing or has changed.
  package func conventionWarnings(on training: ImageDataset) throws -> [DatasetWarning] {
    let sample = ConventionCheck.sample(ofClasses: training.classIndices)
    var checked: Set<WeightsFile> = []
    return try alternatives.compactMap { arm -> DatasetWarning? in
      // A backbone that was trained for other classes has no accuracy.
      guard let file = arm.weights, !file.assumptions.isEmpty, checked.insert(file).inserted,
        let network = try file.foreignNetwork(for: source.format, normalization: arm.inputNormalization),
        network.conventions.classes == source.format.classes
      else { return nil }
      let finding = try ConventionCheck(of: network, assuming: file.assumptions).run(fileSize: nil) { preprocessing in
        let size = PixelSize(rows: preprocessing.height, columns: preprocessing.width)
        return training.resized(sample, to: size, channels: training.format.channels)
      }
      return finding.map { DatasetWarning(of: $0, file: file.title) }
    }
  }
}

extension DatasetWarning {
  fileprivate init(of finding: ConventionCheck.Finding, file: String) {
    let fields = finding.changes.map { "`\(finding.conventions.field(of: $0))`" }.list("and")
    let better = Int((100 * finding.accuracy).rounded())
    let assumed = Int((100 * finding.assumedAccuracy).rounded())
    self.init(
      "\(file) probably needs \(fields): it then gets \(better) % of a sample right, instead of \(assumed) %.",
      details: "These are \(finding.imageCount) training images, before any training. The study keeps its settings.",
      canOverturnConclusion: true)
  }
}
