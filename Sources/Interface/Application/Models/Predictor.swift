import Files
import Foundation
import Images
import Logging
import Models
import Statistics
import Studies
import StudyRuns
import TrialResults

/// Classifies images with a trained model for `heatsweep predict`, and writes their heatmaps.
package struct Predictor {
  private let pipeline: Pipeline
  private let heatmapWriter: HeatmapWriter?

  /// - Parameters:
  ///   - sensitivity: the true positive rate that sets the decision threshold; `nil` for the model's own threshold.
  ///   - heatmaps: `nil` to write no heatmaps.
  /// - Throws: `HeatsweepError` if the model does not support the sensitivity or the heatmaps.
  package init(_ pipeline: Pipeline, sensitivity: Double?, heatmaps: HeatmapWriter?) throws {
    let adjusted: Pipeline? = if let sensitivity { pipeline.withSensitivity(sensitivity) } else { pipeline }
    guard let adjusted else {
      throw HeatsweepError("--sensitivity requires a two-class model from a study or a .\(Pipeline.fileExtension) file")
    }
    try heatmaps?.validate(for: pipeline)
    let warnings = pipeline.models.compactMap { model in
      sensitivity.flatMap {
        (model.patientRule ?? model.rule).warning(
          aboutSensitivity: $0, positiveClass: pipeline.preprocessing.format.positiveClass)
      }
    }
    if let warning = warnings.first { Logger.console.warning("\(warning)") }
    self.pipeline = adjusted
    heatmapWriter = heatmaps
  }

  /// Returns the members of an ensemble that can classify the study's test images. In a cross-validation, that is only
  /// the first, since the test images of one fold are training images of the others.
  package static func modelsForTestImages(among members: [TrialRecord]) -> [TrialRecord] {
    members.first?.trial.fold == nil ? members : [members[0]]
  }

  /// Classifies the first `count` test images of a study, and the other images of their patients, with its models.
  /// - Parameter members: the trials whose models form the ensemble; at least one. See `modelsForTestImages(among:)`.
  package static func classifyTestImages(
    count: Int, of members: [TrialRecord], in results: StudyDirectory, sensitivity: Double?, heatmaps: HeatmapWriter?
  ) throws -> PredictionTable {
    let trial = members[0].trial
    let usable = modelsForTestImages(among: members)
    if usable.count < members.count {
      Logger.console.info("only \(trial.id) classifies the test images of its fold, on which other models were trained")
    }
    let pipeline = try results.pipeline(of: usable)
    let predictor = try Predictor(pipeline, sensitivity: sensitivity, heatmaps: heatmaps)
    predictor.logModelNotes()
    let datasets = try CacheSettings.lastUsed(in: results.url).makeDatasetStore()
    let test = try ImageSets(ImageSets.Source(of: trial), from: datasets).test
    // All images of a patient are taken, so that the patient is classified as in the study.
    let groups = test.hasPatients ? test.imagesByPatient : (0..<test.count).map { [$0] }
    let images = test.subset(groups.filter { $0[0] < count }.joined().sorted())
    var table = PredictionTable(classes: predictor.pipeline.classes)
    table.rows = try predictor.classify(images, trueClasses: images.classIndices).rows
    return table
  }

  package func classify(_ input: PredictionInput) throws -> PredictionTable {
    let usesMasks = heatmapWriter != nil || pipeline.preprocessing.needsMasks
    guard input.masks.isEmpty || usesMasks else {
      throw UsageError("--mask applies to heatmaps; add --heatmaps FOLDER")
    }
    logModelNotes()
    var list = try input.list(for: pipeline.preprocessing)
    if !usesMasks { list.removeMasks() }
    var table = PredictionTable(classes: pipeline.classes)
    var shift = DistributionShift()
    try input.forEachChunk(of: list, for: pipeline) { images, progress in
      progress(0)
      let (rows, oodLevels) = try classify(images, trueClasses: nil, progress: progress)
      table.rows += rows
      shift.add(oodLevels, patients: images.imagesByPatient)
    }
    if shift.isOutOfDistribution { table.warning = DistributionShift.distributionShiftWarning }
    return table
  }

  private func logModelNotes() {
    Logger.console.log(level: .warning, lines: pipeline.warnings)
    if let (positive, threshold) = pipeline.threshold, threshold != 0.5 {
      Logger.console.info("\(positive) is predicted above a probability of \(String(format: "%.3g", threshold))")
    }
  }

  /// - Parameters:
  ///   - trueClasses: the class index of each image; `nil` if they are unknown.
  ///   - progress: receives the fraction completed.
  private func classify(
    _ images: ImageDataset, trueClasses: [Int]?, progress: (Double) -> Void = { _ in }
  ) throws -> (rows: [PredictionTable.Row], oodLevels: [OODLevel]) {
    var rows: [PredictionTable.Row] = []
    let predictions = try pipeline.decisions(for: images) { batch, range, decisions in
      let names = range.map { images.names.isEmpty ? "test-\($0)" : images.names[$0] }
      rows += try self.rows(for: batch, named: names, decisions, trueClasses: trueClasses.map { Array($0[range]) })
      progress(Double(range.upperBound) / Double(images.count))
    }
    // The predictions for patients are known only after all images of a patient have been classified.
    for (image, name) in images.patientNames.enumerated() where !name.isEmpty {
      rows[image].setPatient(name, predictions.patients[image], classes: pipeline.classes)
    }
    for (image, level) in predictions.oodLevels.enumerated() {
      rows[image].isOutOfDistribution = level == .outOfDistribution
    }
    return (rows, predictions.oodLevels)
  }

  private func rows(
    for batch: ImageBatch, named names: [String], _ decisions: [Decision], trueClasses: [Int]?
  ) throws -> [PredictionTable.Row] {
    let predictedMasks = try pipeline.regions(in: batch)
    let heatmaps = try heatmapWriter?.writeHeatmaps(
      of: batch, named: names, by: pipeline, predicted: decisions.map(\.classIndex), trueClasses: trueClasses)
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
