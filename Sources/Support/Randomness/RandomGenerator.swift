/// A seeded random number generator with identical numbers on every machine: xoshiro256** (Blackman and Vigna, 2021,
/// "Scrambled linear pseudorandom number generators"). Its state can be encoded in checkpoints.
package struct RandomGenerator: RandomNumberGenerator, Sendable, Equatable {
  private var s0: UInt64
  private var s1: UInt64
  private var s2: UInt64
  private var s3: UInt64

  /// The second number of the last pair from the polar method, for the next call of `normal()`.
  var spareNormal: Double?

  package init(seed: UInt64) {
    var seeder = SplitMix64(seed: seed)
    s0 = seeder.next()
    s1 = seeder.next()
    s2 = seeder.next()
    s3 = seeder.next()
  }

  package mutating func next() -> UInt64 {
    let scrambled = Self.rotate(s1 &* 5, by: 7) &* 9
    let shifted = s1 << 17
    s2 ^= s0
    s3 ^= s1
    s1 ^= s2
    s0 ^= s3
    s2 ^= shifted
    s3 = Self.rotate(s3, by: 45)
    return scrambled
  }

  private static func rotate(_ bits: UInt64, by count: UInt64) -> UInt64 {
    bits &<< count | bits &>> (64 - count)
  }
}

extension RandomGenerator: Codable {
  private enum CodingKeys: String, CodingKey {
    case state, spareNormal
  }

  /// - Throws: `DecodingError` if the state is not four numbers, or all zeros, which would repeat forever.
  package init(from decoder: any Decoder) throws {
    let container = try decoder.container(keyedBy: CodingKeys.self)
    let state = try container.decode([UInt64].self, forKey: .state)
    guard state.count == 4, state.contains(where: { $0 != 0 }) else {
      throw DecodingError.dataCorruptedError(
        forKey: .state, in: container, debugDescription: "expected four numbers, not all of them 0")
    }
    s0 = state[0]
    s1 = state[1]
    s2 = state[2]
    s3 = state[3]
    spareNormal = try container.decodeIfPresent(Double.self, forKey: .spareNormal)
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode([s0, s1, s2, s3], forKey: .state)
    try container.encodeIfPresent(spareNormal, forKey: .spareNormal)
  }
}

extension RandomGenerator {
  /// Derives an independent generator's seed from a seed and a path, such as `derive(seed, "trial", "17", "weights")`.
  ///
  /// The hash is FNV-1a of the path's UTF-8 bytes, starting from the mixed seed, and mixed again at the end. Every step
  /// is invertible, so that different seeds with the same path always give different results.
  package static func derive(_ seed: UInt64, _ path: String...) -> UInt64 {
    let prime: UInt64 = 0x100_0000_01B3
    // This byte never occurs in UTF-8, so ("a", "bc") and ("ab", "c") differ.
    let separator: UInt64 = 0xFF
    var hash = 0xCBF2_9CE4_8422_2325 ^ SplitMix64.mix(seed)
    for component in path {
      for byte in component.utf8 {
        hash = (hash ^ UInt64(byte)) &* prime
      }
      hash = (hash ^ separator) &* prime
    }
    return SplitMix64.mix(hash)
  }
}
