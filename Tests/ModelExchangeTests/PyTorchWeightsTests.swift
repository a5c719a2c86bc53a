import Foundation
import Networks
import TestKit
import Testing

/// Weights with PyTorch's names, tested without PyTorch.
@Suite struct PyTorchWeightsTests {
  @Test func `names and shapes are those of torchvision`() throws {
    let sample = try ExchangeSample(.builtIn("vgg16", height: 35, width: 64, classCount: 5))
    let file = sample.parameters.pyTorchSafetensors(of: sample.network)
    #expect(
      file.tensors.map(\.name).filter { $0.hasSuffix("weight") }
        == [0, 2, 5, 7, 10, 12, 14, 17, 19, 21, 24, 26, 28].map { "features.\($0).weight" } + [
          "classifier.0.weight", "classifier.2.weight",
        ])
    #expect(file["features.2.weight"]?.shape == [64, 64, 3, 3])
    #expect(file["features.28.bias"]?.shape == [512])
    #expect(file["classifier.0.weight"]?.shape == [100, 512 * 1 * 2])
    #expect(file["classifier.2.weight"]?.shape == [5, 100])
  }

  @Test func `exported weights can be used as pretrained weights`() throws {
    for network in [
      Network.compact, .builtIn("compact", height: 48, width: 32, channels: 3, classCount: 3),
      .builtIn("resnet18", height: 64, width: 64),
    ] {
      let sample = try ExchangeSample(network)
      let file = sample.file("model.safetensors")
      try sample.parameters.pyTorchSafetensors(of: network).write(to: file)
      let weights = try PretrainedWeights(of: network, data: Data(contentsOf: file), name: file.path)
      let parameters = network.initialParameters(seed: 1, pretrained: weights)
      for name in network.parameterDeclarations.map(\.name) where !network.headParameterNames.contains(name) {
        #expect(parameters[name].array == sample.parameters[name].array, "\(name)")
      }
    }
  }

  @Test func `export is deterministic`() throws {
    let sample = try ExchangeSample(.compact)

    func bytes() throws -> Data {
      try PlainONNXFile(
        sample.network, sample.parameters, classNames: sample.classes,
        metadata: ["trial": "t", "a": "b"]
      )
      .encoded()
    }

    let first = try bytes()
    for _ in 0..<5 {
      #expect(try bytes() == first)
    }
  }
}
