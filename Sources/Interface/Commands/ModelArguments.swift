import Application
import ArgumentParser
import DatasetSources
import Foundation
import ModelExchange
import Models
import Networks
import StudyRuns
import TrialResults

/// The options that choose trained models of a study.
struct ModelSelectionOptions: ParsableArguments {
  @Option(help: .value("id", "Use the model of a trial: its ID or number, as in results.csv. Repeat for an ensemble."))
  var trial: [String] = []

  @Option(help: .value("name", "Use the ensemble of this arm's models (default: the one that the report recommends)."))
  var arm: String?

  @Option(help: .value("name", "The experiment, if the study has several.")) var experiment: String?

  var isEmpty: Bool { trial.isEmpty && arm == nil && experiment == nil }

  func validate() throws {
    guard trial.isEmpty || (arm == nil && experiment == nil) else {
      throw ValidationError("--trial names the models; remove --arm and --experiment")
    }
  }

  /// Returns the trials of the selected ensemble, or of one per label. By default, they are of the arm that the report
  /// recommends.
  func ensembles(in results: StudyDirectory) throws -> [[TrialRecord]] {
    guard trial.isEmpty else { return [try results.ensembleMembers(trials: trial)] }
    return try results.ensembles(experiment: experiment, arm: arm)
  }

  /// Logs which study and which of its models are used. There is at least one.
  func logSelection(_ ensembles: [[TrialRecord]], in results: StudyDirectory) {
    guard ensembles.count == 1, let members = ensembles.first else {
      return results.logSelection(of: "the models of \(ensembles.count) labels; --experiment selects one")
    }
    let model = members.count == 1 ? "the model \(members[0].trial.id)" : "the ensemble of \(members.count) models"
    let hasOtherArms = arm == nil && trial.isEmpty && results.study.experiments.flatMap(\.arms).count > 1
    let hint = hasOtherArms ? "; --arm selects another" : ""
    results.logSelection(of: "\(model) of the arm \(members[0].trial.armName)\(hint)")
  }
}

/// The argument of `predict` and `test` that names a model, with the options for third-party ONNX files.
struct ModelPathArgument: ParsableArguments {
  @Argument(
    help: .value(
      "model",
      """
      A study: its output directory, or the study file or folder of images that was run. Or a .heatsweep file, a \
      folder of them that 'heatsweep export' wrote for several labels, or a third-party .onnx file.
      """), completion: .file())
  var path: String

  @OptionGroup(title: "Options for a third-party ONNX file") var onnx: ONNXOptions

  /// Reads the model or the study.
  /// - Parameter defaultClasses: the classes of an ONNX file if neither the file nor `--classes` names them.
  func read(defaultClasses: @autoclosure () throws -> [String]? = nil) throws -> ModelSource {
    try ModelSource(path: path, options: onnx.options(), defaultClasses: defaultClasses)
  }
}

/// The options for metadata that a third-party ONNX file lacks.
struct ONNXOptions: ParsableArguments {
  @Option(
    help: .value("names", "The classes in the order of the outputs, separated by commas (default: alphabetical)."))
  var classes: String?

  @Option(
    help: .value("size", "The size of the training images, such as 64 or 240x320 (default: as in the file, or 224)."))
  var size: PixelSize?

  @Option(
    help: .value(
      "name",
      """
      The input normalization: imagenet, inception (from -1 to 1), unit (from 0 to 1), raw (from 0 to 255), caffe \
      (Keras's VGG16 and ResNet50), or '{mean: [0.5, 0.4, 0.3], std: 0.2, channels: bgr}' (default: what the first \
      layers suggest, or imagenet).
      """))
  var preprocessing: String?

  @Option(
    help: .value(
      "name", "The output activation; sigmoid makes each output a label (default: softmax; for one output, sigmoid)."))
  var activation: OutputActivation?

  @Option(help: .value("name", "The output to use, if the file has several that fit.")) var onnxOutput: String?

  func options() throws -> InferenceSettings.Options {
    var options = InferenceSettings.Options()
    options.classes = classes?.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) }
    options.size = size
    options.normalization = try preprocessing.map { try InputNormalization(text: $0, name: "--preprocessing") }
    options.activation = activation
    options.output = onnxOutput
    return options
  }
}

extension OutputActivation: ExpressibleByArgument {}

extension PixelSize: ExpressibleByArgument {
  /// Reads `HEIGHTxWIDTH`, or the side of a square. Each side has at most 4096 pixels.
  package init?(argument: String) {
    let sides = argument.split(separator: "x", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
    guard sides.count <= 2, sides.allSatisfy((1...4096).contains) else { return nil }
    self.init(rows: sides[0], columns: sides[sides.count - 1])
  }
}
