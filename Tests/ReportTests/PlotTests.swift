import Report
import Testing

@Suite struct ScaleTests {
  @Test func `linear axis ends on round numbers`() {
    let scale = Scale.linear([0, 1], on: (100, 0))
    #expect(scale.ticks.map(\.label) == ["0.0", "0.2", "0.4", "0.6", "0.8", "1.0"])
    #expect(scale.position(0) == 100)
    #expect(scale.position(1) == 0)
    #expect(abs(scale.position(0.25) - 75) < 1e-9)
    let narrow = Scale.linear([0.913, 0.997], on: (0, 1))
    #expect(narrow.low <= 0.913 && narrow.high >= 0.997)
    #expect(narrow.ticks.map(\.label) == ["0.90", "0.92", "0.94", "0.96", "0.98", "1.00"])
  }

  @Test func `axis stays within its limits`() {
    for values in [[1, 1], [0.93, 1], [0, 0], [0.02, 0.98]] as [[Double]] {
      let scale = Scale.linear(values, within: 0...1, unit: .fraction, on: (0, 1))
      #expect(scale.low >= 0 && scale.high <= 1 + 1e-12 && scale.low < scale.high)
      #expect(scale.ticks.allSatisfy { $0.label.hasSuffix("\u{A0}%") })
    }
    #expect(
      Scale.linear([0, 1], within: 0...1, unit: .fraction, on: (0, 1)).ticks.map(\.label).last == "100\u{A0}%")
  }

  @Test(
    arguments: [
      [], [0.5], [0, 0], [.nan, 0.2], [-.infinity, 3, 3], [1.7e308], [-1.7e308, 1.7e308], [.leastNonzeroMagnitude],
      [.leastNonzeroMagnitude, 1.7e308],
    ] as [[Double]])
  func `empty, constant, extreme and non-finite values have an axis`(values: [Double]) {
    for scale in [Scale.linear(values, on: (0, 10)), Scale.logarithmic(values, floor: 1e-6, on: (0, 10))] {
      #expect(scale.high > scale.low)
      #expect((1...12).contains(scale.ticks.count))
      for value in values + [0] {
        #expect((0...10).contains(scale.position(value)))
      }
    }
  }

  @Test func `wide logarithmic axis has decades and marks its floor`() {
    let scale = Scale.logarithmic([0, 3e-5, 0.02], floor: 1e-6, on: (0, 4))
    #expect(scale.ticks.map(\.label) == ["≤\u{A0}10⁻⁶", "10⁻⁵", "10⁻⁴", "10⁻³", "10⁻²", "10⁻¹"])
    #expect(scale.position(0) == 0)
    #expect(scale.position(1e-9) == 0)
  }

  @Test func `narrow logarithmic axis has ticks between decades`() {
    let scale = Scale.logarithmic([3e-4, 1.5e-3], on: (0, 1))
    #expect(scale.ticks.map(\.value).contains { abs($0 - 5e-4) < 1e-9 })
    #expect(scale.ticks.count >= 4)
    #expect(scale.position(3e-4) > 0 && scale.position(1.5e-3) < 1)
    #expect(
      Scale.logarithmic([0.15, 0.4], on: (0, 1)).ticks.map(\.label) == ["0.15", "0.2", "0.3"],
      "numbers close to 1 are written without powers")
  }
}

@Suite struct BeeswarmTests {
  @Test func `points do not overlap`() {
    let positions = [10.0, 10, 11, 12, 40]
    let beeswarm = Beeswarm(positions, diameter: 6, maxOffset: 30)
    #expect(beeswarm.diameter == 6)
    #expect(beeswarm.offsets[4] == 0)
    for first in positions.indices {
      for second in positions.indices where second > first {
        let dx = beeswarm.offsets[first] - beeswarm.offsets[second]
        let dy = positions[first] - positions[second]
        #expect(dx * dx + dy * dy >= 0.97 * 36)
      }
    }
  }

  @Test func `crowded points are smaller and stay within the limit`() {
    let beeswarm = Beeswarm([Double](repeating: 5, count: 200), diameter: 6, maxOffset: 20)
    #expect(beeswarm.diameter < 6)
    #expect(beeswarm.offsets.count == 200)
    #expect(beeswarm.offsets.allSatisfy { abs($0) <= 20 })
  }

  @Test func `no points need no space`() {
    #expect(Beeswarm([], diameter: 6, maxOffset: 0).offsets.isEmpty)
  }

  @Test(arguments: [
    ["cam_variance and background_exchange, weight 0.1", "cam_variance and background_exchange, weight 0.3"],
    (0..<4).map { "recommended, learning_rate 0.00\($0 / 2), and a long remainder, weight \($0 % 2), of 20 epochs" },
  ])
  func `shortened labels stay distinct`(labels: [String]) {
    let short = Scale.categories(labels, on: (0, 126 * Double(labels.count))).ticks.map(\.label)
    #expect(Set(short).count == labels.count && short.allSatisfy { $0.count < 30 }, "\(short)")
  }
}
