import Autodiff
import Foundation
import Kernels
import Networks

/// A network imported from an ONNX file, with its weights.
package struct ImportedNetwork {
  /// The error for a file that `heatsweep export` has written, which follows its name.
  package static let ownFileError = """
    heatsweep exports ONNX files for other programs; to use the model in heatsweep, export it with --format heatsweep, \
    and name that file, in a study as `model: FILE.heatsweep`
    """

  package let network: Network

  /// The weights by parameter name, with the parameters' shapes.
  package let weights: [String: Tensor]

  /// The softmax or sigmoid with which the file ends, and which the network lacks; `nil` for none.
  package let finalActivation: OutputActivation?

  /// Whether the two logits of the network come from one output of the file.
  package let hasSingleOutput: Bool

  /// Whether a softmax or sigmoid follows the last dense layer or convolution, apart from `finalActivation`.
  private let squashesLogits: Bool

  /// The rows and columns of the images that the file was exported for; `nil` if it has dynamic axes.
  package let fileSize: (rows: Int, columns: Int)?

  /// The outputs that have one value per class. The network computes the first, unless another one is named.
  package let fittingOutputs: [String]

  /// The reason why the user must name the output; `nil` if only one fits.
  package var outputDoubt: String? {
    let names = fittingOutputs.map { $0.debugDescription }.joined(separator: ", ")
    return fittingOutputs.count > 1 ? "each of the outputs \(names) could be that of the classes" : nil
  }

  /// - Parameters:
  ///   - size: the rows and columns of the images; `nil` for those in the file.
  ///   - defaultSize: the size to use if the file does not state one either.
  ///   - classCount: selects one of several outputs; `nil` if it is unknown.
  package init(
    onnx data: Data, name: String, size: (rows: Int, columns: Int)?, defaultSize: (rows: Int, columns: Int)? = nil,
    classCount: Int? = nil, output: String? = nil
  ) throws {
    self = try Self.namingErrors(name) {
      let file = try ONNXFile(data, classCount: classCount, output: output)

      func imported(shape: Shape?) throws -> Self {
        try Self(file, name: name, inputShape: shape, classCount: classCount)
      }

      let sizes = file.imageSizes
      guard sizes.count == 3 else { return try imported(shape: nil) }
      let fileSize = file.imageSize
      guard let chosen = size ?? fileSize ?? defaultSize else { return try imported(shape: nil) }
      // Nearly all networks without a stated number of channels take color images.
      let channels = sizes[0] > 0 ? sizes[0] : 3
      do {
        return try imported(shape: [chosen.rows, chosen.columns, channels])
      } catch let error as NetworkError {
        guard let fileSize, fileSize != chosen,
          (try? imported(shape: [fileSize.rows, fileSize.columns, channels])) != nil
        else { throw error }
        throw NetworkError(
          """
          the network was exported for images of \(fileSize.rows) x \(fileSize.columns) pixels and takes no others; \
          resize the images, or export it for \(chosen.rows) x \(chosen.columns) (\(error))
          """)
      }
    }
  }

  /// - Parameter inputShape: the shape of the images, rows x columns x channels; `nil` for the shape in the file.
  package init(onnx data: Data, name: String, inputShape: Shape? = nil, classCount: Int? = nil, output: String? = nil)
    throws
  {
    self = try Self.namingErrors(name) {
      let file = try ONNXFile(data, classCount: classCount, output: output)
      return try Self(file, name: name, inputShape: inputShape, classCount: classCount)
    }
  }

  private init(_ file: ONNXFile, name: String, inputShape: Shape?, classCount: Int?) throws {
    var importer = try ONNXImporter(file, name: name, inputShape: inputShape)
    let (original, originalWeights) = try importer.importNetwork()
    let pair = try original.pairingOutput(weights: originalWeights, classCount: classCount)
    (network, weights) = pair ?? (original, originalWeights)
    let tail = original.layers[(original.lastProductIndex ?? 0)...].map(\.operation)
    squashesLogits = tail.contains { operation in
      switch (operation as? Activation)?.function {
      case .sigmoid?, .hardSigmoid?: true
      default: operation is Softmax
      }
    }
    finalActivation = importer.finalActivation
    hasSingleOutput = pair != nil
    fileSize = file.imageSize
    fittingOutputs = file.fittingOutputs
  }

  /// Whether the outputs look like probabilities although the file does not end with a softmax, as in an ensemble.
  package var seemsToOutputProbabilities: Bool {
    guard finalActivation == nil, (try? network.requireMemory(imageCount: 2)) != nil else { return false }
    let count = network.inputShape.count
    let pixels = (0..<2 * count).map { $0 < count ? 0.5 : Float($0 % 7) / 7 }
    let parameters = network.initialParameters(seed: 0, pretrained: PretrainedWeights(weights))
    let outputs = network.lastOutput(Tensor(Shape([2] + network.inputShape.sizes), pixels), parameters)
    if hasSingleOutput {
      // A single logit can be between 0 and 1 by chance.
      return squashesLogits && (outputs.sliced(1..<2) * 2).array.allSatisfy { (0...1).contains($0) }
    }
    return outputs.array.allSatisfy { $0 >= 0 } && outputs.sum(axes: [1]).array.allSatisfy { abs($0 - 1) < 1e-4 }
  }

  /// A guess of the range of the images if the first layers seem to normalize them; otherwise `nil`.
  package var guessedNormalization: InputNormalization? {
    let first = network.layers.first { $0.operation is Convolution || $0.operation is Dense }
    guard let index = first?.inputs.first, index != Network.imagesIndex else { return nil }
    guard (try? network.requireMemory(imageCount: 2)) != nil else { return nil }
    // What the first layer gets for an image of zeros and one of ones.
    let pixels = [0, 1].flatMap { [Float](repeating: $0, count: network.inputShape.count) }
    let parameters = network.initialParameters(seed: 0, pretrained: PretrainedWeights(weights))
    let inputs = network.output(of: index, Tensor(Shape([2] + network.inputShape.sizes), pixels), parameters)
    let means = inputs.reshaped([2, inputs.shape.count / 2]).mean(axes: [1]).array
    let scale = means[1] - means[0]
    let center = -means[0] / scale
    // Pixels up to 255 are divided by a large number, or a large number is subtracted.
    if scale > 1e-3, scale < 0.06 || center > 2 { return .pixelValues }
    return scale > 0.9 && center > 0.1 ? .unitRange : nil
  }

  /// Adds the name of the file to errors.
  private static func namingErrors<Result>(_ name: String, _ body: () throws -> Result) throws -> Result {
    do {
      return try body()
    } catch let error as NetworkError {
      // Names in the file can contain line breaks and terminal escape sequences.
      let line = error.description.unicodeScalars.map { scalar -> String in
        switch scalar.properties.generalCategory {
        case .control, .lineSeparator: scalar.escaped(asASCII: true)
        default: String(scalar)
        }
      }
      throw NetworkError("\(name): \(line.joined())")
    }
  }
}
