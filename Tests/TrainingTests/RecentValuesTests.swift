import Randomness
import Testing
import Training

@Suite struct RecentValuesTests {
  @Test(arguments: 0..<UInt64(20))
  func `values of the last two trials are kept, and at most twice as many as one has used`(seed: UInt64) {
    var random = RandomGenerator(seed: seed)
    var cache = RecentValues<Int>(trialCount: 2)
    var previous: [Int] = []
    var maxCount = 0
    for _ in 0..<30 {
      cache.beginTrial()
      let used = (0..<random.uniform(below: 6)).map { _ in random.uniform(below: 40) }
      for value in used {
        cache.use(value, forKey: "\(value)")
      }
      maxCount = max(maxCount, Set(used).count)
      #expect((previous + used).allSatisfy { cache["\($0)"] == $0 })
      #expect(cache.values.count <= 2 * maxCount)
      previous = used
    }
  }
}
