import Attribution
import Cluster
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import Models
import PixelProcessing
import Studies
import StudyRuns
import Terminal

/// The images that a user wants to have classified, and how.
package struct PredictionRequest {
  package struct Output {
    package let table: PredictionTable

    /// A warning about the images as a whole, to be shown after the table; `nil` for none.
    package let warning: String?
  }

  /// The number of files that are in memory at a time.
  private static let chunkSize = 200

  /// The paths of image files, folders and tables.
  package var images: [String] = []

  /// The paths of the masks of the images, in the same order.
  package var masks: [String] = []

  package var patients = PatientRule.unstated
  package var allowsMismatch = false
  package var skipsDamagedFiles = false

  /// The sensitivity that sets the threshold; `nil` for the model's own threshold.
  package var sensitivity: Double?

  /// The folder for heatmaps; `nil` to write none.
  package var heatmaps: String?

  package var methods: [AttributionMethodKind] = []

  /// The class that the heatmaps explain; `nil` for the one that the evaluation of a study explains.
  package var explainedClass: String?

  package init() {}

  /// Classifies the files or, without any, the first test images of a study.
  package func classify(by selection: ModelSelection, of results: StudyDirectory, testImageCount count: Int) throws
    -> Output
  {
    let members = try selection.members(in: results)
    selection.announce(members, in: results)
    guard images.isEmpty, masks.isEmpty else {
      return try classify(by: results.pipeline(of: members))
    }
    // In a cross-validation, the other models have learned from the test images of each.
    let trial = members[0].trial
    var predictor = try predictor(for: results.pipeline(of: trial.fold == nil ? members : [members[0]]))
    let datasets = try CacheSettings.ofLastLaunch(in: results.url).makeDatasetStore()
    let test = try ImageSets(ImageSets.Source(of: trial), from: datasets).test
    // All images of a patient are taken, so that the patient is classified as in the study.
    let first = 0..<min(count, test.count)
    let shown =
      test.hasPatients ? test.imagesByPatient.filter { first.contains($0[0]) }.joined().sorted() : Array(first)
    let rows = try predictor.rows(for: test.subset(shown), hasLabels: true)
    return Output(table: PredictionTable(rows, classes: predictor.pipeline.classes), warning: nil)
  }

  /// Classifies the files.
  /// - Throws: `UnusableFiles` after all files have been read, unless they may be left out.
  package func classify(by pipeline: Pipeline) throws -> Output {
    var predictor = try predictor(for: pipeline)
    let preprocessing = predictor.pipeline.preprocessing
    var list = try ImageList(paths: images, masks: masks, patients: patients, for: preprocessing)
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
      let new = try preprocessing.read(chunk, allowsMismatch: allowsMismatch)
      defer { doneCount += chunk.count }
      unusable.append(new.unusableFiles)
      // If the command is going to fail, the other files are only read, so that the error names all.
      if unusable.areFatal(skipping: skipsDamagedFiles) { continue }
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
    try unusable.check(skipping: skipsDamagedFiles)
    for line in [unusable.listing].compactMap(\.self) + list.omissions + remarks.lines {
      Logger.console.warning("\(line)")
    }
    if let first = warnings.first {
      let others = warnings.count > 1 ? " (and \((warnings.count - 1).counted("more such warning")))" : ""
      Logger.console.warning("\(first)\(others)")
    }
    return Output(
      table: PredictionTable(rows, classes: predictor.pipeline.classes),
      warning: predictor.shift.isOutOfDistribution ? DistributionShift.adviceToTest : nil)
  }

  private func predictor(for trained: Pipeline) throws -> Predictor {
    var pipeline = trained
    if let sensitivity {
      guard let adjusted = trained.withSensitivity(sensitivity) else {
        throw HeatsweepError("--sensitivity: needs two classes, and a study or a .\(Pipeline.fileExtension) file")
      }
      pipeline = adjusted
    }
    guard masks.isEmpty || usesMasks(pipeline) else {
      throw UsageError("--mask applies to heatmaps; add --heatmaps FOLDER")
    }
    for warning in pipeline.warnings {
      Logger.console.warning("\(warning)")
    }
    if let (positive, threshold) = pipeline.threshold, threshold != 0.5 {
      Logger.console.info(
        "\(positive) is predicted above a probability of \(String(format: "%.3g", threshold))")
    }
    var predictor = Predictor(pipeline: pipeline)
    guard let heatmaps else { return predictor }
    let methods = methods.isEmpty ? [.hirescam] : methods.uniqued()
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
    predictor.heatmaps = Predictor.Heatmaps(
      writer: HeatmapWriter(directory: URL(filePath: heatmaps)), methods: methods, classIndex: classIndex)
    return predictor
  }

  private func usesMasks(_ pipeline: Pipeline) -> Bool {
    heatmaps != nil || pipeline.preprocessing.needsMasks
  }
}
