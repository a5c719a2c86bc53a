import Kernels

// Images stay in heatsweep's order in memory, `channels_last`; only the sizes and strides are permuted.

extension TorchDevice {
  /// Images (batch, rows, columns, channels) as PyTorch describes them: batch x channels x rows x columns.
  func images(_ x: Buffer, _ sizes: [Int]) -> TorchTensor {
    permuted(reshaped(tensor(of: x), sizes), [0, 3, 1, 2])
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
    let padding = window.poolingPadding
    if padding == nil { image = padded(image, window, with: -.infinity) }
    let results = call(
      "aten::max_pool2d_with_indices", .tensor(image), .integers([window.rows.size, window.columns.size]),
      .integers([window.rows.stride, window.columns.stride]), .integers(padding ?? [0, 0]),
      .integers([window.rows.dilation, window.columns.dilation]), .bool(false), results: 2)
    let sizes = [shape.batch, shape.channels, shape.outputHeight, shape.outputWidth]
    var indices = contiguous(permuted(tensor(results[1], sizes), [0, 2, 3, 1]))
    if padding == nil { indices = withoutPadding(indices, window, height: shape.height, width: shape.width) }
    return (buffer(images(results[0], sizes)), indices)
  }

  package func maximumGradient(_ values: Buffer, at indices: any DeviceMemory, _ shape: PoolingShape) -> Buffer {
    let window = shape.window
    guard let padding = window.poolingPadding else { return scatterAdd(values, at: indices, in: shape.pixels) }
    let sizes = [shape.batch, shape.outputHeight, shape.outputWidth, shape.channels]
    // PyTorch reads only the sizes and strides of the input.
    let input = images(
      buffer(empty([shape.inputCount], ElementType(values.format))),
      [shape.batch, shape.height, shape.width, shape.channels])
    let result = call(
      "aten::max_pool2d_with_indices_backward", .tensor(images(values, sizes)), .tensor(input),
      .integers([window.rows.size, window.columns.size]), .integers([window.rows.stride, window.columns.stride]),
      .integers(padding), .integers([window.rows.dilation, window.columns.dilation]), .bool(false),
      .tensor(images(buffer(tensor(of: indices)), sizes)), results: 1)
    return buffer(images(result[0], input.sizes))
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
    return call("aten::take", .tensor(tensor(of: self.indices(copying: table))), .tensor(indices), sizes: indices.sizes)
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
    columns: Int, inner: Int, bias: Buffer?
  ) -> Buffer {
    func matrices(_ x: Buffer, _ rows: Int, _ columns: Int, isTransposed: Bool) -> TorchTensor {
      let sizes = (batch == 1 ? [] : [batch]) + [rows, columns]
      let strides = (batch == 1 ? [] : [rows * columns]) + (isTransposed ? [1, rows] : [columns, 1])
      return elements(of: StridedView(sizes: sizes, strides: strides), in: tensor(of: x))
    }

    let left = matrices(a, rows, inner, isTransposed: aTransposed)
    if let bias {
      let operands = promoted(
        left, matrices(b, columns, inner, isTransposed: !bTransposed), reshaped(tensor(of: bias), [columns]))
      return buffer(
        call(
          "aten::linear", .tensor(operands[0]), .tensor(operands[1]), .some(.tensor(operands[2])),
          sizes: [rows, columns]))
    }
    let operands = promoted(left, matrices(b, inner, columns, isTransposed: bTransposed))
    return buffer(
      call(
        batch == 1 ? "aten::mm" : "aten::bmm", .tensor(operands[0]), .tensor(operands[1]),
        sizes: batch == 1 ? [rows, columns] : [batch, rows, columns]))
  }

  package func convolution(_ input: Buffer, weights: Buffer, bias: Buffer?, shape: ConvolutionShape) -> Buffer {
    let operands = promoted(convolutionInput(input, shape), convolutionWeights(weights, shape))
    let bias = bias.map { contiguous(reshaped(converted(tensor(of: $0), to: operands[0].elementType), [$0.count])) }
    let result = call(
      "aten::convolution", .tensor(operands[0]), .tensor(operands[1]), bias.map { .some(.tensor($0)) } ?? .none,
      .integers(shape.strides), .integers(shape.window.symmetricPadding ?? [0, 0]), .integers(shape.dilations),
      .bool(false), .integers([0, 0]), .integer(shape.groups), results: 1)
    return buffer(images(result[0], [shape.batch, shape.outputChannels, shape.outputHeight, shape.outputWidth]))
  }

  package func convolutionGradients(
    input: Buffer?, weights: Buffer?, cotangent: Buffer, shape: ConvolutionShape
  ) -> (input: Buffer?, weights: Buffer?) {
    // PyTorch reads only the sizes and strides of an operand that the requested gradient does not depend on.
    let type = ElementType(cotangent.format)
    let x = convolutionInput(input ?? buffer(empty([shape.inputCount], type)), shape)
    let kernel =
      weights.map { convolutionWeights($0, shape) } ?? permuted(empty(shape.weightSizes, type), [0, 3, 1, 2])
    let cotangent = images(cotangent, [shape.batch, shape.outputHeight, shape.outputWidth, shape.outputChannels])
    let operands = promoted(cotangent, x, kernel).map(Argument.tensor)
    let results = call(
      "aten::convolution_backward", operands[0], operands[1], operands[2], .none, .integers(shape.strides),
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
      let copy = cached ?? contiguous(permuted(reshaped(original, sizes), [3, 0, 1, 2]))
      if copy.handle != nil { cached = copy }
      return permuted(copy, [0, 3, 1, 2])
    }
  }
}

extension Window {
  /// The padding of rows and columns if it is the same on opposite sides, as PyTorch requires.
  fileprivate var symmetricPadding: [Int]? {
    guard rows.paddingBefore == rows.paddingAfter, columns.paddingBefore == columns.paddingAfter else { return nil }
    return [rows.paddingBefore, columns.paddingBefore]
  }

  /// The same for pooling, where PyTorch does not accept more padding than half the window.
  fileprivate var poolingPadding: [Int]? {
    symmetricPadding.flatMap { $0[0] > rows.size / 2 || $0[1] > columns.size / 2 ? nil : $0 }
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
