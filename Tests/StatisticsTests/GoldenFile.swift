import Foundation

/// Reference results from SciPy, pingouin, statsmodels, NumPy and mpmath, computed by `scripts/golden`.
struct GoldenFile<Case: Decodable>: Decodable {
  var cases: [Case]

  static func load(_ name: String) throws -> [Case] {
    guard let url = Bundle.module.url(forResource: name, withExtension: "json", subdirectory: "Golden") else {
      throw CocoaError(.fileNoSuchFile)
    }
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    decoder.nonConformingFloatDecodingStrategy = .convertFromString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    return try decoder.decode(Self.self, from: Data(contentsOf: url)).cases
  }
}

/// A sample in a golden file: a list of numbers, or a recipe to generate them.
struct GoldenSample: Decodable {
  var values: [Double]

  init(from decoder: any Decoder) throws {
    if let recipe = try? Recipe(from: decoder) {
      values = recipe.values()
    } else {
      values = try [Double](from: decoder)
    }
  }
}

/// Centered sums of uniform numbers from a linear congruential generator, rounded down to multiples of 1/levels if
/// levels > 0. Uses only IEEE operations, so that Python and Swift generate the same bits.
struct Recipe: Decodable {
  var count: Int
  var seed: Int
  var terms = 1
  var scale = 1.0
  var shift = 0.0
  var levels = 0.0

  func values() -> [Double] {
    var state = seed
    return (0..<count).map { _ in
      var sum = 0.0
      for _ in 0..<terms {
        state = (1_103_515_245 * state + 12345) % (1 << 31)
        sum += Double(state) / Double(1 << 31)
      }
      var number = sum - Double(terms) / 2
      if levels > 0 { number = (number * levels).rounded(.down) / levels }
      return number * scale + shift
    }
  }
}

/// Whether the relative error is at most `relative` or the absolute error at most `absolute`.
func isClose(_ value: Double, _ expected: Double, relative: Double = 1e-12, absolute: Double = 0) -> Bool {
  if value == expected || (value.isNaN && expected.isNaN) { return true }
  return abs(value - expected) <= max(relative * abs(expected), absolute)
}
