import Cluster
import Foundation
import Processes
import Testing

struct MachineSharesTests {
  private var shares = MachineShares()
  private var now = Duration.zero
  private var cores = 8
  private var gpus = 0

  private mutating func ask(
    _ study: String, running: Int, ready: Int, threads: Int = 1, isPending: Bool = true, isRequired: Bool = true,
    maxWorkers: Int = .max, workersPerGPU: Int = 1
  ) -> MachineShares.Grant {
    now += .seconds(1)
    let reservation = ResourceReservation(
      cores: cores, threads: threads, gpus: gpus, workersPerGPU: workersPerGPU, isRequired: isRequired)
    let demand = MachineShares.Demand(
      runningCount: running, readyCount: ready, hasPendingTrials: isPending, maxWorkers: maxWorkers)
    return shares.update(demand, of: study, for: reservation.naming(study), at: now)
  }

  @Test(arguments: [true, false]) mutating func `second study gets the next free core`(isRequired: Bool) {
    #expect(ask("a", running: 0, ready: 8, isRequired: isRequired).startCount == 8)
    let waiting = ask("b", running: 0, ready: 8)
    #expect(waiting.startCount == 0 && waiting.competition == "the study in a is using its cores")
    #expect(ask("a", running: 8, ready: 0, isRequired: isRequired).mustYield)
    #expect(ask("a", running: 7, ready: 1, isRequired: isRequired).startCount == 0)
    #expect(ask("b", running: 0, ready: 8).startCount == 1)
  }

  @Test mutating func `studies end up with equal parts, and then leave each other alone`() {
    _ = ask("a", running: 0, ready: 8)
    _ = ask("b", running: 0, ready: 8)
    // All trials of the first study end at once.
    var counts = ["a": 0, "b": 0]
    for study in Array(repeating: ["a", "b"], count: 6).joined() {
      let running = counts[study, default: 0]
      counts[study] = running + ask(study, running: running, ready: 8 - running).startCount
    }
    #expect(counts == ["a": 4, "b": 4])
    #expect(!ask("a", running: 4, ready: 4).mustYield && !ask("b", running: 4, ready: 4).mustYield)
    // A study without pending trials keeps no idle workers from the other one.
    #expect(ask("b", running: 4, ready: 4, isPending: false).mustYield)
    #expect(ask("b", running: 2, ready: 6, isPending: false).startCount == 0)
    #expect(ask("a", running: 4, ready: 4).startCount == 2)
  }

  @Test mutating func `studies take turns on a single core`() {
    cores = 1
    #expect(ask("a", running: 0, ready: 2).startCount == 1)
    _ = ask("b", running: 0, ready: 2)
    _ = ask("c", running: 0, ready: 2)
    for (holder, next, last) in [("a", "b", "c"), ("b", "c", "a"), ("c", "a", "b")] {
      #expect(ask(holder, running: 1, ready: 1).mustYield)
      #expect(ask(holder, running: 0, ready: 2).startCount + ask(last, running: 0, ready: 2).startCount == 0)
      #expect(ask(next, running: 0, ready: 2).startCount == 1)
    }
  }

  @Test mutating func `free cores are saved up for a worker with many threads`() {
    _ = ask("a", running: 0, ready: 8)
    _ = ask("b", running: 0, ready: 2, threads: 4)
    #expect(ask("a", running: 5, ready: 3).startCount == 0)
    #expect(ask("a", running: 4, ready: 4).startCount == 0)
    #expect(ask("b", running: 0, ready: 2, threads: 4).startCount == 1)
  }

  @Test mutating func `study that may use fewer cores gets the one that another yields`() {
    _ = ask("a", running: 0, ready: 8)
    cores = 2
    #expect(ask("b", running: 0, ready: 2).startCount == 0)
    cores = 8
    #expect(ask("a", running: 8, ready: 0).mustYield)
    #expect(ask("a", running: 7, ready: 1).startCount == 0)
    cores = 2
    #expect(ask("b", running: 0, ready: 2).startCount == 1)
  }

  @Test mutating func `workers that share a GPU yield it to one that needs all of it`() {
    gpus = 1
    #expect(ask("a", running: 0, ready: 4, workersPerGPU: 4).startCount == 4)
    for running in (1...4).reversed() {
      #expect(ask("b", running: 0, ready: 1).startCount == 0)
      #expect(ask("a", running: running, ready: 4 - running, workersPerGPU: 4).mustYield)
    }
    #expect(ask("a", running: 0, ready: 4, workersPerGPU: 4).startCount == 0)
    #expect(ask("b", running: 0, ready: 1).startCount == 1)
  }

  @Test(arguments: [1, 64]) func `parts of GPUs add up to the chosen number of workers`(gpus: Int) {
    let counts = (1...32).map {
      ResourceReservation(cores: 1, threads: 1, gpus: gpus, workersPerGPU: $0, isRequired: true).workerCount
    }
    #expect(counts == (1...32).map { gpus * $0 })
  }

  @Test func `lock of a suspended process holds a study back no longer than a claim`() throws {
    let folder = URL.temporaryDirectory.appending(path: UUID().uuidString)
    defer { try? FileManager.default.removeItem(at: folder) }
    let reservation = ResourceReservation(cores: 2, threads: 1, isRequired: true)
    var file = MachineSharesFile(id: "a", reservation: reservation, in: folder)
    file.release()
    let path = try #require(FileManager.default.subpaths(atPath: folder.path)?.first { $0.hasSuffix(".lock") })
    let lock = try #require(try FileLock.acquire(folder.appending(path: path).path))
    let demand = MachineShares.Demand(runningCount: 0, readyCount: 2, hasPendingTrials: true)
    let counts = withExtendedLifetime(lock) { [0, 15, 16].map { file.update(demand, at: .seconds($0))?.startCount } }
    #expect(counts == [nil, nil, 2])
  }

  @Test mutating func `chosen number of workers starts at once`() {
    _ = ask("a", running: 0, ready: 8)
    let grant = ask("b", running: 0, ready: 3, isRequired: false)
    #expect(grant.startCount == 3 && grant.competition != nil)
  }

  @Test mutating func `study that only waits is not said to use the machine`() {
    _ = ask("a", running: 0, ready: 9, isRequired: false)
    #expect(ask("b", running: 0, ready: 8).competition != nil)
    #expect(ask("a", running: 9, ready: 0, isRequired: false).competition == nil)
  }

  @Test mutating func `load of other users limits all studies together`() {
    #expect(ask("a", running: 0, ready: 8, maxWorkers: 6).startCount == 6)
    _ = ask("b", running: 2, ready: 0)
    #expect(ask("a", running: 6, ready: 2, maxWorkers: 4).excessCount == 3)
    #expect(ask("a", running: 3, ready: 5, maxWorkers: 4).startCount == 0)
  }

  @Test mutating func `study that yields to other users does not hold back one that does not`() {
    _ = ask("a", running: 0, ready: 8, maxWorkers: 2)
    #expect(ask("b", running: 0, ready: 2).startCount == 2)
    _ = ask("a", running: 0, ready: 8, maxWorkers: 2)
    #expect(ask("b", running: 2, ready: 6).startCount == 6)
  }

  @Test mutating func `claim of a killed study lapses`() {
    _ = ask("a", running: 0, ready: 8)
    #expect(ask("b", running: 0, ready: 8).startCount == 0)
    now += .seconds(15)
    #expect(ask("b", running: 0, ready: 8).startCount == 8)
  }
}
