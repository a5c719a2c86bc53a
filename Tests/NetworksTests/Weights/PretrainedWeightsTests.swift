import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// Convolutions start from weights files of several libraries, heads do not.
@Suite struct PretrainedWeightsTests {
  /// VGG16 with the same layer names and fewer filters, all of different numbers.
  private let network = TinyNetwork.sequential(
    [[2, 3], [4, 5], [6, 7, 8], [9, 10, 11], [12, 13, 14]], [32, 40, 3], 5, 4, name: "narrow")

  /// Weights with another seed than the one that the tests use for random initialization.
  private var trained: Parameters { network.initialParameters(seed: 99) }

  private var convolutionNames: [String] {
    network.availableAttributionLayers.flatMap { ["\($0)/kernel", "\($0)/bias"] }
  }

  /// A file with the convolutions under other names.
  private func file(_ name: (String) -> String) -> Safetensors {
    Safetensors(tensors: convolutionNames.map { (name($0), trained[$0]) })
  }

  private func pretrained(from file: Safetensors) throws -> PretrainedWeights {
    try PretrainedWeights(of: network, data: file.encoded(), name: "some.file")
  }

  private func expectLoaded(_ file: Safetensors, sourceLocation: SourceLocation = #_sourceLocation) throws {
    let parameters = network.initialParameters(seed: 1, pretrained: try pretrained(from: file))
    let random = network.initialParameters(seed: 1)
    #expect(parameters.names == random.names, sourceLocation: sourceLocation)
    for name in parameters.names {
      let expected = convolutionNames.contains(name) ? trained[name] : random[name]
      #expect(parameters[name].array == expected.array, "\(name)", sourceLocation: sourceLocation)
      #expect(parameters[name].shape == expected.shape, "\(name)", sourceLocation: sourceLocation)
    }
  }

  private func failure(_ file: Safetensors) -> String? {
    do {
      _ = try pretrained(from: file)
      return nil
    } catch {
      return "\(error)"
    }
  }

  @Test func `names of heatsweep and Keras are recognized`() throws {
    try expectLoaded(file { $0 })
    try expectLoaded(file { "\($0):0" })
    try expectLoaded(file { "\($0.split(separator: "/")[0])/\($0):0" })
  }

  /// The indices of VGG16's convolutions in torchvision's `features`.
  private let moduleIndices = [0, 2, 5, 7, 10, 12, 14, 17, 19, 21, 24, 26, 28]

  /// The same weights with the names and the layout of torchvision and timm.
  private var features: Safetensors {
    Safetensors(
      tensors: zip(network.availableAttributionLayers, moduleIndices).flatMap { layer, index in
        let kernel = trained["\(layer)/kernel"]
        let inputs = kernel.shape[2]
        let filters = kernel.shape[3]
        var values: [Float] = []
        for filter in 0..<filters {
          for input in 0..<inputs {
            for cell in 0..<9 {
              values.append(kernel.array[(cell * inputs + input) * filters + filter])
            }
          }
        }
        return [
          ("features.\(index).weight", Tensor([filters, inputs, 3, 3], values)),
          ("features.\(index).bias", trained["\(layer)/bias"]),
        ]
      })
  }

  @Test func `names and layout of torchvision are recognized`() throws {
    try expectLoaded(features)
  }

  @Test(arguments: ["module.", "model.", "state_dict.backbone._orig_mod."])
  func `names with a prefix are recognized`(prefix: String) throws {
    var file = features
    file.tensors = file.tensors.map { (prefix + $0.name, $0.tensor) }
    try expectLoaded(file)
    file.tensors.removeAll { $0.name == prefix + "features.0.weight" }
    #expect(failure(file) == "some.file: the tensor \"\(prefix)features.0.weight\" of narrow is missing")
  }

  @Test func `file with two networks is rejected with the way to select one`() {
    var file = features
    file.tensors = ["model.", "model_ema."].flatMap { prefix in features.tensors.map { (prefix + $0.name, $0.tensor) } }
    #expect(
      failure(file)
        == """
        some.file: the file contains all tensors of narrow 2 times, under `model.` and `model_ema.`; to select one, \
        run `heatsweep-pth-to-safetensors --prefix model_ema. weights.pth weights.safetensors`
        """)
  }

  @Test func `head and unrelated tensors are ignored`() throws {
    var file = features
    file.tensors.append(("pre_logits.fc1.weight", Tensor(repeating: 1, [3, 2, 7, 7])))
    file.tensors.append(("classifier.0.bias", Tensor(repeating: .nan, [2])))
    try expectLoaded(file)
    // The head in a complete model's file is ignored.
    try expectLoaded(trained.safetensors())
  }

  @Test func `names in torchvision's file of DenseNet are recognized`() throws {
    let network = try #require(Architecture(named: "densenet121")).network(
      imageHeight: 64, imageWidth: 64, imageChannels: 3, classCount: 2)
    let trained = network.initialParameters(seed: 99)
    var file = trained.pyTorchSafetensors(of: network)
    #expect(file["features.denseblock1.denselayer1.conv1.weight"] != nil)
    file.tensors = file.tensors.map { name, tensor in
      (name.contains("denselayer") ? name.replacing(/(norm|conv)([12])/) { "\($0.1).\($0.2)" } : name, tensor)
    }
    #expect(file["features.denseblock1.denselayer1.conv.1.weight"] != nil)
    let weights = try PretrainedWeights(of: network, data: file.encoded(), name: "some.file")
    let kernel = "features.denseblock4.denselayer16.conv2/kernel"
    #expect(network.initialParameters(seed: 1, pretrained: weights)[kernel].array == trained[kernel].array)
  }

  @Test(arguments: ["", "model."]) func `weights of an extended architecture are rejected`(prefix: String) throws {
    let network = try #require(Architecture(named: "resnet18")).network(
      imageHeight: 64, imageWidth: 64, imageChannels: 3, classCount: 2)
    var file = network.initialParameters(seed: 1).pyTorchSafetensors(of: network)
    file.tensors = file.tensors.map { (prefix + $0.name, $0.tensor) }
    // Of other modules, and buffers of tools that count operations.
    file.tensors += ["\(prefix)aux.fc.weight", "\(prefix)layer1.0.conv1.total_ops"].map { ($0, Tensor(1)) }
    _ = try PretrainedWeights(of: network, data: file.encoded(), name: "some.file")
    file.tensors.append(("\(prefix)layer1.0.se.fc1.weight", Tensor(1)))
    let error = #expect(throws: WeightsError.self) {
      try PretrainedWeights(of: network, data: file.encoded(), name: "some.file")
    }
    let start = "some.file: these weights are for a different architecture: resnet18 has no parameter "
    #expect(error?.description.hasPrefix("\(start)\"\(prefix)layer1.0.se.fc1.weight\";") == true, "\(error as Any)")
  }

  @Test func `error names missing tensors as in the file`() {
    var own = file { $0 }
    own.tensors.removeAll { $0.name == "block3_conv2/bias" }
    #expect(failure(own) == "some.file: the tensor \"block3_conv2/bias\" of narrow is missing")
    var keras = file { "\($0):0" }
    keras.tensors.removeAll { $0.name == "block1_conv1/kernel:0" }
    #expect(failure(keras) == "some.file: the tensor \"block1_conv1/kernel:0\" of narrow is missing")
    var torch = features
    torch.tensors.removeAll { $0.name == "features.28.weight" }
    #expect(failure(torch) == "some.file: the tensor \"features.28.weight\" of narrow is missing")
    let nothing = Safetensors(tensors: [("something.else", Tensor(1))])
    let reasons = failure(nothing)?.components(separatedBy: "; ")
    #expect(reasons?.first == "some.file: the tensor \"block1_conv1/kernel\" of narrow is missing")
    // All problems are reported at once, up to a limit.
    #expect(reasons?.count == 4 && reasons?.last == "and 23 more")
  }

  @Test func `error names tensors with the wrong shape`() {
    var own = file { $0 }
    own.tensors[0].tensor = Tensor(repeating: 0, [3, 3, 1, 2])
    #expect(
      failure(own) == "some.file: the tensor \"block1_conv1/kernel\" has shape [3, 3, 1, 2], expected [3, 3, 3, 2]")
    // Heatsweep's layout with PyTorch's name.
    var torch = features
    torch.tensors[2].tensor = Tensor(repeating: 0, [3, 3, 2, 3])
    #expect(
      failure(torch) == "some.file: the tensor \"features.2.weight\" has shape [3, 3, 2, 3], expected [3, 2, 3, 3]")
    torch = features
    torch.tensors[1].tensor = Tensor(repeating: 0, [1, 2])
    #expect(failure(torch) == "some.file: the tensor \"features.0.bias\" has shape [1, 2], expected [2]")
  }

  @Test(arguments: [Float.nan, .infinity, -.infinity]) func `values that are not finite are rejected`(value: Float) {
    var own = file { $0 }
    own.tensors[1].tensor = Tensor([2], [0, value])
    #expect(failure(own) == "some.file: the tensor \"block1_conv1/bias\" contains a value that is not finite")
  }

  @Test func `truncated files are rejected`() throws {
    let data = try features.encoded()
    for count in [0, 7, 8, 100, data.count / 2, data.count - 1] {
      let error = #expect(throws: WeightsError.self) {
        try PretrainedWeights(of: network, data: data.prefix(count), name: "some.file")
      }
      #expect(error?.description.hasPrefix("some.file: ") == true)
      #expect(error?.description.contains("\n") == false)
    }
  }

  @Test func `VGG16 has the names of Keras and torchvision`() throws {
    #expect(Network.vgg16.availableAttributionLayers == network.availableAttributionLayers)
    #expect(Network.vgg16.layers.map(\.aliases) == network.layers.map(\.aliases))
  }

  /// Later trials start from the same weights.
  @Test func `training does not modify pretrained weights`() throws {
    let weights = try pretrained(from: file { $0 })
    var parameters = network.initialParameters(seed: 1, pretrained: weights)
    var optimizer = Adam()
    optimizer.update(
      &parameters, gradients: parameters.names.map { ($0, Tensor(repeating: 1, parameters[$0].shape)) },
      learningRate: 0.1)
    let again = network.initialParameters(seed: 1, pretrained: weights)
    for name in convolutionNames {
      #expect(again[name].array == trained[name].array)
      #expect(parameters[name].array != trained[name].array)
    }
  }
}
