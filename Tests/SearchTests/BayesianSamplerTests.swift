import Foundation
import Search
import Testing

@Suite struct BayesianSamplerTests {
  static let space: [Distribution] = [.float(low: 0, high: 1), .categorical([.number(16), .number(32)])]

  static let line: [Distribution] = [.float(low: 0, high: 1)]

  let sampler = CubeSampler(space: Self.space, seed: 11)

  /// Twelve trials of a smooth function with its maximum at (0.3, 0.25), the midpoint of the first of two choices.
  let observed: [Sample]

  init() {
    observed = (0..<12).map { [sampler] index in
      let point = sampler.point(index)
      let (x, y) = (point[0] - 0.3, point[1] - 0.25)
      return Sample(point: point, value: 1 - x * x - 0.5 * y * y)
    }
  }

  @Test func `first points are a Sobol sequence`() {
    let sequence = SobolSampler(dimensions: 2, seed: 11)
    #expect(sampler.base.initialPointCount == 6)
    for index in 0..<6 {
      let point = sampler.point(index, observed: observed)
      #expect(point[0] == sequence.point(index)[0])
      #expect(point[1] == (sequence.point(index)[1] < 0.5 ? 0.25 : 0.75))
    }
  }

  @Test func `suggestions are near the maximum`() {
    let point = sampler.point(12, observed: observed)
    #expect(abs(point[0] - 0.3) < 0.1 && point[1] == 0.25)
  }

  @Test func `equal arguments give equal points`() {
    let other = CubeSampler(space: Self.space, seed: 11)
    #expect(other.point(12, observed: observed) == sampler.point(12, observed: observed))
    #expect(CubeSampler(space: Self.space, seed: 12).point(0) != sampler.point(0))
  }

  /// Four parallel suggestions.
  @Test(arguments: 0..<10) func `suggestions avoid running trials`(seed: UInt64) {
    let function = TestFunction.branin
    let sampler = CubeSampler(space: function.space, seed: seed)
    let trials = (0..<8).map { index in
      let point = sampler.point(index)
      return Sample(point: point, value: function.value(point))
    }
    var running: [[Double]] = []
    for _ in 0..<4 {
      let point = sampler.point(8, observed: trials, pending: running)
      #expect(running.allSatisfy { hypot($0[0] - point[0], $0[1] - point[1]) > 0.01 }, "\(point) beside \(running)")
      running.append(point)
    }
  }

  @Test func `suggestions avoid failures`() {
    // Everything below one half fails; above it the function is flat.
    let sampler = CubeSampler(space: Self.line, seed: 3)
    var trials: [Sample] = []
    for index in 0..<24 {
      let point = sampler.point(index, observed: trials)
      trials.append(Sample(point: point, value: point[0] < 0.5 ? nil : 1 + 0.01 * sin(9 * point[0])))
    }
    #expect(trials.dropFirst(sampler.base.initialPointCount).count { $0.value == nil } <= 3)
  }

  @Test func `failed trials count as worse than all others`() {
    func point(_ value: Double?) -> [Double] {
      sampler.point(12, observed: observed + [Sample(point: [0.9, 0.75], value: value)])
    }

    let values = observed.compactMap(\.value).sorted()
    let failure = values[0] - (values[values.count - 1] - values[0]) / 2
    #expect(point(nil) == point(failure) && point(nil) != point(2))
  }

  @Test func `initial sequence continues until a trial succeeds`() {
    let failed = observed.map { Sample(point: $0.point, value: nil) }
    #expect(sampler.point(12, observed: failed) == sampler.point(12))
    #expect(sampler.point(12, observed: failed) != sampler.point(13))
  }

  @Test(arguments: [0.001, 100]) func `suggestions are independent of the objective's unit`(scale: Double) {
    let scaled = observed.map { Sample(point: $0.point, value: $0.value.map { $0 * scale }) }
    let points = [scaled, observed].map { sampler.point(12, observed: $0) }
    #expect(abs(points[0][0] - points[1][0]) < 1e-3 && points[0][1] == points[1][1])
  }

  @Test func `equal values lead to new points`() {
    let flat = observed.map { Sample(point: $0.point, value: 1) }
    let point = sampler.point(12, observed: flat)
    #expect(!flat.map(\.point).contains(point))
  }

  /// All settings reach 100 %, or all but the highest.
  @Test(arguments: [1, 0.7], 0..<5 as Range<UInt64>)
  func `equal best values are explored instead of the bounds`(plateauEnd: Double, seed: UInt64) {
    let sampler = CubeSampler(space: Self.line, seed: seed)
    var trials: [Sample] = []
    for index in 0..<24 {
      let point = sampler.point(index, observed: trials)
      trials.append(Sample(point: point, value: min(1, 1 + plateauEnd - point[0])))
    }
    let positions = trials.map { $0.point[0] }.sorted()
    #expect(positions.count { $0 < 0.03 || $0 > 0.97 } <= 3, "\(positions)")
    #expect(zip(positions, positions.dropFirst()).allSatisfy { $1 - $0 < 0.1 || $1 > plateauEnd }, "\(positions)")
  }

  @Test func `search with more trials than the model takes still finds the maximum`() {
    let many = (0..<400).map { index in
      let point = sampler.point(index)
      return Sample(point: point, value: -abs(point[0] - 0.3) - point[1])
    }
    let point = sampler.point(400, observed: many)
    #expect(abs(point[0] - 0.3) < 0.02 && point[1] == 0.25)
  }

  /// The maximum is at a bound, where the search would otherwise stay.
  @Test func `values are repeated only if all have been tried`() {
    let sampler = CubeSampler(space: [.integer(low: 0, high: 11)], seed: 1)
    var trials: [Sample] = []
    for index in 0..<13 {
      let point = sampler.point(index, observed: trials)
      trials.append(Sample(point: point, value: point[0]))
    }
    #expect(Set(trials.prefix(12).map(\.point)).count == 12 && trials[12].point[0] > 0.9)
  }

  @Test func `one finished trial is enough`() {
    let single = [Sample(point: [0.5, 0.25], value: 1)]
    #expect(sampler.point(6, observed: single) != sampler.point(6))
  }
}
