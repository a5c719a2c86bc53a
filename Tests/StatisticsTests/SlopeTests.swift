import Foundation
import Randomness
import Statistics
import Testing

@Suite struct SlopeTests {
  /// From `scipy.stats.ttest_rel`.
  @Test func `pairs give the paired t test`() throws {
    let before = [0.3, 1.2, -0.5, 2.0, 0.9, 1.1, -1.4, 0.2]
    let after = zip(before, [0.9, 0.1, 1.4, -0.3, 0.8, 1.9, 0.2, 0.5]).map(+)
    let pairs = Array(0..<8) + Array(0..<8)
    let slope = try #require(
      Slope(x: (0..<16).map { Double($0 / 8) }, y: before + after, strata: pairs, clusters: pairs))
    #expect(
      abs(slope.value - 0.6875) < 1e-12 && abs(slope.t - 2.700_773_674) < 1e-8 && abs(slope.p - 0.030_604_747) < 1e-8)
  }

  /// From `numpy.linalg.lstsq`, with a term per stratum.
  @Test func `offsets of the strata have no effect, and no error is below that of independent observations`() throws {
    let x = (0..<60).map { Double($0 * 7 % 11) / 10 }
    let y = (0..<60).map { (index: Int) -> Double in sin(Double(index)) + 0.8 * x[index] + Double(index % 3 * 5) }
    let slope = try #require(Slope(x: x, y: y, strata: (0..<60).map { $0 % 3 }, clusters: Array(0..<60)))
    #expect(abs(slope.value - 0.936_295_517) < 1e-8 && (0.9...1.000_001).contains(slope.t / 3.161_364_343))
  }

  @Test func `copies of an image add no certainty, and two patients with a value allow no test`() throws {
    func slope(copies: Int, markedCount: Int) -> Slope? {
      let patients = (0..<40 * copies).map { $0 / copies }
      let x = patients.map { $0 < markedCount ? 1.0 : 0 }
      let y = zip(patients, x).map { (patient: Int, x: Double) -> Double in x + sin(Double(patient * patient)) }
      return Slope(x: x, y: y, strata: patients.map { _ in 0 }, clusters: patients)
    }
    #expect(
      try abs(#require(slope(copies: 20, markedCount: 15)).t / #require(slope(copies: 1, markedCount: 15)).t - 1) < 0.1)
    #expect(slope(copies: 20, markedCount: 2) == nil && slope(copies: 1, markedCount: 0) == nil)
  }

  @Test func `few equal changes are not certain, and many are`() {
    let p = [4, 30].map { count in
      let (x, pairs) = ((0..<2 * count).map { Double($0 % 2) }, (0..<2 * count).map { $0 / 2 })
      return Slope(x: x, y: x, strata: pairs, clusters: pairs)?.p ?? 1
    }
    #expect(p[0] > 0.02 && p[1] < 1e-9)
  }

  @Test func `first third of a sample bounds the slope of the whole in 95 % of the cases`() throws {
    var random = RandomGenerator(seed: 1)
    let exceeded = try (0..<4000).count { _ in
      let changes = (0..<30).map { _ in (0..<12).reduce(-6) { sum, _ in sum + random.uniform() } }
      let pairs = Array(0..<10) + Array(0..<10)
      let y = [Double](repeating: 0, count: 10) + changes.prefix(10)
      let first = try #require(Slope(x: (0..<20).map { Double($0 / 10) }, y: y, strata: pairs, clusters: pairs))
      return changes.reduce(0, +) / 30 > first.predictedUpperBound
    }
    #expect((160...240).contains(exceeded))
  }

  @Test func `slope is no more significant than the one that confirms it`() {
    let (steady, noisy) = (Slope(2, halfWidth: 0.2), Slope(3, halfWidth: 6))
    let both = steady.confirmed(by: noisy)
    #expect(both.value == 2 && abs(both.p - noisy.p) < 1e-12 && steady.confirmed(by: steady).p == steady.p)
  }

  /// The ends are the roots of (2 - 10 r)² = 1² + (3 r)², from `scipy.optimize.brentq`.
  @Test func `ratio has Fieller's interval, and none if the divisor may be 0`() throws {
    let interval = try #require(Slope(4, halfWidth: 2).times(0.5, over: Slope(10, halfWidth: 3))?.interval)
    #expect(abs(interval.lower - 0.095_940_355) < 1e-8 && abs(interval.upper - 0.343_620_084) < 1e-8)
    #expect([2, -10].allSatisfy { Slope(4, halfWidth: 2).times(1, over: Slope($0, halfWidth: 3)) == nil })
  }

  /// The cue adds 1 to the logit of the third class, in 4 of its 5 images and in 1 of 5 others. The class adds 3.
  @Test func `fraction of three classes is the known one, whatever the offsets of the folds`() throws {
    let classes = (0..<150).map { $0 % 3 }
    let values = classes.indices.map { ($0 / 3 % 5 == 0) == (classes[$0] == 2) ? 0.0 : 1 }
    let folds = [0, 7, -4].map { (offset: Float) in
      let logits = classes.indices.flatMap { row in
        (0..<3).map { (own: Int) -> Float in
          (own == classes[row] ? 3 : 0) + (own == 2 ? Float(values[row]) + offset : 0)
        }
      }
      return [Outcomes(classCount: 3, trueClasses: classes, predictedClasses: classes, logits: logits)]
    }
    let responses = Responses(folds, usesLogits: true)
    let slope = try #require(responses.slope(of: [2], on: values + values + values))
    let gap = try #require(responses.gap(of: [2]))
    let fraction = try #require(slope.times(0.6, over: gap))
    #expect(abs(fraction.value - 0.6 / (3 + 1.5 + 0.6)) < 1e-6)
  }
}
