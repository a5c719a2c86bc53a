import Cluster
import Files
import Foundation
import Glibc

/// Runs a trial with ten steps (`short`: two) and a checkpoint after each. The payload is the name of its behavior.
struct FixtureRunner: TrialRunner {
  func run(_ trial: TrialSession) throws -> TrialOutcome {
    let behavior = String(decoding: trial.payload, as: UTF8.self)
    // The output directory, or the worker's own one. Tests control and observe the fixture through files in it.
    let sweep = trial.directory.deletingLastPathComponent().deletingLastPathComponent()
    try failIfRequested(
      behavior, isRepaired: FileManager.default.fileExists(atPath: sweep.appending(path: "repaired").path))
    if behavior == "needs-data" { _ = try trial.data(named: sweep.appending(path: "release").path) }
    if behavior == "hangs" { try wait(for: sweep.appending(path: "release"), trial) }
    let checkpoints = FixtureCheckpoints(directory: trial.directory)
    var (step, state) = checkpoints.newest ?? (0, UInt64(trial.trialNumber))
    for name in checkpoints.names {
      try trial.didSaveCheckpoint(name)
    }
    try append(
      "attempt \(trial.attemptNumber) from step \(step)\n", to: sweep.appending(path: "trainings-\(trial.trialID)"))
    if behavior == "queries" { _ = try trial.query("size") }
    let steps = behavior == "short" ? 2 : 10
    while step < steps {
      if trial.isCancelled { throw CancellationError() }
      if behavior == "slow" { usleep(20_000) }
      if FileManager.default.fileExists(atPath: sweep.appending(path: "slow-host").path) { usleep(500_000) }
      if behavior.hasPrefix("waits") || behavior == "ignores-cancellation", step == 5 {
        // Reports its process ID and waits for the test.
        let reached = sweep.appending(path: "reached-\(trial.trialID)")
        try Data("\(getpid())".utf8).write(to: reached, options: .atomic)
        let release =
          behavior == "ignores-cancellation" ? "release" : behavior.replacingOccurrences(of: "waits", with: "release")
        try wait(for: sweep.appending(path: release), behavior == "ignores-cancellation" ? nil : trial)
      }
      step += 1
      state = state &* 6_364_136_223_846_793_005 &+ UInt64(step)
      try trial.didSaveCheckpoint(try checkpoints.write(step: step, state: state))
      trial.report(fraction: Double(step) / Double(steps), description: "step \(step)")
    }
    if behavior == "varies" { state &+= UInt64(trial.attemptNumber) }
    try DurableFile.write(Data("\(state)".utf8), to: trial.stagingDirectory.appending(path: "weights").path)
    // Varies between runs and is not part of the reproducible result.
    let padding = behavior == "large" ? String(repeating: "x", count: 100_000) : ""
    return TrialOutcome(
      payload: Data("\(state)\(padding)".utf8), reproducible: Data("\(state)".utf8),
      kind: behavior == "diverges" ? .diverged : .done, outputFiles: ["weights"])
  }

  private func failIfRequested(_ behavior: String, isRepaired: Bool) throws {
    switch behavior {
    case "fails": throw FixtureError()
    case "crashes":
      FileHandle.standardError.write(Data("about to crash\n".utf8))
      abort()
    case "segfaults":
      // An invalid address.
      UnsafeMutablePointer<Int>(bitPattern: 8)?.pointee = 1
    case "exits" where !isRepaired: exit(3)
    case "is-killed" where !isRepaired: kill(getpid(), SIGKILL)
    case "fills-disk" where !isRepaired: throw POSIXError(.ENOSPC)
    default: break
    }
  }

  /// - Parameter trial: its cancellation ends the wait.
  private func wait(for file: URL, _ trial: TrialSession?) throws {
    while !FileManager.default.fileExists(atPath: file.path) {
      if trial?.isCancelled == true { throw CancellationError() }
      usleep(10_000)
    }
  }

  private func append(_ text: String, to url: URL) throws {
    let old = (try? Data(contentsOf: url)) ?? Data()
    try (old + Data(text.utf8)).write(to: url, options: .atomic)
  }
}

struct FixtureError: Error, CustomStringConvertible {
  let description = "this trial always fails"
}
