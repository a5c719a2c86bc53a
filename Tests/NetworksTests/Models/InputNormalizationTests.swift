import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Networks normalize images by the statistics that their weights were trained with.
@Suite struct InputNormalizationTests {
  private let plain = Network.builtIn("resnet18", height: 64, width: 64, classCount: 3)

  private var normalizing: Network {
    var network = plain
    network.inputNormalization = .imagenet
    return network
  }

  private let images = TensorRecipe([2, 64, 64, 3], seed: 3).tensor

  /// As torchvision's `Normalize` of images from 0 to 1.
  private var normalizedImages: Tensor {
    let mean = [Float]([0.485, 0.456, 0.406])
    let deviation = [Float]([0.229, 0.224, 0.225])
    return Tensor(
      images.shape, images.array.enumerated().map { (($1 + 1) / 2 - mean[$0 % 3]) / deviation[$0 % 3] })
  }

  @Test func `images are normalized before the first layer`() {
    let parameters = plain.initialParameters(seed: 1)
    let expected = plain(normalizedImages, parameters).logits.array.map(Double.init)
    #expect(relativeError(normalizing(images, parameters).logits.array, expected) < 1e-5)
    #expect(relativeError(plain(images, parameters).logits.array, expected) > 1e-2)
  }

  /// Gradients are those with respect to pixels from -1 to 1, so that the weights of losses on them do not depend on
  /// the normalization.
  @Test func `input gradients refer to the images before normalization`() throws {
    let parameters = plain.initialParameters(seed: 1)

    func slope(_ network: Network, _ images: Tensor) throws -> [Float] {
      let outputs = network(images, parameters, needsInputGradients: true)
      return gradient(of: outputs.logits.sum(), wrt: [try #require(outputs.images)])[0].array
    }

    let expected = try slope(plain, normalizedImages).enumerated().map {
      Double($1) * 0.5 / [0.229, 0.224, 0.225][$0 % 3]
    }
    #expect(try relativeError(slope(normalizing, images), expected) < 1e-4)
  }

  /// Whether the frozen layers are none, some, or all but the head.
  @Test(arguments: ["conv1", "layer3", nil]) func `features are normalized once`(firstTrained: String?) {
    var network = normalizing
    network.attributionLayers = ["layer4"]
    network.firstTrainedLayerIndex = firstTrained.flatMap(network.firstIndex(ofLayer:))
    let parameters = network.initialParameters(seed: 1)
    let features = network.forwardFeatures(images, parameters)
    let outputs = network.forwardFromFeatures(features, parameters)
    #expect(
      relativeError(outputs.logits.array, network(images, parameters).logits.array.map(Double.init)) < 1e-5)
    #expect(features.shape.sizes[1] == [64, 8, 2][["conv1", "layer3", nil].firstIndex(of: firstTrained) ?? 0])
  }

  @Test func `images from -1 to 1 stay identical`() {
    var network = plain
    network.inputNormalization = .inception
    let parameters = plain.initialParameters(seed: 1)
    #expect(network(images, parameters).logits.array == plain(images, parameters).logits.array)
  }

  @Test func `caffe puts blue first, and subtracts the means from pixels up to 255`() {
    var network = plain
    network.inputNormalization = .caffe
    let red = network.normalized(Tensor([1, 1, 1, 3], [1, -1, -1]))
    #expect(relativeError(red.array, [-103.939, -116.779, 255 - 123.68]) < 1e-6)
    #expect(InputNormalization(metadata: InputNormalization.caffe.metadata) == .caffe)
    #expect(!InputNormalization.caffe.isValid(channels: 1))
  }

  @Test func `networks that differ in the order of the channels share no cached features`() {
    let identities = ChannelOrder.allCases.map { order in
      var network = plain
      network.inputNormalization = InputNormalization(mean: [0.5], standardDeviation: [0.5], channelOrder: order)
      return network.identity
    }
    #expect(identities[0] != identities[1])
  }

  @Test func `metadata have the names and format of timm`() {
    #expect(InputNormalization.imagenet.metadata == ["mean": "[0.485, 0.456, 0.406]", "std": "[0.229, 0.224, 0.225]"])
    #expect(InputNormalization(metadata: InputNormalization.imagenet.metadata) == .imagenet)
    #expect(InputNormalization(metadata: ["author": "Ultralytics", "task": "classify"]) == .unitRange)
    for metadata in [[:], ["mean": "[0.5]"], ["mean": "x", "std": "[1]"], ["mean": "[]", "std": "[]"]] {
      #expect(InputNormalization(metadata: metadata) == nil)
    }
  }
}
