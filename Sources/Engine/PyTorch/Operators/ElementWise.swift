import CTorchCalls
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
      case .absolute: unary("aten::abs", x)
      // The argument `none` selects the exact function instead of its approximation by tanh.
      case .gelu: call("aten::gelu", .tensor(x), .string("none"), sizes: x.sizes)
      case .power(let exponent):
        call("aten::pow", overload: "Tensor_Tensor", .tensor(x), .tensor(constant(exponent)), sizes: x.sizes)
      case .affine(let scale, offset: 0): binary("aten::mul", x, scalar(scale))
      case .affine(let scale, let offset): subtract(scalar(offset), x, factor: -Double(scale), sizes: x.sizes)
      case .clip(let low, let high):
        call(
          "aten::clamp", overload: "Tensor", .tensor(x), .some(.tensor(constant(low))), .some(.tensor(constant(high))),
          sizes: x.sizes)
      case .isBetween(let low, let high): binary("aten::mul", compare("aten::gt", x, low), compare("aten::lt", x, high))
      }
    return buffer(result)
  }

  /// Returns 1 where a comparison holds, otherwise 0, in the format of x.
  private func compare(_ name: StaticString, _ x: TorchTensor, _ bound: Float) -> TorchTensor {
    let result = empty(x.sizes, x.elementType)
    return call(name, overload: "Tensor_out", .tensor(x), .tensor(scalar(bound)), .tensor(result), sizes: x.sizes)
  }

  package func apply(_ function: BinaryFunction, to a: Buffer, _ b: Buffer) -> Buffer {
    let (a, b) = aligned(tensor(of: a), tensor(of: b))
    let result =
      switch function {
      case .add: subtract(a, b, factor: -1, sizes: a.sizes)
      case .subtract: subtract(a, b, factor: 1, sizes: a.sizes)
      case .multiply: binary("aten::mul", a, b)
      case .divide: binary("aten::div", a, b)
      case .selectWherePositive: select(a, wherePositive: b)
      case .geluGradient: call("aten::gelu_backward", .tensor(a), .tensor(b), .string("none"), sizes: a.sizes)
      }
    return buffer(result)
  }

  func silu(_ x: Buffer) -> FusedResult {
    let x = tensor(of: x)
    return FusedResult(buffer(unary("aten::silu", x))) { [self] cotangent, _ in
      let (cotangent, x) = aligned(tensor(of: cotangent), x)
      return [buffer(call("aten::silu_backward", .tensor(cotangent), .tensor(x), sizes: x.sizes))]
    }
  }

  private func unary(_ name: StaticString, _ x: TorchTensor) -> TorchTensor {
    call(name, .tensor(x), sizes: x.sizes)
  }

  private func binary(_ name: StaticString, _ a: TorchTensor, _ b: TorchTensor) -> TorchTensor {
    call(name, overload: "Tensor", .tensor(a), .tensor(b), sizes: a.sizes)
  }

  /// Returns a - factor * b. It is also used to add, since the C interface has no direct function for sums.
  func subtract(_ a: TorchTensor, _ b: TorchTensor, factor: Double, sizes: [Int]) -> TorchTensor {
    var handle: TensorHandle?
    if let a = requireHandle(of: a), let b = requireHandle(of: b) {
      _ = run { library.subtract(a, b, factor, &handle) }
    }
    return tensor(handle, sizes)
  }

  private func select(_ x: TorchTensor, wherePositive gate: TorchTensor) -> TorchTensor {
    var handle: TensorHandle?
    if let x = requireHandle(of: x), let gate = requireHandle(of: gate) {
      _ = run {
        handle = TensorHandle(
          heatsweep_torch_call_with_zero(library.thresholdGradient, UnsafeRawPointer(x), UnsafeRawPointer(gate)))
        return handle == nil ? 1 : 0
      }
    }
    return tensor(handle, x.sizes)
  }

  /// Gives two operands shapes that broadcast. The second one has as many elements as the first, or one per channel.
  private func aligned(_ a: TorchTensor, _ b: TorchTensor) -> (TorchTensor, TorchTensor) {
    if a.count != b.count {
      let hasChannels = a.sizes.last == b.count
      return (hasChannels ? a : reshaped(a, [a.count / b.count, b.count]), reshaped(b, [b.count]))
    }
    // A contiguous tensor takes the shape of the other one, so that neither is copied.
    return a.isContiguous ? (reshaped(a, b.sizes), b) : (a, reshaped(b, a.sizes))
  }

  package func sum(_ x: Buffer, from: Shape, to target: Shape) -> Buffer {
    reduce("aten::sum", overload: "dim_IntList", x, from: from, to: target)
  }

  package func mean(_ x: Buffer, from: Shape, to target: Shape) -> Buffer {
    reduce("aten::mean", overload: "dim", x, from: from, to: target)
  }

  private func reduce(_ name: StaticString, overload: StaticString, _ x: Buffer, from: Shape, to target: Shape)
    -> Buffer
  {
    let x = tensor(of: x)
    let axes = from.sizes.indices.filter { axis in
      let remaining = axis - (from.rank - target.rank)
      return remaining < 0 || (target[remaining] == 1 && from[axis] != 1)
    }
    guard !axes.isEmpty else { return buffer(x) }
    let remainingSizes = from.sizes.indices.filter { !axes.contains($0) }.map { from[$0] }
    let sum = call(
      name, overload: overload, .tensor(reshaped(x, from.sizes)), .some(.integers(axes)), .bool(false),
      .some(.elementType(.float32)), sizes: remainingSizes)
    return buffer(contiguous(sum))
  }
}
