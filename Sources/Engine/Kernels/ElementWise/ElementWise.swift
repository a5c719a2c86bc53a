import Microkernels

/// Element-wise operations on whole buffers.
package enum ElementWise {
  package static func add(_ a: Buffer, _ b: Buffer) -> Buffer {
    zip(.add, a, b) { $0 + $1 }
  }

  /// Returns a + b, reusing the memory of `a` if it is not shared.
  package static func accumulate(_ a: consuming Buffer, _ b: Buffer) -> Buffer {
    if let device = commonDevice(a, b) { return device.apply(.add, to: a, b) }
    let result = Buffer.reusing(&a)
    let from = a.pointer
    visit(result.count) { index, access in
      access.store(access.load(from + index) + access.load(b.pointer + index), to: result.pointer + index)
    }
    return result
  }

  package static func subtract(_ a: Buffer, _ b: Buffer) -> Buffer {
    zip(.subtract, a, b) { $0 - $1 }
  }

  package static func multiply(_ a: Buffer, _ b: Buffer) -> Buffer {
    zip(.multiply, a, b) { $0 * $1 }
  }

  package static func divide(_ a: Buffer, _ b: Buffer) -> Buffer {
    zip(.divide, a, b) { $0 / $1 }
  }

  package static func affine(_ x: Buffer, scale: Float, offset: Float) -> Buffer {
    map(.affine(scale: scale, offset: offset), x) { scale * $0 + offset }
  }

  /// Returns max(x, 0); NaN stays NaN, so that a diverged model is noticed.
  package static func relu(_ x: Buffer) -> Buffer {
    map(.relu, x) { $0.replacing(with: 0, where: $0 .< 0) }
  }

  package static func abs(_ x: Buffer) -> Buffer {
    map(.absolute, x) { $0.replacing(with: 0 - $0, where: $0 .<= 0) }
  }

  /// Returns x if `gate` is positive, otherwise 0.
  package static func select(_ x: Buffer, wherePositive gate: Buffer) -> Buffer {
    zip(.selectWherePositive, x, gate) { Lanes.zero.replacing(with: $0, where: $1 .> 0) }
  }

  /// Returns average * decay + x * (1 - decay) for each pair of buffers. A device computes all of them at once.
  package static func movingAverages(_ averages: [Buffer], adding values: [Buffer], decay: Float) -> [Buffer] {
    guard (averages + values).device != nil else {
      return Swift.zip(averages, values).map { zip($0, $1) { $0 * decay + $1 * (1 - decay) } }
    }
    // This step adds (1 - decay) (x - average).
    var all = Swift.zip(averages, values).map { SGDStep.Operands(parameter: $0, gradient: $1, velocity: nil) }
    SGDStep(learningRate: Double(decay) - 1, momentum: 0, weightDecay: -1).update(&all)
    return all.map(\.parameter)
  }

  /// Returns 1 if low < x < high, otherwise 0.
  package static func isBetween(_ x: Buffer, _ low: Float, _ high: Float) -> Buffer {
    map(.isBetween(low, high), x) { Lanes.zero.replacing(with: 1, where: ($0 .> low) .& ($0 .< high)) }
  }

  /// Returns min(max(x, low), high); NaN stays NaN.
  package static func clip(_ x: Buffer, _ low: Float, _ high: Float) -> Buffer {
    map(.clip(low, high), x) { $0.replacing(with: low, where: $0 .< low).replacing(with: high, where: $0 .> high) }
  }

  /// Returns 1 / (1 + exp(-x)), to within a few units in the last place, or 1e-38 if x < -88; NaN stays NaN.
  package static func sigmoid(_ x: Buffer) -> Buffer {
    x.device?.apply(.sigmoid, to: x) ?? map(.sigmoid, x)
  }

  /// Returns exp(x), to within a few units in the last place, or 1e-38 if x < -87 and 2e38 if x > 88; NaN stays NaN.
  package static func exp(_ x: Buffer) -> Buffer {
    x.device?.apply(.exponential, to: x) ?? map(.exponential(offset: 0), x)
  }

  /// Applies a function that is computed from exponentials to each element, on the CPU.
  /// - Parameter factors: numbers by which the function's values are multiplied, element by element. The result reuses
  ///   this memory if it is not shared.
  static func map(_ function: ExponentialFunction, _ x: Buffer, times factors: consuming Buffer? = nil) -> Buffer {
    var reusable = consume factors
    // `reusable` is force-unwrapped, since `if let` would add a reference, and the memory would count as shared.
    let result = reusable == nil ? Buffer(uninitialized: x.count) : Buffer.reusing(&reusable!)
    let factors = reusable?.pointer
    Threads.parallelFor(x.count, grainSize: 1 << 14) { range in
      microkernels.map(
        function, x.pointer + range.lowerBound, times: factors.map { $0 + range.lowerBound },
        into: result.pointer + range.lowerBound, count: range.count)
    }
    return result
  }

  /// Applies a function that has no vector form, one element at a time. This is meant for the small tensors at the end
  /// of a network.
  /// - Parameter function: the equivalent of `formula`, which is used if x is on a device.
  package static func mapScalars(_ x: Buffer, as function: UnaryFunction, _ formula: (Float) -> Float) -> Buffer {
    if let device = x.device { return device.apply(function, to: x) }
    let result = Buffer(uninitialized: x.count)
    for index in 0..<x.count {
      result.pointer[index] = formula(x.pointer[index])
    }
    return result
  }

  @inline(__always) private static func map(
    _ function: UnaryFunction, _ x: Buffer, _ formula: (Lanes) -> Lanes
  ) -> Buffer {
    if let device = x.device { return device.apply(function, to: x) }
    let result = Buffer(uninitialized: x.count)
    visit(x.count) { index, access in
      access.store(formula(access.load(x.pointer + index)), to: result.pointer + index)
    }
    return result
  }

  @inline(__always) private static func zip(
    _ function: BinaryFunction, _ a: Buffer, _ b: Buffer, _ formula: (Lanes, Lanes) -> Lanes
  ) -> Buffer {
    precondition(a.count == b.count, "element-wise operands must have the same number of elements")
    if let device = commonDevice(a, b) { return device.apply(function, to: a, b) }
    return zip(a, b, formula)
  }

  @inline(__always) private static func zip(_ a: Buffer, _ b: Buffer, _ formula: (Lanes, Lanes) -> Lanes) -> Buffer {
    let result = Buffer(uninitialized: a.count)
    visit(a.count) { index, access in
      let value = formula(access.load(a.pointer + index), access.load(b.pointer + index))
      access.store(value, to: result.pointer + index)
    }
    return result
  }

  /// Visits elements in groups of eight, divided among threads, then the rest one by one.
  @inline(__always) private static func visit(_ count: Int, _ body: (_ index: Int, _ access: LaneAccess) -> Void) {
    Threads.parallelFor(count / 8, grainSize: 1 << 12) { blocks in
      for block in blocks {
        body(8 * block, LaneAccess(isFull: true))
      }
    }
    for index in count / 8 * 8..<count {
      body(index, LaneAccess(isFull: false))
    }
  }
}

extension ElementWise {
  /// Returns x plus one bias per channel (the last axis).
  package static func addBias(_ x: Buffer, _ bias: Buffer) -> Buffer {
    if let device = commonDevice(x, bias) { return device.apply(.add, to: x, bias) }
    return mapWithBias(x, bias) { $0 + $1 }
  }

  /// Returns max(x + bias, 0); NaN stays NaN.
  package static func addBiasRelu(_ x: Buffer, _ bias: Buffer) -> Buffer {
    if let device = commonDevice(x, bias) { return device.apply(.relu, to: device.apply(.add, to: x, bias)) }
    return mapWithBias(x, bias, addRelu)
  }

  /// Adds the bias to `count` floats, which are whole rows of channels.
  static func addBias(to x: UnsafeMutablePointer<Float>, count: Int, _ bias: Buffer) {
    mapWithBias(x, bias, into: x, 0..<count / bias.count) { $0 + $1 }
  }

  /// Adds the bias to `count` floats, which are whole rows of channels, and applies ReLU.
  static func addBiasRelu(to x: UnsafeMutablePointer<Float>, count: Int, _ bias: Buffer) {
    mapWithBias(x, bias, into: x, 0..<count / bias.count, addRelu)
  }

  @inline(__always) private static func addRelu(_ x: Lanes, _ bias: Lanes) -> Lanes {
    let sum = x + bias
    return sum.replacing(with: 0, where: sum .< 0)
  }

  @inline(__always) private static func mapWithBias(
    _ x: Buffer, _ bias: Buffer, _ formula: (Lanes, Lanes) -> Lanes
  ) -> Buffer {
    precondition(bias.count > 0 && x.count.isMultiple(of: bias.count), "a bias needs whole rows of channels")
    let result = Buffer(uninitialized: x.count)
    Threads.parallelFor(x.count / bias.count, grainSize: 1 << 10) {
      mapWithBias(x.pointer, bias, into: result.pointer, $0, formula)
    }
    return result
  }

  @inline(__always) private static func mapWithBias(
    _ x: UnsafePointer<Float>, _ bias: Buffer, into result: UnsafeMutablePointer<Float>, _ rows: Range<Int>,
    _ formula: (Lanes, Lanes) -> Lanes
  ) {
    let channels = bias.count
    for row in rows {
      let from = x + row * channels
      let to = result + row * channels
      visitChannels(channels) { channel, access in
        access.store(formula(access.load(from + channel), access.load(bias.pointer + channel)), to: to + channel)
      }
    }
  }
}
