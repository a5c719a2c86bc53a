import ArgumentParser
import Attribution
import Cluster
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Kernels
import Logging
import Networks
import Processes
import Studies
import StudyRuns
import Training

struct PredictCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "predict", abstract: "Classify images with a trained model, and show its heatmaps.",
    discussion: """
      Uses the best model of a study, as 'heatsweep model export --best' does, or an ONNX file of any program. Prints \
      a table, or writes it to a CSV or JSON file. Without images, uses the first test images of the study.

      The probabilities of a study's model are calibrated on its validation images: of the images with a probability \
      of 0.9, about nine of ten should be right if they are like those images.

      If patients are known, from a table's column `patient` or from --patients, each is also classified by all \
      of their images. Give the table a column `view` or `phase` if that of the training images had one.

      Models with region pooling or a second pass also print the area of the region that they have found, and \
      --heatmaps draws it.

      Examples: heatsweep predict photos new/ --output predictions.csv
                heatsweep predict results a.png --mask a-mask.png --heatmaps maps --method gradcam
                heatsweep predict results slices.csv --arm baseline
                heatsweep predict model.onnx new/ --classes benign,malignant
      """)

  @Argument(
    help: .value(
      "model", "The folder of images or the study file that was run, its output directory, or an ONNX file."),
    completion: .file())
  var model: String

  @Argument(
    help: .value("images", "Image files, folders, and CSV tables with the columns image and, optionally, patient."),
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
    help: .value("file", "Masks of the images, in the same order, to measure how much of each heatmap is inside."),
    completion: .file())
  var mask: [String] = []

  @Option(help: .value("regex", "Finds the patient in the path of an image (default: the study's field `patients`)."))
  var patients: String?

  @Option(help: .value("names", "For an ONNX file that does not state its classes: their names, separated by commas."))
  var classes: String?

  @Option(help: .value("n", "Number of test images, if no images are given.")) var count = 8

  @OptionGroup var choice: ModelChoice

  private var isONNX: Bool { model.lowercased().hasSuffix(".onnx") }

  func validate() throws {
    try requireOption("--count", count, in: 1...10_000)
    if isONNX, images.isEmpty { throw ValidationError("expected image files or folders") }
    if !isONNX, classes != nil { throw ValidationError("--classes: applies only to ONNX files") }
    if let patients, (try? Regex(patients)) == nil {
      throw ValidationError("--patients: expected a regular expression, found '\(patients)'")
    }
    if heatmaps == nil, !method.isEmpty || explainedClass != nil || !mask.isEmpty {
      throw ValidationError("--method, --class and --mask apply to heatmaps; add --heatmaps FOLDER")
    }
    guard let output, !["csv", "json"].contains(URL(filePath: output).pathExtension.lowercased()) else { return }
    throw ValidationError("--output: expected a file name that ends with .csv or .json, found '\(output)'")
  }

  func run() throws {
    Threads.setCount(AvailableCores.count)
    let (classifier, trial) = try loadClassifier()
    var request = try heatmapRequest(for: classifier)
    if let warning = classifier.warning { Logger.console.warning("\(warning)") }
    guard images.isEmpty, mask.isEmpty, let trial else {
      try classifyFiles(with: classifier, request)
      return
    }
    let test = try ImageSets(ImageSets.Source(of: trial), from: .standard()).test
    request.hasLabels = true
    let predictions = classifier.predictions(for: [test.subset(0..<min(count, test.count))], heatmaps: request)
    let rows = try predictions.enumerated().map { index, prediction in
      var row = try row(prediction, name: prediction.image.names.first ?? "test-\(index)", classifier.classes)
      row.trueClass = prediction.image.className(of: 0)
      row.patient = prediction.image.patientNames.first { !$0.isEmpty }
      row.observation = PatientClassifier.Observation(
        view: prediction.image.viewNames.first ?? "", headInput: prediction.headInput)
      return row
    }
    try write(PredictionTable(rows, of: classifier), imageCount: rows.count)
  }

  /// Returns the model and, unless it is from an ONNX file, its trial.
  private func loadClassifier() throws -> (Classifier, Trial?) {
    guard !isONNX else {
      do {
        let names = classes?.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) }
        return (try Classifier(onnx: URL(filePath: model), classes: names), nil)
      } catch let error as NetworkError {
        throw HeatsweepError("\(error)")
      }
    }
    let results = try StudyDirectory(ofStudy: model)
    var model = try choice.load(from: results).model
    // The mean of a cross-validation's models was trained on the test images of each.
    if images.isEmpty { model = try results.model(of: model.record) }
    if choice.trial == nil, choice.arm == nil, results.study.experiments.flatMap(\.arms).count > 1 {
      let arm = model.record.trial.arm.name
      Logger.console.info("using the arm \(arm), the best by validation images; --arm selects another")
    }
    return (Classifier(model.trained, temperature: model.temperature), model.record.trial)
  }

  private func heatmapRequest(for classifier: Classifier) throws -> Classifier.HeatmapRequest {
    guard heatmaps != nil else { return Classifier.HeatmapRequest() }
    let methods = method.isEmpty ? [.hirescam] : method.uniqued()
    if let error = EvaluationPlan(methods: methods, slowMethodImages: 0).unsupportedMethod(of: classifier.network) {
      throw HeatsweepError("--method: \(error)")
    }
    let classIndex = try explainedClass.map { name in
      guard let index = classifier.classes.firstIndex(of: name) else {
        throw HeatsweepError("--class \(name): expected one of \(classifier.classes.joined(separator: ", "))")
      }
      return index
    }
    return Classifier.HeatmapRequest(methods: methods, classIndex: classIndex)
  }

  private struct Input: Sendable {
    let file: URL
    var mask: URL?
    var patient: String?

    /// Empty if it is unknown.
    var view = ""
  }

  private func inputs(_ preprocessing: Preprocessing) throws -> [Input] {
    var inputs = try images.flatMap { path in
      try path.lowercased().hasSuffix(".csv")
        ? Self.inputs(inTable: path, preprocessing) : Preprocessing.imageFiles(at: [path]).map { Input(file: $0) }
    }
    guard mask.isEmpty || mask.count == inputs.count else {
      throw HeatsweepError("--mask: expected one per image, found \(mask.count) for \(inputs.count)")
    }
    guard !inputs.isEmpty else { throw HeatsweepError("\(images.joined(separator: ", ")): contains no images") }
    let rule = patients.map(PatientRule.pattern) ?? preprocessing.patientRule ?? .none
    for (index, patient) in rule.patients(inPaths: inputs.map(\.file.relativePath)).enumerated() {
      // A table's column takes precedence over the study's rule, but not over the option.
      if let patient, patients != nil || inputs[index].patient == nil { inputs[index].patient = patient }
      if !mask.isEmpty { inputs[index].mask = URL(filePath: mask[index]) }
    }
    return inputs
  }

  /// The table needs no labels. Its columns have their default names, or those in the table of the training images.
  private static func inputs(inTable path: String, _ preprocessing: Preprocessing) throws -> [Input] {
    let table = try CSVTable(path: path)

    func index(of column: TableFormat.Column) -> Int? {
      table.columns.firstIndex(of: preprocessing.name(of: column)) ?? table.columns.firstIndex(of: column.rawValue)
    }

    let imageColumn = try index(of: .image) ?? table.index(ofColumn: "image")
    let patientColumn = index(of: .patient)
    let viewColumn = index(of: .view) ?? table.columns.firstIndex(of: "phase")
    let folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
    return table.rows.map { row in
      let image = row.cells[imageColumn]
      let patient = patientColumn.map { row.cells[$0] }
      return Input(
        file: URL(filePath: image.hasPrefix("/") ? image : folder + image), patient: patient == "" ? nil : patient,
        view: viewColumn.map { row.cells[$0] } ?? "")
    }
  }

  /// Classifies all files that can be read, and throws `ExitCode.failure` at the end if some cannot.
  private func classifyFiles(with classifier: Classifier, _ request: Classifier.HeatmapRequest) throws {
    let inputs = try inputs(classifier.preprocessing)
    var rows: [PredictionTable.Row] = []
    var warnings: [String] = []
    var failureCount = 0
    let progress = ProgressLine()
    // Few enough for frequent progress, and enough to read files in parallel.
    let chunkSize = 40
    for start in stride(from: 0, to: inputs.count, by: chunkSize) {
      progress.update("image \(start)/\(inputs.count)")
      let chunk = Array(inputs[start..<min(start + chunkSize, inputs.count)])
      let results = Threads.map(chunk.count) { Self.read(chunk[$0], classifier.preprocessing) }
      var datasets: [ImageDataset] = []
      var sources: [Input] = []
      for (input, result) in zip(chunk, results) {
        do {
          let (images, fileWarnings) = try result.get()
          datasets.append(images)
          sources += repeatElement(input, count: images.count)
          warnings += fileWarnings
        } catch {
          failureCount += 1
          progress.print("warning: \(error)")
        }
      }
      for (prediction, input) in zip(classifier.predictions(for: datasets, heatmaps: request), sources) {
        var row = try row(prediction, name: prediction.image.names[0], classifier.classes)
        row.patient = input.patient
        row.observation = PatientClassifier.Observation(view: input.view, headInput: prediction.headInput)
        rows.append(row)
      }
    }
    progress.update(nil)
    if let first = warnings.first {
      let others = warnings.count > 1 ? " (and \((warnings.count - 1).counted("more such warning")))" : ""
      Logger.console.warning("\(first)\(others)")
    }
    try write(PredictionTable(rows, of: classifier), imageCount: rows.count)
    guard failureCount > 0 else { return }
    Logger.console.info("\(failureCount.counted("file")) of \(inputs.count) could not be read")
    throw ExitCode.failure
  }

  private static func read(
    _ input: Input, _ preprocessing: Preprocessing
  ) -> Result<(images: ImageDataset, warnings: [String]), any Error> {
    Result {
      var warnings: [String] = []
      let images = try preprocessing.images(files: [input.file], masks: input.mask.map { [$0] } ?? []) {
        warnings.append($0)
      }
      return (images, warnings)
    }
  }

  /// Also writes the prediction's heatmaps.
  private func row(_ prediction: Classifier.Prediction, name: String, _ classes: [String]) throws -> PredictionTable.Row
  {
    var row = PredictionTable.Row(
      file: name, predicted: classes[prediction.classIndex],
      probability: prediction.probabilities[prediction.classIndex],
      probabilities: Dictionary(zip(classes, prediction.probabilities)) { first, _ in first })
    row.regionArea = prediction.region?.area
    guard let heatmaps else { return row }
    let writer = HeatmapWriter(directory: URL(filePath: heatmaps))
    row.regionPicture = try prediction.region.map { region in
      try writer.write(region.probabilities, of: prediction.image, name: name, suffix: "region").overlay
    }
    row.heatmaps = try prediction.heatmaps.map { heatmap in
      let files = try heatmap.values.map { values in
        try writer.write(values, of: prediction.image, name: name, suffix: heatmap.method.rawValue)
      }
      return PredictionTable.Heatmap(
        method: heatmap.method.rawValue, explained: classes[heatmap.classIndex], overlay: files?.overlay,
        map: files?.array,
        metrics: Dictionary(uniqueKeysWithValues: heatmap.metrics.map { ($0.key.rawValue, $0.value) }))
    }
    return row
  }

  private func write(_ table: PredictionTable, imageCount: Int) throws {
    guard let output else {
      print(table.text)
      return
    }
    try DurableFile.write(output.lowercased().hasSuffix(".json") ? table.json() : Data(table.csv.utf8), to: output)
    print("\(output): \(imageCount.counted("image"))")
  }
}

extension AttributionMethodKind: ExpressibleByArgument {}
