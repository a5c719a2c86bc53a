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
import Models
import Networks
import Processes
import Studies
import StudyRuns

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
      column `patient`, from paths like those of the training images, or from --pattern. If the model needs patients \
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
  @OptionGroup var choice: ModelChoice

  /// The number of files that are in memory at a time.
  private static let chunkSize = 200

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
    switch try model.read() {
    case .file(let pipeline):
      guard !images.isEmpty else { throw ValidationError("expected image files or folders") }
      guard choice.isEmpty else { throw ValidationError("--trial, --arm and --experiment apply only to studies") }
      try classifyFiles(with: try predictor(for: pipeline))
    case .study(let results):
      try classify(withModelsOf: results)
    }
  }

  private func classify(withModelsOf results: StudyDirectory) throws {
    let members = try choice.members(in: results)
    choice.announce(members, in: results)
    guard images.isEmpty, mask.isEmpty else {
      try classifyFiles(with: try predictor(for: results.pipeline(of: members)))
      return
    }
    // In a cross-validation, the other models have learned from the test images of each.
    let trial = members[0].trial
    var predictor = try predictor(for: results.pipeline(of: trial.fold == nil ? members : [members[0]]))
    let datasets = try CacheOptions.ofLastLaunch(in: results.url).makeDatasetStore()
    let test = try ImageSets(ImageSets.Source(of: trial), from: datasets).test
    // All images of a patient are taken, so that the patient is classified as in the study.
    let first = 0..<min(count, test.count)
    let shown =
      test.hasPatients ? test.imagesByPatient.filter { first.contains($0[0]) }.joined().sorted() : Array(first)
    let rows = try predictor.rows(for: test.subset(shown), hasLabels: true)
    try write(PredictionTable(rows, classes: predictor.pipeline.classes))
  }

  private func predictor(for trained: Pipeline) throws -> Predictor {
    var pipeline = trained
    if let sensitivity {
      guard let adjusted = trained.withSensitivity(sensitivity) else {
        throw HeatsweepError("--sensitivity: needs two classes, and a study or a .\(Pipeline.fileExtension) file")
      }
      pipeline = adjusted
    }
    guard mask.isEmpty || usesMasks(pipeline) else {
      throw ValidationError("--mask applies to heatmaps; add --heatmaps FOLDER")
    }
    for warning in pipeline.warnings {
      Logger.console.warning("\(warning)")
    }
    if let threshold = pipeline.operatingPoint.threshold, threshold != 0.5 {
      Logger.console.info(
        "\(pipeline.classes[1]) is predicted above a probability of \(String(format: "%.3g", threshold))")
    }
    var predictor = Predictor(pipeline: pipeline)
    guard let heatmaps else { return predictor }
    let methods = method.isEmpty ? [.hirescam] : method.uniqued()
    let plan = EvaluationPlan(methods: methods, slowMethodImages: 0)
    let networks = pipeline.models.flatMap(\.branches).map(\.network.network)
    if let error = networks.compactMap(plan.unsupportedMethod).first {
      throw HeatsweepError("--method: \(error)")
    }
    let classIndex = try explainedClass.map { name in
      guard let index = pipeline.classes.firstIndex(of: name) else {
        throw HeatsweepError("--class \(name): expected one of \(pipeline.classes.joined(separator: ", "))")
      }
      return index
    }
    predictor.pictures = Predictor.Pictures(
      writer: HeatmapWriter(directory: URL(filePath: heatmaps)), methods: methods, classIndex: classIndex)
    return predictor
  }

  private func usesMasks(_ pipeline: Pipeline) -> Bool {
    heatmaps != nil || pipeline.preprocessing.needsMasks
  }

  /// - Throws: `UnusableFiles` after all files have been read, unless they may be left out.
  private func classifyFiles(with predictor: Predictor) throws {
    var predictor = predictor
    let preprocessing = predictor.pipeline.preprocessing
    var list = try ImageList(paths: images, masks: mask, patients: patients.rule, for: preprocessing)
    var unusable = UnusableFiles(list.unusableFiles)
    guard list.count + unusable.files.count > 0 else {
      throw HeatsweepError("\(images.joined(separator: ", ")): contains no images")
    }
    if list.patientCount > 0, list.patientCount < list.count {
      Logger.console.info("\(list.count.counted("file")) of \(list.patientCount.counted("patient"))")
    }
    if !usesMasks(predictor.pipeline) { list.removeMasks() }
    var rows: [PredictionTable.Row] = []
    var warnings: [String] = []
    var remarks: [FileRemark] = []
    var doneCount = 0
    let progress = ProgressLine()
    for chunk in list.chunks(ofSize: Self.chunkSize) {
      progress.update("Reading images: \(doneCount) of \(list.count)")
      let new = try preprocessing.read(chunk, allowsMismatch: mismatch.isAllowed)
      defer { doneCount += chunk.count }
      unusable.append(new.unusableFiles)
      // If the command is going to fail, the other files are only read, so that the error names all.
      if unusable.areFatal(skipping: skip.skipDamaged) { continue }
      remarks += new.remarks
      warnings += [predictor.pipeline.models.viewWarning(for: new.images)].compactMap(\.self) + new.warnings

      func report(_ fraction: Double) {
        let count = doneCount + Int((fraction * Double(chunk.count)).rounded())
        progress.update("Classifying images: \(count) of \(list.count)")
      }

      report(0)
      rows += try predictor.rows(for: new.images, hasLabels: false, progress: report)
    }
    progress.update(nil)
    try unusable.check(skipping: skip.skipDamaged)
    for line in [unusable.listing].compactMap(\.self) + list.omissions + remarks.lines {
      Logger.console.warning("\(line)")
    }
    if let first = warnings.first {
      let others = warnings.count > 1 ? " (and \((warnings.count - 1).counted("more such warning")))" : ""
      Logger.console.warning("\(first)\(others)")
    }
    try write(PredictionTable(rows, classes: predictor.pipeline.classes))
    if predictor.shift.isOutOfDistribution { Logger.console.warning("\(DistributionShift.adviceToTest)") }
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
