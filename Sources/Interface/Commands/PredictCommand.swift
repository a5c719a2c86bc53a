import Application
import ArgumentParser
import Attribution
import Documents
import Files
import Foundation
import Kernels
import Logging
import Processes

struct PredictCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "predict", abstract: "Classify images with a trained model, and show its heatmaps.",
    discussion: """
      Uses the mean of an arm's models: by default, of the arm that the report advises. Also reads a file that \
      'heatsweep export' wrote, or an ONNX file of any program. Prints a table, or writes it to a CSV or JSON \
      file. Without images, uses the first test images of one of the study's models.
      Probabilities are calibrated: of the images with a probability of 0.9, about nine of ten should be of that class \
      if they are like the study's. The predicted class is the one above its threshold, which for a rare class is far \
      below 0.5. 'disagreement' is the standard deviation of the probability among the models. \
      'out_of_distribution' marks images that are unlike the training images, and by chance about one in a hundred \
      others.
      The slices of a volume are classified together, and so are the images of a patient who is known from a table's \
      column `patient`, from paths like those of the training images, or from --patients. If the model needs patients \
      or views and cannot get them, that is an error. \
      Models that look for a region also print its area, and --heatmaps draws it.
      Examples: heatsweep predict photos new/ --output predictions.csv
                heatsweep predict results a.png --mask a-mask.png --heatmaps maps --method gradcam
                heatsweep predict results slices.csv --arm baseline --sensitivity 0.95
                heatsweep predict model.onnx new/ --classes benign,malignant --preprocessing unit
      """)

  @OptionGroup var model: ModelArgument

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
      "folder", "Write the heatmaps to this folder: over the image as PNG, and as NumPy arrays from 0 to 1."),
    completion: .directory)
  var heatmaps: String?

  @Option(help: .value("method", "Attribution method of the heatmaps; repeatable (default: hirescam)."))
  var method: [AttributionMethodKind] = []

  @Option(
    name: .customLong("class"),
    help: .value("name", "Class to explain (default: the predicted one; for contrastive_cam, the true one if known)."))
  var explainedClass: String?

  // Shells replace `*.png` by a list of files.
  @Option(
    parsing: .upToNextOption,
    help: .value(
      "file", "Masks of the images, in the same order: to measure how much of each heatmap is inside, or to crop by."),
    completion: .file())
  var mask: [String] = []

  @OptionGroup var patients: PatientOption

  @Option(help: .value("fraction", "For two classes: use the threshold for this sensitivity, such as 0.95."))
  var sensitivity: Double?

  @Option(help: .value("n", "Number of test images, if no images are given.")) var count = 8
  @OptionGroup var mismatch: MismatchOption
  @OptionGroup var skip: SkipOption
  @OptionGroup var choice: ModelOptions

  func validate() throws {
    try requireOption("--count", count, in: 1...10_000)
    if let sensitivity, !(0.01...1).contains(sensitivity) {
      throw ValidationError("--sensitivity: expected a number from 0.01 to 1, found \(sensitivity)")
    }
    if heatmaps == nil, !method.isEmpty || explainedClass != nil {
      throw ValidationError("--method and --class apply to heatmaps; add --heatmaps FOLDER")
    }
    guard let output, !["csv", "json"].contains(URL(filePath: output).pathExtension.lowercased()) else { return }
    throw ValidationError("--output: expected a file name that ends with .csv or .json, found '\(output)'")
  }

  func run() throws {
    Threads.setCount(AvailableCores.count)
    let result: PredictionRequest.Output
    switch try model.read() {
    case .file(let pipeline, _):
      guard !images.isEmpty else { throw ValidationError("expected image files or folders") }
      guard choice.isEmpty else { throw ValidationError("--trial, --arm and --experiment apply only to studies") }
      result = try request.classify(by: pipeline)
    case .study(let results):
      result = try request.classify(by: choice.selection, of: results, testImageCount: count)
    }
    try write(result.table)
    if let warning = result.warning { Logger.console.warning("\(warning)") }
  }

  private var request: PredictionRequest {
    var request = PredictionRequest()
    request.images = images
    request.masks = mask
    request.patients = patients.rule
    request.allowsMismatch = mismatch.isAllowed
    request.skipsDamagedFiles = skip.skipDamaged
    request.sensitivity = sensitivity
    request.heatmaps = heatmaps
    request.methods = method
    request.explainedClass = explainedClass
    return request
  }

  private func write(_ table: PredictionTable) throws {
    guard let output else {
      if !table.rows.isEmpty { print(table.text) }

      return
    }
    try DurableFile.write(output.lowercased().hasSuffix(".json") ? table.json() : Data(table.csv.utf8), to: output)
    print("\(output): \(table.rows.count.counted("image"))")
  }
}

extension AttributionMethodKind: ExpressibleByArgument {}
