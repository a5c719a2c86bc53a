import Foundation
import PyTorch
import StudyRuns
import Testing

/// Workers that share GPUs.
@Suite final class GPUSlotsTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "slots-test-\(UUID().uuidString)")
  private lazy var slots = GPUSlots(directory: directory)

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func gpu(_ id: String, free: Int = 20) -> TorchInstallation.GPU {
    TorchInstallation.GPU(
      type: .cuda, index: 0, id: id, name: id, totalMemory: 24_000_000_000, freeMemory: free * 1_000_000_000)
  }

  @Test func `workers are spread over GPUs, first on those with the most free memory`() throws {
    let gpus = [gpu("a", free: 4), gpu("b"), gpu("c", free: 10)]
    let taken = try (0..<4).map { _ in try #require(try slots.acquire(gpus)) }
    #expect(taken.map(\.gpu.id) == ["b", "c", "a", "b"])
  }

  @Test func `link in place of the directory of the slots is rejected`() throws {
    try FileManager.default.createSymbolicLink(at: directory, withDestinationURL: .temporaryDirectory)
    #expect(throws: (any Error).self) { try self.slots.acquire([self.gpu("a")]) }
  }

  @Test func `slot is free when its worker has ended`() throws {
    var slot = try slots.acquire([gpu("a"), gpu("b", free: 2)])
    #expect(slot?.gpu.id == "a")
    slot = nil
    slot = try slots.acquire([gpu("a"), gpu("b", free: 2)])
    #expect(slot?.gpu.id == "a")
  }

  @Test func `GPU gets fewer workers after its memory was exhausted, until it has none`() throws {
    var workers = try (0..<3).map { _ in try #require(try slots.acquire([gpu("a")])) }
    #expect(try slots.lowerWorkerLimit(for: workers[1]))
    workers.remove(at: 1)
    #expect(try slots.acquire([gpu("a")]) == nil)
    #expect(try slots.acquire([gpu("a"), gpu("b", free: 2)])?.gpu.id == "b")
    workers = []
    workers = try (0..<3).map { _ in try #require(try slots.acquire([gpu("a")])) }
    #expect(workers.count == 3)
  }

  @Test func `only one of two workers exits if both had not enough memory`() async throws {
    var workers = try (0..<2).map { _ in try #require(try slots.acquire([gpu("a")])) }
    #expect(try slots.lowerWorkerLimit(for: workers[0]))
    let shared = slots
    let remaining = workers.removeLast()
    async let mustExit = shared.lowerWorkerLimit(for: remaining)
    usleep(50_000)
    // The first one exits.
    workers = []
    #expect(try await !mustExit)
  }

  @Test func `worker exits after a timeout if the one that had to exit is stuck`() throws {
    let slots = GPUSlots(directory: directory, exitTimeout: .milliseconds(50))
    let workers = try (0..<2).map { _ in try #require(try slots.acquire([gpu("a")])) }
    defer { withExtendedLifetime(workers) {} }
    #expect(try slots.lowerWorkerLimit(for: workers[0]))
    #expect(try slots.lowerWorkerLimit(for: workers[1]))
  }

  @Test func `memory that one worker alone exhausts is not a matter of sharing`() throws {
    let slot = try #require(try slots.acquire([gpu("a")]))
    #expect(try !slots.lowerWorkerLimit(for: slot))
  }
}
