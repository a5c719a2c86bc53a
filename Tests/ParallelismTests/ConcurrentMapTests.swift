import Parallelism
import Synchronization
import Testing

struct ConcurrentMapTests {
  @Test(arguments: [0, 1, 2, 1000], [1, 2, 16])
  func `each element is computed once, and the order is kept`(count: Int, threads: Int) {
    let calls = Atomic(0)
    let texts = concurrentMap(count, threads: threads) { index in
      calls.add(1, ordering: .relaxed)
      return "element \(index)"
    }
    let callCount = calls.load(ordering: .relaxed)
    #expect(texts == (0..<count).map { "element \($0)" })
    #expect(callCount == count)
  }
}
