import Autodiff
import Foundation
import Kernels
import ModelExchange
import Networks
import TestKit
import Testing

/// Small networks as PyTorch's default exporter and Keras export them, which end in a softmax or sigmoid.
@Suite struct ExportedNetworkTests {
  struct Case: Decodable, Sendable, CustomTestStringConvertible {
    let name: String
    let images: TensorRecipe
    let probabilities: GoldenTensor

    var testDescription: String { name }
  }

  static let cases: [Case] = (try? Golden.load("exported_networks", from: .module)) ?? []

  private func read(_ name: String, classCount: Int) throws -> ImportedNetwork {
    try ImportedNetwork(
      onnx: Data(contentsOf: goldenFile("\(name).onnx", in: .module)), name: name, classCount: classCount)
  }

  @Test func `all networks are tested`() {
    #expect(Self.cases.count == 5)
  }

  @Test(arguments: cases) func `probabilities equal those of the exported network`(example: Case) throws {
    let file = try read(example.name, classCount: example.probabilities.shape[1])
    // Those of Keras normalize pixels from 0 to 255 themselves.
    let normalization = example.name.hasPrefix("keras") ? InputNormalization.pixelValues : nil
    #expect(file.guessedNormalization == normalization)
    var network = file.network
    network.inputNormalization = normalization
    let parameters = network.initialParameters(seed: 1, pretrained: PretrainedWeights(file.weights))
    let probabilities = softmax(network(example.images.tensor, parameters).logits)
    #expect(relativeError(probabilities, example.probabilities) < 1e-4)
  }

  @Test func `layers have the names of Keras, and normalization is not trained`() throws {
    let network = try read("keras_binary", classCount: 2).network
    let size = try #require(network.mapSize(ofLayer: "conv2d_1"))
    #expect(size == (6, 5))
    #expect(network.trainableParameterNames.first == "conv2d/kernel")
    #expect(try network.replacingClassifier(classCount: 5).classCount == 5)
  }

  @Test func `one of several outputs is selected by the number of classes`() {
    let error = #expect(throws: NetworkError.self) { try read("keras_several_outputs", classCount: 7) }
    #expect(
      error?.description
        == "keras_several_outputs: no output has one value for each of 7 classes; name one of `Identity:0` (4), "
        + "`Identity_1:0` (3)")
  }

  @Test func `file of Keras is answered with how to export it`() {
    let error = #expect(throws: NetworkError.self) { try ImportedNetwork.contents(of: URL(filePath: "/net.keras")) }
    #expect(error?.description.contains("this is a file of Keras; load it there, run `model.export(") == true)
  }
}
