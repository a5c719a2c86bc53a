import Application
import ArgumentParser
import Documents
import Files
import Foundation
import Models
import Networks
import StudyRuns

/// The options that choose trained models of a study.
struct ModelOptions: ParsableArguments {
  @Option(help: .value("id", "Use the model of one trial: its ID or number, as in results.csv.")) var trial: String?

  @Option(help: .value("name", "Use the mean of this arm's models (default: the arm that the conclusion names)."))
  var arm: String?

  @Option(help: .value("name", "The experiment, if the study has several.")) var experiment: String?

  var selection: ModelSelection { ModelSelection(trial: trial, arm: arm, experiment: experiment) }

  var isEmpty: Bool { trial == nil && arm == nil && experiment == nil }

  func validate() throws {
    guard trial == nil || (arm == nil && experiment == nil) else {
      throw ValidationError("--trial names one model; remove --arm and --experiment")
    }
  }
}

/// The argument of `predict` and `test` that names a model, with the options for the ONNX files of other programs.
struct ModelArgument: ParsableArguments {
  enum Source {
    /// A file that `heatsweep export` wrote, or an ONNX file of any program.
    case file(Pipeline)

    /// The trained models of a study.
    case study(StudyDirectory)
  }

  @Argument(
    help: .value(
      "model",
      """
      A study: its output directory, or the study file or folder of images that was run. Or a .heatsweep or .onnx \
      file.
      """), completion: .file())
  var path: String

  @Option(help: .value("names", "For an ONNX file that does not state its classes: their names, separated by commas."))
  var classes: String?

  @Option(
    help: .value(
      "name",
      """
      For an ONNX file of another program, how it takes pixels: imagenet, inception (from -1 to 1), unit (from 0 to \
      1), none (from 0 to 255), or '{mean: [0.5, 0.4, 0.3], std: [0.2, 0.2, 0.2]}'.
      """))
  var preprocessing: String?

  /// Reads the model or the study.
  /// - Parameter defaultClasses: the classes of an ONNX file if neither the file nor `--classes` names them.
  func read(defaultClasses: @autoclosure () throws -> [String]? = nil) throws -> Source {
    let url = URL(filePath: path)
    guard url.pathExtension.lowercased() == "onnx" else {
      if ["pth", "pt", "ckpt"].contains(url.pathExtension.lowercased()), !StudyDirectory.containsStudy(url) {
        throw HeatsweepError(
          """
          \(path): this is a file of PyTorch; load the model there, run `torch.onnx.export(model.eval(), \
          (torch.rand(1, 3, 224, 224),), "model.onnx")`, and use that file. See “Test your own model” in the manual
          """)
      }
      guard classes == nil, preprocessing == nil else {
        throw ValidationError("\(classes == nil ? "--preprocessing" : "--classes"): applies only to ONNX files")
      }
      let isExported = url.pathExtension.lowercased() == Pipeline.fileExtension
      return try isExported ? .file(Pipeline(contentsOf: url)) : .study(StudyDirectory(ofStudy: path))
    }
    do {
      let names = classes?.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) }
      let pipeline = try Pipeline(
        onnx: url, classes: names ?? defaultClasses(),
        normalization: preprocessing.map { try InputNormalization(text: $0, name: "--preprocessing") })
      return .file(pipeline)
    } catch let error as NetworkError {
      throw HeatsweepError("\(error)")
    }
  }
}
