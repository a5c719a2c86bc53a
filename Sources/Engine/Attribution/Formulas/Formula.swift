import Autodiff
import Kernels

/// A loss that is written as text, such as `ratio(sum(abs(contrast) * outside), sum(abs(contrast)))`.
///
/// A formula turns the maps and the mask of one image into a number. The manual's `your-own-loss.md` describes the
/// language. Formulas come from other people's study files, so they have a bounded size, no loops, and no access to
/// anything except their maps.
package struct Formula: MapFunction {
  /// The text with normalized spaces, so that reformatting a formula does not change the identity of its trials.
  package let text: String

  package let maps: Set<LossMap>

  private let expression: FormulaExpression

  /// The names of all maps, masks and functions.
  package static let names = FormulaFunction.named.reduce(into: FormulaExpression.variableNames) { names, function in
    if !names.contains(function.name) { names.append(function.name) }
  }

  /// Parses a formula.
  /// - Throws: `FormulaError` unless the text gives a number per image that training can change.
  package init(_ text: String) throws(FormulaError) {
    let tokens = try FormulaScanner.tokens(of: text)
    let expression = try FormulaParser.expression(of: tokens)
    guard expression.extent == .number else {
      throw FormulaError(column: expression.column, "the result is a map, not a number; put it into `sum` or `mean`")
    }
    guard expression.hasGradient else {
      throw FormulaError(
        column: 1, "the formula has no gradient; use `map`, `contrast` or `gradient`, outside of `detach`")
    }
    self.text = tokens.normalizedText
    self.expression = expression
    maps = Set(expression.maps)
  }

  package func perSample(_ inputs: [LossMap: MaskedMap]) -> Tensor {
    let losses = FormulaEvaluator(inputs).value(of: expression)
    return losses.reshaped([losses.shape[0]])
  }
}

extension Formula {
  /// Maps and masks that occur in most trainings.
  private static let examples: [(description: String, values: [Float], outside: [Float])] = [
    ("a map with positive and negative values", [0.4, -0.2, 0.1, -0.05], [0, 1, 0.5, 1]),
    ("a map without positive values", [-0.4, -0.2, -0.1, -0.05], [0, 1, 0.5, 1]),
    ("a map of zeros", [0, 0, 0, 0], [0, 1, 0.5, 1]),
    ("an image with nothing outside the mask", [0.4, -0.2, 0.1, -0.05], [0, 0, 0, 0]),
    ("an image with nothing inside the mask", [0.4, -0.2, 0.1, -0.05], [1, 1, 1, 1]),
  ]

  /// Computes the formula for a few small maps, since a single image without a finite loss ends a training.
  /// - Throws: `FormulaError` for the first function or operator whose result is not finite.
  package func checkOnExamples() throws(FormulaError) {
    for example in Self.examples {
      var inputs: [LossMap: MaskedMap] = [:]
      for map in maps {
        let shape: Shape = [1, example.values.count]
        inputs[map] = MaskedMap(map, values: Tensor(shape, example.values), outside: Tensor(shape, example.outside))
      }
      var firstError: FormulaError?
      var evaluator = FormulaEvaluator(inputs)
      evaluator.didCall = { function, column, result in
        guard firstError == nil, !result.array.allSatisfy(\.isFinite) else { return }
        firstError = FormulaError(
          column: column, "`\(function.name)` has no finite result for \(example.description); \(function.domainAdvice)"
        )
      }
      _ = evaluator.value(of: expression)
      if let firstError { throw firstError }
    }
  }
}
