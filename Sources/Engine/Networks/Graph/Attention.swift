import Autodiff
import Kernels

extension Network {
  /// The attention of a transformer whose blocks relate all tokens of an image to each other.
  package struct Attention: Sendable {
    /// The layers that compute the weights: heads x tokens x tokens.
    let layerIndices: [Int]

    package let grid: PixelGrid

    /// The positions of the tokens of `grid` in the image.
    package let geometry: MapGeometry
  }

  /// The attention layers; `nil` if the network has no attention, or if it relates only the tokens within windows, as
  /// in Swin.
  package var attention: Attention? {
    let indices = layers.indices.filter { index in
      let sizes = layers[index].shape.sizes.suffix(2)
      let isSquare = sizes.count == 2 && sizes.first == sizes.last
      return layers[index].operation is Softmax && isSquare && layers[index].grid == nil
    }
    guard let first = indices.first, let tokenCount = layers[first].shape.sizes.last,
      let tokens = layers[..<first].last(where: { $0.grid?.positionCount == tokenCount }),
      let grid = tokens.grid, let geometry = tokens.geometry,
      indices.allSatisfy({ layers[$0].shape.rank < 4 && layers[$0].shape.sizes.last == tokenCount })
    else { return nil }
    return Attention(layerIndices: indices, grid: grid, geometry: geometry)
  }

  /// Whether any layer computes attention weights, also within windows.
  package var isTransformer: Bool { layers.contains { $0.operation is Softmax && $0.shape.rank > 1 && $0.grid == nil } }

  /// Whether the network has attention among the cells that a localizer takes.
  package var hasAttentionOverFeatureMap: Bool {
    guard let grid = attention?.grid, let cells = (try? throughFeatureMap())?.layers.last?.shape else { return false }
    return cells[0] == grid.rows && cells[1] == grid.columns
  }

  /// Returns the attention that each cell gets in the last block, summed over the heads: batch x cells. It is that of
  /// the class token or, without one, the sum over all tokens.
  /// - Precondition: the network has `attention`.
  package func lastAttention(_ images: Tensor, _ parameters: Parameters) -> [[Float]] {
    guard let attention, let last = attention.layerIndices.last else { preconditionFailure("\(name) has no attention") }
    let tokens = attention.grid.positionCount
    let leadingTokens = attention.grid.leadingTokens
    let all = output(of: last, images, parameters)
    let weights = all.reshaped([images.shape[0], layers[last].shape.count / (tokens * tokens), tokens, tokens])
    let sums = (leadingTokens > 0 ? weights.sliced(0..<1, axis: 2) : weights).sum(axes: [1, 2]).array
    return stride(from: 0, to: sums.count, by: tokens).map { Array(sums[$0 + leadingTokens..<$0 + tokens]) }
  }

  /// Returns the weights of each block's attention: batch x heads x tokens x tokens.
  package func attentionWeights(_ images: Tensor, _ parameters: Parameters) -> [Tensor] {
    guard let indices = attention?.layerIndices, let last = indices.last else { return [] }
    let results = run(images, after: Self.imagesIndex, to: last, parameters, exposing: Set(indices), ForwardContext())
    return indices.compactMap { index in
      guard let weights = results[index]?.detached else { return nil }
      let batch = weights.shape[0]
      let tokens = weights.shape[weights.shape.rank - 1]
      return weights.reshaped([batch, weights.shape.count / (batch * tokens * tokens), tokens, tokens])
    }
  }
}
