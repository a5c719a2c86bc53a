import Documents
import Foundation
import Images
import TestKit
import Testing

/// Studies with one experiment, `size`, whose trials take a fraction of a second unless they are endless.
enum SmallStudy {
  /// An arm whose trials take many minutes.
  static let endlessArm = "{name: endless, epochs: 10000, batch_size: 1}"

  static func text(arms: [String] = ["{name: a}", "{name: b, optimizer: sgd}"], trials: Int = 2, _ fields: String = "")
    -> String
  {
    """
    name: small
    images: {training: 8, validation: 4, test: 4}
    epochs: 1
    trials_per_arm: \(trials)
    arms: [\(arms.joined(separator: ", "))]
    experiments: [{name: size, scenario: size}]
    \(fields)

    """
  }

  /// The arguments that run `small.yaml` with one worker.
  static let run = ["run", "small.yaml", "--output", "output", "--workers", "1", "--device", "cpu"]
}

extension StudySandbox {
  /// A sandbox with the study file `small.yaml`.
  convenience init(study: String) throws {
    try self.init()
    try write(study, to: "small.yaml")
  }

  /// Runs the program, and requires the exit code 0.
  @discardableResult
  func succeed(_ arguments: [String], sourceLocation: SourceLocation = #_sourceLocation) throws -> ProgramRun {
    let run = try start(arguments)
    try #require(try run.waitForExit() == 0, "\(run.errors)", sourceLocation: sourceLocation)
    return run
  }

  /// The content of a file below the sandbox's root; empty if it is missing.
  func text(_ path: String) -> String {
    (try? String(contentsOf: root.appending(path: path), encoding: .utf8)) ?? ""
  }

  /// Writes 24 images of 32 x 32 pixels, on which the classes are easy to distinguish.
  func writePhotos() throws {
    for number in 0..<24 {
      let isDark = number.isMultiple(of: 2)
      let folder = root.appending(path: "photos/\(isDark ? "night" : "day")")
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      let pixels = (0..<32 * 32).map { UInt8((isDark ? 20 : 180) + ($0 + number) % 23) }
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
        to: folder.appending(path: "\(number).png"))
    }
  }

  /// Runs a study of the images of `writePhotos`, with the arms `a` and `b` and two replicates.
  func runOnPhotos(into output: String) throws {
    try write(
      """
      name: photos
      model: {layers: [conv 3x3x4, global average, dense 2]}
      epochs: 1
      trials_per_arm: 2
      arms: [{name: a}, {name: b, optimizer: sgd}]
      experiments: [{name: e, data: {folder: photos, patients: none, positive: day}}]
      """, to: "photos.yaml")
    try succeed(["run", "photos.yaml", "--workers", "1", "--output", output])
  }

  /// Returns the contents of all files of the output directory, by path.
  func outputContents() throws -> [String: Data] {
    // Readers of a store with a write-ahead log use its shared memory.
    try FileManager.default.subpathsOfDirectory(atPath: output.path).filter { !$0.hasSuffix("-shm") }
      .reduce(into: [:]) { $0[$1] = try? Data(contentsOf: file($1)) }
  }

  /// Whether there is a report other than those that are written while the study runs.
  var hasFinalReport: Bool { exists("report.html") && !text("output/report.html").contains("No verdict yet") }

  func waitForTraining(of trial: String, in directory: String = "output") throws {
    try eventually("\(trial) is training: \(text("\(directory)/logs/study.log"))") {
      text("\(directory)/logs/trials/\(trial).log").contains(": epoch ")
    }
  }

  /// A column of `results.csv`, by trial ID.
  func column(_ name: String) throws -> [String: String] {
    try results().compactMapValues { $0[name] }
  }

  func reproducibleResults(in directory: String) throws -> [[String]] {
    reproducible(try CSVTable(path: root.appending(path: "\(directory)/results.csv").path))
  }
}

/// Kills the processes whose command line contains a text, in which `\0` separates words. Requires that there are some.
func killProcesses(containing text: String) throws {
  let processes = ProcessList.all(whose: "cmdline", contains: text)
  try #require(!processes.isEmpty)
  for process in processes {
    kill(process, SIGKILL)
  }
}

/// A study that `--detach` has started. Its process is killed if the test ends earlier.
final class DetachedStudy {
  let process: pid_t

  init(_ arguments: [String], in sandbox: StudySandbox, environment: [String: String] = [:]) throws {
    let run = try sandbox.start(arguments + ["--detach"], environment: environment)
    try #require(try run.waitForExit() == 0, "\(run.errors)")
    let match = try #require(run.errors.firstMatch(of: /in the background as process (\d+)/), "\(run.errors)")
    process = try #require(pid_t(match.1))
  }

  deinit {
    if !WorkerProcess.hasEnded(process) { kill(process, SIGKILL) }
  }

  func waitForExit() throws {
    try eventually("the study ends") { WorkerProcess.hasEnded(process) }
  }
}
