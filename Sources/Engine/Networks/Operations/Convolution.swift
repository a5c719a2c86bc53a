import Autodiff
import Kernels

/// A two-dimensional convolution. Its kernel is rows x columns x channels / groups x filters; the bias is optional.
package struct Convolution: ImageOperation {
  package var filters: Int
  package var window: Window

  /// The number of groups that the channels are divided into; as many as channels for a depthwise convolution.
  package var groups: Int

  package var hasBias: Bool
  package var initializer: Initializer

  package init(
    filters: Int, window: Window, groups: Int = 1, hasBias: Bool = false, initializer: Initializer = .heNormal
  ) {
    self.filters = filters
    self.window = window
    self.groups = groups
    self.hasBias = hasBias
    self.initializer = initializer
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    let image = try imageShape(inputs)
    try require(filters, in: 1...65_536, "filters")
    try require(groups, in: 1...65_536, "groups")
    guard image[2].isMultiple(of: groups), filters.isMultiple(of: groups) else {
      throw NetworkError("\(image[2]) channels and \(filters) filters cannot be divided into \(groups) groups")
    }
    let (rows, columns) = try window.outputSize(for: image)
    return [rows, columns, filters]
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    let kernel: Shape = [window.rows.size, window.columns.size, inputs[0][2] / groups, filters]
    return [ParameterDeclaration(name: "kernel", shape: kernel, initializer: initializer)]
      + (hasBias ? [ParameterDeclaration(name: "bias", shape: [filters], initializer: .zeros)] : [])
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    convolution(inputs[0], parameters[0], bias: hasBias ? parameters[1] : nil, window: window, groups: groups)
  }

  package func multiplyAccumulates(for inputs: [Shape]) -> Int {
    let image = inputs[0]
    return window.rows.outputSize(for: image[0]) * window.columns.outputSize(for: image[1]) * window.elementCount
      * image[2] / groups * filters
  }

  package func mapGeometry(from input: MapGeometry, shape: Shape) -> MapGeometry {
    input.sliding(window)
  }

  package var summary: String { "convolution \(window.summary)" + (groups > 1 ? ", \(groups) groups" : "") }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    let attributes: KeyValuePairs<String, ONNXOperator.Attribute> = [
      "kernel_shape": .integers([window.rows.size, window.columns.size]), "strides": .integers(window.strides),
      "pads": .integers(window.pads), "dilations": .integers([window.rows.dilation, window.columns.dilation]),
      "group": .integer(groups),
    ]
    return [ONNXOperator("Conv", attributes)]
  }
}

extension LayerOperation {
  /// Returns the shape of the only input, which must be an image.
  func imageShape(_ inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1, inputs[0].rank == 3 else {
      throw NetworkError("expected rows x columns x channels, found \(inputs.map(\.text).joined(separator: " and "))")
    }
    return inputs[0]
  }

  func require(_ value: Int, in range: ClosedRange<Int>, _ name: String) throws {
    guard range.contains(value) else {
      throw NetworkError("\(name): expected \(range.lowerBound) to \(range.upperBound), found \(value)")
    }
  }
}

extension Shape {
  /// The sizes as text, such as `56 x 56 x 64`.
  package var text: String { sizes.map(String.init).joined(separator: " x ") }
}

extension Window {
  /// - Parameter requiresOverlap: whether the window must overlap the image at every position.
  func outputSize(for image: Shape, requiresOverlap: Bool = true) throws -> (rows: Int, columns: Int) {
    for axis in [rows, columns] {
      let isValid =
        (1...1024).contains(axis.size) && (1...1024).contains(axis.stride) && (1...1024).contains(axis.dilation)
        && (0...1024).contains(axis.paddingBefore) && (0...1024).contains(axis.paddingAfter)
      guard isValid else { throw NetworkError("invalid window \(summary)") }
    }
    let size = (rows.outputSize(for: image[0]), columns.outputSize(for: image[1]))
    guard size.0 > 0, size.1 > 0,
      !requiresOverlap || (rows.alwaysOverlapsImage(ofSize: image[0]) && columns.alwaysOverlapsImage(ofSize: image[1]))
    else { throw NetworkError("a window of \(summary) does not fit an image of \(image[0]) x \(image[1])") }
    return size
  }

  var strides: [Int] { [rows.stride, columns.stride] }

  /// The padding in ONNX's order: before both axes, then after them.
  var pads: [Int] { [rows.paddingBefore, columns.paddingBefore, rows.paddingAfter, columns.paddingAfter] }

  var summary: String {
    "\(rows.size) x \(columns.size)" + (rows.stride > 1 || columns.stride > 1 ? ", stride \(rows.stride)" : "")
      + (rows.dilation > 1 ? ", dilation \(rows.dilation)" : "")
  }
}
