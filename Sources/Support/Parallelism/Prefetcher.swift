import Dispatch

/// Loads the next batches on other threads while the caller uses the current one, like the workers of PyTorch's
/// `DataLoader`.
package struct Prefetcher: Sendable {
  /// The number of threads, each of which loads one batch ahead. With 0, the caller loads each batch when it is due.
  package let threads: Int

  /// Whether the current thread loads a batch ahead.
  @TaskLocal package static var isLoadingAhead = false

  package init(threads: Int) {
    self.threads = threads
  }

  /// Calls `body` with each request and its batch, in their order and on the caller's thread.
  /// - Parameter load: returns the batch of a request. Several calls may run at once, but none after this function has
  ///   returned.
  /// - Throws: the first error of `load` or `body` in the order of the requests.
  package func forEach<Request, Batch>(
    _ requests: [Request], load: @escaping (Request) throws -> Batch, body: (Request, Batch) throws -> Void
  ) throws {
    guard threads > 0, requests.count > 1 else {
      for request in requests {
        try body(request, load(request))
      }
      return
    }
    var jobs = requests.prefix(threads).map { request in Job { try load(request) } }
    defer {
      for job in jobs {
        _ = try? job.wait()
      }
    }
    for (index, request) in requests.enumerated() {
      let batch = try jobs.removeFirst().wait()
      if index + threads < requests.count { jobs.append(Job { try load(requests[index + threads]) }) }
      try body(request, batch)
    }
  }
}

/// A value that is being computed on another thread. The class is `@unchecked Sendable`, since only its queue reads and
/// writes the result.
private final class Job<Value>: @unchecked Sendable {
  private let queue = DispatchQueue(label: "prefetch")
  private let compute: () throws -> Value
  private lazy var result = Result(catching: compute)

  init(_ compute: @escaping () throws -> Value) {
    self.compute = compute
    queue.async { Prefetcher.$isLoadingAhead.withValue(true) { _ = self.result } }
  }

  func wait() throws -> Value {
    try queue.sync { try result.get() }
  }
}
