import Foundation
import Statistics
import Testing

/// For any input, a statistic is either encodable as JSON or throws a one-line error.
@Suite struct RobustnessTests {
  static let samples: [[Double]] = [
    [], [0], [1], [.nan], [.infinity], [1, 2], [2, 2], [-0.0, 0], [1, .nan, 2], [.infinity, -.infinity],
    [.infinity, .infinity, 1], [1.7e308, -1.7e308, 1], [0x1p-1074, 0x1p-1073, 0], [1e308, 1.5e308, 1.7e308, 1.1e308],
    [0.1, 0.1, 0.1, 0.1], [1, 2, 3, 4, 5, 6], [1, 1, 1, 1, 1, 9], [-1, 1, -1, 1], [1e-200, 1e200, -1e200, 3, 4],
    Recipe(count: 30, seed: 1).values(), Recipe(count: 60, seed: 2, levels: 2).values(),
  ]

  func expectValueOrError(_ name: String, _ statistic: () throws -> some Encodable) {
    do {
      // The encoder refuses NaN and infinities.
      let data = try JSONEncoder().encode([statistic()])
      #expect(!data.isEmpty)
    } catch let error as StatisticsError {
      #expect(error.description.contains(": expected ") && !error.description.contains("\n"), "\(name)")
    } catch {
      Issue.record("\(name): \(error)")
    }
  }

  @Test(arguments: samples)
  func `one-sample statistics are valid or throw`(_ sample: [Double]) {
    expectValueOrError("signed rank") { try wilcoxonSignedRank(sample) }
    expectValueOrError("Hodges-Lehmann") { try hodgesLehmannPaired(sample) }
    expectValueOrError("Holm") { try holm(sample) }
  }

  @Test(arguments: samples)
  func `two-sample statistics are valid or throw`(_ a: [Double]) {
    for b in Self.samples {
      expectValueOrError("Hodges-Lehmann") { try hodgesLehmannShift(a, b) }
      expectValueOrError("Cohen's d") { try cohenD(a, b) }
      expectValueOrError("Mann-Whitney") { try mannWhitney(a, b) }
    }
  }

  @Test func `results survive a JSON round trip`() throws {
    let a = Recipe(count: 12, seed: 1).values()
    let b = Recipe(count: 12, seed: 2, shift: 0.2).values()
    try expectSurvival(hodgesLehmannShift(a, b))
    try expectSurvival(rateInterval(1, of: 3))
    try expectSurvival(Drop(from: rateInterval(1, of: 3).estimate, to: rateInterval(2, of: 3).estimate))
  }

  func expectSurvival<Value: Codable & Equatable>(_ value: Value) throws {
    #expect(try JSONDecoder().decode(Value.self, from: JSONEncoder().encode(value)) == value)
  }
}
