import Cluster
import Coordination
import Foundation
import Launchers
import SQLite
import Testing
import ZeroMQ

/// What heatsweep makes of Slurm's answers, and what it passes to Slurm. `SlurmTests` has a real cluster.
@Suite struct SlurmQueueTests {
  private static let queue = BatchQueue(
    squeueOutput: """
      heatsweep-0-workers|9|PENDING||Resources
      heatsweep-0-workers|9|RUNNING|node2|None
      heatsweep-0-coordinator|8|RUNNING|node1|None
      a line of the site
      heatsweep-0-workers|9|RUNNING|node3|None

      """)

  @Test func `tasks in the same state are counted`() {
    #expect(
      Self.queue.lines == [
        "Slurm: coordinator, job 8: running on node1", "Slurm: workers, job 9: 2 running, 1 pending (Resources)",
      ])
  }

  @Test(arguments: [
    (StudyState.stopped, true, StudyState.queued), (.died, true, .queued), (.running, true, .running),
    (.complete, true, .complete), (.stopped, false, .failed), (.died, false, .died),
  ])
  func `state follows from the directory and the queue`(stored: StudyState, isInQueue: Bool, state: StudyState) {
    var status = StudyStatus(study: "s", generation: 1, trials: [], time: 0)
    status.state = stored
    status.update(from: isInQueue ? Self.queue : BatchQueue(squeueOutput: ""), failure: "it broke")
    #expect(status.state == state)
    #expect(status.error == (isInQueue ? nil : "it broke"))
  }

  @Test func `variables of another job are removed, and those of the site are kept`() {
    var environment = [
      "SLURM_CONF": "", "SBATCH_ACCOUNT": "", "PATH": "", "CUDA_VISIBLE_DEVICES": "", "SBATCH_WAIT": "",
    ]
    #expect(SlurmCommand.removedVariables(of: environment) == ["SBATCH_WAIT"])
    environment["SLURM_JOB_ID"] = "7"
    #expect(SlurmCommand.removedVariables(of: environment) == ["CUDA_VISIBLE_DEVICES", "SBATCH_WAIT", "SLURM_JOB_ID"])
  }

  @Test func `defaults for sbatch are kept, except GPUs for the coordinator`() {
    let environment = [
      "SBATCH_TIMELIMIT": "", "SBATCH_MEM_PER_NODE": "", "SBATCH_GRES": "gpu:1", "SBATCH_MEM_PER_GPU": "",
    ]
    #expect(SlurmCommand.removedVariables(of: environment).isEmpty)
    #expect(SlurmCommand.removedVariables(of: environment, allowsGPUs: false) == ["SBATCH_GRES", "SBATCH_MEM_PER_GPU"])
  }
}

/// The addresses under which workers look for a coordinator.
@Suite struct CoordinatorAddressTests {
  private static let loopback = NetworkInterface(name: "lo", address: "127.0.0.1")

  private func addresses(_ bound: String, given: [String] = [], _ interfaces: [NetworkInterface]) throws -> [String] {
    try Endpoint(bound).addresses(given: given.map(AdvertisedAddress.init), host: "node", interfaces: interfaces)
      .map { $0.description.replacing("tcp://", with: "") }
  }

  @Test func `given addresses come first, then the name and the interfaces`() throws {
    let interfaces = [
      Self.loopback, NetworkInterface(name: "eth0", address: "10.0.0.1"),
      NetworkInterface(name: "ib0", address: "10.1.0.1"),
    ]
    #expect(
      try addresses("tcp://0.0.0.0:5", given: ["ib0", "gate:6"], interfaces)
        == ["10.1.0.1:5", "gate:6", "node:5", "10.0.0.1:5"])
    #expect(try addresses("tcp://10.0.0.1:5", interfaces) == ["10.0.0.1:5"])
    #expect(try addresses("tcp://0.0.0.0:5", [Self.loopback]) == ["node:5", "127.0.0.1:5"])
  }

  @Test func `loopback interface of this machine is found`() throws {
    #expect(try addresses("tcp://10.0.0.1:5", given: ["lo"], NetworkInterface.all).first == "127.0.0.1:5")
  }

  @Test(arguments: ["", "tcp://node", "node:0", "node:65536", "a b"])
  func `invalid address is refused`(text: String) {
    #expect(throws: (any Error).self) { try AdvertisedAddress(text) }
  }

  @Test func `each round takes longer, and an address that answers is kept`() throws {
    let endpoints = try ["tcp://a:1", "tcp://b:1"].map { try Endpoint($0) }
    var rotation = EndpointRotation(endpoints, maxPatience: .seconds(15), at: .zero)
    var changes: [String] = []
    for second in 0...40 {
      if second == 20 { rotation.didAnswer(at: .seconds(second)) }
      if rotation.advance(at: .seconds(second)) { changes.append("\(second) \(rotation.current)") }
    }
    #expect(changes == ["3 tcp://b:1", "6 tcp://a:1", "12 tcp://b:1", "18 tcp://a:1", "35 tcp://b:1"])
  }
}

/// A store that a coordinator on another machine is writing.
@Suite struct StoreCopyTests {
  @Test func `readers see its changes without opening it`() throws {
    let folder = try PrivateDirectory()
    let directory = URL(filePath: folder.path)
    let sweep = try Sweep(name: "s", studyText: "", trials: [PlannedTrial(id: "t", payload: Data([1]))])
    _ = try StudyStore(directory: directory, sweep: sweep)
    let lock = try StudyStore.lock(directory)
    try Data("1\nanother-machine\n".utf8).write(to: directory.appending(path: "study.lock"))
    // This connection keeps out all others, and its change is only in the write-ahead log.
    let writer = try Database(path: directory.appending(path: StudyStore.fileName).path)
    try writer.execute("PRAGMA locking_mode = EXCLUSIVE")
    try writer.execute("INSERT INTO incident VALUES (0, '\(Incident.workerLost.rawValue)', 0, 1, 'w', NULL)")

    #expect(try StudyStatus(directory: directory) { _ in nil }.incidents.workersLost == 1)
    #expect(try StudyReader(directory: directory).changedTrials().map(\.id) == ["t"])
    withExtendedLifetime((folder, lock, writer)) {}
  }
}
