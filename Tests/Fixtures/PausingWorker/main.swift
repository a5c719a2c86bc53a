import Cluster
import Files
import Foundation
import Kernels
import Logging
import Studies
import StudyRuns
import Synchronization
import Training

// A worker that trains like that of heatsweep, and pauses at a chosen batch, so that a test can interrupt it there.
//
//   pausing-worker ENDPOINT KEY DIRECTORY BUILD TRIALS FRACTION
//
// It completes TRIALS trials, and pauses after about FRACTION of the batches of the next one, or else at its end. It
// then logs `paused in DIRECTORY`, and waits until the trial is cancelled.

final class PausingRunner: TrialRunner {
  private let runner: StudyTrialRunner
  private let fraction: Double
  private let trialsToComplete: Mutex<Int>

  init(_ runner: StudyTrialRunner, trialsToComplete: Int, fraction: Double) {
    self.runner = runner
    self.fraction = fraction
    self.trialsToComplete = Mutex(trialsToComplete)
  }

  func run(_ session: TrialSession) throws -> TrialOutcome {
    let isDue = trialsToComplete.withLock { count in
      count -= 1
      return count < 0
    }
    guard isDue else { return try runner.run(session) }
    let trial = try Trial(payload: session.payload)
    // Each epoch is validated, and the model is tested in some more batches.
    let chosenBatch = Int(fraction * Double(trial.stepCount + 2 * trial.settings.epochs + 6))
    let batches = Mutex(0)
    var pausing = runner
    pausing.didFinishBatch = { session in
      let isChosen = batches.withLock { count in
        defer { count += 1 }
        return count == chosenBatch
      }
      if isChosen { Self.pause(session) }
    }
    _ = try pausing.run(session)
    if !session.isCancelled { Self.pause(session) }
    throw CancellationError()
  }

  private static func pause(_ session: TrialSession) {
    session.log("paused in \(session.directory.path)")
    while !session.isCancelled {
      usleep(2_000)
    }
  }
}

let arguments = CommandLine.arguments

let directory = URL(filePath: arguments[3])

var options = WorkerOptions(endpoint: arguments[1], build: arguments[4])
options.keyFile = URL(filePath: arguments[2])
options.directory = directory
options.name = directory.lastPathComponent
Threads.setCount(1)

let features = CacheDirectory(url: directory.appending(path: "features"), kind: .features)

let runner = PausingRunner(
  StudyTrialRunner(features: FeatureCache(directory: features), build: options.build),
  trialsToComplete: Int(arguments[5]) ?? 0, fraction: Double(arguments[6]) ?? 0)

let log = Logger(label: "worker") { StreamLogHandler.standardError(label: $0) }
_ = try Worker(options: options, runner: runner, log: log).run()
