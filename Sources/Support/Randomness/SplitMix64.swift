/// A small seeded generator (Steele, Lea and Flood, 2014, "Fast splittable pseudorandom number generators") for
/// hyperparameters and retry delays. Any seed is suitable, and gives the same numbers on every machine.
@frozen @usableFromInline package struct SplitMix64: RandomNumberGenerator, Sendable, Equatable {
  @usableFromInline var state: UInt64

  @inlinable package init(seed: UInt64) {
    state = seed
  }

  /// Creates independent generators from one seed. Streams may be consecutive numbers.
  @usableFromInline package init(seed: UInt64, stream: Int) {
    state = Self.mix(Self.mix(seed) &+ UInt64(bitPattern: Int64(stream)))
  }

  @inlinable package mutating func next() -> UInt64 {
    state &+= 0x9E37_79B9_7F4A_7C15
    return Self.mix(state)
  }

  /// Returns a random number in 0..<1, a multiple of 2^-53.
  @usableFromInline package mutating func uniform() -> Double {
    Double(next() >> 11) * 0x1p-53
  }

  /// The upper half of a product. The probabilities differ by less than `count` / 2^64.
  @inlinable
  package mutating func index(below count: Int) -> Int {
    Int(next().multipliedFullWidth(by: UInt64(count)).high)
  }

  /// A bijective hash function in which each bit of the result depends on every bit of the argument.
  @inlinable package static func mix(_ bits: UInt64) -> UInt64 {
    var mixed = bits
    mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
    return mixed ^ (mixed >> 31)
  }
}
