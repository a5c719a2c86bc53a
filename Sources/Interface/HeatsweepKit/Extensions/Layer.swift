import Kernels
import Networks

/// A layer of an `Architecture`. Its input and output are rows x columns x channels for each image.
///
/// Each layer has a unique name, which `target_layers` and `trainable_layers` in study files refer to. It takes the
/// output of the previous layer, unless it names other ones.
public struct Layer: Sendable {
  private let name: String
  private let operation: any LayerOperation

  /// The names of earlier layers; empty for the previous one.
  private var inputs: [String] = []

  /// Returns a convolution with a bias and He's initialization (He et al., 2015), padded with `size / 2` zeros.
  /// - Parameters:
  ///   - name: the name by which later layers and study files refer to the layer.
  ///   - filters: the number of output channels.
  ///   - size: the side of the square window, in pixels.
  ///   - stride: the distance between windows, in pixels.
  ///   - groups: the number of groups of channels that are convolved separately.
  public static func convolution(_ name: String, filters: Int, size: Int, stride: Int = 1, groups: Int = 1) -> Layer {
    let window = Window(size, stride: stride, padding: size / 2)
    return Layer(name: name, operation: Convolution(filters: filters, window: window, groups: groups, hasBias: true))
  }

  /// Returns a batch normalization (Ioffe and Szegedy, 2015), with PyTorch's defaults.
  public static func batchNormalization(_ name: String) -> Layer {
    Layer(name: name, operation: BatchNormalization())
  }

  /// Returns max(x, 0) of each element.
  public static func relu(_ name: String) -> Layer {
    Layer(name: name, operation: Activation.relu)
  }

  /// Returns the maximum of each window of `size` x `size` pixels. The windows do not overlap.
  public static func maxPool(_ name: String, size: Int = 2) -> Layer {
    Layer(name: name, operation: MaxPool(Window(size, stride: size)))
  }

  /// Returns the mean of each window of `size` x `size` pixels. The windows do not overlap.
  public static func averagePool(_ name: String, size: Int = 2) -> Layer {
    Layer(name: name, operation: AveragePool(Window(size, stride: size)))
  }

  /// Returns the sum of the outputs of two layers of the same shape, as in a residual block (He et al., 2016).
  public static func sum(_ name: String, of first: String, _ second: String) -> Layer {
    Layer(name: name, operation: Arithmetic.add, inputs: [first, second])
  }

  /// Returns the channels of several layers with the same rows and columns, one after the other.
  public static func concatenation(_ name: String, of inputs: [String]) -> Layer {
    Layer(name: name, operation: Concatenation(), inputs: inputs)
  }

  /// Returns the same layer with the output of an earlier one as its only input, which begins a branch.
  public func taking(_ input: String) -> Layer {
    Layer(name: name, operation: operation, inputs: [input])
  }

  func add(to network: inout Network) throws {
    let indices = try inputs.map { input in
      guard let index = network.layers.firstIndex(where: { $0.name == input }) else {
        throw NetworkError("layer `\(name)`: no earlier layer is named `\(input)`")
      }
      return index
    }
    try network.add(name, operation, indices)
  }
}
