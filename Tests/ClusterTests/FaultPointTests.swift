import Coordination
import Files
import Foundation
import TestKit
import Testing

/// Kills a process at every fault point, each time that it is reached. The results must not change.
@Suite struct FaultPointTests {
  /// The directory in which the worker saves its files.
  enum WorkerDirectory: CaseIterable, Sendable {
    /// The coordinator's directory.
    case shared

    /// The worker's own directory, as on another machine, so that files are uploaded.
    case separate
  }

  /// A second trial reaches the same points again, but after a result has been saved.
  private static let trials = isThorough ? ["short", "short"] : ["short"]

  @Test(arguments: WorkerDirectory.allCases) func `killing a process at any fault point does not change the results`(
    directory: WorkerDirectory
  ) async throws {
    let (expected, faults) = try expectedOutput(directory)
    let killed = try await withThrowingTaskGroup { group in
      var remaining = faults[...]
      var killed: [Fault] = []
      // Several in parallel, because they mostly wait.
      for _ in 0..<3 {
        if let fault = remaining.popFirst() {
          group.addTask { try isKilled(at: fault, directory, expected) ? fault : nil }
        }
      }
      while let finished = try await group.next() {
        if let finished { killed.append(finished) }
        if let fault = remaining.popFirst() {
          group.addTask { try isKilled(at: fault, directory, expected) ? fault : nil }
        }
      }
      return killed
    }
    // Later occurrences may depend on timing, such as the number of saved status updates.
    for fault in faults where fault.occurrence == 1 {
      #expect(killed.contains { $0.description == fault.description }, "no process was killed at \(fault)")
    }
  }

  /// The results of a run without faults, and all fault points that it reaches.
  private func expectedOutput(_ directory: WorkerDirectory) throws -> (outcome: Outcome, faults: [Fault]) {
    let sweep = try FixtureSweep(Self.trials)
    let file = sweep.root.appending(path: "reached")
    let run = try start(sweep, directory, ["FIXTURE_REACHED": file.path])
    try #require(try run.exitCode() == 0, "\(run.errors)")
    let reached = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
    let faults = Fault.Role.allCases.flatMap { role in
      FaultPoint.allCases.flatMap { point in
        let count = reached.count { $0 == "\(role) \(point)" }
        return (1...max(count, 1)).prefix(count).map { Fault(role: role, point: point, occurrence: $0) }
      }
    }
    for point in FaultPoint.allCases {
      #expect(faults.contains { $0.point == point }, "no process reaches \(point), so this test does not cover it")
    }
    return (try Outcome(sweep, run), faults)
  }

  private func start(
    _ sweep: FixtureSweep, _ directory: WorkerDirectory, _ environment: [String: String] = [:]
  ) throws -> FixtureSweep.Run {
    let defaults =
      directory == .separate ? ["FIXTURE_WORKER_DIRECTORY": sweep.root.appending(path: "worker").path] : [:]
    return try sweep.start(workers: 1, environment: defaults.merging(environment) { $1 })
  }

  /// - Returns: whether a process was killed.
  private func isKilled(at fault: Fault, _ directory: WorkerDirectory, _ expected: Outcome) throws -> Bool {
    let sweep = try FixtureSweep(Self.trials)
    var run = try start(sweep, directory, fault.environment(in: sweep))
    var code = try run.exitCode()
    let killed = fault.happened(in: sweep)
    if fault.role == .coordinator, killed {
      #expect(code == -SIGKILL, "\(fault), \(directory): \(run.errors)")
      // Every stored result must have its files, since a reader of a running study may see this state, too.
      for trial in (try? sweep.stored())?.trials ?? [] where trial.result != nil {
        let path = "\(trial.id)/weights"
        let weights = try? Data(contentsOf: sweep.directory.appending(path: "models/\(path)"))
        #expect(weights != nil && weights == expected.files[path], "\(fault), \(directory)")
      }
      run = try start(sweep, directory)
      code = try run.exitCode()
    }
    #expect(code == 0, "\(fault), \(directory): \(run.errors)")
    let outcome = try Outcome(sweep, run)
    #expect(outcome.output == expected.output, "\(fault), \(directory)")
    #expect(outcome.files == expected.files, "\(fault), \(directory)")
    let study = try sweep.stored()
    #expect(study.trials.allSatisfy { !$0.hasResultMismatch }, "\(fault), \(directory)")
    #expect(study.trials.allSatisfy { $0.failureReason == nil }, "\(fault), \(directory)")
    return killed
  }

  /// The output, and the files in the directories of the trials.
  private struct Outcome: Sendable {
    let output: String
    let files: [String: Data]

    init(_ sweep: FixtureSweep, _ run: FixtureSweep.Run) throws {
      output = run.output
      let models = sweep.directory.appending(path: "models")
      files = try Dictionary(
        uniqueKeysWithValues: FileManager.default.subpathsOfDirectory(atPath: models.path).compactMap { path in
          // A process that was killed after its trial was finished leaves these files behind.
          guard !path.hasSuffix("/result.pending"), !path.contains("/checkpoint-") else { return nil }
          return (try? Data(contentsOf: models.appending(path: path))).map { (path, $0) }
        })
    }
  }
}
