import Documents
import Files
import Foundation
import Logging
import Models
import Networks
import Studies
import StudyRuns
import Terminal
import TrialResults

/// Writes an ensemble of a study's models as one file.
package struct ModelExport {
  package enum Format: String {
    case heatsweep, onnx, safetensors
  }

  private let study: String
  private let members: [TrialRecord]
  private let pipeline: Pipeline

  /// The hashes that the file omits.
  private let withheld: ImageHashes

  /// - Parameters:
  ///   - members: the trials whose models form the ensemble; at least one.
  ///   - withImageHashes: whether the file may reveal which images the models have learned from.
  package init(_ members: [TrialRecord], of results: StudyDirectory, withImageHashes: Bool = false) throws {
    self.init(members, try results.deployedPipelines(of: [members])[0], results.study.name, withImageHashes)
  }

  private init(_ members: [TrialRecord], _ deployed: Pipeline, _ study: String, _ withImageHashes: Bool) {
    self.study = study
    self.members = members
    pipeline = withImageHashes ? deployed : deployed.withoutImageRecords
    withheld = withImageHashes ? ImageHashes() : deployed.trainingImages
  }

  /// The first model's network; `nil` for models with a second pass.
  private var singleStageNetwork: FittedNetwork? {
    pipeline.models.allSatisfy { $0.singleStageNetwork != nil } ? pipeline.models.first?.singleStageNetwork : nil
  }

  private var name: String {
    let trial = members[0].trial
    return members.count == 1 ? trial.id : "\(trial.experiment.name)-\(trial.armName)"
  }

  private var metadata: [String: String] {
    var metadata = ["study": study, "trial": members.map(\.trial.id).joined(separator: ", ")]
    // The statistics of the training files, with which new files are compared.
    metadata["fingerprint"] = pipeline.preprocessing.fingerprint?.line
    return metadata
  }

  /// Returns the file that was written.
  /// - Parameter path: `nil` for a file in the current directory that is named after the study and the model.
  package func write(as format: Format, to path: String?) throws -> URL {
    // Trials of several studies can have the same ID, such as `mri-baseline-00`.
    let stem = name.hasPrefix("\(study)-") ? name : "\(study)-\(name)"
    let file = URL(filePath: path ?? "\(stem).\(format.rawValue)")
    try writeModel(as: format, to: file)
    try Self.writeHashes(of: [self], in: [file], as: format, beside: file)
    return file
  }

  /// heatsweep does not read its own ONNX files, which so need no hashes.
  private static func writeHashes(of exports: [Self], in files: [URL], as format: Format, beside export: URL) throws {
    let hashes = ImageHashes(unionOf: exports.map(\.withheld))
    guard format != .onnx, let path = try PrivateHashes.write(hashes, of: files, beside: export) else { return }
    Logger.console.info("\(path) lets heatsweep recognize the training images; keep it there, and do not share it")
  }

  private func writeModel(as format: Format, to file: URL) throws {
    switch format {
    case .heatsweep: try pipeline.write(to: file)
    case .onnx: try Self.write(onnx: pipeline.onnxFile(metadata: metadata), of: [pipeline], to: file)
    case .safetensors:
      guard let singleStageNetwork else {
        throw HeatsweepError(
          "\(name): safetensors cannot hold a model with a second pass; export it with --format onnx or heatsweep")
      }
      try safetensors(like: singleStageNetwork).write(to: file)
    }
    Logger.console.log(level: .warning, lines: pipeline.warnings)
  }

  private static func write(onnx: Data, of pipelines: [Pipeline], to file: URL) throws {
    try DurableFile.write(onnx, to: file.path)
    if let files = pipelines[0].preprocessing.usualFiles.distinction {
      Logger.console.warning("the ONNX file is only for images like most of the training files: \(files)")
    }
    if pipelines.flatMap(\.models).flatMap(\.networks).contains(where: { $0.network.rounding.format == .bfloat16 }) {
      Logger.console.notice(
        """
        the study ran in bfloat16, and the ONNX file computes in Float32, so that single probabilities can differ by \
        0.1; to avoid that, train with `precision: float32`
        """)
    }
  }

  /// Writes the models of several labels, and returns their file or folder.
  /// - Parameter path: one file if it has the extension of a format that can hold them all, and otherwise a folder with
  ///   a file for each; `nil` for a folder that is named after the study.
  package static func write(
    labels ensembles: [[TrialRecord]], of results: StudyDirectory, as format: Format, to path: String?,
    withImageHashes: Bool
  ) throws -> URL {
    let exports = zip(ensembles, try results.deployedPipelines(of: ensembles)).map {
      ModelExport($0, $1, results.study.name, withImageHashes)
    }
    let url = URL(filePath: path ?? "\(results.study.name)-models")
    guard url.pathExtension.lowercased() == format.rawValue, format != .safetensors else {
      return try write(exports, as: format, intoFolder: url)
    }
    let pipelines = exports.map(\.pipeline)
    if format == .onnx {
      var metadata = exports[0].metadata
      metadata["trial"] = ensembles.joined().map(\.trial.id).joined(separator: ", ")
      try write(onnx: pipelines.onnxFile(metadata: metadata), of: pipelines, to: url)
    } else {
      try pipelines.write(to: url)
    }
    Logger.console.log(level: .warning, lines: pipelines.flatMap(\.warnings).uniqued())
    try writeHashes(of: exports, in: [url], as: format, beside: url)
    return url
  }

  private static func write(_ exports: [Self], as format: Format, intoFolder url: URL) throws -> URL {
    var folder = url
    if Format(rawValue: folder.pathExtension) != nil { folder.deletePathExtension() }
    try folder.makeDirectory()
    let names = exports.map { "\($0.members[0].trial.experiment.name).\(format.rawValue)" }
    let others = Set(try FileManager.default.contentsOfDirectory(atPath: folder.path)).subtracting(names)
    if let stale = others.filter({ Format(rawValue: URL(filePath: $0).pathExtension) != nil }).min() {
      throw HeatsweepError(
        "\(folder.relativePath)/\(stale): would be mixed with the new models; name an empty folder with --output")
    }
    let files = names.map { folder.appending(path: $0) }
    for (export, file) in zip(exports, files) {
      try export.writeModel(as: format, to: file)
    }
    if access(folder.path + "/..", W_OK) == 0 {
      try writeHashes(of: exports, in: files, as: format, beside: folder)
    } else {
      for file in files { try writeHashes(of: exports, in: [file], as: format, beside: file) }
    }
    return folder
  }

  /// Returns the weights for the PyTorch architecture of one model. Calibration and ensembling are therefore included
  /// only if they can be folded into the last dense layer.
  private func safetensors(like model: FittedNetwork) throws -> Safetensors {
    var metadata = try loadingMetadata(of: model.network)
    // The calibrated ensemble fits only if it takes no more layers than the network has.
    let mean = try pipeline.meanNetwork()
    let folded = mean?.network.layers.count == model.network.layers.count ? mean?.parameters : nil
    if folded != nil {
      metadata["positive"] = pipeline.threshold?.className
      metadata["threshold"] = pipeline.threshold.map { "\($0.probability)" }
      // The thresholds of all classes, as a JSON array.
      metadata["cutoffs"] = "\(pipeline.operatingPoint.cutoffs)"
    } else if members.count == 1 {
      Logger.console.notice("the logits are not calibrated, since the network does not end with a dense layer")
    } else {
      throw HeatsweepError(
        """
        safetensors holds one network, and the model is the mean of \(members.count); choose one with --trial \
        \(members[0].trial.id), or export all with --format onnx
        """)
    }
    if pipeline.models.contains(where: \.hasPatientAggregation) {
      Logger.console.notice("the weights classify single images; the other formats also classify patients")
    }
    return (folded ?? model.parameters).pyTorchSafetensors(of: model.network, metadata: metadata)
  }

  /// Returns `metadata` with what a script needs to load the weights and to preprocess images.
  private func loadingMetadata(of network: Network) throws -> [String: String] {
    let preprocessing = pipeline.preprocessing
    let normalization = network.inputNormalization ?? .inception
    var metadata = metadata.merging(normalization.metadata) { $1 }
    metadata.merge(pipeline.trainingImages.metadata) { $1 }
    metadata["model"] = network.name
    metadata["size"] = preprocessing.sizeDescription
    let settings = members[0].trial.settings
    if settings.model.hasGlobalPool, !settings.poolsRegions { metadata["global_pool"] = settings.globalPool.rawValue }
    metadata["classes"] = String(decoding: try JSONEncoder().encode(pipeline.classes), as: UTF8.self)
    metadata["intensities"] = preprocessing.intensityDescription
    return metadata
  }
}
