import ArgumentParser
import Cluster
import Datasets
import Documents
import Files
import Foundation
import Kernels
import Logging
import Networks
import Processes
import Report
import Studies
import StudyRuns
import Training

struct ReportCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "report", abstract: "Write results.csv, summary.json, figures and the report of a study.",
    discussion: """
      Also works while the study is running; unfinished trials are reported as pending.

      Example: heatsweep report results
      """)

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("format", "html (report.html), or json (summary.json only, no figures)."))
  var format: StudyReport.Format = .html

  func run() throws {
    let (_, file, warnings) = try results.read().writeReport(format: format)
    for warning in warnings {
      Logger.console.warning("\(warning)")
    }
    print(file.path)
  }
}

extension StudyReport.Format: ExpressibleByArgument {}

struct TestCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "test", abstract: "Test all models of a study on an external test set.",
    discussion: """
      Test images that were split from the same collection contain the same shortcuts. Images from another hospital, \
      camera or year show how good models are. They need the same classes: a folder per class, or a table.

      The report's verdict is then based on these images. For an ONNX file, which may be from another program, the \
      metrics are printed.

      Examples: heatsweep test photos new-photos
                heatsweep test network.onnx new-photos
      """)

  @Argument(
    help: .value(
      "study", "Output directory of the study, or its study file or folder of images. Or a network as an ONNX file."),
    completion: .directory)
  var study: String

  @Argument(help: .value("folder", "Folder of new images, or a table."), completion: .directory) var folder: String

  @OptionGroup var patterns: PatternOptions

  private var dataset: ExternalDataset {
    ExternalDataset(path: folder, filePattern: patterns.files, labelPattern: patterns.labels)
  }

  func run() throws {
    Threads.setCount(AvailableCores.count)
    guard !study.lowercased().hasSuffix(".onnx") else {
      try testNetwork()
      return
    }
    let results = try StudyDirectory(ofStudy: study)
    try results.test(on: dataset) { Logger.console.warning("\($0)") }
    let (report, file, _) = try results.writeReport()
    print(report.summary(directory: results.url.relativePath).joined(separator: "\n"))
    print("\nreport: \(file.path)")
  }

  private func testNetwork() throws {
    let classifier: Classifier
    do {
      classifier = try Classifier(
        onnx: URL(filePath: study),
        classes: DatasetSurvey(folder: folder, filePattern: patterns.files, labelPattern: patterns.labels).classes)
    } catch let error as NetworkError {
      throw HeatsweepError("\(error)")
    }
    let (metrics, counts) = try classifier.metrics(on: dataset) { Logger.console.warning("\($0)") }
    guard let metrics else { throw HeatsweepError("\(study): the outputs are not finite") }
    print(zip(classifier.classes, counts).map { "\($1) of \($0)" }.joined(separator: ", "))
    let positive = classifier.classes.count == 2 ? " (\(classifier.classes[1]))" : ""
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

struct StatusCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "status", abstract: "Show the progress of a study.",
    discussion: """
      Shows trials by state, workers, remaining time, retries and failures.

      Example: heatsweep status results --watch
      """)

  @Argument(help: .value("directory", "Output directory of the study.")) var source: String

  @Flag(help: "Print JSON; with --watch, one object per line.") var json = false

  @Flag(help: "Update every second until the study ends.") var watch = false

  func run() throws {
    guard watch else {
      let status = try readStatus()
      if json {
        print(String(decoding: try status.json(isPretty: true), as: UTF8.self))
      } else {
        print(status.lines.joined(separator: "\n"))
      }
      return
    }
    var statusWatch = StatusWatch(mode: json ? .json : nil)
    try statusWatch.run(from: waitForFirstStatus(), readStatus)
  }

  private func readStatus() throws -> StudyStatus {
    try StudyDirectory.status(of: URL(filePath: source))
  }

  /// Waits up to a minute for a coordinator that is just starting, at the same time as this command.
  private func waitForFirstStatus() throws -> StudyStatus {
    let directory = URL(filePath: source)
    let deadline = ContinuousClock.now + .seconds(60)
    var hasLogged = false
    while ContinuousClock.now < deadline {
      do {
        let status = try readStatus()
        if status.isRunning || status.isComplete { return status }
      } catch {
        // Tries again if the store does not exist yet, or if a coordinator has locked it and may still be creating its
        // tables.
        guard !StudyDirectory.containsStudy(directory) || StudyStore.isLocked(directory) else { throw error }
      }
      if !hasLogged { Logger.console.info("\(directory.path): waiting for a coordinator") }
      hasLogged = true
      usleep(200_000)
    }
    return try readStatus()
  }
}
