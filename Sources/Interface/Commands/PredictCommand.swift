import Application
import ArgumentParser
import Attribution
import Documents
import Files
import Foundation
import Kernels
import Logging
import Models
import Processes
import StudyRuns
import Terminal

struct PredictCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "predict", abstract: "Classify images with a trained model, and show its heatmaps.",
    discussion: """
      Uses the ensemble of an arm's models: by default, of the arm that the report recommends. Also reads an exported \
      .heatsweep file, or a third-party ONNX model. Prints a table, or writes it to a CSV or JSON file, with a row for \
      each row of the input, and for a volume one per slice. Without images, uses the first test images of the study.
      Probabilities are calibrated. The predicted class is the one that exceeds its threshold, which for a rare class \
      is far below 0.5. The manual's exporting.md explains the other columns, and how patients are classified.
      Examples: heatsweep predict photos new/ --output predictions.csv
                heatsweep predict results a.png --mask a-mask.png --heatmaps maps --method gradcam
                heatsweep predict results slices.csv --arm baseline --sensitivity 0.95
                heatsweep predict model.onnx new/ --classes benign,malignant --preprocessing unit
      """)

  @OptionGroup var model: ModelPathArgument

  @Argument(
    help: .value(
      "images", "Image files, folders, and CSV tables with the columns image, patient, view, slice and mask."),
    completion: .file())
  var images: [String] = []

  @Option(
    help: .value("file", "Write the table to a file: .csv or .json."), completion: .file(extensions: ["csv", "json"]))
  var output: String?

  @Option(
    help: .value(
      "folder",
      "Write the heatmaps to this folder: as PNG overlays, as NumPy arrays from 0 to 1, and per volume as NIfTI."),
    completion: .directory)
  var heatmaps: String?

  @Option(
    help: .value(
      "method",
      """
      Attribution method of the heatmaps; repeatable (default: hirescam and, if the cells of the target layer see the \
      whole image, hierarchical_occlusion).
      """))
  var method: [AttributionMethodKind] = []

  @Option(
    name: .customLong("class"),
    help: .value("name", "Class to explain (default: the predicted one; for contrastive_cam, the true one if known)."))
  var explainedClass: String?

  // The option takes several values, since shells expand `*.png`.
  @Option(
    parsing: .upToNextOption,
    help: .value(
      "file", "Masks of the images, in the same order: for cropping, or to measure how much of a heatmap is inside."),
    completion: .file())
  var mask: [String] = []

  @OptionGroup var patients: PatientOption

  @Option(help: .value("fraction", "For two classes: use the threshold for this sensitivity, such as 0.95."))
  var sensitivity: Double?

  @Option(help: .value("class", "The class that --sensitivity refers to (default: `positive` of the study)."))
  var positive: String?

  @Option(help: .value("n", "Number of test images, if no images are given.")) var count = 8

  @OptionGroup var mismatch: MismatchOption

  @OptionGroup var skip: SkipDamagedOption

  @OptionGroup var selection: ModelSelectionOptions
  @OptionGroup var device: DeviceOptions

  /// The models of a study with their device, and what these depend on.
  typealias Loaded = (key: [String?], pipelines: [Pipeline], device: TrainingDevice)

  func validate() throws {
    try requireOption("--count", count, in: 1...10_000)
    if let sensitivity, !(0.01...1).contains(sensitivity) {
      throw ValidationError("--sensitivity: expected a number from 0.01 to 1, found \(sensitivity)")
    }
    if sensitivity == nil, positive != nil { throw ValidationError("--positive applies to --sensitivity; add that") }
    if heatmaps == nil, !method.isEmpty || explainedClass != nil {
      throw ValidationError("--method and --class apply to heatmaps; add --heatmaps FOLDER")
    }
    if let output, !["csv", "json"].contains(outputExtension) {
      throw ValidationError("--output: expected a file name that ends with .csv or .json, found '\(output)'")
    }
    // A table of labels or a file of annotations is easily named by mistake, and may be the only copy.
    if let output, !mayReplace(output) {
      throw ValidationError("--output: '\(output)' is an input, or is no table of predictions; choose another name")
    }
  }

  /// Returns whether a file is absent, is empty, or is an earlier table of predictions that is not also an input.
  private func mayReplace(_ path: String) -> Bool {
    guard let data = try? Data(mappingFileAt: path), !data.isEmpty else { return true }
    let locations = ([path] + images).map { URL(filePath: $0).resolvingSymlinksInPath() }
    return PredictionTable.isEncoded(in: data) && !locations.dropFirst().contains(locations[0])
  }

  func run() throws {
    var loaded: Loaded?
    let table = try classify(reusing: &loaded)
    if let output {
      try DurableFile.write(outputExtension == "json" ? table.json() : Data(table.csv.utf8), to: output)
      writeOutput("\(output): \(table.imageCount.counted("image"))")
    } else if table.imageCount > 0 {
      writeOutput(table.text)
    }
    if let warning = table.warning { Logger.console.warning("\(warning)") }
  }

  func classify(reusing loaded: inout Loaded?) throws -> PredictionTable {
    Threads.setCount(AvailableCores.count)
    let digest = try? StudyDirectory.resultsDigest(of: URL(filePath: model.path))
    let key =
      [digest, model.path, device.setting?.rawValue, device.python.path, selection.arm, selection.experiment]
      + selection.trial
    if let loaded, digest != nil, loaded.key == key, try model.onnx.options().firstName == nil {
      return try classify(with: loaded.pipelines, on: loaded.device)
    }
    loaded = nil
    switch try model.read() {
    case .files(let files): return try classify(withFiles: files.map(\.pipeline))
    case .study(let results):
      let ensembles = try selection.ensembles(in: results)
      if images.isEmpty, mask.isEmpty {
        selection.logSelection(ensembles.map(Predictor.modelsForTestImages), in: results)
        return try device.request.infer {
          try Predictor.classifyTestImages(
            count: count, of: ensembles, in: results, sensitivity: target, heatmaps: writer)
        }
      }
      selection.logSelection(ensembles, in: results)
      let pipelines = try results.deployedPipelines(of: ensembles)
      let acquired = try device.request.acquire()
      loaded = (key, pipelines, acquired)
      return try classify(with: pipelines, on: acquired)
    }
  }

  private func classify(withFiles pipelines: [Pipeline]) throws -> PredictionTable {
    guard !images.isEmpty else { throw ValidationError("expected image files or folders") }
    guard selection.isEmpty else { throw ValidationError("--trial, --arm and --experiment apply only to studies") }
    return try classify(with: pipelines, on: device.request.acquire())
  }

  private func classify(with pipelines: [Pipeline], on device: TrainingDevice) throws -> PredictionTable {
    try device.infer { try Predictor(pipelines, sensitivity: target, heatmaps: writer).classify(input) }
  }

  private var target: Predictor.Sensitivity? { sensitivity.map { ($0, positive) } }

  private var writer: HeatmapWriter? {
    heatmaps.map { HeatmapWriter(directory: URL(filePath: $0), methods: method, explainedClass: explainedClass) }
  }

  private var input: PredictionInput {
    var input = PredictionInput(images: images, masks: mask)
    input.patients = patients.rule
    input.allowsMismatch = mismatch.isAllowed
    input.skipsDamagedFiles = skip.skipDamaged
    return input
  }

  private var outputExtension: String? { output.map { URL(filePath: $0).pathExtension.lowercased() } }
}

extension AttributionMethodKind: ExpressibleByArgument {}
