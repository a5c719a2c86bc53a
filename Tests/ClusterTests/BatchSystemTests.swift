import Foundation
import TestKit
import Testing
import ZeroMQ

/// Workers that look up the endpoint in the study's directory, and signals of batch systems.
@Suite(.serialized) struct BatchSystemTests {
  private func endpointFile(_ sweep: FixtureSweep) -> URL {
    sweep.directory.appending(path: "endpoint")
  }

  @Test func `worker follows its coordinator to another endpoint`() throws {
    let sweep = try FixtureSweep(["waits", "plain"])
    let first = try sweep.start(workers: 0, endpoint: "\(sweep.endpoint)-1")
    let worker = try sweep.startWorker(sweep.directory.path)
    _ = try sweep.waitingProcess("t0")
    first.signal(SIGKILL)
    #expect(try first.exitCode() == -SIGKILL)
    let second = try sweep.start(workers: 0, endpoint: "\(sweep.endpoint)-2")
    try eventually("the worker has reconnected") { second.errors.contains("resumed on its previous worker") }
    try sweep.release()
    #expect(try second.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    #expect(try sweep.trainings("t0") == ["attempt 1 from step 0"])
  }

  @Test func `worker waits for a coordinator, and exits if the study is complete`() throws {
    let sweep = try FixtureSweep(["plain"])
    let worker = try sweep.startWorker(sweep.directory.path)
    try eventually("the worker has started") { worker.errors.contains("started") }
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    #expect(try coordinator.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    #expect(try String(contentsOf: endpointFile(sweep), encoding: .utf8) == "complete\n")
    let lateWorker = try sweep.startWorker(sweep.directory.path)
    #expect(try lateWorker.exitCode() == 0)
    #expect(!lateWorker.errors.contains("connecting"))
  }

  @Test(arguments: ["tcp://node:99999", "", "\u{0}\u{0}", "ipc://"])
  func `invalid endpoint file gives a single-line error`(text: String) throws {
    let sweep = try FixtureSweep(["plain"])
    try Data(text.utf8).write(to: endpointFile(sweep))
    let worker = try sweep.startWorker(sweep.directory.path)
    #expect(try worker.exitCode() == 1)
    #expect(worker.errors.contains("\(endpointFile(sweep).path): endpoint '"))
  }

  @Test func `address without a transport gives a single-line error`() throws {
    let sweep = try FixtureSweep(["plain"])
    let worker = try sweep.startWorker("lab1:5555")
    #expect(try worker.exitCode() == 1)
    #expect(
      worker.errors == "sweep-fixture: 'lab1:5555': expected tcp://HOST:PORT, ipc://PATH or the directory of a study\n")
  }

  @Test func `network endpoint in the endpoint file requires a key`() throws {
    let network = try FixtureNetwork(["plain"])
    let sweep = network.sweep
    try Data("\(network.endpoint)\n".utf8).write(to: endpointFile(sweep))
    let workerWithoutKey = try sweep.startWorker(sweep.directory.path)
    #expect(try workerWithoutKey.exitCode() == 1)
    #expect(workerWithoutKey.errors.contains("\(sweep.directory.path): network endpoints require a key; "))

    let key = try network.makeKey("outside")
    let worker = try sweep.startWorker(sweep.directory.path, key: key)
    #expect(try network.start().exitCode() == 0)
    #expect(try worker.exitCode() == 0)

    try Data("\(sweep.endpoint)\n".utf8).write(to: endpointFile(sweep))
    let workerWithKey = try sweep.startWorker(sweep.directory.path, key: key)
    #expect(try workerWithKey.exitCode() == 1)
    #expect(workerWithKey.errors.contains("\(sweep.endpoint): local endpoints need no key; remove --key"))
  }

  /// The endpoint file may be outdated, and its port in use by another server.
  @Test func `worker keeps waiting if another server uses the outdated endpoint`() throws {
    let other = try FixtureNetwork(["waits"])
    let otherCoordinator = try other.start()
    try eventually("the other coordinator is running") {
      FileManager.default.fileExists(atPath: endpointFile(other.sweep).path)
    }
    let network = try FixtureNetwork(["plain"])
    try Data("\(other.endpoint)\n".utf8).write(to: endpointFile(network.sweep))
    let worker = try network.sweep.startWorker(network.sweep.directory.path, key: network.makeKey("outside"))
    try eventually("the worker detects the other coordinator: \(worker.errors)") {
      worker.errors.contains("is not the coordinator that issued the key")
    }
    let coordinator = try network.start()
    #expect(try coordinator.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    otherCoordinator.signal(SIGINT)
    #expect(try otherCoordinator.exitCode() == 130)
  }

  @Test func `worker tries the next address if a name cannot be resolved`() throws {
    let network = try FixtureNetwork(["plain"])
    let key = try network.makeKey("outside")
    // The coordinator would overwrite the file in its own directory.
    let directory = network.sweep.root.appending(path: "addresses")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    try Data("tcp://nowhere.invalid:5000\n\(network.endpoint)\n".utf8).write(to: directory.appending(path: "endpoint"))
    let coordinator = try network.start()
    let worker = try network.sweep.startWorker(directory.path, key: key)
    #expect(try coordinator.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    #expect(worker.errors.contains("no answer from tcp://nowhere.invalid:5000; trying \(network.endpoint)"))
  }

  @Test(arguments: [
    ("tcp://0.0.0.0:5000", "tcp://node:5000"), ("tcp://[::]:5000", "tcp://node:5000"),
    ("tcp://10.0.0.1:5000", "tcp://10.0.0.1:5000"), ("ipc:///tmp/socket", "ipc:///tmp/socket"),
  ])
  func `wildcard address is advertised as the host name`(bound: String, advertised: String) throws {
    #expect(try Endpoint(bound).advertised(host: "node").description == advertised)
  }

  @Test func `external workers keep running after SIGTERM to the coordinator`() throws {
    let sweep = try FixtureSweep(["waits"])
    let first = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    let worker = try sweep.startWorker(sweep.directory.path)
    _ = try sweep.waitingProcess("t0")
    first.signal(SIGTERM)
    #expect(try first.exitCode() == 130)
    let second = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    try eventually("the worker has reconnected") { second.errors.contains("resumed on its previous worker") }
    try sweep.release()
    #expect(try second.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    #expect(try sweep.trainings("t0") == ["attempt 1 from step 0"])
  }

  @Test func `local workers exit after SIGTERM to the coordinator`() throws {
    let sweep = try FixtureSweep(["waits"])
    let first = try sweep.start(workers: 1, endpoint: sweep.endpoint)
    let worker = try sweep.waitingProcess("t0")
    first.signal(SIGTERM)
    #expect(try first.exitCode() == 130)
    #expect(hasExited(worker))
    let log = try String(contentsOf: sweep.directory.appending(path: "logs/worker-1.log"), encoding: .utf8)
    #expect(log.contains("stopped trial 0"))
  }

  @Test func `second SIGTERM does not interrupt a drain`() throws {
    let sweep = try FixtureSweep(["ignores-cancellation"])
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    let worker = try sweep.startWorker(sweep.endpoint)
    _ = try sweep.waitingProcess("t0")
    for count in 1...2 {
      worker.signal(SIGTERM)
      try eventually("the worker has handled signal \(count)") {
        worker.errors.components(separatedBy: "stopping after signal").count > count
      }
    }
    try sweep.release()
    #expect(try worker.exitCode() == 0)
    #expect(worker.errors.contains("stopped trial 0"))
    coordinator.signal(SIGINT)
    #expect(try coordinator.exitCode() == 130)
  }
}

/// Normal shutdown by a signal: checkpoints are saved, trials are requeued, and the exit code is 0.
@Suite struct DrainTests {
  /// Ctrl-C stops all workers. SIGTERM, as sent by batch systems, stops the coordinator and its local workers; others
  /// wait for the next coordinator.
  @Test(arguments: [SIGINT, SIGTERM]) func `drained coordinator resumes without repeated training`(signal: Int32) throws
  {
    let trials = ["plain", "waits", "waits"]
    let sweep = try FixtureSweep(trials)
    let first = try sweep.start(workers: 1, endpoint: sweep.endpoint)
    let externalWorker = try sweep.startWorker(sweep.endpoint)
    try eventually("both workers are training") {
      ["t1", "t2"].allSatisfy { sweep.exists("output/reached-\($0)") }
    }
    first.signal(signal)
    #expect(try first.exitCode() == 130)
    if signal == SIGINT {
      #expect(try externalWorker.exitCode() == 0)
      #expect(try sweep.stored().trials.map(\.state) == [.done, .pending, .pending])
    }
    try sweep.release()
    let second = try sweep.start(workers: 1, endpoint: sweep.endpoint)
    #expect(try second.exitCode() == 0, "\(second.errors)")
    #expect(try externalWorker.exitCode() == 0)
    #expect(second.output == (try FixtureSweep.expectedOutput(trials)))
    let trainings = try ["t1", "t2"].map { try sweep.trainings($0) }
    let resumed = ["attempt 1 from step 0", "attempt 2 from step 5"]
    if signal == SIGINT {
      #expect(trainings == [resumed, resumed])
    } else {
      #expect(trainings.contains(resumed) && trainings.contains(["attempt 1 from step 0"]))
    }
  }

  @Test func `drained workers requeue their trial without a failure`() throws {
    let trials = ["waits", "plain"]
    let sweep = try FixtureSweep(trials)
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    for attempt in 1...3 {
      let worker = try sweep.startWorker(sweep.endpoint)
      try eventually("the trial is waiting") { sweep.exists("output/reached-t0") }
      try FileManager.default.removeItem(at: sweep.directory.appending(path: "reached-t0"))
      worker.signal(SIGTERM)
      #expect(try worker.exitCode() == 0)
      #expect(try sweep.trainings("t0").count == attempt)
    }
    try sweep.release()
    let last = try sweep.startWorker(sweep.endpoint)
    #expect(try coordinator.exitCode() == 0)
    #expect(try last.exitCode() == 0)
    #expect(coordinator.output == (try FixtureSweep.expectedOutput(trials)))
    let storedTrials = try sweep.stored().trials
    #expect(storedTrials.map(\.attempts) == [4, 1])
    #expect(storedTrials.allSatisfy { $0.failureReason == nil })
  }
}
