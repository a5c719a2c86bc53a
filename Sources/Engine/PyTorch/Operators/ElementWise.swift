import Kernels

extension TorchDevice {
  package func apply(_ function: UnaryFunction, to x: Buffer) -> Buffer {
    let x = tensor(of: x)
    let result =
      switch function {
      case .exponential: unary("aten::exp", x)
      case .logarithm: unary("aten::log", x)
      case .sigmoid: unary("aten::sigmoid", x)
      case .inverseSquareRoot: unary("aten::rsqrt", x)
      case .relu: unary("aten::relu", x)
      case .errorFunction: unary("aten::erf", x)
      // The argument `none` selects the exact function instead of its approximation by tanh.
      case .gelu: result(call("aten::gelu", .tensor(x), .string("none"), results: 1), like: x)
      case .power(let exponent):
        result(
          call("aten::pow", overload: "Tensor_Tensor", .tensor(x), .tensor(constant(exponent)), results: 1), like: x)
      case .affine(let scale, offset: 0): binary("aten::mul", x, constant(scale))
      case .affine(let scale, let offset): subtract(constant(offset), x, factor: -Double(scale), sizes: x.sizes)
      case .clip(let low, let high): clamped(x, low, high)
      case .isBetween(let low, let high): isBetween(x, low, high)
      }
    return buffer(result)
  }

  private func clamped(_ x: TorchTensor, _ low: Float, _ high: Float) -> TorchTensor {
    let handles = call(
      "aten::clamp", overload: "Tensor", .tensor(x), .some(.tensor(constant(low))), .some(.tensor(constant(high))),
      results: 1)
    return result(handles, like: x)
  }

  /// Returns 1 where the smaller distance from the two bounds is positive, otherwise 0.
  private func isBetween(_ x: TorchTensor, _ low: Float, _ high: Float) -> TorchTensor {
    let aboveLow = subtract(x, constant(low), factor: 1, sizes: x.sizes)
    let belowHigh = subtract(constant(high), x, factor: 1, sizes: x.sizes)
    let distance = result(call("aten::minimum", .tensor(aboveLow), .tensor(belowHigh), results: 1), like: x)
    return unary("aten::sign", unary("aten::relu", distance))
  }

  package func apply(_ function: BinaryFunction, to a: Buffer, _ b: Buffer) -> Buffer {
    let (a, b) = aligned(tensor(of: a), tensor(of: b))
    let result =
      switch function {
      case .add: subtract(a, b, factor: -1, sizes: a.sizes)
      case .subtract: subtract(a, b, factor: 1, sizes: a.sizes)
      case .multiply: binary("aten::mul", a, b)
      case .divide: binary("aten::div", a, b)
      // The sign is 0 or 1, since gates are not negative. Other operators need a scalar or are far slower on CPUs.
      case .selectWherePositive: binary("aten::mul", a, unary("aten::sign", b))
      case .movingAverage(let decay):
        result(
          call("aten::lerp", overload: "Tensor", .tensor(a), .tensor(b), .tensor(constant(1 - decay)), results: 1),
          like: a)
      case .geluGradient:
        result(call("aten::gelu_backward", .tensor(a), .tensor(b), .string("none"), results: 1), like: a)
      }
    return buffer(result)
  }

  private func unary(_ name: StaticString, _ x: TorchTensor) -> TorchTensor {
    result(call(name, .tensor(x), results: 1), like: x)
  }

  private func binary(_ name: StaticString, _ a: TorchTensor, _ b: TorchTensor) -> TorchTensor {
    result(call(name, overload: "Tensor", .tensor(a), .tensor(b), results: 1), like: a)
  }

  /// Returns a - factor * b. It is also used to add, since the C interface has no direct function for sums.
  func subtract(_ a: TorchTensor, _ b: TorchTensor, factor: Double, sizes: [Int]) -> TorchTensor {
    var handle: TensorHandle?
    if let a = requireHandle(of: a), let b = requireHandle(of: b) {
      _ = run { library.subtract(a, b, factor, &handle) }
    }
    return a.isContiguous && b.isContiguous ? TorchTensor(handle, on: self, sizes: sizes) : tensor(handle, sizes)
  }

  /// A result with the sizes of x.
  private func result(_ handles: [TensorHandle?], like x: TorchTensor) -> TorchTensor {
    x.isContiguous ? TorchTensor(handles[0], on: self, sizes: x.sizes) : tensor(handles[0], x.sizes)
  }

  /// Gives two operands shapes that broadcast. The second one has as many elements as the first, or one per channel.
  private func aligned(_ a: TorchTensor, _ b: TorchTensor) -> (TorchTensor, TorchTensor) {
    if a.count != b.count {
      let channels = b.count
      let hasChannels = !a.isContiguous && a.sizes.last == channels
      return (hasChannels ? a : view(contiguous(a), [a.count / channels, channels]), view(contiguous(b), [channels]))
    }
    guard a.sizes != b.sizes else { return (a, b) }
    // A contiguous tensor takes the shape of the other one, so that neither is copied.
    return a.isContiguous ? (view(a, b.sizes), b) : (a, view(contiguous(b), a.sizes))
  }

  package func sum(_ x: Buffer, from: Shape, to target: Shape) -> Buffer {
    let x = tensor(of: x)
    let axes = from.sizes.indices.filter { axis in
      let remaining = axis - (from.rank - target.rank)
      return remaining < 0 || (target[remaining] == 1 && from[axis] != 1)
    }
    guard !axes.isEmpty else { return buffer(x) }
    let shaped = x.sizes == from.sizes ? x : view(contiguous(x), from.sizes)
    let sum = call(
      "aten::sum", overload: "dim_IntList", .tensor(shaped), .some(.integers(axes)), .bool(false), .none, results: 1)
    let remainingSizes = from.sizes.indices.filter { !axes.contains($0) }.map { from[$0] }
    return buffer(contiguous(tensor(sum[0], remainingSizes)))
  }
}
