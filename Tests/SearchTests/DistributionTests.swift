import Foundation
import Search
import Testing

@Suite struct DistributionTests {
  static let distributions: [Distribution] = [
    .float(low: 1e-5, high: 1e-2), .float(low: 1e-12, high: 1e6), .float(low: 0, high: 20), .integer(low: 0, high: 3),
    .integer(low: 8, high: 128), .categorical([.text("sgd"), .number(2), .text("none")]),
  ]

  @Test(arguments: distributions) func `values and positions are inverse`(distribution: Distribution) throws {
    for step in 0...200 {
      let value = distribution.value(at: Double(step) / 200)
      let again = distribution.value(at: try #require(distribution.position(of: value)))
      #expect(again == value || isClose(again.number ?? .nan, value.number ?? .nan), "\(value) came back as \(again)")
    }
  }

  @Test func `ranges are logarithmic unless they begin at 0, and their ends are exact`() throws {
    let rate = Distribution.float(low: 1e-5, high: 1e-2)
    #expect(rate.value(at: 0) == .number(1e-5) && rate.value(at: 1) == .number(1e-2))
    #expect(isClose(try #require(rate.value(at: 1.0 / 3).number), 1e-4))
    #expect([0, 0.25, 1].map(Distribution.float(low: 0, high: 20).value) == [.number(0), .number(5), .number(20)])
  }

  @Test func `logarithmic values increase`() {
    let values = (0...1000).compactMap { Distribution.float(low: 1e-5, high: 1e-2).value(at: Double($0) / 1000).number }
    #expect(zip(values, values.dropFirst()).allSatisfy(<))
  }

  @Test(arguments: [
    Distribution.integer(low: 0, high: 2), Distribution(choices: [.number(2), .number(0), .number(1)]),
  ])
  func `integers and choices have cells of equal size`(distribution: Distribution) {
    let values = [0, 0.33, 0.34, 0.66, 0.67, 1].map(distribution.value)
    #expect(values.map(\.description) == ["0", "0", "1", "1", "2", "2"])
  }

  @Test func `other values have no position`() {
    for distribution in [Distribution.float(low: 1, high: 2), .integer(low: 1, high: 2), .categorical([.number(1)])] {
      let others: [SettingValue] = [.number(3), .number(.nan), .text("1")]
      #expect(others.compactMap(distribution.position).isEmpty)
    }
    #expect(Distribution.integer(low: 1, high: 2).position(of: .number(1.5)) == nil)
  }
}

/// Reference results from SciPy, scikit-learn and NumPy, computed by `scripts/golden/search.py`.
struct GoldenFile<Case: Decodable>: Decodable {
  var cases: [Case]

  static func load(_ name: String) throws -> [Case] {
    guard let url = Bundle.module.url(forResource: name, withExtension: "json", subdirectory: "Golden") else {
      throw CocoaError(.fileNoSuchFile)
    }
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(Self.self, from: Data(contentsOf: url)).cases
  }
}

/// Whether the error is at most `tolerance`, relative to the larger of the expected magnitude and `unit`.
func isClose(_ value: Double, _ expected: Double, unit: Double = 0, within tolerance: Double = 1e-9) -> Bool {
  abs(value - expected) <= tolerance * max(abs(expected), unit)
}

func median(_ values: [Double]) -> Double {
  let sorted = values.sorted()
  return (sorted[(sorted.count - 1) / 2] + sorted[sorted.count / 2]) / 2
}
