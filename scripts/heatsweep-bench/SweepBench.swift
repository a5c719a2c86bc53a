import ArgumentParser
import Cluster
import Coordination
import Datasets
import Files
import Foundation
import Processes
import Studies
import StudyRuns
import TrialResults

package struct BenchSweepCommand: ParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "sweep", abstract: "Measure the scheduling overhead, or the throughput of a study.",
    discussion: """
      Without a study: runs empty trials in real worker processes, with durable storage, and prints trials per second.

      With a study: runs a subset of it, including checkpoints and report, with one and with two workers. Prints \
      images per second (over all training, validation and test passes), the fraction of time spent on computing, and \
      the estimated duration of the full study.
      """)

  @Argument(help: ArgumentHelp("Study file (YAML).", valueName: "study")) var study: String?

  @Option(help: "Number of trials (default: 2000). With a study: number of trials per arm (default: 2).")
  var trials: Int?

  @Option(help: "Without a study: number of worker processes (default: 2).") var workers: Int?

  @Option(help: "With a study: maximum number of images per split (default: 600).") var images: Int?

  @Option(help: "With a study: number of measurements with one worker, and with two (default: 1).") var rounds: Int?

  package init() {}

  package func validate() throws {
    guard study != nil || (images == nil && rounds == nil) else {
      throw ValidationError("--images and --rounds require a study")
    }
    guard study == nil || workers == nil else {
      throw ValidationError("--workers cannot be used with a study, which runs with one and with two workers")
    }
  }

  package func run() throws {
    if let study {
      try measureStudy(study)
    } else {
      try measureOverhead()
    }
  }

  private func measureOverhead() throws {
    let trials = trials ?? 2000
    let workers = workers ?? 2
    try requireOption("--trials", trials, in: 1...100_000)
    try requireOption("--workers", workers, in: 1...1024)
    print(try jsonLine(SweepOverhead(trials: trials, workers: workers)))
  }

  private func measureStudy(_ study: String) throws {
    let rounds = rounds ?? 1
    let trials = trials ?? 2
    let images = images ?? 600
    try requireOption("--rounds", rounds, in: 1...1000)
    try requireOption("--trials", trials, in: 1...100_000)
    try requireOption("--images", images, in: 1...100_000)
    var runs: [SweepRun] = []
    // Alternates between one and two workers, so that changes in the machine's speed affect both equally.
    for _ in 0..<rounds {
      for workers in [1, 2] {
        runs.append(try SweepRun(path: study, trials: trials, images: images, workers: workers))
      }
    }
    print(try jsonLine(StudyBenchmark(runs)))
  }
}

/// Empty trials in real worker processes, with durable storage of all changes and results.
struct SweepOverhead: Encodable {
  let trials: Int
  let workers: Int

  /// The time from an empty directory to the end of the last worker.
  let seconds: Double

  let trialsPerSecond: Double

  /// The coordinator's CPU time per trial.
  let coordinatorMilliseconds: Double

  /// The workers' CPU time per trial.
  let workerMilliseconds: Double

  /// The time for writing a small file and flushing it and its directory. Each trial waits for this at the worker, and
  /// for two flushes at the coordinator.
  let durableWriteMilliseconds: Double

  private enum CodingKeys: String, CodingKey {
    case trials, workers, seconds, trialsPerSecond
    case coordinatorMilliseconds = "coordinator_cpu_ms_per_trial"
    case workerMilliseconds = "worker_cpu_ms_per_trial"
    case durableWriteMilliseconds = "durable_write_ms"
  }

  init(trials: Int, workers: Int) throws {
    let directory = try TemporaryDirectory()
    // The payload has about the size of a real trial's.
    let payload = Data(repeating: UInt8(ascii: "x"), count: 1000)
    let coordinatorStart = ResourceUsage.cpuSeconds(of: RUSAGE_SELF)
    let workerStart = ResourceUsage.cpuSeconds(of: RUSAGE_CHILDREN)
    let elapsed = try ContinuousClock().measure {
      let sweep = try Sweep(
        name: "empty", studyText: "", trials: (0..<trials).map { PlannedTrial(id: "empty-\($0)", payload: payload) })
      let options = CoordinatorOptions(
        localWorkers: workers, workerCommand: [CurrentExecutable.path, "worker"],
        build: try CurrentExecutable.buildID())
      let records = try Coordinator(
        sweep: sweep, directory: directory.url, options: options, observers: []
      ).run()
      guard let records else { throw HeatsweepError("interrupted") }
      guard records.allSatisfy({ $0.state == .done }) else { throw HeatsweepError("empty trials failed") }
    }
    let seconds = elapsed / .seconds(1)

    func perTrial(_ time: Double) -> Double {
      (1000 * time / Double(trials)).rounded(places: 3)
    }

    self.trials = trials
    self.workers = workers
    self.seconds = seconds.rounded(places: 2)
    trialsPerSecond = (Double(trials) / seconds).rounded(places: 1)
    coordinatorMilliseconds = perTrial(ResourceUsage.cpuSeconds(of: RUSAGE_SELF) - coordinatorStart)
    workerMilliseconds = perTrial(ResourceUsage.cpuSeconds(of: RUSAGE_CHILDREN) - workerStart)
    durableWriteMilliseconds = try Self.durableWriteMilliseconds(directory.url).rounded(places: 3)
  }

  private static func durableWriteMilliseconds(_ directory: URL) throws -> Double {
    let times = try (0..<50).map { number -> Double in
      let elapsed = try ContinuousClock().measure {
        try DurableFile.write(Data(repeating: 0, count: 1000), to: directory.appending(path: "flush-\(number)").path)
      }
      return elapsed / .milliseconds(1)
    }
    return times.sorted()[times.count / 2]
  }
}

/// A run of a subset of a study, from an empty directory to the report.
package struct SweepRun {
  let study: Study
  let workers: Int
  let seconds: Double
  let records: [TrialRecord]

  /// The time from a worker's first trial to its last result, summed over all workers.
  let activeSeconds: Double

  package init(study: Study, workers: Int, seconds: Double, records: [TrialRecord], activeSeconds: Double) {
    self.study = study
    self.workers = workers
    self.seconds = seconds
    self.records = records
    self.activeSeconds = activeSeconds
  }

  /// Runs the subset in a temporary directory.
  init(path: String, trials: Int, images: Int, workers: Int) throws {
    let file = try StudyFile(path: path).subset(trials: trials, images: images)
    let heatsweep = try heatsweepPath()
    let datasets = DatasetStore()
    let study = try file.resolved(with: datasets)
    let directory = try TemporaryDirectory()
    let observer = ActivityRecorder()
    var records: [TrialRecord] = []
    let elapsed = try ContinuousClock().measure {
      let studyRun = try StudyRun(study, file: file, directory: directory.url, datasets: datasets)
      var options = CoordinatorOptions(
        localWorkers: workers, workerCommand: [heatsweep, "worker"],
        build: try CurrentExecutable.buildID(of: heatsweep))
      studyRun.configure(&options)
      let coordinator = try Coordinator(
        sweep: studyRun.sweep, directory: directory.url, options: options, observers: [observer])
      guard try coordinator.run() != nil else { throw HeatsweepError("\(path): interrupted") }
      let output = try StudyDirectory(directory.url)
      _ = try output.writeReport()
      records = output.records
    }
    self.init(
      study: study, workers: workers, seconds: elapsed / .seconds(1), records: records,
      activeSeconds: observer.activeSeconds)
  }

  /// The number of images in all training, validation and test passes.
  var processedImages: Int { records.reduce(0) { $0 + $1.trial.processedImages } }

  var imagesPerSecond: Double { Double(processedImages) / seconds }

  /// The throughput without startup, image generation, idle workers at the end, and the report.
  var imagesPerBusySecond: Double { Double(processedImages * workers) / busySeconds }

  /// The time spent on training and evaluation, summed over all workers.
  var busySeconds: Double { records.compactMap(\.result).reduce(0) { $0 + $1.trainingSeconds + $1.evaluationSeconds } }

  /// The busy time plus the time to generate images and to compute the features of frozen layers. The rest of the
  /// active time is spent on storing checkpoints and weights, and on messages to the coordinator.
  var computeSeconds: Double {
    records.compactMap(\.result).reduce(busySeconds) { $0 + ($1.loadingSeconds ?? 0) + ($1.featureSeconds ?? 0) }
  }
}

extension Trial {
  fileprivate var processedImages: Int {
    let counts = experiment.images
    return settings.epochs * (counts.training + counts.validation) + counts.test
  }
}

package struct StudyBenchmark: Encodable {
  let study: String

  /// The number of trials per run.
  let trials: Int

  /// The number of images in all training, validation and test passes of a run.
  package let images: Int

  let runs: [Run]

  /// The throughput of two busy workers relative to one; the median over all rounds.
  package let twoWorkerSpeedup: Double

  /// The duration of the study with two workers; the median over all rounds.
  package let fullStudySeconds: Double

  /// The fraction of the time in which workers compute, over all runs.
  package let computeFraction: Double

  struct Run: Encodable {
    let workers: Int
    let seconds: Double
    let imagesPerSecond: Double
    let imagesPerBusySecond: Double
    let computeFraction: Double
  }

  /// - Parameter runs: alternately with one and with two workers.
  package init(_ runs: [SweepRun]) throws {
    study = runs[0].study.name
    trials = runs[0].records.count
    images = runs[0].processedImages
    let pairs = zip(runs.filter { $0.workers == 1 }, runs.filter { $0.workers == 2 })
    let durations = pairs.compactMap { _, twoWorkers in twoWorkers.study.fullStudySeconds(from: twoWorkers.records) }
    let speedups = pairs.map { oneWorker, twoWorkers in
      twoWorkers.imagesPerBusySecond / oneWorker.imagesPerBusySecond
    }
    guard let duration = durations.median, let speedup = speedups.median else {
      throw HeatsweepError("\(study): cannot estimate the duration, since an arm has no results")
    }
    fullStudySeconds = (duration / 2).rounded(places: 1)
    twoWorkerSpeedup = speedup.rounded(places: 3)
    let activeSeconds = runs.reduce(0) { $0 + $1.activeSeconds }
    computeFraction = (runs.reduce(0) { $0 + $1.computeSeconds } / activeSeconds).rounded(places: 4)
    self.runs = runs.map {
      Run(
        workers: $0.workers, seconds: $0.seconds.rounded(places: 2),
        imagesPerSecond: $0.imagesPerSecond.rounded(places: 1),
        imagesPerBusySecond: $0.imagesPerBusySecond.rounded(places: 1),
        computeFraction: ($0.computeSeconds / $0.activeSeconds).rounded(places: 4))
    }
  }
}

extension [Double] {
  /// The middle element; the upper one for an even count.
  fileprivate var median: Double? { isEmpty ? nil : sorted()[count / 2] }
}

/// Measures how long workers have trials.
final class ActivityRecorder: StudyObserver {
  /// The time in which each worker was active, by its name.
  private var activePeriods: [String: (start: ContinuousClock.Instant, end: ContinuousClock.Instant)] = [:]

  /// The active time in seconds, summed over all workers. It excludes the time at the end when no trials are left.
  var activeSeconds: Double { activePeriods.values.reduce(0) { $0 + ($1.end - $1.start) / .seconds(1) } }

  func handle(_ event: Event, status: StudyStatus) {
    guard case .finished(_, let worker, let seconds, _) = event else { return }
    let now = ContinuousClock.now
    activePeriods[worker.name, default: (now - .seconds(seconds), now)].end = now
  }
}
