import Application
import ArgumentParser
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Kernels
import Launchers
import Processes
import Report
import Studies
import StudyRuns
import Terminal
import ZeroMQ

struct TestCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "test", abstract: "Test the models of a study, or a model file, on an external test set.",
    discussion: """
      Test images that were split from the same collection contain the same shortcuts. Images from another hospital, \
      camera or year show how well models generalize. The images need the same classes, as folders or in a table.
      The report's conclusion is then based on these images, excluding duplicates of the study's training images. A \
      model file, such as a third-party ONNX network, gets a report in heatsweep-audit-<model>-<folder>. It shows the \
      concepts that the model follows, and says whether it \
      relies on the background of the masks or, if there are none, on the border of the images.
      With --hosts, workers on these hosts divide the images among them, as in 'heatsweep run'. Ctrl-C stops the \
      test, and the same command resumes it.
      Examples: heatsweep test photos new-photos --patients none
                heatsweep test results new-photos.csv --hosts hosts.yaml
                heatsweep test network.onnx new-photos --patients '{patient}_*'
      """)

  @OptionGroup var model: ModelPathArgument
  @Argument(help: .value("folder", "Folder of new images, or a table."), completion: .directory) var folder: String
  @OptionGroup var patterns: PatternOptions

  @Option(
    help: .value(
      "region", "For a model file, what the swap test keeps: masks, attention, center or none, as in a study file."),
    transform: { try RegionSource(DocumentField(document: $0, file: "--region", expected: "a region")) })
  var region: RegionSource?

  @OptionGroup var mismatch: MismatchOption
  @OptionGroup var skip: SkipDamagedOption
  @OptionGroup var device: DeviceOptions
  @OptionGroup var hosts: HostOptions
  @OptionGroup var keys: KeysOption

  func validate() throws {
    if hosts.path == nil, hosts.bind != nil { throw ValidationError("--bind requires --hosts") }
    if hosts.path == nil, keys.path != nil { throw ValidationError("--keys requires --hosts") }
  }

  private var dataset: ExternalDataset {
    var dataset = patterns.dataset(at: folder)
    dataset.allowsMismatch = mismatch.isAllowed
    dataset.skipsDamagedFiles = skip.skipDamaged
    return dataset
  }

  func run() throws {
    Threads.setCount(AvailableCores.count)
    do {
      switch try model.read(defaultClasses: dataset.classes()) {
      case .files(let files): try test(files)
      case .study(let results): try testStudy(results)
      }
    } catch let error as DatasetError where error.suggestsLabels && model.path.lowercased().hasSuffix(".onnx") {
      let activation = model.onnx.activation == nil ? ", and for logits add --activation sigmoid" : ""
      let fix = "If each output of the network is a label, name them with --classes\(activation)"
      throw DatasetError(error.location, "\(error.problem). \(fix)")
    }
  }

  private func test(_ files: [ModelSource.File]) throws {
    guard hosts.path == nil else {
      throw HeatsweepError("\(model.path): --hosts is for the models of a study; name its directory")
    }
    let command = (["heatsweep"] + CommandLine.arguments.dropFirst().map(\.shellWord)).joined(separator: " ")
    let tested = try ModelAudit.files(among: files, testedBy: dataset)
    for (index, file) in tested.enumerated() {
      if files.count > 1 { writeOutput("\(index > 0 ? "\n" : "")Label \(quoted(file.pipeline.classes[1]))") }
      let audit = try ModelAudit(file, on: dataset)
      let (report, summary) = try device.request.infer { try audit.run(region: region, command: command) }
      writeOutput(summary.joined(separator: "\n"))
      writeOutput("\nreport: \(try report.write(to: audit.directory).relativePath)")
    }
  }

  private func testStudy(_ results: StudyDirectory) throws {
    guard region == nil else {
      throw HeatsweepError("\(model.path): --region is for a model file; a study has `region` in `data`")
    }
    results.logSelection(of: "all models that it compares")
    let cache = try CacheSettings.lastUsed(in: results.url)
    let distributed = try hosts.path.map { path in
      try DistributedEvaluator(
        hostFile: HostFile(path: path), endpoint: hosts.bind.map(Endpoint.init(forHosts:)), keys: keys.directory,
        cache: cache)
    }
    // Closing the terminal does not stop a test on hosts, just as it does not stop a study.
    if distributed != nil { signal(SIGHUP, SIG_IGN) }
    let datasets = cache.makeDatasetStore()
    let isEvidence: Bool
    do {
      isEvidence = try results.test(on: dataset, datasets: datasets, device: device.request, using: distributed)
    } catch is DistributedEvaluator.Stopped {
      throw ExitRequest.logStopped(resumeCommand: CurrentExecutable.commandLine)
    }
    let (report, file) = try results.writeReportShowingProgress()
    writeOutput(report.summary.joined(separator: "\n"))
    writeOutput("\nreport: \(file.path)")
    guard isEvidence else {
      throw HeatsweepError("\(dataset.path): all images are excluded from the metrics; test on images that are new")
    }
  }
}
