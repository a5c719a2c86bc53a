import Documents
import Files
import Foundation
import Networks
import Synchronization
import TestKit
import Testing

/// Tests that run the program on a tiny study. Serialized, to limit the number of worker processes.
@Suite(.serialized) struct EndToEndTests {}

/// A temporary directory with the tiny study.
final class StudySandbox {
  let root = FileManager.default.temporaryDirectory.appending(path: "heatsweep-test-\(UUID().uuidString)")

  /// The output directory, which does not exist initially.
  var output: URL { root.appending(path: "output") }

  private let tinyStudy: String
  private var runs: [ProgramRun] = []

  /// - Parameter tinyStudy: the text of `tiny.yaml`.
  init(tinyStudy: String = TinyStudy.text) throws {
    self.tinyStudy = tinyStudy
    // Private, as required for sockets.
    try FileManager.default.createDirectory(
      at: root, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    try write(tinyStudy, to: "tiny.yaml")
  }

  deinit {
    ProcessList.removeTemporaryDirectory(root)
  }

  /// Gives the program the downloaded weights. Without them, its studies find no concepts, which saves minutes.
  func linkWeights() throws {
    let link = root.appending(path: "user-data/heatsweep")
    try link.deletingLastPathComponent().makeDirectory()
    try FileManager.default.createSymbolicLink(at: link, withDestinationURL: UserDirectory.data)
  }

  func write(_ text: String, to name: String) throws {
    try Data(text.utf8).write(to: root.appending(path: name))
  }

  func start(_ arguments: [String], environment: [String: String] = [:]) throws -> ProgramRun {
    let run = try ProgramRun(arguments, in: root, environment: environment)
    runs.append(run)
    return run
  }

  /// Starts the tiny study with two workers.
  func startStudy() throws -> ProgramRun {
    try start(["run", "tiny.yaml", "--workers", "2", "--output", "output"])
  }

  /// Runs the program and waits until it exits.
  func run(_ arguments: String..., sourceLocation: SourceLocation = #_sourceLocation) throws -> ProgramRun {
    let run = try start(arguments)
    try run.waitForExit(sourceLocation: sourceLocation)
    return run
  }

  /// Whether the default cache has anything besides the folder for downloaded weights.
  var hasCachedImages: Bool {
    get throws {
      let cache = root.appending(path: "cache")
      return try cache.fileStatus != nil
        && !FileManager.default.contentsOfDirectory(atPath: cache.path).allSatisfy { $0.hasPrefix("weights") }
    }
  }

  func file(_ path: String) -> URL {
    output.appending(path: path)
  }

  func exists(_ path: String) -> Bool {
    FileManager.default.fileExists(atPath: file(path).path)
  }

  /// The paths of a trial's checkpoints, newest first.
  func checkpoints(_ trial: String) -> [String] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: file("models/\(trial)").path)) ?? []
    return names.filter { $0.hasPrefix("checkpoint-") && $0.hasSuffix(".safetensors") }.sorted(by: >)
      .map { "models/\(trial)/\($0)" }
  }

  /// The rows of `results.csv` by trial ID, as dictionaries with all columns.
  func results() throws -> [String: [String: String]] {
    let table = try CSVTable(path: file("results.csv").path)
    let key = try table.index(ofColumn: "trial_id")
    let rows = table.rows.map { ($0.cells[key], Dictionary(uniqueKeysWithValues: zip(table.columns, $0.cells))) }
    try #require(Set(rows.map(\.0)).count == rows.count)
    return Dictionary(uniqueKeysWithValues: rows)
  }

  /// Expects the results and the weights of an uninterrupted run of the study with which the sandbox was created.
  func expectMatchesReference(sourceLocation: SourceLocation = #_sourceLocation) throws {
    let undisturbed = try FinishedStudy.of(tinyStudy)
    let table = try CSVTable(path: file("results.csv").path)
    #expect(reproducible(table) == undisturbed.results, sourceLocation: sourceLocation)
    for key in try results().keys {
      let path = "models/\(key)/weights.safetensors"
      #expect(try Data(contentsOf: file(path)) == undisturbed.files[path], "\(key)", sourceLocation: sourceLocation)
    }
  }
}

/// The header and rows without columns that differ between runs.
func reproducible(_ table: CSVTable) -> [[String]] {
  let columns = table.columns.indices.filter { index in
    let name = table.columns[index]
    return !name.hasPrefix("worker") && name != "attempts" && !name.hasSuffix("_seconds")
  }
  return ([table.columns] + table.rows.map(\.cells)).map { cells in columns.map { cells[$0] } }
}

/// A study with eight trials that takes a few seconds: two scenarios, with and without a mitigation.
enum TinyStudy {
  static let keys = ["size", "marker"].flatMap { experiment in
    ["cce", "heatmap"].flatMap { arm in ["00", "01"].map { "\(experiment)-\(arm)-\($0)" } }
  }

  static let text = """
    name: tiny
    seed: 3
    images: {training: 16, validation: 8, test: 4}
    epochs: 3
    batch_size: 8
    trials_per_arm: 2
    min_validation_accuracy: 0
    learning_rate: {low: 5e-4, high: 1e-3}
    arms:
      - name: cce
        classification_loss: cross_entropy
      - name: heatmap
        classification_loss: mse
        mitigation: {type: paper, weight: 1}
    experiments:
      - name: size
        scenario: size
      - name: marker
        scenario: tag

    """

  /// The same trials with a light network, in less than half of the time. More epochs keep the trials long enough to
  /// interrupt them.
  static let light = text.replacing("epochs: 3", with: "epochs: 8") + lightModel

  /// The same trials in the least time, for tests that do not interrupt them.
  static let short = text.replacing("epochs: 3", with: "epochs: 1") + lightModel

  /// The field of a study file that selects the light network.
  static let lightModel = "model: {layers: [\(Network.lightLayers.joined(separator: ", "))]}\n"

  /// The first trial of each arm, for tests that need long trials, but few.
  static let firstRound = text.replacing("trials_per_arm: 2", with: "trials_per_arm: 1")
}

/// The output of an uninterrupted run of a study.
struct FinishedStudy {
  /// The tiny study.
  static let reference = Result { try of(TinyStudy.text) }

  /// The studies that this process has read, by their text.
  private static let known = Mutex<[String: FinishedStudy]>([:])

  private let text: String

  /// The contents of all files by path.
  let files: [String: Data]

  /// `results.csv` without columns that differ between runs.
  let results: [[String]]

  /// Runs a study, unless this process or one with the same `TEST_DIRECTORY` has done so.
  static func of(_ text: String) throws -> FinishedStudy {
    try known.withLock { known in
      let study = try known[text] ?? FinishedStudy(text)
      known[text] = study
      return study
    }
  }

  private init(_ text: String) throws {
    self.text = text
    let shared = ProcessInfo.processInfo.environment["TEST_DIRECTORY"].map { URL(filePath: $0) }
    let sandbox = try StudySandbox(tinyStudy: text)
    let output = (shared ?? sandbox.root).appending(path: "study-\(text.utf8.reduce(5381) { $0 &* 33 &+ Int($1) })")
    let lock = open(output.path + ".lock", O_CREAT | O_RDWR | O_CLOEXEC, 0o600)
    defer { close(lock) }
    try #require(flock(lock, LOCK_EX) == 0)
    if !FileManager.default.fileExists(atPath: output.path) {
      let run = try sandbox.startStudy()
      try #require(try run.waitForExit() == 0, "\(run.errors)")
      try FileManager.default.moveItem(at: sandbox.output, to: output)
    }
    let paths = try FileManager.default.subpathsOfDirectory(atPath: output.path)
    files = Dictionary(
      uniqueKeysWithValues: paths.compactMap { path in
        (try? Data(contentsOf: output.appending(path: path))).map { (path, $0) }
      })
    results = reproducible(try CSVTable(path: output.appending(path: "results.csv").path))
  }

  /// A sandbox with a copy of the output.
  func sandbox() throws -> StudySandbox {
    let sandbox = try StudySandbox(tinyStudy: text)
    for (path, bytes) in files {
      let url = sandbox.file(path)
      try FileManager.default.createDirectory(at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
      try bytes.write(to: url)
    }
    return sandbox
  }
}

/// A process of the program.
final class ProgramRun {
  private let process = Process()
  private let standardOutput: URL
  private let standardError: URL

  /// - Parameters:
  ///   - directory: the working directory, also used for temporary files.
  ///   - program: another program to run instead.
  ///   - environment: additional environment variables.
  init(
    _ arguments: [String], in directory: URL, program: URL? = nil, environment: [String: String] = [:]
  ) throws {
    standardOutput = directory.appending(path: ".\(UUID().uuidString).out")
    standardError = directory.appending(path: ".\(UUID().uuidString).err")
    process.executableURL = program ?? Self.program
    process.arguments = arguments
    process.currentDirectoryURL = directory
    process.environment = ProcessInfo.processInfo.environment.merging([
      "TMPDIR": directory.path, "HEATSWEEP_CACHE": directory.appending(path: "cache").path,
      "XDG_CONFIG_HOME": directory.appending(path: "configuration").path,
      "XDG_STATE_HOME": directory.appending(path: "state").path,
      "HF_HUB_CACHE": directory.appending(path: "hub-cache").path, "HF_HUB_OFFLINE": "0",
      "XDG_DATA_HOME": directory.appending(path: "user-data").path, "HF_ENDPOINT": "file:///missing",
      "HEATSWEEP_TEST_CHECKPOINTS": "1",
    ]) { $1 }.merging(Python.bytecodeEnvironment) { $1 }.merging(environment) { $1 }
    process.standardInput = FileHandle.nullDevice
    try process.run(output: standardOutput, errors: standardError)
  }

  deinit {
    if process.isRunning { signal(SIGKILL) }
  }

  /// The program in the build directory of the tests.
  static let program: URL = {
    let tests = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? ""
    return URL(filePath: tests).deletingLastPathComponent().appending(path: "heatsweep")
  }()

  var identifier: pid_t { process.processIdentifier }

  var isRunning: Bool { process.isRunning }

  var output: String { (try? String(contentsOf: standardOutput, encoding: .utf8)) ?? "" }

  var errors: String { (try? String(contentsOf: standardError, encoding: .utf8)) ?? "" }

  /// The errors without lines such as `Writing the report`, which appear only if a step happens to take seconds, and
  /// without the warning that DINOv2 is missing.
  var messages: String {
    errors.replacing(/(?m)^([A-Z][a-z]+ing |warning: the report has no concepts: cannot download).*\n/, with: "")
  }

  /// The lines of `messages`.
  var errorLines: [Substring] { messages.split(separator: "\n") }

  func signal(_ number: Int32) {
    kill(identifier, number)
  }

  /// Waits until the process exits.
  /// - Returns: the exit code, or the negative signal number.
  @discardableResult func waitForExit(
    timeout: Duration = testTimeout, sourceLocation: SourceLocation = #_sourceLocation
  ) throws -> Int32 {
    try eventually("the program exits; it wrote: \(errors)", sourceLocation, timeout: timeout) { !process.isRunning }
    return process.terminationReason == .exit ? process.terminationStatus : -process.terminationStatus
  }
}

/// Expects that the program fails with a single error line that contains all texts.
func expectSingleLineError(
  _ run: ProgramRun, _ texts: [String], code: Int32 = 1, sourceLocation: SourceLocation = #_sourceLocation
) throws {
  #expect(try run.waitForExit(sourceLocation: sourceLocation) == code, sourceLocation: sourceLocation)
  #expect(run.output == "", sourceLocation: sourceLocation)
  #expect(run.errorLines.count == 1, "\(run.errors)", sourceLocation: sourceLocation)
  #expect(run.messages.hasPrefix("Error: "), "\(run.errors)", sourceLocation: sourceLocation)
  for text in texts {
    #expect(run.errors.contains(text), "\(run.errors)", sourceLocation: sourceLocation)
  }
}
