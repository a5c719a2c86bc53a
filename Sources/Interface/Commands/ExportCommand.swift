import ArgumentParser
import Files
import Foundation
import Logging
import Models
import Networks
import Studies
import StudyRuns

struct ExportCommand: ParsableCommand {
  enum Format: String, CaseIterable, ExpressibleByArgument {
    case heatsweep, onnx, safetensors, tensorboard
  }

  static let configuration = CommandConfiguration(
    commandName: "export", abstract: "Export a trained model as one file, or a study for TensorBoard.",
    discussion: """
      Exports the model that 'heatsweep predict' uses with the same options: the mean of an arm's models, calibrated.
      A .heatsweep file holds any model with all of its steps, and 'heatsweep predict' reads it on any machine.
      An ONNX file holds a model without a second pass, and classifies single images. Its input has the shape N x \
      channels x height x width, and it returns the logits, the activations of the target layer, and the class that is \
      'predicted'. Its metadata have the 'size', the 'preprocessing', the 'threshold', and the 'fingerprint' of the \
      training files.
      A safetensors file holds the weights of one network. The manual's exporting.md has PyTorch code to load it, and \
      a study can use it as initial weights ('weights').
      The format tensorboard is a directory with the learning curves, hyperparameters, metrics and heatmaps of all \
      trials. It can be written while the study is running; run the command again to add later trials.
      Examples: heatsweep export results
                heatsweep export results --trial size-heatmap-00 --format safetensors
                heatsweep export results --format tensorboard
      """)

  @Argument(
    help: .value("study", "Output directory of the study, or its study file or folder of images."),
    completion: .directory)
  var study: String

  @OptionGroup var choice: ModelChoice

  @Option(
    help: .value(
      "format",
      "The format (default: the extension of --output, or onnx if that holds the whole model)."))
  var format: Format?

  @Option(
    help: .value(
      "path",
      """
      Output file (default: STUDY-ARM or STUDY-ID, with the format as extension). For tensorboard, a directory \
      (default: tensorboard in the output directory).
      """))
  var output: String?

  private var formatOfOutput: Format? {
    output.flatMap { Format(rawValue: URL(filePath: $0).pathExtension.lowercased()) }
  }

  func validate() throws {
    if format == .tensorboard, !choice.isEmpty {
      throw ValidationError("--format tensorboard exports all trials; remove --trial, --arm and --experiment")
    }
    guard format == nil, let output, formatOfOutput == nil else { return }
    throw ValidationError(
      """
      --output: expected a file name that ends with .heatsweep, .onnx or .safetensors, found '\(output)'; for other \
      names, add --format
      """)
  }

  func run() throws {
    let results = try StudyDirectory(ofStudy: study)
    if format ?? formatOfOutput == .tensorboard {
      try writeEventFiles(of: results)
    } else {
      try writeModel(of: results)
    }
  }

  private func writeEventFiles(of results: StudyDirectory) throws {
    var eventFiles = try TensorBoardDirectory(of: results, at: output.map { URL(filePath: $0) })
    for record in results.records {
      for warning in try eventFiles.write(record) {
        Logger.console.warning("\(warning)")
      }
    }
    results.announce("all of its trials")
    print(eventFiles.url.path)
  }

  private func writeModel(of results: StudyDirectory) throws {
    let members = try choice.members(in: results)
    let pipeline = try results.pipeline(of: members)
    let isPlain = pipeline.models.allSatisfy { $0.plainNetwork != nil }
    let hasPatientSteps = pipeline.models.contains(where: \.hasPatientSteps)
    let format = format ?? formatOfOutput ?? (isPlain && !hasPatientSteps ? .onnx : .heatsweep)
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
    choice.announce(members, in: results)
    print(file.path)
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
      metadata["threshold"] = pipeline.operatingPoint.threshold.map { "\($0)" }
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
