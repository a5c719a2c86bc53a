import Randomness

/// A sampler of the Sobol sequence, whose points cover the unit cube evenly (Sobol, 1967). Dimensions beyond the 16th
/// are sampled at random.
///
/// With a seed, the sampler applies Owen's nested uniform scrambling (1995, "Randomly permuted (t, m, s)-nets and (t,
/// s)-sequences"): each binary digit of a coordinate is flipped at random, depending on the more significant digits.
/// The scrambled sequence still covers the cube evenly.
package struct SobolSampler: Sendable {
  private let dimensions: Int

  /// The seed of the scrambling; `nil` for the plain sequence, whose first point is the origin.
  private let seed: UInt64?

  package init(dimensions: Int, seed: UInt64?) {
    self.dimensions = dimensions
    self.seed = seed
  }

  /// Returns a point of the sequence, in Gray code order (Antonov and Saleev, 1979). Repeats after 2^32 points.
  package func point(_ index: Int) -> [Double] {
    let count = min(dimensions, Self.directions.count)
    let padding = RandomSampler(dimensions: dimensions - count, seed: seed ?? 0)
    return coordinates(of: UInt32(truncatingIfNeeded: index), count: count) + padding.point(index)
  }

  private func coordinates(of index: UInt32, count: Int) -> [Double] {
    let gray = index ^ (index >> 1)
    return (0..<count).map { dimension in
      var digits: UInt32 = 0
      for (bit, number) in Self.directions[dimension].enumerated() where (gray >> bit) & 1 == 1 {
        digits ^= number
      }
      if let seed {
        let key = SplitMix64.mix(SplitMix64.mix(seed) &+ UInt64(dimension))
        digits = scrambled(digits, key: key)
      }
      return Double(digits) * 0x1p-32
    }
  }

  /// Applies Owen scrambling to the 32 binary digits of a coordinate. Whether a digit is flipped is decided by a hash
  /// of `key`, the digit's position and the more significant digits.
  private func scrambled(_ digits: UInt32, key: UInt64) -> UInt32 {
    var result = digits
    for position in 0..<Self.bits {
      let above = UInt64(digits) >> (Self.bits - position)
      let flip = SplitMix64.mix(key ^ SplitMix64.mix(UInt64(position) << 32 | above)) >> 63
      result ^= UInt32(flip) << (Self.bits - 1 - position)
    }
    return result
  }

  private static let bits = 32

  /// The parameters of each dimension except the first: the inner coefficients of a primitive polynomial, as bits, and
  /// the first direction numbers, as many as its degree (Joe and Kuo, 2008, "Constructing Sobol sequences with better
  /// two-dimensional projections").
  private static let polynomials: [(coefficients: Int, initialNumbers: [UInt32])] = [
    (0, [1]),
    (1, [1, 3]),
    (1, [1, 3, 1]),
    (2, [1, 1, 1]),
    (1, [1, 1, 3, 3]),
    (4, [1, 3, 5, 13]),
    (2, [1, 1, 5, 5, 17]),
    (4, [1, 1, 5, 5, 5]),
    (7, [1, 1, 7, 11, 19]),
    (11, [1, 1, 5, 1, 1]),
    (13, [1, 1, 1, 3, 11]),
    (14, [1, 3, 5, 5, 31]),
    (1, [1, 3, 3, 9, 7, 49]),
    (13, [1, 1, 1, 15, 21, 21]),
    (16, [1, 3, 1, 13, 27, 49]),
  ]

  /// The direction numbers v_1 ... v_32 of each dimension, each multiplied by 2^32. The first dimension has v_k = 2^-k,
  /// and each other dimension follows the recurrence of its polynomial (Bratley and Fox, 1988).
  private static let directions: [[UInt32]] = {
    let first: [UInt32] = (1...Self.bits).map { 1 << (Self.bits - $0) }
    let others = polynomials.map { coefficients, initialNumbers in
      let degree = initialNumbers.count
      var numbers = zip(initialNumbers, first).map { $0 * $1 }
      for k in degree..<Self.bits {
        var number = numbers[k - degree] ^ (numbers[k - degree] >> degree)
        for distance in 1..<degree where (coefficients >> (degree - 1 - distance)) & 1 == 1 {
          number ^= numbers[k - distance]
        }
        numbers.append(number)
      }
      return numbers
    }
    return [first] + others
  }()
}
