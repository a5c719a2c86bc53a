import ArgumentParser
import Cluster
import Datasets
import Documents
import Files
import Foundation
import Kernels
import Logging
import Processes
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
      model's file, which may be an ONNX network of another program, the metrics are printed.
      With --hosts, workers on these hosts divide the images among them, as in 'heatsweep launch'. Ctrl-C stops the \
      test, and the same command resumes it.
      Examples: heatsweep test photos new-photos
                heatsweep test results new-photos --hosts hosts.yaml
                heatsweep test network.onnx new-photos
      """)

  @Argument(
    help: .value("study", "Output directory of the study, or its study file or folder of images. Or a model's file."),
    completion: .directory)
  var study: String

  @Argument(help: .value("folder", "Folder of new images, or a table."), completion: .directory) var folder: String
  @OptionGroup var patterns: PatternOptions
  @OptionGroup var file: ModelFileOptions
  @Option(help: .value("file", "Host file (YAML), to test the models of a study on these hosts.")) var hosts: String?
  @OptionGroup var bind: BindOption
  @OptionGroup var keys: KeysOption

  func validate() throws {
    guard hosts != nil || (bind.bind == nil && keys.keys == nil) else {
      throw ValidationError("--bind and --keys require --hosts")
    }
  }

  private var dataset: ExternalDataset { patterns.dataset(at: folder) }

  func run() throws {
    Threads.setCount(AvailableCores.count)
    let pipeline = try file.pipeline(at: study, defaultClasses: dataset.classes())
    if let pipeline {
      guard hosts == nil else {
        throw HeatsweepError("\(study): --hosts is for the models of a study; name its directory")
      }
      try printMetrics(of: pipeline)
      return
    }
    let results = try StudyDirectory(ofStudy: study)
    try test(results)
    let (report, file, _) = try results.writeReport()
    print(report.summary(directory: results.url.relativePath).joined(separator: "\n"))
    print("\nreport: \(file.path)")
  }

  private func test(_ results: StudyDirectory) throws {
    guard let hosts else {
      try results.test(on: dataset, datasets: .standard(), warn: { Logger.console.warning("\($0)") })
      return
    }
    // Like a study, the test outlives its terminal.
    signal(SIGHUP, SIG_IGN)
    do {
      try HostTest(hostFile: HostFile(path: hosts), endpoint: bind.endpoint(), keys: keys.directory)
        .run(of: results, on: dataset, datasets: .standard())
    } catch is HostTest.Stopped {
      Logger.console.info("stopped; progress is saved. To resume, run: \(CurrentExecutable.commandLine)")
      throw ExitCode(StudyState.stopped)
    }
  }

  private func printMetrics(of pipeline: Pipeline) throws {
    let external = try ExternalImages(
      dataset, preprocessing: pipeline.preprocessing, progress: { _ in }, warn: { Logger.console.warning("\($0)") })
    for line in pipeline.warnings + external.omissions.map({ "\(folder): \($0)" }) {
      Logger.console.warning("\(line)")
    }
    let images = external.images.subset(external.evidence)
    let all = try Predictions.all(of: pipeline.models, for: BatchedImages(images))
    let patients = images.imagesByPatient
    let isPerPatient = images.hasPatients && patients.allSatisfy { Set($0.map { images.classIndices[$0] }).count == 1 }
    let counted = isPerPatient ? patients.map { $0[0] } : Array(0..<images.count)
    let decisions = counted.map { image in Decision(meanOf: all.map { (isPerPatient ? $0.patients : $0.images)[image] })
    }
    let trueClasses = counted.map { images.classIndices[$0] }
    let classes = pipeline.classes
    let metrics = PredictionMetrics(
      trueClasses: trueClasses, predictedClasses: decisions.map(\.classIndex),
      probabilities: decisions.flatMap(\.probabilities), classes: classes, groups: [])
    guard let metrics else { throw HeatsweepError("\(study): the outputs are not finite") }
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
  }
}
