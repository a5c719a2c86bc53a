import ArgumentParser
import Cluster
import Datasets
import Documents
import Files
import Foundation
import Kernels
import Logging
import Networks
import Processes
import Studies
import StudyRuns
import Training

struct PredictCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "predict", abstract: "Classify images with a trained model.",
    discussion: """
      Uses the best model of a study, as 'heatsweep model export --best' does, or an ONNX file that this command \
      wrote. Prints a table, or writes it to a CSV or JSON file. The probabilities are calibrated on the validation \
      images of the study: of the images with a probability of 0.9, about nine of ten should be right if they are like \
      those images.

      Examples: heatsweep predict photos new/ --output predictions.csv
                heatsweep predict heatsweep-output-photos a.jpg b.jpg --heatmaps heatmaps
                heatsweep predict model.onnx new/ --output predictions.json
      """)

  @Argument(
    help: .value(
      "study", "The folder of images or the study file that was run, its output directory, or an exported ONNX file."),
    completion: .file())
  var model: String

  @Argument(help: .value("images", "Image files, and folders that contain some."), completion: .file())
  var images: [String]

  @Option(
    help: .value("file", "Write the table to a file: .csv or .json."), completion: .file(extensions: ["csv", "json"]))
  var output: String?

  @Option(help: .value("folder", "Write the heatmap of each image to this folder, as PNG."), completion: .directory)
  var heatmaps: String?

  @OptionGroup var choice: ModelChoice

  func validate() throws {
    guard !images.isEmpty else { throw ValidationError("expected image files or folders") }
    guard let output, !["csv", "json"].contains(URL(filePath: output).pathExtension.lowercased()) else { return }
    throw ValidationError("--output: expected a file name that ends with .csv or .json, found '\(output)'")
  }

  func run() throws {
    let classifier = try loadClassifier()
    let files = try Preprocessing.imageFiles(at: images)
    guard !files.isEmpty else { throw HeatsweepError("\(images.joined(separator: ", ")): contains no images") }
    Threads.setCount(AvailableCores.count)
    var rows: [PredictionRow] = []
    var failureCount = 0
    let progress = ProgressLine()
    // Few enough for frequent progress, and enough to read files in parallel.
    let chunkSize = 40
    for start in stride(from: 0, to: files.count, by: chunkSize) {
      progress.update("image \(start)/\(files.count)")
      let chunk = Array(files[start..<min(start + chunkSize, files.count)])
      for result in classifier.predictions(for: chunk, withHeatmaps: heatmaps != nil) {
        switch result {
        case .success(let predictions): rows += try predictions.map { try row($0, classifier.classes) }
        case .failure(let error):
          failureCount += 1
          progress.print("warning: \(error)")
        }
      }
    }
    progress.update(nil)
    try write(rows, classifier.classes)
    guard failureCount > 0 else { return }
    Logger.console.info("\(failureCount.counted("file")) of \(files.count) could not be read")
    throw ExitCode.failure
  }

  private func loadClassifier() throws -> Classifier {
    guard !model.lowercased().hasSuffix(".onnx") else {
      do {
        return try Classifier(onnx: URL(filePath: model))
      } catch let error as NetworkError {
        throw HeatsweepError("\(error)")
      }
    }
    let model = try choice.load(from: StudyDirectory(ofStudy: model)).model
    return Classifier(
      model.network, model.parameters, source: model.record.trial.experiment.source, temperature: model.temperature)
  }

  private func row(_ prediction: Classifier.Prediction, _ classes: [String]) throws -> PredictionRow {
    var heatmap: String?
    if let heatmaps, let (map, image) = prediction.heatmap {
      let file = URL(filePath: heatmaps).appending(path: "\(ExplanationWriter.fileName(prediction.name)).png")
      try file.deletingLastPathComponent().makeDirectory()
      try DurableFile.write(ExplanationWriter.overlay(map, image, 0), to: file.path)
      heatmap = file.relativePath
    }
    return PredictionRow(
      file: prediction.name, predicted: classes[prediction.classIndex],
      probability: prediction.probabilities[prediction.classIndex],
      probabilities: Dictionary(zip(classes, prediction.probabilities)) { first, _ in first }, heatmap: heatmap)
  }

  private func write(_ rows: [PredictionRow], _ classes: [String]) throws {
    guard let output else {
      let table = rows.map { [$0.file, $0.predicted, String(format: "%.3f", $0.probability), $0.heatmap ?? ""] }
      print(TextTable([["file", "predicted", "probability", "heatmap"]] + table, textColumns: 2))
      return
    }
    let data: Data
    if output.lowercased().hasSuffix(".json") {
      data = try JSONEncoder.pretty.encode(rows)
    } else {
      let header = ["file", "predicted", "probability"] + classes.map { "probability_\($0)" } + ["heatmap"]
      let lines = rows.map { row in
        [row.file, row.predicted, "\(row.probability)"] + classes.map { "\(row.probabilities[$0] ?? 0)" }
          + [row.heatmap ?? ""]
      }
      data = Data(([header] + lines).map(CSVWriter.line).joined().utf8)
    }
    try DurableFile.write(data, to: output)
    print("\(output): \(rows.count.counted("image"))")
  }
}

/// The prediction for an image, with the names of the columns in `images.csv`.
private struct PredictionRow: Encodable {
  let file: String
  let predicted: String

  /// The calibrated probability of the predicted class.
  let probability: Double

  let probabilities: [String: Double]
  let heatmap: String?
}
