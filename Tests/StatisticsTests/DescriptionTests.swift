import Statistics
import Testing

@Suite struct DescriptionTests {
  struct Case: Decodable {
    var name: String
    var sample: GoldenSample
    var mean: Double
    var median: Double
    var q1: Double
    var q3: Double
  }

  @Test func `results match NumPy and exact means`() throws {
    for golden in try GoldenFile<Case>.load("descriptions") {
      let sample = golden.sample.values
      #expect(isClose(try mean(sample), golden.mean, relative: 1e-15), "\(golden.name)")
      #expect(isClose(try median(sample), golden.median, relative: 1e-15), "\(golden.name)")
      #expect(isClose(try quartiles(sample).lower, golden.q1, relative: 1e-15), "\(golden.name)")
      #expect(isClose(try quartiles(sample).upper, golden.q3, relative: 1e-15), "\(golden.name)")
    }
  }

  @Test func `the quartiles of a single value are that value`() throws {
    #expect(try quartiles([3]) == (3, 3, 3))
  }

  @Test func `invalid samples throw`() {
    let empty = StatisticsError("sample", .tooFew(needed: 1, found: 0))
    let notANumber = StatisticsError("sample", .notANumber(position: 2))
    #expect(throws: empty) { try mean([]) }
    #expect(throws: empty) { try median([]) }
    #expect(throws: notANumber) { try mean([1, .nan]) }
    #expect(throws: notANumber) { try quartiles([1, .nan]) }
  }
}
