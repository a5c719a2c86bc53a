import CProcessor
import Dispatch
import Parallelism
import Synchronization

/// The number of threads per kernel. Results do not depend on it: the order of every summation is fixed.
package enum Threads {
  private static let limit = Atomic<Int>(1)

  /// The number of threads that a kernel may use. It is 1 by default, since a sweep keeps the cores busy with workers
  /// of one thread each.
  package static var count: Int { share ?? limit.load(ordering: .relaxed) }

  /// The number of threads that each call of `transform` may use during `map`; `nil` outside of `map`.
  @TaskLocal private static var share: Int?

  package static func setCount(_ count: Int) {
    precondition(count >= 1, "a kernel needs at least one thread")
    limit.store(count, ordering: .relaxed)
  }

  /// Returns the results of `transform` for `0..<count`, computed on the threads of the kernels.
  package static func map<Result>(_ count: Int, threads: Int = Threads.count, _ transform: (Int) -> Result) -> [Result]
  {
    withoutActuallyEscaping(transform) { transform in
      // The closure is safe to share, since it only reads what it captures, and all calls finish before this function
      // returns.
      nonisolated(unsafe) let transform = transform
      return concurrentMap(count, threads: threads) { index in
        $share.withValue(max(threads / count, 1)) { transform(index) }
      }
    }
  }

  /// Divides `0..<count` into at most `Threads.count` contiguous ranges, and calls `body` with them in parallel.
  /// - Parameters:
  ///   - grainSize: the fewest indices per thread; with fewer, starting another thread costs more time than it saves.
  ///   - flushesSubnormals: whether `body` treats subnormal numbers (below 1.2e-38 in magnitude) as zero. They are
  ///     frequent in the gradients of attention and of saturated outputs, and x86 is slow with them: a vision
  ///     transformer would take a fifth longer.
  @inline(__always) static func parallelFor(
    _ count: Int, grainSize: Int = 1, flushesSubnormals: Bool = false, _ body: (Range<Int>) -> Void
  ) {
    func run(_ range: Range<Int>) {
      guard flushesSubnormals else { return body(range) }
      let mode = heatsweep_flush_subnormals()
      body(range)
      heatsweep_set_float_mode(mode)
    }

    let parts = max(1, min(Self.count, count / grainSize))
    guard parts > 1 else { return run(0..<count) }
    withoutActuallyEscaping(run) { run in
      // The closure is safe to share, since the ranges are disjoint, and all calls finish before this function returns.
      nonisolated(unsafe) let run = run
      DispatchQueue.concurrentPerform(iterations: parts) { part in
        run(count * part / parts..<count * (part + 1) / parts)
      }
    }
  }
}
