import DatasetSources
import Documents
import Files
import Foundation
import Images
import Logging
import Models
import Statistics
import Studies
import StudyRuns
import Terminal
import TrialResults

/// Classifies images with a trained model for `heatsweep predict`, and writes their heatmaps.
package struct Predictor {
  /// The fraction of a class that the threshold must find, and that class; `nil` for the model's positive class.
  package typealias Sensitivity = (fraction: Double, positive: String?)

  /// The model, or one for each label, with the writer of its heatmaps.
  private let outputs: [(pipeline: Pipeline, writer: HeatmapWriter?)]

  /// The first model. All prepare their images in the same way.
  private var pipeline: Pipeline { outputs[0].pipeline }

  /// - Parameters:
  ///   - sensitivity: what sets the decision threshold; `nil` for the model's own threshold.
  ///   - heatmaps: `nil` to write no heatmaps.
  /// - Throws: `HeatsweepError` if the model does not support the sensitivity or the heatmaps.
  package init(_ pipelines: [Pipeline], sensitivity: Sensitivity?, heatmaps: HeatmapWriter?) throws {
    outputs = try pipelines.map { pipeline in
      let label = pipelines.count > 1 ? pipeline.preprocessing.label : nil
      let writer = try label.flatMap { try heatmaps?.forLabel($0) } ?? heatmaps
      try writer?.validate(for: pipeline)
      return (try sensitivity.map { try Self.adjusting(pipeline, to: $0) } ?? pipeline, writer)
    }
  }

  private static func adjusting(_ original: Pipeline, to sensitivity: Sensitivity) throws -> Pipeline {
    var pipeline = original
    let classes = pipeline.classes.map(quoted).list("or")
    if let name = sensitivity.positive, pipeline.classes.count == 2 {
      guard let stated = pipeline.preprocessing.withPositiveClass(name) else {
        throw UsageError("--positive: expected \(classes), found \(quoted(name))")
      }
      pipeline.preprocessing = stated
    }
    guard let adjusted = pipeline.withSensitivity(sensitivity.fraction) else {
      throw HeatsweepError("--sensitivity requires a two-class model from a study or a .\(Pipeline.fileExtension) file")
    }
    guard !pipeline.preprocessing.lacksPositiveClass else {
      throw UsageError(
        "--sensitivity: the study has no `positive` in `data`; name the class to find with --positive: \(classes)")
    }
    let warnings = pipeline.models.compactMap {
      ($0.patientRule ?? $0.rule).warning(
        aboutSensitivity: sensitivity.fraction, positiveClass: pipeline.preprocessing.format.positiveClass)
    }
    if let warning = warnings.first { Logger.console.warning("\(warning)") }
    return adjusted
  }

  /// Returns the members of an ensemble that can classify the study's test images. In a cross-validation, that is only
  /// the first, since the test images of one fold are training images of the others.
  package static func modelsForTestImages(among members: [TrialRecord]) -> [TrialRecord] {
    members.first?.trial.fold == nil ? members : [members[0]]
  }

  /// Classifies the first `count` test images of a study, and the other images of their patients, with its models.
  /// - Parameter ensembles: the trials of the ensemble, or of one per label. See `modelsForTestImages(among:)`.
  package static func classifyTestImages(
    count: Int, of ensembles: [[TrialRecord]], in results: StudyDirectory, sensitivity: Sensitivity?,
    heatmaps: HeatmapWriter?
  ) throws -> PredictionTable {
    let trial = ensembles[0][0].trial
    if let untested = ensembles.joined().first(where: { $0.result?.test == nil }) {
      throw HeatsweepError(
        "\(results.url.path): \(untested.trial.id) is a trial of a search, which sees no test images; name other images"
      )
    }
    let usable = ensembles.map { modelsForTestImages(among: $0.filter { $0.trial.fold == trial.fold }) }.filter {
      !$0.isEmpty
    }
    if ensembles.count == 1, usable[0].count < ensembles[0].count {
      Logger.console.info("only \(trial.id) classifies the test images of its fold, on which other models were trained")
    }
    let predictor = try Predictor(results.deployedPipelines(of: usable), sensitivity: sensitivity, heatmaps: heatmaps)
    predictor.logModelNotes()
    let datasets = try CacheSettings.lastUsed(in: results.url).makeDatasetStore()
    let test = try ImageSets(ImageSets.Source(of: trial), from: datasets).test
    // All images of a patient are taken, so that the patient is classified as in the study.
    let groups = test.hasPatients ? test.imagesByPatient : (0..<test.count).map { [$0] }
    let images = test.subset(groups.filter { $0[0] < count }.joined().sorted())
    var table = predictor.emptyTable
    let progress = ProgressLine()
    defer { progress.update(nil) }
    table.rows = try predictor.classify(images, trueClasses: usable.count == 1 ? images.classIndices : nil) {
      progress.update("Classifying images: \(Int($0 * Double(images.count))) of \(images.count)")
    }.rows
    return table
  }

  package func classify(_ input: PredictionInput) throws -> PredictionTable {
    let usesMasks = outputs[0].writer != nil || pipeline.preprocessing.needsMasks
    guard input.masks.isEmpty || usesMasks else {
      throw UsageError("--mask applies to heatmaps; add --heatmaps FOLDER")
    }
    logModelNotes()
    var list = try input.list(for: pipeline.preprocessing)
    if !usesMasks { list.removeMasks() }
    var table = emptyTable
    table.inputs = list.inputNames.map { ($0, []) }
    var shift = DistributionShift()
    try input.forEachChunk(of: list, for: pipeline) { new, progress in
      progress(0)
      let volumes = try outputs.map { try $0.writer?.volumes(of: new, by: $0.pipeline) }
      let (rows, oodLevels) = try classify(new.images, trueClasses: nil, volumes: volumes, progress: progress)
      table.append(rows, answering: new.inputRows)
      shift.add(oodLevels, patients: new.images.imagesByPatient)
    }
    if shift.isOutOfDistribution { table.warning = DistributionShift.distributionShiftWarning }
    return table
  }

  private var emptyTable: PredictionTable {
    PredictionTable(classes: outputs.count == 1 ? pipeline.classes : outputs.compactMap(\.pipeline.preprocessing.label))
  }

  private func logModelNotes() {
    Logger.console.log(level: .warning, lines: outputs.flatMap(\.pipeline.warnings).uniqued())
    Logger.console.log(level: .info, lines: outputs.flatMap(\.pipeline.decisionRules))
    if let hint = outputs[0].writer?.speedHint(for: pipeline) { Logger.console.info("\(hint)") }
  }

  /// - Parameters:
  ///   - trueClasses: the class index of each image; `nil` if they are unknown.
  ///   - volumes: one per output; `nil` if the images are not read from their files.
  ///   - progress: receives the fraction completed.
  private func classify(
    _ images: ImageDataset, trueClasses: [Int]?, volumes: [VolumeHeatmaps?]? = nil, progress: (Double) -> Void
  ) throws -> (rows: [PredictionTable.Row], oodLevels: [OODLevel]) {
    var rows: [PredictionTable.Row] = []
    let all = try Pipeline.decisions(of: outputs.map(\.pipeline), for: images) { batch, range, decisions in
      let names = range.map { images.names.isEmpty ? "test-\($0)" : images.names[$0] }
      let byOutput = try outputs.enumerated().map { number, output in
        try Self.rows(
          of: output.pipeline, output.writer, for: batch, range, named: names, volumes: volumes?[number],
          decisions[number],
          trueClasses: trueClasses.map { Array($0[range]) }
        ) { index in
          let explainedCount = Double(number * range.count + index) / Double(outputs.count)
          progress((Double(range.lowerBound) + explainedCount) / Double(images.count))
        }
      }
      let labels = outputs.compactMap(\.pipeline.preprocessing.label)
      rows +=
        outputs.count == 1
        ? byOutput[0]
        : names.indices.map { image in PredictionTable.Row(joining: byOutput.map { $0[image] }, labels: labels) }
      progress(Double(range.upperBound) / Double(images.count))
    }
    let predictions = all[0]
    // The predictions for patients are known only after all images of a patient have been classified.
    for (image, name) in images.patientNames.enumerated() where !name.isEmpty {
      rows[image].patient = name
      guard outputs.count == 1, pipeline.classifiesPatients else { continue }
      rows[image].setPatient(predictions.patients[image], classes: pipeline.classes)
    }
    for (image, level) in predictions.oodLevels.enumerated() {
      rows[image].isOutOfDistribution = level == .outOfDistribution
    }
    return (rows, predictions.oodLevels)
  }

  private static func rows(
    of pipeline: Pipeline, _ heatmapWriter: HeatmapWriter?, for batch: ImageBatch, _ range: Range<Int>,
    named names: [String], volumes: VolumeHeatmaps?, _ decisions: [Decision], trueClasses: [Int]?,
    willExplain: (Int) -> Void
  ) throws -> [PredictionTable.Row] {
    let predictedMasks = try pipeline.regions(in: batch)
    let heatmaps = try heatmapWriter?.writeHeatmaps(
      of: batch, range, named: names, volumes: volumes, by: pipeline, predicted: decisions.map(\.classIndex),
      trueClasses: trueClasses,
      willExplain: willExplain)
    return try names.enumerated().map { index, name in
      var row = PredictionTable.Row(file: name, decisions[index], classes: pipeline.classes)
      row.trueClass = trueClasses.map { pipeline.classes[$0[index]] }
      row.heatmaps = heatmaps?[index] ?? []
      if let region = predictedMasks?[index] {
        row.regionArea = region.area
        row.regionImage = try heatmapWriter?.write(
          region.probabilities, of: batch.images()[index], name: name, suffix: "region"
        ).overlay
      }
      return row
    }
  }
}

extension Pipeline {
  /// Sentences that say how probabilities become a class: for images and, if their rule differs, for patients.
  fileprivate var decisionRules: [String] {
    func sentence(_ point: OperatingPoint) -> String {
      let cutoffs = point.cutoffs.map { String(format: "%.3g", $0) }
      let positive = preprocessing.format.positiveClass
      guard classes.count > 2 else {
        return "\(classes[positive]) is predicted above a probability of \(cutoffs[positive])"
      }
      guard Set(cutoffs).count > 1 else { return "the most probable class is predicted" }
      let thresholds = zip(classes, cutoffs).map { "\($0) \($1)" }.shortList(maxCount: 20)
      return "the class with the largest ratio of probability to threshold is predicted; thresholds: \(thresholds)"
    }

    let ofImages = sentence(operatingPoint)
    // The table of several labels has no predictions for patients.
    guard preprocessing.label == nil else { return [ofImages] }
    guard classifiesPatients else {
      let reason = "the model has learned from one slice per patient, or from patients whose images differ in class"
      return [ofImages, "patients get no class: \(reason)"]
    }
    let ofPatients = sentence(patientOperatingPoint)
    return ofPatients == ofImages ? [ofImages] : [ofImages, "for a patient, \(ofPatients)"]
  }
}
