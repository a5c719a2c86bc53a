import Dispatch
import Parallelism
import Synchronization
import Testing

@Suite struct PrefetcherTests {
  private struct Failure: Error, Equatable {
    let request: Int
  }

  @Test(arguments: [0, 1, 3, 50]) func `batches arrive in order, and few are loaded ahead`(threads: Int) throws {
    let latest = Mutex(0)
    var batches: [Int] = []
    try Prefetcher(threads: threads).forEach(Array(0..<30)) { request in
      latest.withLock { $0 = max($0, request) }
      return 2 * request
    } body: { request, batch in
      #expect(latest.withLock { $0 } <= request + threads)
      batches.append(batch)
    }
    #expect(batches == (0..<30).map { 2 * $0 })
  }

  @Test func `next batch is loaded while the current one is used`() throws {
    let isLoaded = DispatchSemaphore(value: 0)
    try Prefetcher(threads: 1).forEach([0, 1]) { request in
      if request == 1 { isLoaded.signal() }
    } body: { request, _ in
      if request == 0 { #expect(isLoaded.wait(timeout: .now() + 120) == .success) }
    }
  }

  @Test func `first error is thrown after the batches before it, and when no load is running`() {
    let loaded = Mutex<Set<Int>>([])
    var used: [Int] = []
    #expect(throws: Failure(request: 2)) {
      try Prefetcher(threads: 3).forEach(Array(0..<9)) { request in
        loaded.withLock { _ = $0.insert(request) }
        if request >= 2 { throw Failure(request: request) }
      } body: { request, _ in
        used.append(request)
      }
    }
    #expect(used == [0, 1])
    #expect(loaded.withLock { $0 } == Set(0...4))
  }
}
