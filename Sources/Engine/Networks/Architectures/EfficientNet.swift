import Kernels

/// Builds networks of inverted residual blocks (Sandler et al., 2018): a 1 x 1 convolution expands the channels, a
/// depthwise convolution follows, and another 1 x 1 convolution projects to fewer channels.
private struct InvertedResidualBuilder {
  /// A stage: expansion factor, kernel size, stride of the first block, output channels, number of blocks.
  typealias Stage = (expansion: Int, size: Int, stride: Int, channels: Int, blocks: Int)

  /// A layer's names in torchvision and timm. The network uses the first one; the other is an alias.
  typealias Names = [String]

  var network: Network
  let activation: Activation
  let naming: NamingScheme

  /// Whether every block has squeeze-and-excitation (Hu et al., 2018).
  var usesSqueezeExcitation = false

  private var lastIndex: Int { network.layers.count - 1 }

  /// `efficientnet` and `mobilenetV2` are torchvision's schemes for these networks, with the names of timm as aliases.
  enum NamingScheme {
    case efficientnet, mobilenetV2, timm
  }

  private func names(_ torchvision: String, _ timm: String) -> Names {
    naming == .timm ? [timm] : [torchvision, timm]
  }

  private mutating func add(_ names: Names, _ operation: some LayerOperation) throws {
    try network.add(names[0], operation, aliases: Array(names.dropFirst()))
  }

  /// Adds a convolution, batch normalization and, if `hasActivation`, the activation.
  private mutating func addConvolution(
    _ filters: Int, size: Int = 1, stride: Int = 1, groups: Int = 1, hasActivation: Bool = true,
    _ names: (convolution: Names, norm: Names)
  ) throws {
    let window = Window(size, stride: stride, padding: size / 2)
    try add(names.convolution, Convolution(filters: filters, window: window, groups: groups))
    try add(names.norm, BatchNormalization())
    if hasActivation { try network.add("\(names.norm[0]).act", activation) }
  }

  /// Adds squeeze-and-excitation: each channel is scaled by a factor between 0 and 1, computed from the means of all
  /// channels.
  private mutating func addSqueezeExcitation(_ squeezedChannels: Int, _ module: String, timm: String) throws {
    let inputIndex = lastIndex
    let channels = network.layers[lastIndex].shape[2]
    try network.add("\(module).avgpool", AveragePool.global)
    try add(
      names("\(module).fc1", "\(timm).conv_reduce"),
      Convolution(filters: squeezedChannels, window: Window(1), hasBias: true))
    try network.add("\(module).act", activation)
    try add(
      names("\(module).fc2", "\(timm).conv_expand"), Convolution(filters: channels, window: Window(1), hasBias: true))
    try network.add("\(module).sigmoid", Activation(.sigmoid))
    try network.add("\(module).scale", Arithmetic.multiply, [inputIndex, lastIndex])
  }

  /// - Parameters:
  ///   - index: the block's index in its stage.
  ///   - overallIndex: the block's index over all stages.
  private mutating func addBlock(_ index: Int, overallIndex: Int, of stage: Stage, stageIndex: Int) throws {
    let timm = "blocks.\(stageIndex).\(index)"
    let name =
      switch naming {
      case .efficientnet: "features.\(stageIndex + 1).\(index)"
      case .mobilenetV2: "features.\(overallIndex + 1)"
      case .timm: timm
      }
    let timmLayers = stage.expansion > 1 ? ["conv_pw", "conv_dw", "conv_pwl"] : ["conv_dw", "conv_pw"]
    let projection = timmLayers.count - 1
    // The names of each convolution and its normalization, by position in torchvision's `Sequential` module.
    let layerNames: [(convolution: Names, norm: Names)] = timmLayers.indices.map { position in
      var convolution = "\(name).conv.\(position).0"
      var norm = "\(name).conv.\(position).1"
      if naming == .efficientnet {
        // Squeeze-and-excitation precedes the projection.
        let module = "\(name).block.\(position == projection ? position + 1 : position)"
        convolution = "\(module).0"
        norm = "\(module).1"
      } else if position == projection {
        convolution = "\(name).conv.\(position)"
        norm = "\(name).conv.\(position + 1)"
      }
      return (names(convolution, "\(timm).\(timmLayers[position])"), names(norm, "\(timm).bn\(position + 1)"))
    }
    let inputIndex = lastIndex
    let channels = network.layers[lastIndex].shape[2]
    let expandedChannels = channels * stage.expansion
    let stride = index == 0 ? stage.stride : 1
    if stage.expansion > 1 { try addConvolution(expandedChannels, layerNames[0]) }
    try addConvolution(
      expandedChannels, size: stage.size, stride: stride, groups: expandedChannels, layerNames[projection - 1])
    if usesSqueezeExcitation {
      try addSqueezeExcitation(max(1, channels / 4), "\(name).block.\(projection)", timm: "\(timm).se")
    }
    try addConvolution(stage.channels, hasActivation: false, layerNames[projection])
    if stride == 1, channels == stage.channels {
      try network.add("\(name).sum", Arithmetic.add, [lastIndex, inputIndex])
    }
  }

  mutating func build(_ stages: [Stage], classCount: Int) throws -> Network {
    try addConvolution(32, size: 3, stride: 2, (names("features.0.0", "conv_stem"), names("features.0.1", "bn1")))
    var blockCount = 0
    for (stageIndex, stage) in stages.enumerated() {
      for index in 0..<stage.blocks {
        try addBlock(index, overallIndex: blockCount, of: stage, stageIndex: stageIndex)
        blockCount += 1
      }
    }
    let head = "features.\(naming == .efficientnet ? stages.count + 1 : blockCount + 1)"
    try addConvolution(1280, (names("\(head).0", "conv_head"), names("\(head).1", "bn2")))
    let classifier = names("classifier.1", "classifier")
    try network.addClassifier(
      classifier[0], classCount: classCount, dropout: 0.2, aliases: Array(classifier.dropFirst()))
    return network
  }
}

// Weights files can also have timm's names.
extension Architecture {
  private static let efficientNetStages: [InvertedResidualBuilder.Stage] = [
    (expansion: 1, size: 3, stride: 1, channels: 16, blocks: 1),
    (expansion: 6, size: 3, stride: 2, channels: 24, blocks: 2),
    (expansion: 6, size: 5, stride: 2, channels: 40, blocks: 2),
    (expansion: 6, size: 3, stride: 2, channels: 80, blocks: 3),
    (expansion: 6, size: 5, stride: 1, channels: 112, blocks: 3),
    (expansion: 6, size: 5, stride: 2, channels: 192, blocks: 4),
    (expansion: 6, size: 3, stride: 1, channels: 320, blocks: 1),
  ]

  /// EfficientNet-B0, as in torchvision, without stochastic depth.
  static let efficientnetB0 = Architecture(
    name: "efficientnet_b0", summary: "EfficientNet-B0 (Tan and Le, 2019)",
    reference: "Tan, M., Le, Q. V. (2019). EfficientNet: Rethinking model scaling for convolutional neural networks. "
      + "ICML, 6105–6114.", pretrainedWeights: "timm/efficientnet_b0.ra_in1k"
  ) { network, classCount in
    var builder = InvertedResidualBuilder(
      network: network, activation: .silu, naming: .efficientnet, usesSqueezeExcitation: true)
    network = try builder.build(efficientNetStages, classCount: classCount)
  }

  /// MobileNetV2, as in torchvision.
  static let mobilenetV2 = Architecture(
    name: "mobilenet_v2", summary: "MobileNetV2 (Sandler et al., 2018)",
    reference: "Sandler, M., Howard, A., Zhu, M., Zhmoginov, A., Chen, L.-C. (2018). MobileNetV2: Inverted residuals "
      + "and linear bottlenecks. CVPR, 4510–4520.", pretrainedWeights: "timm/mobilenetv2_100.ra_in1k"
  ) { network, classCount in
    let stages: [InvertedResidualBuilder.Stage] = [
      (expansion: 1, size: 3, stride: 1, channels: 16, blocks: 1),
      (expansion: 6, size: 3, stride: 2, channels: 24, blocks: 2),
      (expansion: 6, size: 3, stride: 2, channels: 32, blocks: 3),
      (expansion: 6, size: 3, stride: 2, channels: 64, blocks: 4),
      (expansion: 6, size: 3, stride: 1, channels: 96, blocks: 3),
      (expansion: 6, size: 3, stride: 2, channels: 160, blocks: 3),
      (expansion: 6, size: 3, stride: 1, channels: 320, blocks: 1),
    ]
    var builder = InvertedResidualBuilder(network: network, activation: .relu6, naming: .mobilenetV2)
    network = try builder.build(stages, classCount: classCount)
  }

  /// EfficientNet-Lite0, as in timm: ReLU6, and no squeeze-and-excitation.
  static let efficientnetLite0 = Architecture(
    name: "efficientnet_lite0", summary: "EfficientNet-Lite0 (Liu, 2020)",
    reference: "Liu, R. (2020). Higher accuracy on vision models with EfficientNet-Lite. TensorFlow Blog.",
    pretrainedWeights: "timm/efficientnet_lite0.ra_in1k"
  ) { network, classCount in
    var builder = InvertedResidualBuilder(network: network, activation: .relu6, naming: .timm)
    network = try builder.build(efficientNetStages, classCount: classCount)
  }
}
