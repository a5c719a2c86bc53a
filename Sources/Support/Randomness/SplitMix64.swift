/// A small seeded generator (Steele, Lea and Flood, 2014, "Fast splittable pseudorandom number generators") for
/// retry delays and seeds. Any seed is suitable, and gives the same numbers on every machine.
@frozen @usableFromInline package struct SplitMix64: RandomNumberGenerator, Sendable, Equatable {
  @usableFromInline var state: UInt64

  @inlinable package init(seed: UInt64) {
    state = seed
  }

  @inlinable package mutating func next() -> UInt64 {
    state &+= 0x9E37_79B9_7F4A_7C15
    return Self.mix(state)
  }

  /// A bijective hash function in which each bit of the result depends on every bit of the argument.
  @inlinable package static func mix(_ bits: UInt64) -> UInt64 {
    var mixed = bits
    mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
    return mixed ^ (mixed >> 31)
  }
}
