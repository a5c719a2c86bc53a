import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// The properties of a network's graph.
@Suite struct NetworkGraphTests {
  @Test func `compact network has the documented layers`() {
    let network = Network.compact
    #expect(network.availableAttributionLayers == ["conv1", "conv2", "conv3", "conv4", "conv5"])
    #expect(network.layers.compactMap { ($0.operation as? Convolution)?.filters } == [16, 32, 64, 64, 64])
    #expect(network.attributionLayers == ["conv5"])
    #expect(network.classCount == 4)
    // 9 inputs filters + filters for each convolution, and 768 x 100 + 100 + 100 x 4 + 4 for the head.
    #expect(network.initialParameters(seed: 1).count == 160 + 4640 + 18496 + 2 * 36928 + 76900 + 404)
  }

  @Test func `VGG16 has the documented layers`() {
    let network = Network.vgg16
    #expect(network.attributionLayers == ["block5_conv3"])
    let convolutions = network.parameterDeclarations.filter { $0.name.hasPrefix("block") }.map(\.shape.count)
    #expect(convolutions.reduce(0, +) == 14_714_688)
    #expect(network.parameterDeclarations.last?.shape == [4])
    #expect(network.parameterDeclarations.first { $0.name == "dense1/kernel" }?.shape == [6144, 100])
  }

  /// Parameter counts of torchvision, for 1,000 classes.
  @Test(arguments: [
    ("resnet18", 11_689_512), ("resnet34", 21_797_672), ("resnet50", 25_557_032), ("densenet121", 7_978_856),
    ("mobilenet_v2", 3_504_872), ("efficientnet_b0", 5_288_548), ("efficientnet_lite0", 4_652_008),
  ])
  func `architectures have as many parameters as in torchvision`(name: String, count: Int) {
    let network = Network.builtIn(name, height: 224, width: 224, classCount: 1000)
    let trainable = network.parameterDeclarations.filter { $0.role == .trainable }
    #expect(trainable.reduce(0) { $0 + $1.shape.count } == count)
    #expect(network.mapSize(ofLayer: network.attributionLayers[0])?.rows == 7)
  }

  @Test func `maps have the expected size`() throws {
    for network in [Network.compact, .vgg16] {
      let size = try #require(network.mapSize(ofLayer: network.attributionLayers[0]))
      #expect(size == (6, 8))
      let first = try #require(network.mapSize(ofLayer: network.availableAttributionLayers[0]))
      #expect(first == (105, 135))
      #expect(network.mapSize(ofLayer: "conv99") == nil && network.mapSize(ofLayer: "dense1") == nil)
    }
  }

  /// The last layer of at least 5 x 5 pixels. A name stands for the last layer with this prefix.
  @Test func `default attribution layer is the last one that is large enough`() {
    #expect(Network.builtIn("resnet18").attributionLayers == ["layer3"])
    #expect(Network.builtIn("resnet18", height: 224, width: 224).attributionLayers == ["layer4"])
    #expect(Network.builtIn("densenet121", height: 224, width: 224).attributionLayers == ["features"])
    #expect(Network.builtIn("compact", height: 64, width: 64).attributionLayers == ["conv4"])
    #expect(Network.builtIn("resnet18").mapSize(ofLayer: "layer1.0.conv1") ?? (0, 0) == (27, 34))
  }

  @Test func `compact network runs on the study's images`() {
    let images = TensorRecipe([2, 105, 135, 1], seed: 1).tensor
    let outputs = Network.compact(images, Network.compact.initialParameters(seed: 2))
    #expect(outputs.attributionActivations[0].shape == [2, 6, 8, 64])
    #expect(outputs.logits.shape == [2, 4])
    #expect(outputs.logits.buffer.isFinite)
  }

  @Test func `description restores the network`() throws {
    for architecture in Architecture.all {
      let network = Network.builtIn(architecture.name, height: 64, width: 96)
      let text = try JSONEncoder().encode(Network.Description(network))
      let description = try JSONDecoder().decode(Network.Description.self, from: text)
      #expect(description == Network.Description(network))
      let restored = try description.network(for: network.inputShape)
      #expect(restored.parameterDeclarations.map(\.name) == network.parameterDeclarations.map(\.name))
      #expect(restored.layers.map(\.shape) == network.layers.map(\.shape))
    }
  }

  /// Descriptions may come from untrusted peers: no number may crash the program.
  @Test func `invalid descriptions are rejected`() throws {
    func failure(_ operation: some LayerOperation, _ images: Shape = [8, 8, 4]) -> String? {
      var network = Network(name: "invalid", inputShape: images)
      do {
        try network.add("one", operation)
        return nil
      } catch {
        return "\(error)"
      }
    }

    for size in [0, -1, .min, .max] {
      #expect(failure(Convolution(filters: size, window: .same3x3)) != nil)
      #expect(failure(Convolution(filters: 4, window: .same3x3, groups: size)) != nil)
      #expect(failure(Convolution(filters: 4, window: Window(size))) != nil)
      #expect(failure(Convolution(filters: 4, window: Window(3, stride: size))) != nil)
      #expect(failure(MaxPool(Window(2, dilation: size))) != nil)
      #expect(failure(Dense(size), [16]) != nil)
      #expect(failure(GroupNormalization(groups: size)) != nil)
      #expect(failure(Reshaping([size, size])) != nil)
      #expect(failure(Arithmetic(.add, constant: ConstantParameter(shape: [size]))) != nil)
    }
    #expect(failure(MaxPool(Window(2, padding: .max))) != nil)
    #expect(failure(Dropout(1)) != nil && failure(Dropout(-.infinity)) != nil && failure(Dropout(.nan)) != nil)
    #expect(failure(BatchNormalization(epsilon: 0)) != nil)
    #expect(
      failure(Convolution(filters: 4, window: Window(9)))
        == "layer `one` (convolution 9 x 9) after the images: a window of 9 x 9 does not fit an image of 8 x 8")
    let vgg16 = Architecture(named: "vgg16")
    #expect(throws: NetworkError.self) {
      try vgg16?.network(imageHeight: 28, imageWidth: 28, imageChannels: 3, classCount: 2)
    }
  }

  @Test func `sequential network from layer specifications`() throws {
    let specifications = ["conv 5x5x20", "pool", "conv 5x5x50", "pool", "dense 256", "dense 10"]
    let network = try Network.sequential("small", inputShape: [28, 28, 1], layers: specifications)
    #expect(network.classCount == 10)
    #expect(network.parameterDeclarations.first { $0.name == "dense1/kernel" }?.shape == [800, 256])
    #expect(network.mapSize(ofLayer: "conv2") ?? (0, 0) == (8, 8) && network.attributionLayers == ["conv2"])
    let outputs = network(TensorRecipe([2, 28, 28, 1], seed: 1).tensor, network.initialParameters(seed: 1))
    #expect(outputs.logits.shape == [2, 10])
    for (invalid, reason) in [
      ("conv 5x5", "expected `conv"), ("conv 0x5x2", "expected `conv"), ("pool x", "expected `conv"),
      ("dense", "expected `conv"), ("lstm 5", "expected `conv"), ("conv 99x99x2", "does not fit"), ("", "expected"),
      ("conv 3x3x4 stride", "expected"), ("dropout 2", "a rate"),
    ] {
      let error = #expect(throws: NetworkError.self) {
        try Network.sequential("small", inputShape: [28, 28, 1], layers: [invalid, "dense 2"])
      }
      #expect(error?.description.contains(reason) == true, "\(invalid): \(error?.description ?? "")")
    }
    #expect(throws: NetworkError.self) {
      try Network.sequential("small", inputShape: [28, 28, 1], layers: ["conv 3x3x4"])
    }
  }
}
