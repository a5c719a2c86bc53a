import Kernels

/// The pixels that the positions of a layer's output belong to. The positions are either the pixels of an image or the
/// tokens of a transformer. Tokens without a pixel, such as the class token, come first, followed by one token per
/// pixel in reading order.
package struct PixelGrid: Hashable, Sendable {
  package let rows: Int
  package let columns: Int

  /// The number of tokens without a pixel, which precede the others.
  package private(set) var leadingTokens = 0

  package var positionCount: Int { leadingTokens + rows * columns }

  /// Returns the grid if an output of the given shape can have the same positions, otherwise `nil`.
  func fitting(_ shape: Shape) -> PixelGrid? {
    switch shape.rank {
    case 2: shape[0] == positionCount ? self : nil
    case 3: leadingTokens == 0 && shape[0] == rows && shape[1] == columns ? self : nil
    default: nil
    }
  }

  /// Returns the grid without the first tokens, or `nil` if pixels are missing from the remaining positions.
  func droppingTokens(_ dropped: Int, remaining count: Int) -> PixelGrid? {
    guard dropped <= leadingTokens, count == positionCount - dropped else { return nil }
    return PixelGrid(rows: rows, columns: columns, leadingTokens: leadingTokens - dropped)
  }
}

extension PixelGrid {
  /// The pixels of an image, rows x columns x channels.
  init?(_ shape: Shape) {
    guard shape.rank == 3 else { return nil }
    self.init(rows: shape[0], columns: shape[1])
  }
}

package struct LayerInput: Sendable {
  package let shape: Shape
  package let grid: PixelGrid?
}

extension Network {
  /// A flag per layer that tells whether the logits depend on its pixels, and not only on the class token.
  var layersWhosePixelsAffectLogits: [Bool] {
    /// The positions of a layer's output that the logits depend on.
    enum Positions: Int {
      case none, leadingTokens, all
    }

    var positions = [Positions](repeating: .none, count: layers.count)
    if let last = positions.indices.last { positions[last] = .all }
    for (index, layer) in layers.enumerated().reversed() where positions[index] != .none {
      for (input, shape) in zip(layer.inputs, layer.inputShapes) where input >= 0 {
        let grid = layers[input].grid
        let needed: Positions
        if let reading = layer.operation as? Rearrangement, let grid,
          reading.view.requiredCount <= grid.leadingTokens * (shape.sizes.last ?? 1)
        {
          needed = .leadingTokens
        } else {
          // Layers that keep the positions compute each of them by itself.
          needed = positions[index] == .leadingTokens && layer.grid == grid ? .leadingTokens : .all
        }
        if needed.rawValue > positions[input].rawValue { positions[input] = needed }
      }
    }
    return positions.map { $0 == .all }
  }
}
