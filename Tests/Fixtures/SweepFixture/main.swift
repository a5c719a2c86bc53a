import Cluster
import Coordination
import Files
import Foundation
import Glibc
import Logging
import ZeroMQ

// A coordinator or worker that trains nothing, for tests that kill real processes.
//
//   sweep-fixture run STUDY DIR WORKERS [ENDPOINT]    STUDY: a file with a line `ID BEHAVIOR` per trial
//   sweep-fixture worker --connect ENDPOINT ...
//
// Environment: FIXTURE_BUILD, FIXTURE_WORKER_BUILD, FIXTURE_PAGE_LIMIT, FIXTURE_LEASE (seconds), FIXTURE_KEYS (a key
// directory), FIXTURE_WORKER_DIRECTORY (of local workers), FIXTURE_FAULT and FIXTURE_REACHED (`FaultInjection`),
// FIXTURE_OPEN_FILES (the limit of open files of the coordinator), FIXTURE_WORKER_EXIT (the exit code of workers that
// end at once), FIXTURE_STALL and FIXTURE_BACKUP_MARGIN (seconds).

let environment = ProcessInfo.processInfo.environment

let arguments = Array(CommandLine.arguments.dropFirst())

func timing() -> Timing {
  var timing = Timing()
  timing.heartbeatInterval = .milliseconds(200)
  timing.failureBackoff = Backoff(initialDelay: .milliseconds(50), maxDelay: .milliseconds(50))
  if let margin = environment["FIXTURE_BACKUP_MARGIN"].flatMap(Double.init) { timing.backupMargin = .seconds(margin) }
  if let lease = environment["FIXTURE_LEASE"].flatMap(Double.init) { timing.leaseDuration = .seconds(lease) }
  if let stall = environment["FIXTURE_STALL"].flatMap(Double.init) { timing.stallTimeout = .seconds(stall) }
  return timing
}

func runCoordinator() throws -> Int32 {
  if let files = environment["FIXTURE_OPEN_FILES"].flatMap(rlim_t.init) {
    var limit = rlimit(rlim_cur: files, rlim_max: files)
    setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
  }
  let text = try String(contentsOfFile: arguments[1], encoding: .utf8)
  let trials = text.split(separator: "\n").map { line in
    let words = line.split(separator: " ")
    return PlannedTrial(id: String(words[0]), payload: Data(words[1].utf8))
  }
  let sweep = try Sweep(name: "fixture", studyText: text, trials: trials)
  var options = CoordinatorOptions(
    localWorkers: Int(arguments[3]) ?? 1, workerCommand: [CommandLine.arguments[0], "worker"],
    build: environment["FIXTURE_BUILD"] ?? "fixture")
  options.endpoint = try arguments.count > 4 ? Endpoint(arguments[4]) : nil
  options.keyDirectory = environment["FIXTURE_KEYS"].map { KeyDirectory(URL(filePath: $0)) }
  options.workload = FixtureWorkload()
  options.timing = timing()
  options.maxStorePages = environment["FIXTURE_PAGE_LIMIT"].flatMap(Int.init)
  let coordinator = try Coordinator(
    sweep: sweep, directory: URL(filePath: arguments[2]), options: options, observers: [FixtureDisplay()])
  guard try coordinator.run() != nil else { return 130 }
  for trial in try StoredStudy(directory: URL(filePath: arguments[2])).trials {
    let payload = trial.result.map { String(decoding: $0, as: UTF8.self) } ?? "-"
    print(trial.id, trial.state.rawValue, trial.resultKind == .diverged, payload)
  }
  return 0
}

func runWorker() throws -> Int32 {
  if let code = environment["FIXTURE_WORKER_EXIT"].flatMap(Int32.init) { return code }
  var values: [String: String] = [:]
  for (name, value) in zip(arguments, arguments.dropFirst()) where name.hasPrefix("--") {
    values[name] = value
  }
  let build = environment["FIXTURE_WORKER_BUILD"] ?? environment["FIXTURE_BUILD"] ?? "fixture"
  let directory = values["--directory"] ?? environment["FIXTURE_WORKER_DIRECTORY"]
  var options = WorkerOptions(endpoint: values["--connect"] ?? "", build: build)
  options.keyFile = values["--key"].map { URL(filePath: $0) }
  options.name = values["--name"]
  options.identity = values["--identity"]
  options.directory = directory.map { URL(filePath: $0) }
  options.isSupervised = arguments.contains("--supervised")
  options.timing = timing()
  let worker = try Worker(
    options: options, runner: FixtureRunner(),
    log: Logger(label: "worker") { StreamLogHandler.standardError(label: $0) })
  switch try worker.run() {
  case .drained, .yielded: return 0
  case .rejected(let reason), .fault(let reason):
    FileHandle.standardError.write(Data("\(reason)\n".utf8))
    return 1
  case .coordinatorLost: return 1
  }
}

let isWorker = arguments.first == "worker"
FaultInjection.install(role: isWorker ? "worker" : "coordinator", environment: environment)
do {
  exit(try isWorker ? runWorker() : runCoordinator())
} catch {
  FileHandle.standardError.write(Data("sweep-fixture: \(error)\n".utf8))
  exit(1)
}
