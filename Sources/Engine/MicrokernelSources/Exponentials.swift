import CProcessor
import Microkernels

#if LANES16
  /// Arithmetic operators that replace Swift's own, which LLVM does not always compile to single instructions on 16
  /// lanes.
  extension Lanes {
    @inline(__always) fileprivate static func + (a: Self, b: Self) -> Self {
      heatsweep_sum(a, b)
    }

    @inline(__always) fileprivate static func - (a: Self, b: Self) -> Self {
      heatsweep_difference(a, b)
    }

    @inline(__always) fileprivate static func * (a: Self, b: Self) -> Self {
      heatsweep_product(a, b)
    }

    @inline(__always) fileprivate static func / (a: Self, b: Self) -> Self {
      heatsweep_quotient(a, b)
    }
  }
#endif

extension SIMDMicrokernels {
  package static func map(
    _ function: ExponentialFunction, _ x: UnsafePointer<Float>, times factors: UnsafePointer<Float>?,
    into result: UnsafeMutablePointer<Float>, count: Int
  ) {
    @inline(__always) func map(_ formula: (Lanes) -> Lanes) {
      var index = 0
      while index + Lanes.scalarCount <= count {
        let value = formula(Lanes(at: x + index))
        (factors.map { value * Lanes(at: $0 + index) } ?? value).store(to: result + index)
        index += Lanes.scalarCount
      }
      guard index < count else { return }
      var rest = Lanes.zero
      for lane in 0..<count - index {
        rest[lane] = x[index + lane]
      }
      rest = formula(rest)
      for lane in 0..<count - index {
        result[index + lane] = rest[lane] * (factors?[index + lane] ?? 1)
      }
    }

    switch function {
    case .exponential(let offset): map { exponential($0 - Lanes(repeating: offset)) }
    case .sigmoid: map { one / (one + exponential(Lanes(repeating: 0) - $0)) }
    case .gelu: map { $0 * normalDistribution($0, density: normalDensity($0)) }
    case .geluDerivative:
      map { x in
        let density = normalDensity(x)
        return normalDistribution(x, density: density) + x * density
      }
    case .normalDensity(let polynomial):
      map { x in
        var sum = Lanes.zero
        for coefficient in polynomial {
          sum = Lanes(repeating: coefficient).addingProduct(sum, x)
        }
        return sum * normalDensity(x)
      }
    }
  }

  private static var one: Lanes { Lanes(repeating: 1) }

  /// Returns exp(x) = 2^n exp(r), with n the integer nearest to x / ln 2, and r = x - n ln 2.
  /// Since |r| is at most ln 2 / 2, the Taylor polynomial of degree seven is accurate enough for exp(r). x is limited
  /// to -87...88, which avoids overflow. NaN stays NaN.
  @inline(__always) private static func exponential(_ x: Lanes) -> Lanes {
    let x = x.replacing(with: 88, where: x .> 88).replacing(with: -87, where: x .< -87)
    // Adding 1.5 * 2^23 rounds x / ln 2 to the integer n, which is then in the lowest bits of the sum.
    let shift = Lanes(repeating: 0x1.8p23)
    let shifted = shift.addingProduct(1.442_695_04, x)
    let n = shifted - shift
    // The constant ln 2 is split into two terms, so that the product of the first term with n is exact.
    let r = x.addingProduct(-0.693_359_375, n).addingProduct(2.121_944_4e-4, n)
    let power = polynomial([1 / 5040, 1 / 720, 1 / 120, 1 / 24, 1 / 6, 1 / 2, 1, 1], r)
    // Adding n to the exponent, which starts at bit 23, multiplies by 2^n. The bit casts are safe, since both vector
    // types have the same size and every bit pattern is valid.
    let bits =
      unsafeBitCast(power, to: Lanes.MaskStorage.self) &+ (unsafeBitCast(shifted, to: Lanes.MaskStorage.self) &<< 23)
    return unsafeBitCast(bits, to: Lanes.self)
  }

  /// Returns φ(x), the density of the standard normal distribution.
  @inline(__always) private static func normalDensity(_ x: Lanes) -> Lanes {
    exponential(x * x * Lanes(repeating: -0.5)) * Lanes(repeating: 0.398_942_28)
  }

  /// Returns Φ(x), the standard normal distribution function, computed from the density at x (Abramowitz and Stegun,
  /// 1964, formula 26.2.17).
  @inline(__always) private static func normalDistribution(_ x: Lanes, density: Lanes) -> Lanes {
    let isNegative = x .< 0
    let t = one / one.addingProduct(0.231_641_9, x.replacing(with: Lanes(repeating: 0) - x, where: isNegative))
    let factor = polynomial([1.330_274_4, -1.821_255_9, 1.781_477_9, -0.356_563_78, 0.319_381_54], t)
    let tail = factor * t * density
    return (one - tail).replacing(with: tail, where: isNegative)
  }

  /// Evaluates a polynomial at x by Horner's method. The coefficients start with that of the highest power.
  @inline(__always)
  private static func polynomial<let count: Int>(_ coefficients: InlineArray<count, Float>, _ x: Lanes) -> Lanes {
    var sum = Lanes(repeating: coefficients[0])
    for power in 1..<count {
      sum = Lanes(repeating: coefficients[power]).addingProduct(sum, x)
    }
    return sum
  }
}
