import Attribution
import Autodiff
import Kernels
import Randomness
import Testing

/// Study files come from others: no text may crash the parser, the check or a training step.
@Suite struct RandomFormulaTests {
  private struct Generator {
    var random: RandomGenerator

    private static let fragments =
      Formula.names + [
        "(", ")", ",", "+", "-", "*", "/", "^", "**", " ", ".", "e", "0", "1e38", "1e39", "1e-60", "0x1p3", "nan", "\n",
        "\0", "\u{1B}[2J", "é", "e\u{301}", "🙂", "\u{202E}", "`", "$(ls)", "\"", String(repeating: "(", count: 140),
        String(repeating: "-", count: 140), String(repeating: "9", count: 400), String(repeating: "+map", count: 60),
      ]

    private mutating func choose(_ texts: [String]) -> String {
      texts[random.uniform(below: texts.count)]
    }

    /// Returns a formula with valid syntax, whose arguments need not fit their functions.
    mutating func formula() -> String {
      "\(choose(["sum", "mean", "max", "min"]))(\(expression(depth: 4)))"
    }

    private mutating func expression(depth: Int) -> String {
      switch random.uniform(below: depth == 0 ? 3 : 10) {
      case 0, 1: return choose(["map", "map", "contrast", "gradient", "outside", "inside"])
      case 2: return choose(["0", "1", "0.5", "1e-6", "100", "3e38"])
      case 3, 4:
        return "(\(expression(depth: depth - 1)) \(choose(["+", "-", "*", "/"])) \(expression(depth: depth - 1)))"
      case 5: return "(-\(expression(depth: depth - 1)))^\(choose(["0", "1", "2", "3", "0.5", "-1", "1e30"]))"
      case 6: return "\(choose(["max", "min"]))(\(expression(depth: depth - 1)), \(expression(depth: depth - 1)))"
      case 7: return "ratio(\(expression(depth: depth - 1)), sum(\(expression(depth: depth - 1))))"
      default:
        let function = choose([
          "sum", "mean", "max", "min", "abs", "relu", "sqrt", "exp", "log", "sigmoid", "tanh", "softplus", "detach",
        ])
        return "\(function)(\(expression(depth: depth - 1)))"
      }
    }

    /// Returns a formula in which up to three ranges are removed, or replaced by other text.
    mutating func mutatedFormula() -> String {
      var characters = Array(formula())
      for _ in 0...random.uniform(below: 3) {
        let start = random.uniform(below: characters.count + 1)
        let end = min(start + random.uniform(below: 4), characters.count)
        let replacement = random.uniform() < 0.3 ? "" : choose(Self.fragments)
        characters.replaceSubrange(start..<end, with: replacement)
      }
      return String(characters)
    }
  }

  /// Three samples, one of them empty. Cells and pixels differ in number.
  private func input(_ kind: LossMap) -> MaskedMap {
    let shape: Shape = kind.isActivationMap ? [3, 2, 3] : [3, 4, 5, 2]
    let values = (0..<shape.count).map { $0 < shape.count / 3 ? 0 : Float($0 % 7) - 3 }
    let outside = (0..<shape.count).map { Float($0 % 3) / 2 }
    return MaskedMap(kind, values: Tensor(shape, values).asVariable, outside: Tensor(shape, outside))
  }

  @Test func `ten thousand formulas each give a loss and gradients, or an error of one line`() throws {
    var generator = Generator(random: RandomGenerator(seed: 60))
    var validCount = 0
    for index in 0..<10_000 {
      let text = index.isMultiple(of: 2) ? generator.formula() : generator.mutatedFormula()
      do throws(FormulaError) {
        let formula = try Formula(text)
        // Before the check, since workers train with any formula that a coordinator sends.
        expectLossAndGradients(of: formula)
        try formula.checkOnExamples()
        validCount += 1
      } catch {
        let isPrintable = error.description.unicodeScalars.allSatisfy { $0 >= " " && $0 <= "~" }
        #expect(isPrintable && error.description.count < 200, "\(error)")
        #expect((1...text.unicodeScalars.count + 1).contains(error.column), "\(text)")
      }
    }
    #expect((1000...9000).contains(validCount))
  }

  private func expectLossAndGradients(of formula: Formula) {
    let inputs = Dictionary(uniqueKeysWithValues: formula.maps.map { ($0, input($0)) })
    let losses = formula.perSample(inputs)
    #expect(losses.shape == [3], "\(formula.text)")
    let maps = inputs.values.map(\.values)
    #expect(gradient(of: losses, wrt: maps, isDifferentiable: false).map(\.shape) == maps.map(\.shape))
    // Trials store this text.
    let stored = try? Formula(formula.text)
    #expect(stored?.perSample(inputs).array.description == losses.array.description, "\(formula.text)")
  }
}
