import Application
import ArgumentParser
import Foundation
import StudyRuns

struct ExportCommand: ParsableCommand {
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

  @OptionGroup var choice: ModelOptions

  @Option(
    help: .value(
      "format",
      "The format (default: the extension of --output, or onnx if that holds the whole model)."))
  var format: StudyExport.Format?

  @Option(
    help: .value(
      "path",
      """
      Output file (default: STUDY-ARM or STUDY-ID, with the format as extension). For tensorboard, a directory \
      (default: tensorboard in the output directory).
      """))
  var output: String?

  private var formatOfOutput: StudyExport.Format? {
    output.flatMap { StudyExport.Format(rawValue: URL(filePath: $0).pathExtension.lowercased()) }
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
    print(try StudyExport(of: results, choice.selection, format: format ?? formatOfOutput, output: output).write().path)
  }
}

extension StudyExport.Format: ExpressibleByArgument {}
