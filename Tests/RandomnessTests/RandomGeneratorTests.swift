import Foundation
import Randomness
import Testing

@Suite struct RandomGeneratorTests {
  /// From scripts/golden/cardiac.py.
  @Test func `first numbers match the reference implementation`() {
    var generator = RandomGenerator(seed: 2026)
    let numbers = (0..<4).map { _ in generator.next() }
    #expect(numbers == [0x92e0_1159_2e98_ae15, 0x489f_3794_6d6d_18d8, 0xd000_9e27_9d9c_deda, 0xe4c7_dca7_86d5_6702])
  }

  @Test func `seed 0 gives distinct numbers`() {
    var generator = RandomGenerator(seed: 0)
    let numbers = (0..<1000).map { _ in generator.next() }
    #expect(Set(numbers).count == 1000)
  }

  @Test(arguments: [0, 1, 2, 7]) func `a decoded generator continues with the same numbers`(normalsBefore: Int) throws {
    var generator = RandomGenerator(seed: 5)
    for _ in 0..<normalsBefore {
      _ = generator.normal()
    }
    var copy = try JSONDecoder().decode(RandomGenerator.self, from: JSONEncoder().encode(generator))
    #expect(copy == generator)
    for _ in 0..<5 {
      #expect(copy.normal() == generator.normal())
      #expect(copy.next() == generator.next())
    }
  }

  @Test(arguments: [
    #"{"state": [0, 0, 0, 0]}"#, #"{"state": [1, 2, 3]}"#, #"{"state": [1, 2, 3, 4, 5]}"#, #"{"state": [1, 2, 3, -4]}"#,
    #"{"state": "1"}"#, #"{}"#, #"{"state": [1, 2, 3, 4], "spareNormal": "x"}"#,
  ])
  func `invalid states are rejected`(json: String) {
    #expect(throws: DecodingError.self) {
      try JSONDecoder().decode(RandomGenerator.self, from: Data(json.utf8))
    }
  }
}

@Suite struct UniformTests {
  /// From scripts/golden/cardiac.py.
  @Test func `first numbers match the reference implementation`() {
    var generator = RandomGenerator(seed: 2026)
    #expect(generator.uniform() == 0x1.25c022b25d315p-1)
    generator = RandomGenerator(seed: 2026)
    #expect(generator.permutation(of: 10) == [0, 1, 8, 9, 3, 4, 7, 6, 2, 5])
  }

  @Test func `numbers are uniformly distributed in the unit interval`() {
    var generator = RandomGenerator(seed: 3)
    var counts = [Int](repeating: 0, count: 100)
    for _ in 0..<100_000 {
      let number = generator.uniform()
      #expect(number >= 0 && number < 1)
      counts[Int(number * 100)] += 1
    }
    #expect(chiSquared(counts) < 148.2)  // The 99.9 % quantile at 99 degrees of freedom.
  }

  @Test func `numbers are within their range`() {
    var generator = RandomGenerator(seed: 4)
    // So narrow that half of the sums are rounded up to the bound.
    let narrow = 1.0..<1.0.nextUp
    for _ in 0..<1000 {
      #expect(narrow.contains(generator.uniform(in: narrow)))
      #expect((-2.5..<7).contains(generator.uniform(in: -2.5..<7)))
      #expect((-0.1...0.2).contains(generator.uniform(in: -0.1...0.2)))
    }
    #expect(generator.uniform(in: 3...3) == 3)
  }

  @Test func `integers are uniformly distributed`() {
    var generator = RandomGenerator(seed: 6)
    var counts = [Int](repeating: 0, count: 7)
    for _ in 0..<70_000 {
      counts[generator.uniform(below: 7)] += 1
    }
    #expect(chiSquared(counts) < 22.5)  // The 99.9 % quantile at 6 degrees of freedom.
  }

  /// With 3/8 of 2^64 as the bound and no rejection, eight consecutive random numbers would give the remainders 0, 0,
  /// 0, 1, 1, 1, 2, 2: one of the three too rarely.
  @Test func `integers with a large bound are unbiased`() {
    var generator = RandomGenerator(seed: 7)
    let bound = 3 << 61
    var counts = [0, 0, 0]
    for _ in 0..<30_000 {
      counts[generator.uniform(below: bound) % 3] += 1
    }
    #expect(chiSquared(counts) < 13.8)  // The 99.9 % quantile at 2 degrees of freedom.
  }

  @Test func `integers with a bound of at most 1 are 0`() {
    var generator = RandomGenerator(seed: 8)
    #expect(generator.uniform(below: 1) == 0)
    #expect(generator.uniform(below: 0) == 0)
    #expect(generator.uniform(below: -3) == 0)
  }

  @Test func `permutations are uniformly distributed`() {
    var generator = RandomGenerator(seed: 9)
    var counts: [[Int]: Int] = [:]
    for _ in 0..<24_000 {
      counts[generator.permutation(of: 4), default: 0] += 1
    }
    #expect(counts.count == 24)
    #expect(chiSquared(Array(counts.values)) < 49.7)  // The 99.9 % quantile at 23 degrees of freedom.
  }

  @Test func `permutations contain every number once`() {
    var generator = RandomGenerator(seed: 10)
    #expect(generator.permutation(of: 1000).sorted() == Array(0..<1000))
    #expect(generator.permutation(of: 1) == [0])
    #expect(generator.permutation(of: 0) == [])
    #expect(generator.permutation(of: -1) == [])
  }

  private func chiSquared(_ counts: [Int]) -> Double {
    let expected = Double(counts.reduce(0, +)) / Double(counts.count)
    return counts.reduce(0) { $0 + (Double($1) - expected) * (Double($1) - expected) / expected }
  }
}

@Suite struct NormalTests {
  /// From scripts/golden/cardiac.py, bit for bit.
  @Test func `first numbers match the reference implementation`() {
    var generator = RandomGenerator(seed: 2026)
    let numbers = (0..<6).map { _ in generator.normal() }
    #expect(
      numbers == [
        0x1.244e_d0b1_5c92_9p-1, -0x1.accc_e762_a260_1p+0, 0x1.2e9e_7869_e404_bp-1, 0x1.1811_8ea1_f4c9_8p-1,
        0x1.73d4_59e9_83e1_5p-2, 0x1.6e74_8ae1_0690_cp-2,
      ])
  }

  /// The tolerance is four standard errors.
  @Test func `the first four moments are those of the standard normal distribution`() {
    var generator = RandomGenerator(seed: 11)
    let count = 1_000_000.0
    var sums = [0.0, 0, 0, 0]
    for _ in 0..<Int(count) {
      let number = generator.normal()
      for power in 1...4 {
        sums[power - 1] += pow(number, Double(power))
      }
    }
    let moments = sums.map { $0 / count }
    #expect(abs(moments[0]) < 4 * (1 / count).squareRoot())
    #expect(abs(moments[1] - 1) < 4 * (2 / count).squareRoot())
    #expect(abs(moments[2]) < 4 * (15 / count).squareRoot())
    #expect(abs(moments[3] - 3) < 4 * (96 / count).squareRoot())
  }

  @Test func `the tails are those of the standard normal distribution`() {
    var generator = RandomGenerator(seed: 12)
    let count = 1_000_000
    var beyond = [1.0: 0, 2.0: 0, 3.0: 0]
    for _ in 0..<count {
      let size = abs(generator.normal())
      for (limit, number) in beyond where size > limit {
        beyond[limit] = number + 1
      }
    }
    for (limit, number) in beyond {
      let fraction = erfc(limit / 2.0.squareRoot())
      let standardError = (fraction * (1 - fraction) / Double(count)).squareRoot()
      #expect(abs(Double(number) / Double(count) - fraction) < 4 * standardError)
    }
  }

  @Test func `both numbers of a pair are uncorrelated`() {
    var generator = RandomGenerator(seed: 13)
    var sum = 0.0
    for _ in 0..<100_000 {
      sum += generator.normal() * generator.normal()
    }
    #expect(abs(sum / 100_000) < 4 / 100_000.0.squareRoot())
  }
}

@Suite struct NaturalLogarithmTests {
  @Test func `matches Foundation's logarithm in the unit interval`() {
    var generator = RandomGenerator(seed: 14)
    var worst = 0.0
    for _ in 0..<200_000 {
      worst = max(worst, unitsApart(1 - generator.uniform()))
    }
    #expect(worst <= 1)
  }

  @Test func `matches Foundation's logarithm near 1`() {
    var worst = 0.0
    var below = 1.0
    var above = 1.0
    for _ in 0..<1000 {
      below = below.nextDown
      above = above.nextUp
      worst = max(worst, unitsApart(below), unitsApart(above))
    }
    #expect(worst <= 1)
  }

  @Test func `matches Foundation's logarithm for every exponent`() {
    var worst = 0.0
    for exponent in -1022...1023 {
      for mantissa in [1, 1.2, 1.414_213_562_373_095, 1.414_213_562_373_095_4, 1.7, 2.0.nextDown] {
        worst = max(worst, unitsApart(mantissa * Double(sign: .plus, exponent: exponent, significand: 1)))
      }
    }
    #expect(worst <= 1)
  }

  @Test func `the logarithms of 1 and 2 are exact`() {
    #expect(naturalLogarithm(1) == 0)
    #expect(naturalLogarithm(2) == log(2))
  }

  /// The difference from Foundation's logarithm, in units of the last place.
  private func unitsApart(_ x: Double) -> Double {
    abs(naturalLogarithm(x) - log(x)) / log(x).ulp
  }
}

@Suite struct DerivedSeedTests {
  /// From scripts/golden/cardiac.py.
  @Test func `seeds match the reference implementation`() {
    #expect(RandomGenerator.derive(0) == 0xf52a_15e9_a9b5_e89b)
    #expect(RandomGenerator.derive(7, "trial", "17", "weights") == 0x79bb_9359_1336_1c93)
    #expect(RandomGenerator.derive(7, "größe") == 0x2db2_138b_1f2a_bc32)
  }

  @Test func `paths with the same text but other components give different seeds`() {
    let seeds = [
      RandomGenerator.derive(1, "a", "bc"), RandomGenerator.derive(1, "ab", "c"), RandomGenerator.derive(1, "abc"),
      RandomGenerator.derive(1, "abc", ""), RandomGenerator.derive(1, "", "abc"), RandomGenerator.derive(1, "c", "ab"),
    ]
    #expect(Set(seeds).count == seeds.count)
  }

  @Test func `neighboring seeds and names give different seeds`() {
    var seeds: Set<UInt64> = []
    for seed in UInt64(0)..<100 {
      for trial in 0..<100 {
        seeds.insert(RandomGenerator.derive(seed, "trial", String(trial)))
      }
    }
    #expect(seeds.count == 10_000)
  }
}
