import Files
import Foundation
import Logging
import Models
import Studies
import StudyRuns
import Terminal
import TrialResults

/// Writes a trained model of a study as one file, or all its trials for TensorBoard.
package struct StudyExport {
  package enum Format: String, CaseIterable {
    case heatsweep, onnx, safetensors, tensorboard
  }

  private let results: StudyDirectory
  private let selection: ModelSelection
  private let format: Format?
  private let output: String?

  /// - Parameters:
  ///   - format: `nil` for ONNX if that holds the whole model.
  ///   - output: the path to write; `nil` for the default one.
  package init(of results: StudyDirectory, _ selection: ModelSelection, format: Format?, output: String?) {
    self.results = results
    self.selection = selection
    self.format = format
    self.output = output
  }

  /// Returns the file or directory that was written.
  package func write() throws -> URL {
    try format == .tensorboard ? writeEventFiles() : writeModel()
  }

  private func writeEventFiles() throws -> URL {
    var eventFiles = try TensorBoardDirectory(of: results, at: output.map { URL(filePath: $0) })
    for record in results.records {
      for warning in try eventFiles.write(record) {
        Logger.console.warning("\(warning)")
      }
    }
    results.announce("all of its trials")
    return eventFiles.url
  }

  private func writeModel() throws -> URL {
    let members = try selection.members(in: results)
    let pipeline = try results.pipeline(of: members)
    let isPlain = pipeline.models.allSatisfy { $0.plainNetwork != nil }
    let hasPatientSteps = pipeline.models.contains(where: \.hasPatientSteps)
    let format = format ?? (isPlain && !hasPatientSteps ? .onnx : .heatsweep)
    let trial = members[0].trial
    let id = members.count == 1 ? trial.id : "\(trial.experiment.name)-\(trial.arm.name)"
    // Trials of several studies can have the same ID, such as `mri-baseline-00`.
    let study = results.study.name
    let file = URL(filePath: output ?? "\(id.hasPrefix("\(study)-") ? id : "\(study)-\(id)").\(format.rawValue)")
    var metadata = [
      "study": study, "trial": members.map(\.trial.id).joined(separator: ", "),
      "size": pipeline.preprocessing.sizeDescription,
    ]
    metadata["fingerprint"] = pipeline.preprocessing.fingerprint?.line
    guard format == .heatsweep || isPlain else {
      throw HeatsweepError(
        "\(id): \(format.rawValue) cannot hold a model with a second pass; export it with --format heatsweep")
    }
    if format == .onnx {
      try pipeline.onnxModel(metadata: metadata)?.write(to: file)
      if hasPatientSteps { Logger.console.notice("\(Pipeline.patientWarning)") }
    } else if format == .safetensors {
      try writeSafetensors(of: pipeline, members, to: file, metadata: metadata)
    } else {
      try pipeline.write(to: file)
    }
    selection.announce(members, in: results)
    return file
  }

  /// PyTorch loads the weights into one network, which holds the mean of several models only if they differ in nothing
  /// but a linear head.
  private func writeSafetensors(
    of pipeline: Pipeline, _ members: [TrialRecord], to file: URL, metadata: [String: String]
  ) throws {
    let own = pipeline.models[0].branches[0].network
    let mean = try pipeline.meanNetwork()
    let hasSameLayers = mean?.network.layers.count == own.network.layers.count
    guard hasSameLayers || members.count == 1 else {
      throw HeatsweepError(
        """
        safetensors holds one network, and the model is the mean of \(members.count); choose one with --trial \
        \(members[0].trial.id), or export all with --format onnx
        """)
    }
    let network = own.network
    let preprocessing = pipeline.preprocessing
    let normalization = network.inputNormalization ?? .inception
    var metadata = metadata.merging(normalization.metadata) { $1 }
    metadata.merge(pipeline.trainingImages.metadata) { $1 }
    metadata["model"] = network.name
    metadata["classes"] = String(decoding: try JSONEncoder().encode(pipeline.classes), as: UTF8.self)
    metadata["preprocessing"] = normalization.expression(
      of: preprocessing.intensityExpression, channels: network.imageChannels,
      areGray: preprocessing.format.channels == 1)
    if hasSameLayers {
      metadata["positive"] = pipeline.threshold?.className
      metadata["threshold"] = pipeline.threshold.map { "\($0.probability)" }
      metadata["cutoffs"] = "\(pipeline.operatingPoint.cutoffs)"
    } else {
      Logger.console.notice("the logits are not calibrated, since the network does not end with a dense layer")
    }
    if pipeline.models.contains(where: \.hasPatientSteps) {
      Logger.console.notice("the weights classify single images; a .heatsweep file also classifies patients")
    }
    let parameters = (hasSameLayers ? mean?.parameters : nil) ?? own.parameters
    try parameters.pyTorchSafetensors(of: network, metadata: metadata).write(to: file)
  }
}
