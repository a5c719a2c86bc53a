import Autodiff
import Foundation
import Kernels
import Networks

/// A network imported from an ONNX file, with its weights.
package struct ImportedNetwork {
  package let network: Network

  /// The weights by parameter name, with the parameters' shapes.
  package let weights: [String: Tensor]

  /// - Parameters:
  ///   - size: the rows and columns of the images; `nil` for those in the file.
  ///   - defaultSize: the size to use if the file does not state one either.
  ///   - classCount: selects one of several outputs; `nil` if it is unknown.
  package init(
    onnx data: Data, name: String, size: (rows: Int, columns: Int)?, defaultSize: (rows: Int, columns: Int)? = nil,
    classCount: Int? = nil
  ) throws {
    self = try Self.namingErrors(name) {
      let file = try ONNXFile(data, classCount: classCount)
      let sizes = file.imageSizes
      guard sizes.count == 3 else { return try Self(file, name: name, inputShape: nil) }
      let fileSize = sizes[1] > 0 && sizes[2] > 0 ? (rows: sizes[1], columns: sizes[2]) : nil
      guard let chosen = size ?? fileSize ?? defaultSize else { return try Self(file, name: name, inputShape: nil) }
      // Nearly all networks without a stated number of channels take color images.
      let channels = sizes[0] > 0 ? sizes[0] : 3
      do {
        return try Self(file, name: name, inputShape: [chosen.rows, chosen.columns, channels])
      } catch let error as NetworkError {
        guard let fileSize, fileSize != chosen,
          (try? Self(file, name: name, inputShape: [fileSize.rows, fileSize.columns, channels])) != nil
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
  package init(onnx data: Data, name: String, inputShape: Shape? = nil, classCount: Int? = nil) throws {
    self = try Self.namingErrors(name) {
      try Self(ONNXFile(data, classCount: classCount), name: name, inputShape: inputShape)
    }
  }

  private init(_ file: ONNXFile, name: String, inputShape: Shape?) throws {
    var importer = try ONNXImporter(file, name: name, inputShape: inputShape)
    (network, weights) = try importer.importNetwork()
  }

  /// The range of the images if the network normalizes them itself; `nil` if it expects normalized images.
  package var inputNormalization: InputNormalization? {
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
