import Randomness

/// The sampler of an arm's learning rates, and of its mitigation weights if the study searches them too.
package enum LearningRateSampler: Codable, Sendable, Equatable {
  /// Log-uniform random rates between the bounds.
  case random(low: Double, high: Double)

  /// Round k of an arm uses the value at index k modulo the number of values.
  case grid([Double])

  /// Points of a scrambled Sobol sequence (Owen, 1998), which cover the logarithms between the bounds evenly.
  case sobol(low: Double, high: Double)

  /// Bayesian optimization of `EpochResult.selectionAccuracy` with a Gaussian process (Snoek et al., 2012).
  case bayesian(low: Double, high: Double)

  /// Whether the hyperparameter search chooses the rate of a trial when the trial begins.
  package var isChosenBySearch: Bool { if case .bayesian = self { true } else { false } }

  /// The rate of all trials; `nil` if they have different ones.
  var constantValue: Double? {
    guard case .grid(let values) = self, values.count == 1 else { return nil }
    return values[0]
  }

  /// The learning rates that study files may contain. Training in single precision makes no progress with others.
  private static let range = 1e-12...10.0

  init(_ field: StudyField) throws {
    guard field.node.text == nil else {
      self = .grid([try field.number(in: Self.range)])
      return
    }
    let fields = try field.fields(known: ["sampler", "low", "high", "values"])
    let defaultSampler = fields["values"] == nil ? "random" : "grid"
    let sampler = try fields["sampler"]?.choice(among: ["random", "grid", "sobol", "bayesian"]) ?? defaultSampler
    if sampler == "grid" {
      if let field = fields["low"] ?? fields["high"] {
        throw field.error("does not apply to the sampler `grid`; use `values`")
      }
      self = .grid(try fields.required("values").distinctNumbers(in: Self.range))
      return
    }
    if let field = fields["values"] {
      throw field.error("does not apply to the sampler `\(sampler)`; use `low` and `high`")
    }
    let (low, high) = try fields.bounds(in: Self.range)
    self =
      switch sampler {
      case "random": .random(low: low, high: high)
      case "sobol": .sobol(low: low, high: high)
      default: .bayesian(low: low, high: high)
      }
  }

  /// The learning rate of a `Trial.round`; `nil` for samplers that need `Arm.searchSpace`.
  ///
  /// Random rates are log-uniform by bisection: each of 32 bits selects the lower or upper half of the interval. Unlike
  /// `exp`, products and square roots are rounded alike on every machine.
  package func learningRate(round: Int, seed: UInt64) -> Double? {
    switch self {
    case .grid(let values): return values[round % values.count]
    case .sobol, .bayesian: return nil
    case .random(let lowerBound, let upperBound):
      var (low, high) = (lowerBound, upperBound)
      var generator = RandomGenerator(seed: seed)
      var bits = generator.next()
      for _ in 0..<32 {
        let center = (low * high).squareRoot()
        if bits & 1 == 0 {
          high = center
        } else {
          low = center
        }
        bits >>= 1
      }
      // Rounding may move the geometric mean of two almost equal bounds out of their interval.
      return min(max(low, lowerBound), upperBound)
    }
  }
}

extension StudyField {
  /// Reads a list of numbers that trials take in turn.
  func distinctNumbers(in range: ClosedRange<Double>) throws -> [Double] {
    let items = try items(expected: "numbers")
    var numbers: [Double] = []
    for item in items {
      let number = try item.number(in: range)
      if let index = numbers.firstIndex(of: number) {
        throw item.duplicateError(item.node.text ?? "", of: items[index].node.text ?? "")
      }
      numbers.append(number)
    }
    return numbers
  }
}

extension StudyFields {
  func bounds(in range: ClosedRange<Double>) throws -> (low: Double, high: Double) {
    let low = try required("low").number(in: range)
    let highField = try required("high")
    let high = try highField.number(in: range)
    guard low <= high else { throw highField.error(expected: "a number of at least `low`, \(low)") }
    return (low, high)
  }
}
