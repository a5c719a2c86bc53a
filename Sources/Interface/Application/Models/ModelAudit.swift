import Attribution
import Conclusions
import DatasetSources
import Datasets
import Documents
import Evaluation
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

/// Tests a model file, which may be a third-party ONNX network, on an external test set.
package struct ModelAudit {
  private let pipeline: Pipeline
  private let thirdParty: ThirdPartyNetwork?
  private let path: String
  private let sharesFile: Bool
  private let dataset: ExternalDataset
  private let images: ImageDataset
  private let choices: DataChoices

  /// The warnings about the model, and about excluded images, without the names of files and patients.
  private let warnings: [String]

  /// Returns the models of the labels that a test set has, and warns of the others.
  package static func files(among all: [ModelSource.File], testedBy dataset: ExternalDataset) throws -> [ModelSource
    .File]
  {
    let labels = all.compactMap(\.pipeline.preprocessing.label)
    guard labels.count > 1 else { return all }
    let known = try ImageList(dataset, for: all[0].pipeline.preprocessing.shared(byLabels: labels)).labels
    let absent = labels.filter { !known.contains($0) }
    if !absent.isEmpty {
      Logger.console.warning("\(dataset.path): no image has the label \(absent.map(quoted).list("or"))")
    }
    return zip(all, labels).filter { known.contains($1) }.map(\.0)
  }

  /// Reads the images, except those on which the model was trained.
  package init(_ file: ModelSource.File, on dataset: ExternalDataset) throws {
    let pipeline = file.pipeline
    let path = file.path
    self.pipeline = pipeline
    thirdParty = file.thirdParty
    self.path = path
    sharesFile = file.isShared
    self.dataset = dataset
    var external = try ExternalImages(
      dataset, preprocessing: pipeline.preprocessing, progress: { _ in }, warn: { Logger.console.warning("\($0)") })
    let withheld = try PrivateHashes.read(for: URL(filePath: path)) { try sha256(Data(mappingFileAt: path)) }
    external.exclude(withheld ?? pipeline.trainingImages)
    let ofModel = pipeline.warnings + [pipeline.models.missingViewsWarning(for: external.images)].compactMap(\.self)
    let absent = external.omissions.filter { $0.topic == .absentImages }
    Logger.console.log(level: .notice, lines: absent.map { "\(dataset.path): \($0.text)" })
    let omissions = external.omissions.filter { !absent.contains($0) }.map { "\(dataset.path): \($0.text)" }
    let unusableFiles = external.unusableFiles.lines.map { "left out \($0)" }
    Logger.console.log(level: .warning, lines: ofModel + omissions + unusableFiles)
    let counts = external.omissions.map { "\(dataset.path): \($0.withoutNames.text)" }
    warnings = ofModel + counts
    guard !external.includedImages.isEmpty else {
      throw HeatsweepError("\(dataset.path): \(path) has learned from all of these images; test it on new ones")
    }
    choices = external.choices
    images = external.images.subset(external.includedImages).numbered(from: 0)
  }

  /// The directory of the report, which is named after the model file and the test set, with a folder per label.
  package var directory: URL {
    let names = [path, dataset.path].map { path in
      let url = URL(filePath: path).standardizedFileURL
      return (PathKind(of: url.path) == .directory ? url : url.deletingPathExtension()).lastPathComponent
    }
    let directory = URL(filePath: "heatsweep-audit-\(names.joined(separator: "-"))")
    guard sharesFile, let label = pipeline.preprocessing.label else { return directory }
    return directory.appending(path: HeatmapWriter.fileName(label))
  }

  /// Classifies the images, tests the model for shortcuts, and returns the report and its summary for a terminal.
  /// - Parameters:
  ///   - stated: `nil` for the masks if there are any, and otherwise the center.
  ///   - command: the command line that repeats the tests, for the report.
  package func run(region stated: RegionSource?, command: String) throws -> (report: AuditReport, summary: [String]) {
    let hasMasks = images.hasMask.contains(true)
    let region = stated ?? (hasMasks ? .masks : .center(pipeline.models[0].centerBox ?? .standard))
    guard hasMasks || region != .masks else {
      throw HeatsweepError(
        "--region masks: no image of \(dataset.path) has a mask; add --masks, or choose another region")
    }
    guard !hasMasks || region != .attention else {
      throw HeatsweepError("--region attention: \(dataset.path) has masks, which mark the objects; omit the option")
    }
    var choices = choices
    choices.add(region)
    let reading = choices.text(about: dataset.path)
    Logger.console.info("\(reading)")
    let (audit, oodLevels) = try measure(region: region)
    let oodCount = oodLevels.count { $0 == .outOfDistribution }
    let details = oodLevels.isEmpty ? [] : ["out-of-distribution: \(oodCount) of \(images.count.counted("image"))"]
    var notes = (thirdParty?.notes ?? []) + [reading] + warnings + details
    if DistributionShift(oodLevels, patients: images.imagesByPatient).isOutOfDistribution {
      let warning = "\(dataset.path): \(DistributionShift.testSetWarning)"
      Logger.console.warning("\(warning)")
      notes.append(warning)
    }
    let report = AuditReport(
      audit, model: path, testSet: dataset.path, command: command, notes: notes,
      lacksPositiveClass: pipeline.preprocessing.lacksPositiveClass)
    return (report, report.summary(details: details))
  }

  private func measure(region: RegionSource) throws -> (audit: Audit, oodLevels: [OODLevel]) {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let decisions = try pipeline.decisions(for: images) { _, range, _ in
      progress.update("Classifying images: \(range.upperBound) of \(images.count)")
    }
    guard decisions.images.allSatisfy({ $0.finite == $0 }) else {
      throw HeatsweepError("\(path): the outputs are not finite")
    }
    let patients = images.hasPatients && pipeline.classifiesPatients ? decisions.patients : []
    var result = TestResult(decisions.images, patients: patients, trueClasses: images.classIndices)
    progress.update("Computing heatmaps")
    var examples = try self.examples(of: result)
    progress.update("Checking the input size and normalization")
    let inferenceFinding = try checkInferenceSettings()
    var context = EditContext(
      EditedImageClassifier(models: pipeline.models), images: images, predictedClasses: result.predictedClasses, seed: 1
    )
    context.logits = result.logits
    context.willEvaluate = { progress.update("Classifying \($0)") }
    if region != .nowhere, region != .masks || !images.format.masksMarkIrrelevantRegion {
      context.swapTest = { try swapTest(of: region, progress: progress) }
    }
    let examined = ExaminedImages(testSet: images, seed: 1)
    var finder = PropertyFinder()
    var found = FoundCues(
      concepts: findConcepts(in: examined, progress: progress),
      properties: finder.record(of: examined, origin: "", seed: 1))
    let cues = found.all(hasEdits: true)
    found.properties?.examples = PropertyFinder.examples(of: cues, in: examined)
    var audit: Audit {
      Audit(
        format: images.format, region: region, test: ModelTest(result, on: TestImages(images), format: images.format),
        examples: examples, found: found, inference: inferenceFinding)
    }
    func run(_ steps: [Edit.Step], stage: Edit.Stage = .first) throws {
      for var step in steps {
        step.stage = stage
        let edited = try step.run(context)
        result.add(edited, of: step.edit)
        examples.append(edited.examples)
      }
    }
    try run(Edit.all.filter { $0.cues == nil }.map { Edit.Step($0.name) } + cues.flatMap(\.steps))
    try run(audit.reliances.filter(\.needsMoreEdits).flatMap(\.cue.steps), stage: .rest)
    return (audit, decisions.oodLevels)
  }

  /// Returns the concepts of the test images; `nil`, with a warning, if DINOv2 is not available.
  private func findConcepts(in examined: ExaminedImages, progress: ProgressLine) -> ConceptRecord? {
    do {
      try WeightsDownload.fetchConceptNetwork()
      return try ConceptFinder([examined], seed: 1, cache: FeatureCache(directory: nil)) {
        progress.update("Looking for concepts: \($0)")
      }.records(origins: [""])[0]
    } catch {
      Logger.console.warning("the report has no concepts: \(error)")
      return nil
    }
  }

  /// Returns the examples with their HiResCAM heatmaps and, if that can miss a mark, with maps by occlusion.
  private func examples(of result: TestResult) throws -> TrialExamples {
    /// Returns the heatmap of each image at `indices`; all are `nil` if the network does not support the method.
    func heatmaps(of indices: [Int], by method: AttributionMethodKind) throws -> [[Float]?] {
      guard pipeline.reasonForRejecting([method]) == nil else { return indices.map { _ in nil } }
      return try ImageBatch.ranges(indices.count, size: images.format.limited(ImageBatch.size)).flatMap { range in
        let request = HeatmapRequest(method, classes: indices[range].map { result.predictedClasses[$0] })
        return try pipeline.heatmaps([request], for: ImageBatch(images, indices[range]))[0].map { $0?.pixels }
      }
    }

    var examples = try TrialExamples(of: result, on: images) { try heatmaps(of: $0, by: .hirescam) }
    if pipeline.models.hasGlobalReceptiveField {
      let shown = examples.examples.prefix(TrialExamples.minCommonCount).map(\.image)
      try examples.appendOcclusionMaps(of: shown, format: images.format) {
        try heatmaps(of: $0, by: .hierarchicalOcclusion)
      }
    }
    return examples
  }

  /// Checks whether a third-party network is more accurate with another input size or normalization than assumed.
  private func checkInferenceSettings() throws -> InferenceSettingsCheck.Finding? {
    guard let thirdParty, !thirdParty.assumptions.isEmpty else { return nil }
    let list = try ImageList(dataset, for: pipeline.preprocessing).sample(by: InferenceSettingsCheck.sample)

    func read(_ preprocessing: Preprocessing) throws -> NewImages {
      try preprocessing.read(list, allowsMismatch: dataset.allowsMismatch)
    }

    let sizes = try read(pipeline.preprocessing).fileSizes.sorted { $0.rows * $0.columns < $1.rows * $1.columns }
    let medianSize = sizes.isEmpty ? nil : sizes[sizes.count / 2]
    return try InferenceSettingsCheck(of: thirdParty, assuming: thirdParty.assumptions).run(fileSize: medianSize) {
      preprocessing in
      // The images are sampled again, since one 3D file yields many slices.
      let images = try read(preprocessing).images
      return images.subset(InferenceSettingsCheck.sample(ofClasses: images.classIndices))
    }
  }

  private func swapTest(of region: RegionSource, progress: ProgressLine) throws -> SwapTest {
    let locate: SwapTest.Localizer = { indices in
      try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
      return try images.locatedObjects(in: indices) { progress.update("Finding the objects: \($0)") }
    }
    let test = try SwapTest(
      on: (images, locate), training: nil, centerBox: region.centerBox,
      isPadded: pipeline.preprocessing.settings.rules?.centerBox == nil, objectCount: EditContext.maxSampleSize, seed: 1
    )
    progress.update("Swapping the \(region.backgroundNoun)s")
    return test
  }
}
