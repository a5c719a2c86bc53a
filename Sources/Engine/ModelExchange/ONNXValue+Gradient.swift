import Networks

/// Reverse-mode differentiation of the operators that layers export. Heatmaps need it, and runtimes do not implement
/// the operator `Gradient` for inference.
extension ONNXValue {
  /// Adds the operators that compute the gradient of the sum of this value times `cotangent`.
  package func gradient(wrt variable: ONNXValue, cotangent: ONNXValue) -> ONNXValue {
    var dependent: Set = [variable.name]
    let path = graph.message.node.filter {
      $0.input.contains(where: dependent.contains) && dependent.insert($0.output[0]).inserted
    }
    var cotangents = [name: cotangent]
    for node in path.reversed() {
      guard let cotangent = cotangents[node.output[0]] else { continue }
      for (index, input) in node.input.enumerated() where dependent.contains(input) {
        let contribution = Pullback(graph: graph, node: node, index: index, g: cotangent).value
        cotangents[input] = cotangents[input].map { $0 + contribution } ?? contribution
      }
    }
    return cotangents[variable.name] ?? variable * 0
  }
}

/// The cotangent of the input x of an operator, given the cotangent g of its output y.
private struct Pullback {
  let graph: ONNXGraph
  let node: Onnx_NodeProto

  /// The index of x among the inputs.
  let index: Int

  let g: ONNXValue

  private var inputs: [ONNXValue] { node.input.map { ONNXValue(graph: graph, name: $0) } }
  private var x: ONNXValue { inputs[index] }
  private var y: ONNXValue { ONNXValue(graph: graph, name: node.output[0]) }

  /// The other one of two operands.
  private var other: ONNXValue { inputs[1 - index] }

  var value: ONNXValue {
    switch node.opType {
    case "Reshape", "Flatten", "Identity", "Dropout": g("Reshape", x("Shape"))
    case "Transpose": g("Transpose", with: ["perm": .integers(inversePermutation)])
    case "Slice", "Gather", "MaxPool": g("Reshape", [-1]).scattered(to: sources, like: flat)("Reshape", x("Shape"))
    case "Pad": g("Pad", inputs[1]("Neg"))
    case "Concat": ofConcatenation
    case "Add": summed(g)
    case "Sub": summed(index == 0 ? g : g("Neg"))
    case "Mul": summed(g * other)
    case "Div": summed(index == 0 ? g / other : g("Neg") * y / x)
    case "Max", "Min", "ReduceMax", "ReduceMin": summed(g * x("Equal", y).cast())
    case "ReduceSum": g("Expand", x("Shape"))
    case "ReduceMean", "GlobalAveragePool": g("Expand", x("Shape")) * y("Size").cast() / x("Size").cast()
    case "ReduceL2": g * x / y("Max", ONNXValue.tiny)
    case "Gemm": g("MatMul", inputs[1])
    case "MatMul": index == 0 ? g("MatMul", other.transposed) : other.transposed("MatMul", g)
    case "Einsum": ofEinsum
    case "Conv": transposedConvolution(of: g, kernel: inputs[1], groups: Int(attribute("group").i))
    case "AveragePool": ofAveragePool
    case "Softmax": y * (g - (g * y).reduced("Sum", [-1]))
    case "BatchNormalization": repeated(on: [g, inputs[1], inputs[2] * 0, inputs[2] * 0, inputs[4]])
    case "LayerNormalization": ofStandardization(of: x, g * inputs[1])
    case "GroupNormalization": ofGroupNormalization
    case "Pow": g * inputs[1] * x("Pow", inputs[1] - 1)
    case "Relu": g * y("Sign")
    case "Clip": g * isBetween(y, inputs[1], inputs[2])
    case "HardSigmoid": g * isBetween(y, 0, 1) * Double(attribute("alpha").f)
    case "HardSwish": g * ((x / 6 + 0.5)("Clip", 0, 1) + x / 6 * isBetween(x, -3, 3))
    // All other operators are activation functions.
    default: g * slope
    }
  }

  private func attribute(_ name: String) -> Onnx_AttributeProto {
    node.attribute.first { $0.name == name } ?? Onnx_AttributeProto()
  }

  private func integers(_ name: String) -> [Int] {
    attribute(name).ints.map { Int($0) }
  }

  /// Applies the operator to other first inputs.
  private func repeated(on first: [ONNXValue]) -> ONNXValue {
    graph.add(node.opType, first + inputs.dropFirst(first.count), node.attribute)
  }

  private func isBetween(_ value: ONNXValue, _ low: some ONNXOperand, _ high: some ONNXOperand) -> ONNXValue {
    value("Greater", low)("And", value("Less", high)).cast()
  }

  /// Sums over the axes along which x was broadcast.
  private func summed(_ cotangent: ONNXValue) -> ONNXValue {
    cotangent.reduced("Sum", x("Shape")("Less", cotangent("Shape"))("NonZero")("Reshape", [-1]))
  }

  private var inversePermutation: [Int] { integers("perm").enumerated().sorted { $0.1 < $1.1 }.map(\.offset) }

  private var flat: ONNXValue { x("Reshape", [-1]) }

  /// The index in `flat` of each element of y, for operators that select elements.
  private var sources: ONNXValue {
    guard node.opType != "MaxPool" else {
      let maxima = graph.add(node.opType, [x], node.attribute, outputCount: 2)
      return ONNXValue(graph: graph, name: maxima.name + "1")("Reshape", [-1])
    }
    let indices = [0].value(in: graph)("Squeeze")("Range", x("Size"), [1].value(in: graph)("Squeeze"))
    return repeated(on: [indices("Reshape", x("Shape"))])("Reshape", [-1])
  }

  private var ofConcatenation: ONNXValue {
    let axis = Int(attribute("axis").i)
    let start = inputs[..<index].reduce([0].value(in: graph)) { $0 + $1.sizes(axis..<axis + 1) }
    return g("Slice", start, start + x.sizes(axis..<axis + 1), [axis])
  }

  private var ofEinsum: ONNXValue {
    let terms = String(decoding: attribute("equation").s, as: UTF8.self).split { ",->".contains($0) }
    return g("Einsum", other, with: ["equation": .text("\(terms[2]),\(terms[1 - index])->\(terms[index])")])
  }

  private func transposedConvolution(of cotangent: ONNXValue, kernel: ONNXValue, groups: Int) -> ONNXValue {
    let window = node.attribute.filter { ["strides", "dilations"].contains($0.name) }
    let spread = graph.add(
      "ConvTranspose", [cotangent, kernel], window + [.init(name: "group", value: .integer(groups))])
    let start = Array(integers("pads")[..<2])
    // With a stride, the last pixels may be in no window.
    let padded = spread("Pad", [0, 0, 0, 0, 0, 0] + integers("strides"))
    return padded("Slice", start, x.sizes(2..<4) + start, [2, 3])
  }

  private var ofAveragePool: ONNXValue {
    let size = integers("kernel_shape")
    let kernel = 1.value(in: graph)("Expand", [1, 1] + size)
    // The fraction of each window that counts.
    let padded = node.attribute.filter { $0.name != "count_include_pad" }
    let counting = Onnx_AttributeProto(name: "count_include_pad", value: .integer(1))
    let ones = x * 0 + 1
    let fractions = graph.add(node.opType, [ones], padded + [counting])
    let shares = (attribute(counting.name).i == 1 ? g : g / fractions) / (size[0] * size[1])
    let planes = shares("Reshape", [-1, 1].value(in: graph)("Concat", y.sizes(2..<4), with: ["axis": .integer(0)]))
    return transposedConvolution(of: planes, kernel: kernel, groups: 1)("Reshape", x("Shape"))
  }

  /// Returns the cotangent of rows that are standardized along their last axis.
  private func ofStandardization(of rows: ONNXValue, _ cotangent: ONNXValue) -> ONNXValue {
    let centered = rows - rows.reduced("Mean", [-1])
    let variance = (centered * centered).reduced("Mean", [-1]) + Double(attribute("epsilon").f)
    let projection = centered * (cotangent * centered).reduced("Mean", [-1]) / variance
    return (cotangent - cotangent.reduced("Mean", [-1]) - projection) / variance("Sqrt")
  }

  private var ofGroupNormalization: ONNXValue {
    let groups = [0, Int(attribute("num_groups").i), -1]
    let scaled = g("Reshape", [0, 0, -1]) * inputs[1]("Unsqueeze", [1])
    return ofStandardization(of: x("Reshape", groups), scaled("Reshape", groups))("Reshape", x("Shape"))
  }

  /// The derivative of an activation function by a central difference, which has about three correct digits. The step
  /// does not cross 0, where functions have kinks and poles, unless rounding would then hide the change of y.
  private var slope: ONNXValue {
    let isSmoothAtZero = ["Sigmoid", "Softplus", "Exp"].contains(node.opType)
    let step = x("Abs")("Max", isSmoothAtZero ? 1 : 1e-3) / 512
    return (repeated(on: [x + step]) - repeated(on: [x - step])) / (step * 2)
  }
}
