import Dispatch
import Synchronization

/// Returns the results of `transform` for `0..<count`, in this order, computed on at most `threads` threads.
///
/// Each thread takes the next index as soon as it is free, so that elements may take very different times.
package func concurrentMap<Element>(_ count: Int, threads: Int, _ transform: @Sendable (Int) -> Element) -> [Element] {
  guard min(count, threads) > 1 else { return (0..<count).map(transform) }
  return [Element](unsafeUninitializedCapacity: count) { elements, initializedCount in
    // The buffer is safe to share: the counter hands out each index once, and all threads finish before the array is
    // used.
    nonisolated(unsafe) let elements = elements
    let nextIndex = Atomic(0)
    DispatchQueue.concurrentPerform(iterations: min(count, threads)) { _ in
      while true {
        let index = nextIndex.add(1, ordering: .relaxed).oldValue
        guard index < count else { return }
        elements.initializeElement(at: index, to: transform(index))
      }
    }
    initializedCount = count
  }
}
