extension RandomGenerator {
  /// Returns a random number in [0, 1), a multiple of 2^-53.
  package mutating func uniform() -> Double {
    Double(next() >> 11) * 0x1p-53
  }

  /// Returns a uniform random number in a range, which must be finite and not empty.
  package mutating func uniform(in range: Range<Double>) -> Double {
    let number = range.lowerBound + (range.upperBound - range.lowerBound) * uniform()
    // The sum can round up to the bound that the range excludes.
    return number < range.upperBound ? number : range.upperBound.nextDown
  }

  /// Returns a number that is sampled uniformly from a range, which must be finite.
  package mutating func uniform(in range: ClosedRange<Double>) -> Double {
    let number = range.lowerBound + (range.upperBound - range.lowerBound) * uniform()
    return min(number, range.upperBound)
  }

  /// Returns a random integer in `0..<count`, without bias (Lemire, 2019, "Fast random integer generation in an
  /// interval"), or 0.
  package mutating func uniform(below count: Int) -> Int {
    let bound = UInt64(max(count, 0))
    var product = bound.multipliedFullWidth(by: next())
    if product.low < bound {
      // Rejects 2^64 mod `bound` of the 2^64 products, so that equally many remain for each result.
      let rejected = (0 &- bound) % bound
      while product.low < rejected {
        product = bound.multipliedFullWidth(by: next())
      }
    }
    return Int(product.high)
  }

  /// Returns a random permutation, by Fisher and Yates; empty if `count` is not positive.
  package mutating func permutation(of count: Int) -> [Int] {
    var order = Array(0..<max(count, 0))
    for position in order.indices.dropFirst().reversed() {
      order.swapAt(position, uniform(below: position + 1))
    }
    return order
  }
}

extension RandomGenerator {
  /// Returns a number from the standard normal distribution, by the polar method (Marsaglia and Bray, 1964).
  package mutating func normal() -> Double {
    if let spare = spareNormal {
      spareNormal = nil
      return spare
    }
    while true {
      let x = 2 * uniform() - 1
      let y = 2 * uniform() - 1
      let squaredRadius = x * x + y * y
      guard squaredRadius < 1, squaredRadius > 0 else { continue }
      let scale = (-2 * naturalLogarithm(squaredRadius) / squaredRadius).squareRoot()
      spareNormal = y * scale
      return x * scale
    }
  }
}

// These methods draw many numbers at once, for modules that are compiled without optimization.
extension RandomGenerator {
  package mutating func uniforms(_ count: Int, in range: ClosedRange<Double>) -> [Float] {
    (0..<count).map { _ in Float(uniform(in: range)) }
  }

  /// Returns numbers from a normal distribution with a mean of 0.
  package mutating func normals(_ count: Int, deviation: Double) -> [Float] {
    (0..<count).map { _ in Float(normal() * deviation) }
  }

  /// Numbers that are 0 with a probability, and otherwise `value`.
  package mutating func zeros(_ count: Int, probability: Float, otherwise value: Float) -> [Float] {
    (0..<count).map { _ in Float(uniform()) < probability ? 0 : value }
  }
}

/// Returns the natural logarithm of a positive, normal number, to within about one unit in the last place.
///
/// C libraries round their logarithms differently. IEEE additions, multiplications and divisions give identical random
/// numbers on every machine. With x = 2^k m, m near 1, f = m - 1 and s = f / (2 + f): ln m = 2 artanh s
/// = 2 (s + s^3/3 + s^5/5 + ...), and |s| < 0.172 makes eleven terms sufficient. Since 2 s = f - s f, the quotient's
/// rounding has little effect on the exact f.
package func naturalLogarithm(_ x: Double) -> Double {
  var mantissa = x.significand
  var exponent = Double(x.exponent)
  if mantissa > 1.414_213_562_373_095_1 {
    mantissa /= 2
    exponent += 1
  }
  let f = mantissa - 1
  let s = f / (2 + f)
  let z = s * s
  var tail = 1.0 / 21
  tail = tail * z + 1.0 / 19
  tail = tail * z + 1.0 / 17
  tail = tail * z + 1.0 / 15
  tail = tail * z + 1.0 / 13
  tail = tail * z + 1.0 / 11
  tail = tail * z + 1.0 / 9
  tail = tail * z + 1.0 / 7
  tail = tail * z + 1.0 / 5
  tail = tail * z + 1.0 / 3
  let correction = s * (f - 2 * z * tail)
  // The constant ln 2 is split into two parts. The last 21 bits of the first are zero, so that its product with any
  // exponent is exact.
  return exponent * 0x1.62e42fee00000p-1 + (f - (correction - exponent * 0x1.a39ef35793c76p-33))
}
