import Networks

/// Replaces x (1 + erf(x / sqrt(2))) / 2 by the single operator `Gelu`, which files have had only since version 20 of
/// the operators.
struct GELUPattern {
  private let operators: [ONNXFile.Operator]
  private let constants: [String: ONNXConstant]
  private let producers: [String: Int]
  private let consumers: [String: [Int]]

  private init(_ file: ONNXFile) {
    operators = file.operators
    constants = file.operators.reduce(into: file.constants) { constants, op in
      if op.opType == "Constant", let output = op.outputs.first { constants[output] = op.constant }
    }
    producers = operators.producers
    consumers = operators.consumers
  }

  /// Returns the operators of a file after the replacement.
  static func replaced(in file: ONNXFile) -> [ONNXFile.Operator] {
    var result = file.operators
    guard result.contains(where: { $0.opType == "Erf" }) else { return result }
    let pattern = GELUPattern(file)
    for (index, op) in file.operators.enumerated() where op.opType == "Erf" {
      if let (last, input) = pattern.match(at: index) {
        result[last] = ONNXFile.Operator(
          name: file.operators[last].name, opType: "Gelu", inputs: [input], outputs: file.operators[last].outputs,
          module: file.operators[last].module)
      }
    }
    return result
  }

  /// Returns the index of the last operator of the pattern, and the name of x, for the index of an `Erf`.
  private func match(at index: Int) -> (last: Int, input: String)? {
    guard let scaled = operators[index].inputs.first, let producer = producers[scaled],
      let (x, factor) = scaling(operators[producer]), abs(factor - 0.707_106_8) < 1e-5,
      let sum = soleConsumer(of: index), operators[sum].opType == "Add", constant(of: operators[sum])?.value == 1
    else { return nil }
    // The remaining factors are x and 1/2, in any order.
    var last = sum
    var hasInput = false
    var half = Float(1)
    while !(hasInput && half == 0.5) {
      guard let next = soleConsumer(of: last), next > last, operators[next].opType == "Mul" else { return nil }
      if let (_, value) = constant(of: operators[next]) {
        half *= value
      } else if let other = operators[next].inputs.first(where: { $0 != operators[last].outputs.first }), !hasInput {
        if other != x {
          guard let (source, factor) = producers[other].flatMap({ scaling(operators[$0]) }), source == x else {
            return nil
          }
          half *= factor
        }
        hasInput = true
      } else {
        return nil
      }
      last = next
    }
    return (last, x)
  }

  /// The input that an operator multiplies by a constant, and the constant.
  private func scaling(_ op: ONNXFile.Operator) -> (input: String, factor: Float)? {
    guard let (input, value) = constant(of: op) else { return nil }
    switch op.opType {
    case "Mul": return (input, value)
    case "Div" where op.inputs.first == input: return (input, 1 / value)
    default: return nil
    }
  }

  /// The constant number among the two inputs of an operator, and the name of the other input.
  private func constant(of op: ONNXFile.Operator) -> (input: String, value: Float)? {
    guard op.inputs.count == 2, let position = op.inputs.firstIndex(where: { constants[$0]?.floats.count == 1 }) else {
      return nil
    }
    return (op.inputs[1 - position], constants[op.inputs[position]]?.floats.first ?? 0)
  }

  private func soleConsumer(of index: Int) -> Int? {
    guard let output = operators[index].outputs.first, let users = consumers[output], users.count == 1 else {
      return nil
    }
    return users[0]
  }
}
