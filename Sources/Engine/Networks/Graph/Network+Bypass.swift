import Kernels

extension Network {
  /// The positions of a layer's output that the image reaches.
  private enum Reach: Comparable {
    case nothing, leadingTokens, all
  }

  /// Returns whether a path from the image to the logits avoids the cells of all these layers, such as through a class
  /// token or a skip connection. Their class activation maps then account for only a part of the prediction.
  package func bypassesCells(of names: [String]) -> Bool {
    let cut = Set(names.compactMap(index(ofLayer:)))
    var reaches: [Reach] = []
    for (index, layer) in layers.enumerated() {
      let byInput = layer.inputs.map { $0 < 0 ? Reach.all : reach(of: layer, from: layers[$0], reaches[$0]) }
      let uncut: Reach = (layer.grid?.leadingTokens ?? 0) > 0 ? .leadingTokens : .nothing
      reaches.append(
        layer.dependsOnImage ? min(byInput.max() ?? .nothing, cut.contains(index) ? uncut : .all) : .nothing)
    }
    return reaches.last != .nothing
  }

  private func reach(of layer: Layer, from input: Layer, _ reach: Reach) -> Reach {
    guard reach == .leadingTokens, let grid = input.grid else { return reach }
    let firstCell = grid.leadingTokens * (input.shape.sizes.last ?? 1)
    if let slice = layer.operation as? Rearrangement, slice.view.offset >= firstCell { return .nothing }
    // Layers that keep the positions compute each of them by itself.
    return layer.grid == grid ? .leadingTokens : .all
  }
}
