import Application
import ArgumentParser
import Foundation
import Logging
import StudyRuns
import Terminal

struct ExportCommand: ParsableCommand {
  /// The cases of `ModelExport.Format`, and TensorBoard event files.
  enum Format: String, CaseIterable, ExpressibleByArgument {
    case heatsweep, onnx, safetensors, tensorboard
  }

  static let configuration = CommandConfiguration(
    commandName: "export", abstract: "Export a trained model as one file, or a study for TensorBoard.",
    discussion: """
      Exports the model that 'heatsweep predict' uses with the same options: the calibrated ensemble of an arm's models.
      An ONNX file is for other programs, such as ONNX Runtime. It takes an 'image' of any size, and gives the \
      'probabilities', the 'predicted' class and its 'heatmap'. The manual's exporting.md has the code.
      A .heatsweep file is for heatsweep on any machine: 'predict' and 'test' read it, and a study can train it further.
      A safetensors file holds the weights of one network. The manual's exporting.md has PyTorch code to load it, and \
      a study can use it as initial weights ('weights').
      The format tensorboard is a directory with the learning curves, hyperparameters, metrics and heatmaps of all \
      trials. It can be written while the study is running; run the command again to add later trials.
      Examples: heatsweep export results
                heatsweep export results --trial size-paper-00 --format safetensors
                heatsweep export results --format tensorboard
      """)

  @Argument(
    help: .value("study", "Output directory of the study, or its study file or folder of images."),
    completion: .directory)
  var study: String

  @OptionGroup var selection: ModelSelectionOptions

  @Option(help: .value("format", "The format (default: the extension of --output, else onnx)."))
  var format: Format?

  @Option(
    help: .value(
      "path",
      """
      Output file (default: STUDY-ARM or STUDY-TRIAL, with the format as extension). For tensorboard, a directory \
      (default: tensorboard in the output directory). For several labels, one .onnx or .heatsweep file, or else a \
      directory with a file for each (default: STUDY-models).
      """))
  var output: String?

  @Flag(
    help: """
      Put the hashes of the training images and patients into a .heatsweep or safetensors file, instead of a .private \
      file beside it. Whoever has an image or an ID can then tell whether the model was trained on it.
      """)
  var withImageHashes = false

  /// The format that the options select; `nil` for the default one.
  private var selectedFormat: Format? {
    format ?? output.flatMap { Format(rawValue: URL(filePath: $0).pathExtension.lowercased()) }
  }

  func validate() throws {
    if withImageHashes, selectedFormat != .heatsweep, selectedFormat != .safetensors {
      throw ValidationError("--with-image-hashes needs --format heatsweep or safetensors")
    }
    if selectedFormat == .tensorboard, !selection.isEmpty {
      throw ValidationError("--format tensorboard exports all trials; remove --trial, --arm and --experiment")
    }
  }

  private func requireFormat() throws {
    if let output, selectedFormat == nil {
      throw ValidationError(
        """
        --output: expected a file name that ends with .heatsweep, .onnx or .safetensors, found '\(output)'; for other \
        names, add --format
        """)
    }
  }

  func run() throws {
    let results = try StudyDirectory(resolving: study)
    guard selectedFormat != .tensorboard else { return try exportEventFiles(of: results) }
    try exportModel(of: results, as: selectedFormat.flatMap { ModelExport.Format(rawValue: $0.rawValue) } ?? .onnx)
  }

  private func exportEventFiles(of results: StudyDirectory) throws {
    let directory = output.map { URL(filePath: $0) }
    let writer = try TensorBoardWriter(of: results, at: directory) { Logger.console.warning("\($0)") }
    for record in results.records {
      try writer.write(record)
    }
    results.logSelection(of: "all of its trials")
    writeOutput(writer.url.path)
  }

  private func exportModel(of results: StudyDirectory, as format: ModelExport.Format) throws {
    let ensembles = try selection.ensembles(in: results)
    let file: URL
    if ensembles.count == 1 {
      try requireFormat()
      file = try ModelExport(ensembles[0], of: results, withImageHashes: withImageHashes).write(as: format, to: output)
    } else {
      file = try ModelExport.write(
        labels: ensembles, of: results, as: format, to: output, withImageHashes: withImageHashes)
    }
    selection.logSelection(ensembles, in: results)
    writeOutput(file.path)
  }
}
