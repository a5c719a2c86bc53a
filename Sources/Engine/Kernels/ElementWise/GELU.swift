import Microkernels

extension ElementWise {
  /// Returns GELU (Hendrycks and Gimpel, 2016), x Φ(x), or one of its derivatives, with an absolute error of about
  /// 1e-7.
  /// - Parameters:
  ///   - derivative: the order of the derivative, or 0 for the function itself.
  ///   - factor: numbers by which the values are multiplied, element by element. The result reuses this memory if it is
  ///     not shared.
  package static func gelu(_ x: Buffer, derivative: Int = 0, times factor: consuming Buffer? = nil) -> Buffer {
    if let device = x.device { return gelu(x, derivative: derivative, times: factor, on: device) }
    let function: ExponentialFunction =
      switch derivative {
      case 0: .gelu
      case 1: .geluDerivative
      default: .normalDensity(polynomial: densityFactor(derivative: derivative))
      }
    return map(function, x, times: factor)
  }

  private static func gelu(_ x: Buffer, derivative: Int, times factor: Buffer?, on device: any Device) -> Buffer {
    if derivative == 1 {
      return device.apply(.geluGradient, to: factor ?? device.buffer(repeating: 1, count: x.count), x)
    }
    var value: Buffer
    if derivative == 0 {
      value = device.apply(.gelu, to: x)
    } else {
      let polynomial = densityFactor(derivative: derivative).map { $0 * 0.398_942_28 }
      value = device.apply(.affine(scale: polynomial[0], offset: polynomial[1]), to: x)
      for coefficient in polynomial[2...] {
        value = device.apply(.affine(scale: 1, offset: coefficient), to: device.apply(.multiply, to: value, x))
      }
      let exponent = device.apply(.affine(scale: -0.5, offset: 0), to: device.apply(.multiply, to: x, x))
      value = device.apply(.multiply, to: value, device.apply(.exponential, to: exponent))
    }
    guard let factor else { return value }
    return device.apply(.multiply, to: value, factor)
  }

  /// Returns the coefficients of a polynomial p, highest power first, such that a second or higher derivative of GELU
  /// is p(x) φ(x), where φ is the standard normal density. The second derivative is (2 - x^2) φ(x), and the derivative
  /// of p φ is (p' - x p) φ.
  private static func densityFactor(derivative: Int) -> [Float] {
    // Within this function, the coefficients are stored with the lowest power first.
    var polynomial: [Float] = [2, 0, -1]
    for _ in stride(from: 2, to: derivative, by: 1) {
      var next = [0] + polynomial.map { -$0 }
      for power in 1..<polynomial.count {
        next[power - 1] += Float(power) * polynomial[power]
      }
      polynomial = next
    }
    return polynomial.reversed()
  }
}
