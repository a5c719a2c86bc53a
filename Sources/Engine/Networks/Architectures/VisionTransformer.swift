import Autodiff
import Kernels

extension Architecture {
  /// Layers are named as in the library transformers. Remaining pixels at the border are cropped.
  static let dinov2Small = Architecture(
    name: "dinov2_small", summary: "the vision transformer ViT-S/14 of DINOv2 (Oquab et al., 2023)",
    reference: "Oquab, M., Darcet, T., Moutakanni, T., Vo, H. V., Szafraniec, M., et al. (2023). DINOv2: Learning "
      + "robust visual features without supervision. arXiv:2304.07193.", pretrainedWeights: "facebook/dinov2-small",
    sizeUnit: 14, addLayers: { network, _ in try network.addDINOv2Small() },
    addPooledHead: { try $0.addHead(reading: $1, classCount: $2) })
}

extension Network {
  private static let patchSize = 14

  fileprivate mutating func addDINOv2Small() throws {
    let patchSize = Self.patchSize
    let width = 384
    // The rows and columns of the position embedding, for images of 518 x 518 pixels.
    let embeddedPatches = 37
    let rows = imageHeight / patchSize
    let columns = imageWidth / patchSize
    let heads = width / 64
    let tokens = 1 + rows * columns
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
    try add("embeddings.resized_grid", Interpolation(rows: rows, columns: columns, .cubic), [grid])
    let patchPositions = try add("embeddings.patch_positions", Reshaping([rows * columns, width]))
    let patchTokens = try add("embeddings.patches", Arithmetic.add, [patches, patchPositions])
    let classPosition = try addSlice("embeddings.class_position", of: positions, from: 0, shape: [1, width])
    let classToken = try add(
      "embeddings.class", Arithmetic.add, [try addParameter("cls_token", count: 1), classPosition])
    var x = try add("embeddings.tokens", Concatenation(axis: 0), [classToken, patchTokens])

    /// Adds the last layer's output to x, after a learned scale for each channel.
    func addResidual(_ scaleName: String) throws {
      let scale = ConstantParameter(name: "lambda1", shape: [1, width], isTrainable: true, storedSizes: [width])
      try add(scaleName, Arithmetic(.multiply, constant: scale))
      x = try add("\(scaleName).sum", Arithmetic.add, [layers.count - 1, x])
    }

    for index in 0..<12 {
      let layer = "encoder.layer.\(index)"
      let normalized = try add("\(layer).norm1", LayerNormalization(epsilon: 1e-6), [x])

      /// Adds a projection of the tokens: heads x tokens x 64.
      func addProjection(_ name: String) throws -> Int {
        try add("\(layer).attention.attention.\(name)", Dense(width), [normalized])
        let view = StridedView(sizes: [heads, tokens, 64], strides: [64, width, 1])
        return try add("\(layer).attention.\(name)_heads", Rearrangement(view, shape: view.sizes))
      }

      let query = try addProjection("query")
      let key = try addProjection("key")
      let value = try addProjection("value")
      // The factor is 1 / sqrt(64).
      let scores = MatrixMultiplication(transposesRight: true, scale: 1 / 8)
      try add("\(layer).attention.scores", scores, [query, key])
      let weights = try add("\(layer).attention.weights", Softmax())
      try add("\(layer).attention.means", MatrixMultiplication(), [weights, value])
      let view = StridedView(sizes: [tokens, heads, 64], strides: [64, tokens * 64, 1])
      try add("\(layer).attention.tokens", Rearrangement(view, shape: [tokens, width]))
      try add("\(layer).attention.output.dense", Dense(width))
      try addResidual("\(layer).layer_scale1")
      try add("\(layer).norm2", LayerNormalization(epsilon: 1e-6), [x])
      try add("\(layer).mlp.fc1", Dense(4 * width))
      try add("\(layer).mlp.activation", Activation(.gelu))
      try add("\(layer).mlp.fc2", Dense(width))
      try addResidual("\(layer).layer_scale2")
    }
    try add("layernorm", LayerNormalization(epsilon: 1e-6), [x])
  }

  /// Adds a classifier to tokens, of which the first one is the class token.
  fileprivate mutating func addHead(reading pool: GlobalPool, classCount: Int) throws {
    let output = layers.count - 1
    let width = layers[output].shape[1]
    if pool != .token {
      let shape = [imageHeight / Self.patchSize, imageWidth / Self.patchSize, width]
      _ = try addSlice("patches", of: output, from: 1, shape: shape)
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
