import Search
import Testing

@Suite struct SearchSpaceTests {
  /// Only `sgd` has a momentum, and each optimizer has its own range of rates.
  static let space = SearchSpace(
    dimensions: [
      SearchDimension("optimizer", .categorical([.text("adam"), .text("sgd")])),
      SearchDimension("rate", .float(low: 1e-5, high: 1e-3)), SearchDimension("rate", .float(low: 1e-2, high: 1)),
      SearchDimension("momentum", .float(low: 0, high: 1)),
    ],
    subspaces: [
      .init(choices: ["optimizer": .text("adam")], dimensions: [0, 1]),
      .init(choices: ["optimizer": .text("sgd")], dimensions: [0, 2, 3]),
    ])

  @Test func `point has the values of its active dimensions only`() {
    #expect(Self.space.values(at: [0.2, 0, 0, 0.5]) == ["optimizer": .text("adam"), "rate": .number(1e-5)])
    let sgd: SettingValues = ["optimizer": .text("sgd"), "rate": .number(1e-2), "momentum": .number(0.5)]
    #expect(Self.space.values(at: [0.7, 0, 0, 0.5]) == sgd)
    #expect(Self.space.subspaceIndex(of: sgd) == 1)
  }

  @Test(
    arguments: [
      [:], ["optimizer": .text("adam")], ["optimizer": .text("adam"), "rate": .number(0.1)],
      ["optimizer": .text("adam"), "rate": .number(1e-4), "momentum": .number(0.5)],
      ["optimizer": .text("lion"), "rate": .number(1e-4)], ["optimizer": .text("adam"), "rate": .text("1e-4")],
    ] as [SettingValues])
  func `missing, inactive and impossible values are in no subspace`(values: SettingValues) {
    #expect(Self.space.subspaceIndex(of: values) == nil)
  }

  @Test func `Bayesian search finds the best choice with the best values of its own dimensions`() {
    func objective(_ values: SettingValues) -> Double {
      guard let momentum = values["momentum"]?.number, let rate = values["rate"]?.number else { return 0.6 }
      return 1 - (momentum - 0.9) * (momentum - 0.9) - abs(rate - 0.1)
    }

    let results = (0..<5 as Range<UInt64>).map { seed -> Double in
      let sampler = BayesianSampler(space: Self.space, seed: seed)
      var observed: [Observation] = []
      for index in 0..<30 {
        let values = sampler.values(index, observed: observed)
        #expect(Self.space.subspaceIndex(of: values) != nil)
        observed.append(Observation(values: values, objective: objective(values)))
      }
      return observed.compactMap(\.objective).max() ?? 0
    }
    // One random point in 700 is as good.
    #expect(median(results) > 0.997, "\(results)")
  }
}

@Suite struct SuccessiveHalvingTests {
  @Test(
    arguments: [(1, 1, []), (1, 2, [1]), (1, 9, [1, 3]), (2, 20, [2, 6]), (4, 9, [4]), (5, 9, [])]
      as [(Int, Int, [Int])])
  func `rungs triple, and end at half of the epochs`(first: Int, epochs: Int, rungs: [Int]) {
    #expect(SuccessiveHalving.rungs(from: first, epochs: epochs) == rungs)
  }

  /// The rule of Optuna's `SuccessiveHalvingPruner`, which sorts all values of a rung.
  @Test func `best third passes, and so do ties`() {
    let random = RandomSampler(dimensions: 14, seed: 1)
    for index in 0..<500 {
      let values = random.point(index).prefix(1 + index % 14).map { ($0 * 8).rounded() }
      let limit = values.sorted(by: >)[max(values.count / 3 - 1, 0)]
      let rung = values.dropFirst().reduce(into: SuccessiveHalving.Rung()) { $0.insert($1) }
      #expect(rung.promotes(values[0]) == (values[0] >= limit))
    }
  }
}
