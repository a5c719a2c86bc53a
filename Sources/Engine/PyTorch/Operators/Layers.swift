import Kernels

// Images stay in heatsweep's order in memory, `channels_last`; only the sizes and strides are permuted.

extension TorchDevice {
  /// Images (batch, rows, columns, channels) as PyTorch describes them: batch x channels x rows x columns.
  func images(_ x: Buffer, _ sizes: [Int]) -> TorchTensor {
    let x = tensor(of: x)
    return permuted(x.sizes == sizes ? x : view(contiguous(x), sizes), [0, 3, 1, 2])
  }

  /// Images that an operator returned (batch, channels, rows and columns), in heatsweep's order.
  func images(_ handle: TensorHandle?, _ sizes: [Int]) -> TorchTensor {
    permuted(tensor(handle, sizes), [0, 2, 3, 1])
  }

  private func permuted(_ x: TorchTensor, _ axes: [Int]) -> TorchTensor {
    view(x, axes.map { x.sizes[$0] }, strides: axes.map { x.strides[$0] })
  }

  package func maximum(_ input: Buffer, _ shape: PoolingShape) -> (values: Buffer, indices: any DeviceMemory) {
    let window = shape.window
    var image = images(input, [shape.batch, shape.height, shape.width, shape.channels])
    var padding = window.symmetricPadding
    // PyTorch does not accept more padding than half the window.
    let isPaddedFirst = padding.map { $0[0] > window.rows.size / 2 || $0[1] > window.columns.size / 2 } ?? true
    if isPaddedFirst {
      image = padded(image, window, with: -.infinity)
      padding = [0, 0]
    }
    let results = call(
      "aten::max_pool2d_with_indices", .tensor(image), .integers([window.rows.size, window.columns.size]),
      .integers([window.rows.stride, window.columns.stride]), .integers(padding ?? [0, 0]),
      .integers([window.rows.dilation, window.columns.dilation]), .bool(false), results: 2)
    let sizes = [shape.batch, shape.channels, shape.outputHeight, shape.outputWidth]
    var indices = contiguous(permuted(tensor(results[1], sizes, .int64), [0, 2, 3, 1]))
    if isPaddedFirst { indices = withoutPadding(indices, window, height: shape.height, width: shape.width) }
    return (buffer(images(results[0], sizes)), indices)
  }

  /// Converts indices of pixels of a padded image to indices of the same pixels without padding.
  private func withoutPadding(_ indices: TorchTensor, _ window: Window, height: Int, width: Int) -> TorchTensor {
    let (rows, columns) = (window.rows, window.columns)
    let table = (0..<height + rows.paddingBefore + rows.paddingAfter).flatMap { row in
      (0..<width + columns.paddingBefore + columns.paddingAfter).map { column in
        // Padding is never a maximum, so the values for padding do not matter, except that they must be valid.
        min(max(row - rows.paddingBefore, 0), height - 1) * width
          + min(max(column - columns.paddingBefore, 0), width - 1)
      }
    }
    let result = call("aten::take", .tensor(tensor(of: self.indices(copying: table))), .tensor(indices), results: 1)
    return TorchTensor(result[0], on: self, sizes: indices.sizes, .int64)
  }

  /// Images (batch x channels x rows x columns) with the padding of a window, so that the window itself needs none.
  private func padded(_ images: TorchTensor, _ window: Window, with value: Double) -> TorchTensor {
    let (rows, columns) = (window.rows, window.columns)
    let padding = [columns.paddingBefore, columns.paddingAfter, rows.paddingBefore, rows.paddingAfter].map(Int64.init)
    var handle: TensorHandle?
    if let original = requireHandle(of: images) {
      _ = run { withUnsafePointer(to: value) { library.pad(original, padding, 4, "constant", $0, &handle) } }
    }
    let sizes = images.sizes
    let height = sizes[2] + rows.paddingBefore + rows.paddingAfter
    let width = sizes[3] + columns.paddingBefore + columns.paddingAfter
    return tensor(handle, [sizes[0], sizes[1], height, width])
  }

  package func matrixProduct(
    _ a: Buffer, isTransposed aTransposed: Bool, _ b: Buffer, isTransposed bTransposed: Bool, batch: Int, rows: Int,
    columns: Int, inner: Int
  ) -> Buffer {
    func matrices(_ x: Buffer, _ rows: Int, _ columns: Int, isTransposed: Bool) -> TorchTensor {
      let elements = contiguous(tensor(of: x))
      if batch == 1 { return view(elements, [rows, columns], strides: isTransposed ? [1, rows] : nil) }
      return view(elements, [batch, rows, columns], strides: isTransposed ? [rows * columns, 1, rows] : nil)
    }

    let result = call(
      batch == 1 ? "aten::mm" : "aten::bmm", .tensor(matrices(a, rows, inner, isTransposed: aTransposed)),
      .tensor(matrices(b, inner, columns, isTransposed: bTransposed)), results: 1)
    return buffer(tensor(result[0], batch == 1 ? [rows, columns] : [batch, rows, columns]))
  }

  package func convolution(_ input: Buffer, weights: Buffer, bias: Buffer?, shape: ConvolutionShape) -> Buffer {
    let result = call(
      "aten::convolution", .tensor(convolutionInput(input, shape)), .tensor(convolutionWeights(weights, shape)),
      bias.map(perChannel) ?? .none, .integers(shape.strides),
      .integers(shape.window.symmetricPadding ?? [0, 0]), .integers(shape.dilations), .bool(false), .integers([0, 0]),
      .integer(shape.groups), results: 1)
    return buffer(images(result[0], [shape.batch, shape.outputChannels, shape.outputHeight, shape.outputWidth]))
  }

  package func convolutionGradients(
    input: Buffer?, weights: Buffer?, cotangent: Buffer, shape: ConvolutionShape
  ) -> (input: Buffer?, weights: Buffer?) {
    // PyTorch reads only the sizes and strides of an operand that the requested gradient does not depend on.
    let x = convolutionInput(input ?? buffer(empty([shape.inputCount])), shape)
    let kernel = weights.map { convolutionWeights($0, shape) } ?? permuted(empty(shape.weightSizes), [0, 3, 1, 2])
    let cotangent = images(cotangent, [shape.batch, shape.outputHeight, shape.outputWidth, shape.outputChannels])
    let results = call(
      "aten::convolution_backward", .tensor(cotangent), .tensor(x), .tensor(kernel), .none, .integers(shape.strides),
      .integers(shape.window.symmetricPadding ?? [0, 0]), .integers(shape.dilations), .bool(false),
      .integers([0, 0]), .integer(shape.groups), .bools([weights != nil, input != nil, false]), results: 3)
    delete(results[2])
    if weights == nil { delete(results[0]) }
    if input == nil { delete(results[1]) }
    let inputGradient = weights.map { _ in buffer(withoutPadding(images(results[0], x.sizes), shape)) }
    // PyTorch's axes are outputs x inputs x rows x columns. The gradient is not copied to heatsweep's order, which the
    // optimizer does not need.
    let weightGradient = input.map { _ in buffer(permuted(tensor(results[1], kernel.sizes), [2, 3, 1, 0])) }
    return (inputGradient, weightGradient)
  }

  /// The input of a convolution, with padding if that is not the same on opposite sides.
  private func convolutionInput(_ input: Buffer, _ shape: ConvolutionShape) -> TorchTensor {
    let x = images(input, [shape.batch, shape.height, shape.width, shape.inputChannels])
    return shape.window.symmetricPadding == nil ? padded(x, shape.window, with: 0) : x
  }

  /// The gradient with respect to the input without the padding of `convolutionInput`.
  private func withoutPadding(_ gradient: TorchTensor, _ shape: ConvolutionShape) -> TorchTensor {
    guard shape.window.symmetricPadding == nil else { return gradient }
    let rows = shape.window.rows.paddingBefore
    let columns = shape.window.columns.paddingBefore
    return view(
      gradient, [shape.batch, shape.height, shape.width, shape.inputChannels], strides: gradient.strides,
      offset: rows * gradient.strides[1] + columns * gradient.strides[2])
  }

  /// Weights as PyTorch describes them, outputs x inputs x rows x columns, in its preferred order in memory: outputs x
  /// rows x columns x inputs. Those that were updated by a gradient already have this order. Others are copied once.
  private func convolutionWeights(_ weights: Buffer, _ shape: ConvolutionShape) -> TorchTensor {
    let original = tensor(of: weights)
    let window = shape.window
    let sizes = [window.rows.size, window.columns.size, shape.inputChannels / shape.groups, shape.outputChannels]
    if original.sizes == sizes, !original.isContiguous { return permuted(original, [3, 2, 0, 1]) }
    return original.cachedWeights.withLock { cached in
      let copy = cached ?? contiguous(permuted(view(contiguous(original), sizes), [3, 0, 1, 2]))
      if copy.handle != nil { cached = copy }
      return permuted(copy, [0, 3, 1, 2])
    }
  }

  package func apply(_ step: AdamStep, to all: inout [AdamStep.Operands]) {
    // The operator needs the same order in memory for all four tensors. PyTorch chose the gradient's order, so the
    // others follow it.
    let gradients = all.map { tensor(of: $0.gradient) }.map { $0.isDense ? $0 : contiguous($0) }
    let parameters = zip(all, gradients).map { laidOut($0.parameter, like: $1) }
    let firstMoments = gradients.indices.map { unshared(&all[$0].firstMoment, like: gradients[$0]) }
    let secondMoments = gradients.indices.map { unshared(&all[$0].secondMoment, like: gradients[$0]) }
    let updated = gradients.map { empty($0.sizes, strides: $0.strides) }
    let numbers = [TorchTensor](repeating: constant(Float(step.number)), count: all.count)
    let hasSucceeded =
      callInPlace("aten::_foreach_copy_", .tensors(updated), .tensors(parameters), .bool(false))
      && callInPlace(
        "aten::_fused_adamw_", .tensors(updated), .tensors(gradients), .tensors(firstMoments), .tensors(secondMoments),
        .tensors([]), .tensors(numbers), .double(step.learningRate), .double(Double(step.beta1)),
        .double(Double(step.beta2)), .double(step.weightDecay), .double(Double(step.epsilon)), .bool(false),
        .bool(false), .none, .none)

    // The old values must not pass for the results of the step.
    func result(_ tensor: TorchTensor) -> Buffer {
      buffer(hasSucceeded ? tensor : tensor.invalidated)
    }

    for index in all.indices {
      all[index].parameter = result(updated[index])
      all[index].firstMoment = result(firstMoments[index])
      all[index].secondMoment = result(secondMoments[index])
    }
  }

  /// Returns the elements of a buffer with the sizes and strides of another tensor.
  private func laidOut(_ buffer: Buffer, like other: TorchTensor) -> TorchTensor {
    let x = tensor(of: buffer)
    let shaped = x.sizes == other.sizes ? x : view(contiguous(x), other.sizes)
    return shaped.strides == other.strides ? shaped : copy(shaped, strides: other.strides)
  }

  /// Returns the same as `laidOut`, in memory that may be overwritten.
  private func unshared(_ buffer: inout Buffer, like other: TorchTensor) -> TorchTensor {
    let isShared = !isKnownUniquelyReferenced(&buffer)
    let x = laidOut(buffer, like: other)
    return isShared ? copy(x, strides: other.strides) : x
  }
}

extension Window {
  /// The padding of rows and columns if it is the same on opposite sides, as PyTorch requires.
  fileprivate var symmetricPadding: [Int]? {
    guard rows.paddingBefore == rows.paddingAfter, columns.paddingBefore == columns.paddingAfter else { return nil }
    return [rows.paddingBefore, columns.paddingBefore]
  }
}

extension ConvolutionShape {
  fileprivate var strides: [Int] { [window.rows.stride, window.columns.stride] }

  fileprivate var dilations: [Int] { [window.rows.dilation, window.columns.dilation] }

  /// The sizes of weights in PyTorch's preferred order.
  fileprivate var weightSizes: [Int] {
    [outputChannels, window.rows.size, window.columns.size, inputChannels / groups]
  }
}

extension TorchTensor {
  /// Whether each element has its own address in memory, without gaps between them.
  fileprivate var isDense: Bool {
    let axes = sizes.indices.filter { sizes[$0] > 1 }.sorted { strides[$0] < strides[$1] }
    var expected = 1
    for axis in axes {
      guard strides[axis] == expected else { return false }
      expected *= sizes[axis]
    }
    return true
  }
}
