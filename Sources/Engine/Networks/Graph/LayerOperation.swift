import Autodiff
import Kernels

/// The operation of a layer on each image of a batch. To add one, write a new file and add the type to
/// `OperationRegistry`. Shapes describe one image, without the batch axis.
package protocol LayerOperation: Codable, Hashable, Sendable {
  /// - Throws: `NetworkError` if the input shapes or the operation's own settings are invalid, since networks can come
  ///   from untrusted files.
  func outputShape(for inputs: [Shape]) throws -> Shape

  /// The names are unique within the layer, such as `kernel`. Default: none.
  func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration]

  /// - Parameter inputs: the outputs of earlier layers, with the batch as the first axis.
  func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor

  /// The number of operations per image, not reduced by fast algorithms such as Winograd's. Default: 0.
  func multiplyAccumulates(for inputs: [Shape]) -> Int

  /// The number of values per image that the operation allocates besides its output, if that can be much larger than
  /// its input and its weights. Default: 0.
  func temporaryValueCount(for inputs: [Shape]) -> Double

  /// Returns the pixels that the output's positions belong to. By default, these are the pixels of the input, if their
  /// number fits.
  func pixelGrid(for inputs: [LayerInput], _ shape: Shape) -> PixelGrid?

  /// Returns the positions of the output's cells in the image, given the geometry and the shape of an input. By
  /// default, the positions stay the same. If the number of cells then differs from `pixelGrid`, the output's cells
  /// divide the same area evenly.
  func mapGeometry(from input: MapGeometry, shape: Shape) -> MapGeometry

  /// A short description for tables and errors, such as `convolution 3 x 3, stride 2`. The settings may be invalid.
  var summary: String { get }

  /// The layout that the ONNX operators take and return; `nil` if both are possible. Default: channels last.
  func onnxLayout(for inputs: [Shape]) -> ONNXLayout?

  /// Returns the equivalent ONNX operators, each applied to the output of the previous one.
  func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator]
}

extension LayerOperation {
  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    []
  }

  package func multiplyAccumulates(for inputs: [Shape]) -> Int {
    0
  }

  package func temporaryValueCount(for inputs: [Shape]) -> Double {
    0
  }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    .channelsLast
  }

  package func mapGeometry(from input: MapGeometry, shape: Shape) -> MapGeometry {
    input
  }

  package func pixelGrid(for inputs: [LayerInput], _ shape: Shape) -> PixelGrid? {
    inputs.lazy.compactMap { $0.grid?.fitting(shape) }.first
  }
}

/// An operation that turns an image into an image with pixels of its own, such as a convolution.
package protocol ImageOperation: LayerOperation {}

extension ImageOperation {
  package func pixelGrid(for inputs: [LayerInput], _ shape: Shape) -> PixelGrid? {
    PixelGrid(shape)
  }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    .channelsFirst
  }
}

package enum OperationRegistry {
  package static let all: [any LayerOperation.Type] = [
    Convolution.self, Dense.self, MaxPool.self, AveragePool.self, BatchNormalization.self, GroupNormalization.self,
    LayerNormalization.self, Activation.self, ParametricRelu.self, Arithmetic.self, Concatenation.self, Reshaping.self,
    Dropout.self, Rearrangement.self, MatrixMultiplication.self, Softmax.self, Reduction.self, LearnedTensor.self,
    Interpolation.self, Padding.self,
  ]

  static let byName = Dictionary(uniqueKeysWithValues: all.map { (name(of: $0), $0) })

  static func name(of type: any LayerOperation.Type) -> String {
    String(describing: type)
  }
}

/// An invalid network, or a model file that is invalid or not supported. The description is one line.
package struct NetworkError: Error, Equatable, CustomStringConvertible {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }
}

/// The settings of a forward pass during training.
package struct TrainingMode: Sendable {
  /// The seed for dropout; different in every step.
  package let seed: UInt64

  /// Whether batch normalization uses its running statistics and does not update them.
  package let freezesBatchNorm: Bool

  /// Whether a device computes the convolutions and matrix products before the head in bfloat16 (Micikevicius et al.,
  /// 2018; Kalamkar et al., 2019). The outputs of the pass and the gradients of the weights are still Float32.
  package let usesMixedPrecision: Bool

  package init(seed: UInt64, freezesBatchNorm: Bool = false, usesMixedPrecision: Bool = false) {
    self.usesMixedPrecision = usesMixedPrecision
    self.seed = seed
    self.freezesBatchNorm = freezesBatchNorm
  }
}

/// The state shared by the layers of a forward pass.
package final class ForwardContext {
  /// The settings of the training; `nil` for inference.
  let training: TrainingMode?

  var layerName = ""

  /// The updated running statistics, by parameter name.
  private(set) var runningStatistics: [(name: String, value: Tensor)] = []

  /// The statistics that batch normalization has computed; see `Network.Outputs.batchStatistics`.
  private(set) var batchStatistics: [Tensor] = []

  package init(_ training: TrainingMode? = nil) {
    self.training = training
  }

  /// - Parameter runningStatistics: the mean and the variance.
  func record(batchStatistics: [Tensor], runningStatistics: [Tensor]) {
    self.batchStatistics += batchStatistics
    self.runningStatistics += zip(["mean", "variance"], runningStatistics).map { ("\(layerName)/\($0)", $1.detached) }
  }
}
