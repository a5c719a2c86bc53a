import ArgumentParser
import Cluster
import Datasets
import Documents
import Files
import Foundation
import Images
import Kernels
import Logging
import Masking
import Models
import Processes
import Report
import Statistics
import Studies
import StudyRuns
import Training

struct TestCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "test", abstract: "Test all models of a study on an external test set.",
    discussion: """
      Test images that were split from the same collection contain the same shortcuts. Images from another hospital, \
      camera or year show how good models are. They need the same classes: a folder per class, or a table.
      The report's verdict is then based on these images, except for those that the models have learned from. For a \
      model's file, which may be an ONNX network of another program, the metrics are printed, and for photographs \
      whether the model relies on the surroundings of the objects. Masks are used for that if there are any.
      With --hosts, workers on these hosts divide the images among them, as in 'heatsweep run'. Ctrl-C stops the \
      test, and the same command resumes it.
      Examples: heatsweep test photos new-photos
                heatsweep test results new-photos --hosts hosts.yaml
                heatsweep test network.onnx new-photos
      """)

  @OptionGroup var model: ModelArgument
  @Argument(help: .value("folder", "Folder of new images, or a table."), completion: .directory) var folder: String
  @OptionGroup var patterns: PatternOptions

  @Option(help: .value("when", "For a model's file: auto swaps the surroundings in photographs, but not in scans."))
  var swapTest = EvaluationPlan.SwapPolicy.auto

  @OptionGroup var mismatch: MismatchOption
  @OptionGroup var skip: SkipOption
  @OptionGroup var hosts: HostOptions
  @OptionGroup var keys: KeysOption

  func validate() throws {
    if hosts.path == nil, hosts.bind != nil { throw ValidationError("--bind requires --hosts") }
    if hosts.path == nil, keys.keys != nil { throw ValidationError("--keys requires --hosts") }
  }

  private var dataset: ExternalDataset {
    var dataset = patterns.dataset(at: folder)
    dataset.allowsMismatch = mismatch.isAllowed
    dataset.skipsDamagedFiles = skip.skipDamaged
    return dataset
  }

  func run() throws {
    Threads.setCount(AvailableCores.count)
    switch try model.read(defaultClasses: dataset.classes()) {
    case .file(let pipeline):
      guard hosts.path == nil else {
        throw HeatsweepError("\(model.path): --hosts is for the models of a study; name its directory")
      }
      let images = try images(for: pipeline)
      try printMetrics(of: pipeline, on: images)
      try printSwapTest(of: pipeline, on: images)
    case .study(let results):
      guard swapTest == .auto else {
        throw HeatsweepError(
          "\(model.path): --swap-test is for a model's file; a study has `swap_test` in `evaluation`")
      }
      results.announce("all models that it compares")
      try test(results)
      let (report, file, _) = try results.writeReportShowingProgress()
      print(report.summary(directory: results.url.relativePath).joined(separator: "\n"))
      print("\nreport: \(file.path)")
    }
  }

  private func test(_ results: StudyDirectory) throws {
    let cache = try CacheOptions.ofLastLaunch(in: results.url)
    let datasets = cache.makeDatasetStore()
    guard let hostFile = try hosts.hostFile() else {
      try results.test(on: dataset, datasets: datasets, warn: { Logger.console.warning("\($0)") })
      return
    }
    // Like a study, the test outlives its terminal.
    signal(SIGHUP, SIG_IGN)
    do {
      try HostTest(hostFile: hostFile, endpoint: hosts.endpoint(), keys: keys.directory, cacheLimit: cache.givenLimit)
        .run(of: results, on: dataset, datasets: datasets)
    } catch is HostTest.Stopped {
      Logger.console.info("stopped; progress is saved. To resume, run: \(CurrentExecutable.commandLine)")
      throw ExitCode(StudyState.stopped)
    }
  }

  private func images(for pipeline: Pipeline) throws -> ImageDataset {
    var external = try ExternalImages(
      dataset, preprocessing: pipeline.preprocessing, progress: { _ in }, warn: { Logger.console.warning("\($0)") })
    external.exclude(pipeline.trainingImages)
    let omissions =
      external.omissions.map { "\(folder): \($0.text)" } + external.unusableFiles.lines.map { "left out \($0)" }
    for line in pipeline.warnings + omissions {
      Logger.console.warning("\(line)")
    }
    guard !external.evidence.isEmpty else {
      throw HeatsweepError("\(folder): \(model.path) has learned from all of these images; test it on new ones")
    }
    return external.images.subset(external.evidence)
  }

  private func printSwapTest(of pipeline: Pipeline, on images: ImageDataset) throws {
    guard swapTest != .never, !images.format.masksMarkIrrelevantRegion else { return }
    guard swapTest == .always || !images.seemsToShowBody else {
      Logger.console.info("\(SwapResult.skipped(because: .body).sentences[0]) To test it, add: --swap-test always")
      return
    }
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let locate: SwapTest.Locator = { indices in
      try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
      return try images.locatedObjects(in: indices) { progress.update("Finding the objects: \($0)") }
    }
    let test = try SwapTest(
      on: images, objectCount: SwapTest.objectCount(forImages: images.count), seed: 1,
      locate: locate)
    progress.update("Swapping the surroundings")
    let sentences = try test.result(of: pipeline).sentences
    progress.update(nil)
    print(([""] + StudyReport.lines(sentences)).joined(separator: "\n"))
  }

  private func printMetrics(of pipeline: Pipeline, on images: ImageDataset) throws {
    let all = try pipeline.decisions(for: images)
    let patients = images.imagesByPatient
    let isPerPatient = images.hasPatients && patients.allSatisfy { Set($0.map { images.classIndices[$0] }).count == 1 }
    let counted = isPerPatient ? patients.map { $0[0] } : Array(0..<images.count)
    let decisions = isPerPatient ? counted.map { all.patients[$0] } : all.images
    let trueClasses = counted.map { images.classIndices[$0] }
    let classes = pipeline.classes
    guard let predictions = ClassifierPredictions(decisions, trueClasses: trueClasses) else {
      throw HeatsweepError("\(model.path): the outputs are not finite")
    }
    let metrics = PredictionMetrics(predictions, classes: classes)
    let counts = classes.enumerated().map { index, name in "\(trueClasses.count { $0 == index }) of \(name)" }
    print((isPerPatient ? "patients: " : "") + counts.joined(separator: ", "))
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
    print(TextTable([["metric", "value", "95 % interval"]] + rows))
    guard !all.oodLevels.isEmpty else { return }
    print(
      "out-of-distribution: \(all.oodLevels.count { $0 == .outOfDistribution }) of \(images.count.counted("image"))")
    if DistributionShift(all.oodLevels, patients: images.imagesByPatient).isOutOfDistribution {
      Logger.console.warning("\(folder): \(DistributionShift.testSetWarning)")
    }
  }
}

extension EvaluationPlan.SwapPolicy: ExpressibleByArgument {}
