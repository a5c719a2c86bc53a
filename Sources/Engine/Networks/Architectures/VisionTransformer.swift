import Autodiff
import Kernels

extension Architecture {
  static let dinov2Small = Architecture(
    name: "dinov2_small", summary: "the vision transformer ViT-S/14 of DINOv2 (Oquab et al., 2023)",
    configuration: .dinov2Small, pretrainedWeights: "facebook/dinov2-small")

  /// Creates a vision transformer whose layers are named as in the library transformers. The position embedding is
  /// resized to the images, and pixels that fill no whole patch are cropped.
  package init(name: String, summary: String, configuration: TransformerConfiguration, pretrainedWeights: String?) {
    self.init(
      name: name, summary: summary, reference: configuration.kind.reference, pretrainedWeights: pretrainedWeights,
      sizeUnit: configuration.patchSize, configuration: configuration,
      addLayers: { network, _ in try network.addTransformer(configuration) },
      addPooledHead: { try $0.addHead(reading: $1, of: configuration, classCount: $2) })
  }
}

extension TransformerConfiguration.Kind {
  /// The name of the architecture with its citation.
  package var title: String { self == .vit ? "ViT (Dosovitskiy et al., 2021)" : "DINOv2 (Oquab et al., 2023)" }

  /// The publication: authors (year). Title. Journal.
  package var reference: String {
    switch self {
    case .dinov2, .dinov2WithRegisters:
      """
      Oquab, M., Darcet, T., Moutakanni, T., Vo, H. V., Szafraniec, M., et al. (2023). DINOv2: Learning robust visual \
      features without supervision. arXiv:2304.07193.
      """
    case .vit:
      """
      Dosovitskiy, A., Beyer, L., Kolesnikov, A., Weissenborn, D., Zhai, X., et al. (2021). An image is worth 16x16 \
      words: Transformers for image recognition at scale. ICLR.
      """
    }
  }

  /// The names of the layers in a block. ViT has no layer scale, so that its sums get the names of their branches.
  fileprivate var layerNames: (norms: [String], hidden: String, activation: String, output: String, sums: [String]) {
    switch self {
    case .dinov2, .dinov2WithRegisters:
      (["norm1", "norm2"], "mlp.fc1", "mlp.activation", "mlp.fc2", ["layer_scale1", "layer_scale2"])
    case .vit:
      (
        ["layernorm_before", "layernorm_after"], "intermediate.dense", "intermediate.activation", "output.dense",
        ["attention", "output"]
      )
    }
  }
}

extension Network {
  fileprivate mutating func addTransformer(_ configuration: TransformerConfiguration) throws {
    guard configuration.hasValidSizes else { throw NetworkError("\(name): the sizes of the transformer are invalid") }
    let patchSize = configuration.patchSize
    let width = configuration.width
    let names = configuration.kind.layerNames
    let normalization = LayerNormalization(epsilon: configuration.epsilon)
    // The rows and columns of the position embedding.
    let embeddedPatches = configuration.imageSize / patchSize
    let rows = imageHeight / patchSize
    let columns = imageWidth / patchSize
    let heads = configuration.headCount
    let headWidth = width / heads
    let registers = configuration.registerCount ?? 0
    let tokens = 1 + registers + rows * columns
    let projection = Convolution(filters: width, window: Window(patchSize, stride: patchSize), hasBias: true)
    try add("embeddings.patch_embeddings.projection", projection)
    let patches = try add("embeddings.flatten", Reshaping([rows * columns, width]))

    /// Adds a parameter for some tokens, which files store with an axis for the images.
    func addParameter(_ name: String, count: Int) throws -> Int {
      let parameter = ConstantParameter(
        name: name, shape: [count, width], isTrainable: true, storedSizes: [1, count, width])
      return try add(
        "embeddings.\(name)", LearnedTensor(parameter), [Network.imagesIndex], aliases: ["embeddings"])
    }

    let positions = try addParameter("position_embeddings", count: 1 + embeddedPatches * embeddedPatches)
    let grid = try addSlice(
      "embeddings.grid", of: positions, from: 1, shape: [embeddedPatches, embeddedPatches, width])
    let method: Interpolation.Method = configuration.kind == .dinov2WithRegisters ? .antialiasedCubic : .cubic
    try add("embeddings.resized_grid", Interpolation(rows: rows, columns: columns, method), [grid])
    let patchPositions = try add("embeddings.patch_positions", Reshaping([rows * columns, width]))
    let patchTokens = try add("embeddings.patches", Arithmetic.add, [patches, patchPositions])
    let classPosition = try addSlice("embeddings.class_position", of: positions, from: 0, shape: [1, width])
    let classToken = try add(
      "embeddings.class", Arithmetic.add, [try addParameter("cls_token", count: 1), classPosition])
    let registerTokens = registers > 0 ? [try addParameter("register_tokens", count: registers)] : []
    var x = try add("embeddings.tokens", Concatenation(axis: 0), [classToken] + registerTokens + [patchTokens])

    /// Adds the last layer's output to x. DINOv2 first multiplies each channel by a learned scale.
    func addResidual(_ name: String) throws {
      if configuration.kind != .vit {
        let scale = ConstantParameter(name: "lambda1", shape: [1, width], isTrainable: true, storedSizes: [width])
        try add(name, Arithmetic(.multiply, constant: scale))
      }
      x = try add("\(name).sum", Arithmetic.add, [layers.count - 1, x])
    }

    for index in 0..<configuration.depth {
      let layer = "encoder.layer.\(index)"
      let normalized = try add("\(layer).\(names.norms[0])", normalization, [x])

      /// Adds a projection of the tokens: heads x tokens x `headWidth`.
      func addProjection(_ name: String) throws -> Int {
        try add("\(layer).attention.attention.\(name)", Dense(width, hasBias: configuration.hasQKVBias), [normalized])
        let view = StridedView(sizes: [heads, tokens, headWidth], strides: [headWidth, width, 1])
        return try add("\(layer).attention.\(name)_heads", Rearrangement(view, shape: view.sizes))
      }

      let query = try addProjection("query")
      let key = try addProjection("key")
      let value = try addProjection("value")
      let scores = MatrixMultiplication(transposesRight: true, scale: 1 / Float(headWidth).squareRoot())
      try add("\(layer).attention.scores", scores, [query, key])
      let weights = try add("\(layer).attention.weights", Softmax())
      try add("\(layer).attention.means", MatrixMultiplication(), [weights, value])
      let view = StridedView(sizes: [tokens, heads, headWidth], strides: [headWidth, tokens * headWidth, 1])
      try add("\(layer).attention.tokens", Rearrangement(view, shape: [tokens, width]))
      try add("\(layer).attention.output.dense", Dense(width))
      try addResidual("\(layer).\(names.sums[0])")
      try add("\(layer).\(names.norms[1])", normalization, [x])
      try add("\(layer).\(names.hidden)", Dense(configuration.mlpWidth))
      try add("\(layer).\(names.activation)", Activation(configuration.activation))
      try add("\(layer).\(names.output)", Dense(width))
      try addResidual("\(layer).\(names.sums[1])")
    }
    try add("layernorm", normalization, [x])
  }

  /// Adds a classifier to tokens, which are the class token, any registers, and the patches.
  fileprivate mutating func addHead(
    reading pool: GlobalPool, of configuration: TransformerConfiguration, classCount: Int
  ) throws {
    let output = layers.count - 1
    let width = layers[output].shape[1]
    if pool != .token {
      let shape = [imageHeight / configuration.patchSize, imageWidth / configuration.patchSize, width]
      _ = try addSlice("patches", of: output, from: 1 + (configuration.registerCount ?? 0), shape: shape)
      try add("pooler", AveragePool.global)
      try add("mean", Reshaping([width]))
    }
    if pool != .average { _ = try addSlice("class_token", of: output, from: 0, shape: [width]) }
    if pool == .tokenAndAverage { try add("features", Concatenation(), [layers.count - 1, layers.count - 2]) }
    try add("classifier", Dense(classCount, initializer: .nearZero))
  }

  /// Adds a layer that reads the tokens from a position on.
  private mutating func addSlice(_ name: String, of input: Int, from start: Int, shape: [Int]) throws -> Int {
    let width = shape[shape.count - 1]
    let view = StridedView(offset: start * width, sizes: [shape.reduce(1, *) / width, width], strides: [width, 1])
    return try add(name, Rearrangement(view, shape: shape), [input])
  }
}
