import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import Masking
import Models
import Report
import Statistics
import Studies
import Terminal
import Training
import TrialResults

/// Tests the model in a file, which may be that of another program, on an external test set.
package struct ModelAudit {
  private let pipeline: Pipeline
  private let path: String
  private let dataset: ExternalDataset
  private let images: ImageDataset

  /// Reads the images, without those from which the model has learned.
  /// - Parameter path: the file of the model, for messages.
  package init(_ pipeline: Pipeline, path: String, on dataset: ExternalDataset) throws {
    self.pipeline = pipeline
    self.path = path
    self.dataset = dataset
    var external = try ExternalImages(
      dataset, preprocessing: pipeline.preprocessing, progress: { _ in }, warn: { Logger.console.warning("\($0)") })
    external.exclude(pipeline.trainingImages)
    let omissions =
      external.omissions.map { "\(dataset.path): \($0.text)" } + external.unusableFiles.lines.map { "left out \($0)" }
    for line in pipeline.warnings + omissions {
      Logger.console.warning("\(line)")
    }
    guard !external.evidence.isEmpty else {
      throw HeatsweepError("\(dataset.path): \(path) has learned from all of these images; test it on new ones")
    }
    images = external.images.subset(external.evidence)
  }

  /// Returns the metrics of the predictions, and a warning if the images are out of distribution as a whole.
  package func metricLines() throws -> (lines: [String], warning: String?) {
    let all = try pipeline.decisions(for: images)
    let patients = images.imagesByPatient
    let isPerPatient = images.hasPatients && patients.allSatisfy { Set($0.map { images.classIndices[$0] }).count == 1 }
    let counted = isPerPatient ? patients.map { $0[0] } : Array(0..<images.count)
    let decisions = isPerPatient ? counted.map { all.patients[$0] } : all.images
    let trueClasses = counted.map { images.classIndices[$0] }
    let classes = pipeline.classes
    guard let predictions = ClassifierPredictions(decisions, trueClasses: trueClasses) else {
      throw HeatsweepError("\(path): the outputs are not finite")
    }
    let metrics = PredictionMetrics(predictions, classes: classes)
    let counts = classes.enumerated().map { index, name in "\(trueClasses.count { $0 == index }) of \(name)" }
    var lines = [(isPerPatient ? "patients: " : "") + counts.joined(separator: ", ")]
    let positive = classes.count == 2 ? " (\(classes[1]))" : ""
    let rows = Metric.Quantity.predictionQuantities.compactMap { quantity -> [String]? in
      guard let estimate = metrics.overall[quantity] else { return nil }

      func text(_ value: Double) -> String {
        String(format: "%.3f", value)
      }

      let interval = estimate.interval.map { "\(text($0.lower)) to \(text($0.upper))" }
      let name = Metric(quantity).name + ([.sensitivity, .auroc, .averagePrecision].contains(quantity) ? positive : "")
      return [name, text(estimate.value), interval ?? ""]
    }
    lines += TextTable([["metric", "value", "95 % interval"]] + rows).lines
    guard !all.oodLevels.isEmpty else { return (lines, nil) }
    let unusualCount = all.oodLevels.count { $0 == .outOfDistribution }
    lines.append("out-of-distribution: \(unusualCount) of \(images.count.counted("image"))")
    let isShifted = DistributionShift(all.oodLevels, patients: images.imagesByPatient).isOutOfDistribution
    return (lines, isShifted ? "\(dataset.path): \(DistributionShift.testSetWarning)" : nil)
  }

  /// Runs the background swap test, and returns its result; no lines if it does not apply.
  package func swapTestLines(_ policy: EvaluationPlan.SwapPolicy) throws -> [String] {
    guard policy != .never, !images.format.masksMarkIrrelevantRegion else { return [] }
    guard policy == .always || !images.seemsToShowBody else {
      Logger.console.info("\(SwapResult.skipped(because: .body).sentences[0]) To test it, add: --swap-test always")
      return []
    }
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let locate: SwapTest.Localizer = { indices in
      try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
      return try images.locatedObjects(in: indices) { progress.update("Finding the objects: \($0)") }
    }
    let test = try SwapTest(
      on: images, objectCount: SwapTest.objectCount(forImages: images.count), seed: 1,
      locate: locate)
    progress.update("Swapping the backgrounds")
    return [""] + StudyReport.lines(try test.result(of: pipeline).sentences)
  }
}
