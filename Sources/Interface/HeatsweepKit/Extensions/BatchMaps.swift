import Attribution

/// The maps of a batch of training images, as a `Loss` gets them.
public struct BatchMaps {
  let inputs: [LossMap: MaskedMap]

  /// The map of a kind, and the mask at its resolution.
  /// - Precondition: the kind is among the `maps` of the loss.
  public subscript(kind: MapKind) -> BatchMap {
    guard let input = inputs[kind.base] else { preconditionFailure("add `.\(kind)` to the `maps` of the loss") }
    return BatchMap(base: input)
  }
}
