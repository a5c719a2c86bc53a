import Autodiff
import Kernels
import Networks

// The conversion of operators that combine tensors element by element, concatenate, reduce, pad or resize them.

extension ONNXImporter {
  mutating func combine(_ op: ONNXFile.Operator, _ inputs: [Value?]) throws -> LayerView {
    let function = Arithmetic.Function(rawValue: op.opType) ?? .add
    guard var result = inputs.first ?? nil else { throw NetworkError("an input is missing") }
    for next in inputs.dropFirst() {
      result = .layer(try combine(function, result, next, op))
    }
    guard let value = result.layerView else { throw NetworkError("expected an input that depends on the image") }
    return value
  }

  mutating func combine(
    _ function: Arithmetic.Function, _ a: Value?, _ b: Value?, _ op: ONNXFile.Operator
  ) throws -> LayerView {
    switch (a, b) {
    case (.layer(let value)?, .constant(let constant)?):
      return try combine(function, value, constant, isFirst: false, op)
    case (.constant(let constant)?, .layer(let value)?):
      return try combine(function, value, constant, isFirst: true, op)
    case (.layer(let a)?, .layer(let b)?):
      let a = try resolved(a)
      let b = try resolved(b)
      guard let sizes = Shape.broadcast([a.sizes, b.sizes]) else { throw mismatch(a.sizes, b.sizes) }
      let isFirstWhole = a.count == sizes.reduce(1, *) && a.covers(shape(of: a.layer))
      let (main, other) = isFirstWhole ? (a, b) : (b, a)
      let (aligned, view) = try align(main, with: other.view, sizes, op)
      let second = try layer(of: other.with(view: view), shape: view.sizes, for: name(of: op))
      let inputs = isFirstWhole ? [aligned.layer, second] : [second, aligned.layer]
      return aligned.with(layer: try add(name(of: op), Arithmetic(function), inputs))
    default: throw NetworkError("expected an input that depends on the image")
    }
  }

  private mutating func combine(
    _ function: Arithmetic.Function, _ value: LayerView, _ constant: ImportedConstant, isFirst: Bool,
    _ op: ONNXFile.Operator
  ) throws -> LayerView {
    let neutral: Float? = [.add: 0, .subtract: 0, .multiply: 1, .divide: 1][function]
    let isFixedNumber = constant.constant.count == 1 && !constant.isTrainable
    let isNeutral = isFixedNumber && constant.constant.asFloats.floats[0] == neutral
    let isCommutative = function == .add || function == .multiply
    if isNeutral, constant.constant.sizes.count <= value.sizes.count, !isFirst || isCommutative { return value }
    let (aligned, parameter, tensor) = try aligned(value, with: constant, op)
    let index = try add(
      name(of: op), Arithmetic(function, constant: parameter, isConstantFirst: isFirst), [aligned.layer],
      constants: [parameter.name: tensor], aliases: constant.aliases)
    return aligned.with(layer: index)
  }

  /// Returns the constant as a parameter that broadcasts to the layer's output, which may be copied for this.
  mutating func aligned(
    _ value: LayerView, with constant: ImportedConstant, _ op: ONNXFile.Operator
  ) throws -> (LayerView, ConstantParameter, Tensor) {
    var value = value
    // A single number fits every order, even the order of a value whose sizes are pending.
    if constant.constant.count > 1 { value = try resolved(value) }
    guard let sizes = Shape.broadcast([value.sizes, constant.constant.sizes]) else {
      throw mismatch(value.sizes, constant.constant.sizes)
    }
    let view: StridedView
    if constant.constant.count == 1, sizes == value.sizes, value.unreshaped.covers(shape(of: value.layer)) {
      let ones = shape(of: value.layer).sizes.map { _ in 1 }
      view = StridedView(sizes: ones, strides: ones)
    } else {
      value = try resolved(value)
      (value, view) = try align(value, with: StridedView(contiguous: constant.constant.sizes), sizes, op)
    }
    let elements = try constant.constant.asFloats.elements(of: view)
    var parameter = constant.declared(
      shape: view.sizes, isInOrder: view.isContiguous && view.count == constant.constant.count)
    // Before the first layer with weights, constants only normalize the images.
    parameter.isTrainable = parameter.isTrainable && hasWeights
    return (value, parameter, Tensor(Shape(view.sizes), elements.floats))
  }

  /// Brings two tensors to the same order, preferably the order of `main`, so that one broadcasts to the other.
  /// - Returns: the first tensor, which contains the whole output of a layer, and a view of the other one. Each axis of
  ///   the view has the same size as in that output, or size 1.
  private mutating func align(
    _ main: LayerView, with other: StridedView, _ sizes: [Int], _ op: ONNXFile.Operator
  ) throws -> (LayerView, StridedView) {
    guard let expanded = main.view.expanded(to: sizes), let repeated = other.expanded(to: sizes) else {
      throw mismatch(main.sizes, other.sizes)
    }
    var main = main.with(view: expanded)
    let shape = shape(of: main.layer)
    let aligned: StridedView
    if main.covers(shape), let reshaped = repeated.transposed(main.memoryOrder).reshaped(to: shape.sizes) {
      aligned = reshaped
    } else {
      let order = main.storageOrder(shape)
      let axes = order.isEmpty ? [sizes.count - 1] : order
      let layer = try layer(of: main, axes: axes, for: op)
      main = view(of: layer, axes, rank: sizes.count)
      aligned = repeated.transposed(axes)
    }
    let distinct = zip(aligned.sizes, aligned.strides).map { size, stride in stride == 0 ? 1 : size }
    return (main, StridedView(offset: aligned.offset, sizes: distinct, strides: aligned.strides))
  }

  private func mismatch(_ a: [Int], _ b: [Int]) -> NetworkError {
    NetworkError("\(Shape(a)) and \(Shape(b)) do not broadcast")
  }

  mutating func concatenate(_ op: ONNXFile.Operator, _ inputs: [Value?]) throws -> LayerView {
    var values = inputs.compactMap(\.self)
    guard let first = values.lazy.compactMap(\.layerView).first else {
      throw NetworkError("expected an input that depends on the image")
    }
    let axis = try op.axis(op.integer("axis") ?? 0, rank: first.sizes.count)
    values = try values.map { value in
      // The constant may be repeated for each image that the file was exported for, as the class token is.
      guard case .constant(let constant) = value, batch > 1, constant.constant.sizes.first == batch, axis > 0 else {
        return value
      }
      let view = StridedView(contiguous: constant.constant.sizes).sliced(axis: 0, from: 0, count: 1)
      return .constant(ImportedConstant(try constant.constant.elements(of: view), from: op, [constant]))
    }
    return try concatenate(try values.map { try tensor($0, first.layer, op) }, axis: axis, op)
  }

  private mutating func concatenate(_ values: [LayerView], axis: Int, _ op: ONNXFile.Operator) throws -> LayerView {
    guard let first = values.max(by: { $0.count < $1.count }),
      values.allSatisfy({ $0.sizes.count == first.sizes.count })
    else { throw NetworkError("expected inputs with the same number of axes") }
    var order = first.storageOrder(shape(of: first.layer))
    if !order.contains(axis) { order.insert(axis, at: 0) }
    let layers = try values.map { try layer(of: $0, axes: order, for: op) }
    let position = order.firstIndex(of: axis) ?? 0
    let operation = Concatenation(axis: position == order.count - 1 ? nil : position)
    let index = try add(name(of: op), operation, layers)
    return view(of: index, order, rank: first.sizes.count)
  }

  /// Selects elements that are not evenly spaced.
  mutating func gather(
    _ value: LayerView, _ selection: Rearranging.Selection, _ op: ONNXFile.Operator
  ) throws -> LayerView {
    let value = try resolved(value.reshaped(to: selection.sizes, name: name(of: op)))
    let axis = selection.axis
    guard selection.indices.count < 1 << 12 else { throw NetworkError("there are too many indices") }
    // Each run of consecutive indices becomes one slice.
    var runs: [Range<Int>] = []
    for index in selection.indices.integers {
      if let last = runs.last, last.upperBound == index {
        runs[runs.count - 1] = last.lowerBound..<index + 1
      } else {
        runs.append(index..<index + 1)
      }
    }
    let slices = runs.map { run in
      value.with(view: value.view.sliced(axis: axis, from: run.lowerBound, count: run.count), name: name(of: op))
    }
    return try concatenate(slices, axis: axis, op).reshaped(to: selection.resultSizes, name: name(of: op))
  }

  mutating func reduce(_ op: ONNXFile.Operator, _ inputs: [Value?]) throws -> LayerView {
    let value = try resolved(inputs.layer())
    let rank = value.sizes.count
    var list = op.integers("axes") ?? inputs.constant(1)?.integers ?? []
    if op.opType.hasPrefix("Global") { list = Array(2..<max(2, rank)) }
    if list.isEmpty, op.attributes["noop_with_empty_axes"] == .integer(1) { return value }
    let axes = list.isEmpty ? Array(0..<rank) : try list.map { try op.axis($0, rank: rank) }
    guard Set(axes).count == axes.count else { throw NetworkError("expected different axes, found \(list)") }
    let (layer, order) = try stored(value, for: op)
    // The axis of the batch may be missing in the layer. It has size 1.
    let positions = axes.compactMap(order.firstIndex(of:)).sorted()
    let function = Reduction.Function(rawValue: op.opType) ?? (op.opType == "GlobalMaxPool" ? .maximum : .mean)
    let isGlobalMean = function == .mean && order.count == 3 && positions == [0, 1]
    let operation: any LayerOperation = isGlobalMean ? AveragePool.global : Reduction(function, axes: positions)
    let index = try add(name(of: op), operation, [layer])
    let result = view(of: index, order, rank: rank)
    guard op.attributes["keepdims"] == .integer(0) else { return result }
    return result.with(view: result.view.transposed((0..<rank).filter { !axes.contains($0) }))
  }

  mutating func pad(_ op: ONNXFile.Operator, _ inputs: [Value?]) throws -> LayerView {
    var value = try resolved(inputs.layer())
    let rank = value.sizes.count
    let pads = op.integers("pads") ?? inputs.constant(1)?.integers ?? []
    let axes = try inputs.constant(3)?.integers.map { try op.axis($0, rank: rank) } ?? Array(0..<rank)
    guard pads.count == 2 * axes.count, pads.allSatisfy({ (-1 << 16...1 << 16).contains($0) }) else {
      throw NetworkError("invalid padding \(pads)")
    }
    guard [nil, .text("constant")].contains(op.attributes["mode"]) || pads.allSatisfy({ $0 == 0 }) else {
      throw NetworkError("only constant padding is supported")
    }
    var before = [Int](repeating: 0, count: rank)
    var after = [Int](repeating: 0, count: rank)
    for (index, axis) in axes.enumerated() {
      before[axis] = pads[index]
      after[axis] = pads[axes.count + index]
    }
    // Negative padding removes elements.
    for axis in 0..<rank where before[axis] < 0 || after[axis] < 0 {
      let (start, end) = (max(0, -before[axis]), max(0, -after[axis]))
      guard start + end < value.sizes[axis] else { throw NetworkError("invalid padding \(pads)") }
      value = value.with(view: value.view.sliced(axis: axis, from: start, count: value.sizes[axis] - start - end))
      before[axis] = max(0, before[axis])
      after[axis] = max(0, after[axis])
    }
    guard (before + after).contains(where: { $0 > 0 }) else { return value }
    let border = inputs.constant(2)?.asFloats.floats.first ?? op.float("value") ?? 0
    if mergePadding(before, after, border, into: op.outputs.first ?? "") { return value }
    let (layer, order) = try stored(value, for: op)
    let padding = Padding(before: order.map { before[$0] }, after: order.map { after[$0] }, value: border)
    guard before[0] + after[0] == 0 || order.contains(0) else {
      throw NetworkError("images cannot be added to the batch")
    }
    let index = try add(name(of: op), padding, [layer])
    return view(of: index, order, rank: rank)
  }

  /// Adds padding to the window of the convolutions or poolings that follow, if the result is the same.
  private mutating func mergePadding(_ before: [Int], _ after: [Int], _ value: Float, into output: String) -> Bool {
    let users = consumers[output] ?? []
    guard before.count == 4, before[0] + before[1] + after[0] + after[1] == 0, !users.isEmpty else { return false }
    let fits = users.allSatisfy { index in
      let op = operators[index]
      guard [nil, .text("NOTSET")].contains(op.attributes["auto_pad"]), op.attributes["ceil_mode"] != .integer(1) else {
        return false
      }
      switch op.opType {
      case "Conv": return value == 0
      case "AveragePool": return value == 0 && op.attributes["count_include_pad"] == .integer(1)
      // Padding is never the maximum.
      case "MaxPool": return value < -1e30
      default: return false
      }
    }
    guard fits else { return false }
    for index in users {
      let own = operators[index].integers("pads") ?? []
      let pads = own.count == 4 ? own : [0, 0, 0, 0]
      operators[index].attributes["pads"] = .integers(
        [pads[0] &+ before[2], pads[1] &+ before[3], pads[2] &+ after[2], pads[3] &+ after[3]])
    }
    return true
  }

  mutating func resize(_ op: ONNXFile.Operator, _ inputs: [Value?]) throws -> LayerView {
    let value = try inputs.layer()
    let sizes = value.sizes
    var target = inputs.constant(3)?.integers ?? []
    var isExact = true
    if target.isEmpty, let scales = inputs.constant(2)?.floats, scales.count == sizes.count {
      let scaled = zip(sizes, scales).map { Float($0) * $1 }
      target = scaled.map { Int(exactly: $0.rounded(.down)) ?? 0 }
      isExact = scaled == target.map(Float.init)
    }
    guard sizes.count == 4, target.count == 4, target[..<2] == sizes[..<2], target.allSatisfy({ $0 > 0 }) else {
      throw NetworkError("expected a constant number of rows and columns, found \(target) for \(sizes)")
    }
    let mode = op.text("mode") ?? "nearest"
    let positions = op.text("coordinate_transformation_mode") ?? "half_pixel"
    let rounding = op.text("nearest_mode") ?? "round_prefer_floor"
    let isMultiple = target[2].isMultiple(of: sizes[2]) && target[3].isMultiple(of: sizes[3])
    let method: Interpolation.Method
    switch (mode, positions) {
    case ("linear", "align_corners"): method = .linearAlignedCorners
    case _ where !isExact:
      throw NetworkError("scales that do not lead to whole numbers of rows and columns are not supported")
    case ("nearest", "asymmetric") where rounding == "floor",
      // Each pixel is repeated.
      ("nearest", "half_pixel") where isMultiple && rounding.hasPrefix("round"):
      method = .nearest
    case ("linear", "half_pixel"), ("linear", "pytorch_half_pixel"): method = .linear
    case ("cubic", "half_pixel"), ("cubic", "pytorch_half_pixel"): method = .cubic
    default: throw NetworkError("the mode `\(mode)` with `\(positions)` is not supported")
    }
    let supportedValues: [(String, ONNXOperator.Attribute)] = [
      ("antialias", .integer(0)),
      ("exclude_outside", .integer(0)),
      ("cubic_coeff_a", .float(-0.75)),
    ]
    for (name, value) in supportedValues {
      if let found = op.attributes[name], found != value { throw NetworkError("`\(name)` \(found) is not supported") }
    }
    let index = try add(
      name(of: op), Interpolation(rows: target[2], columns: target[3], method), [try image(value, op)])
    return output(of: index)
  }
}
