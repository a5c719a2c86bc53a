import Attribution
import Autodiff
import Kernels
import Mitigations

/// A loss on the maps and masks of a batch, which study files select with `mitigation: {type: NAME}`.
///
/// Its mean over the images and target layers is multiplied by `weight`, 1 by default, and added to the classification
/// loss. Images without a mask count as 0. The fields of formulas in <doc:your-own-loss> apply.
public struct Loss: Sendable {
  let kind: MitigationKind

  /// Creates a loss.
  /// - Parameters:
  ///   - name: see `Extensions`.
  ///   - title: the name in reports, such as `squared loss`.
  ///   - definition: the loss in words, for the command `reference`.
  ///   - reference: the publication, if there is one; see `Extensions`.
  ///   - maps: the maps to compute; at least one.
  ///   - perImage: computes a tensor with one element per image. It is called on the workers in every training step,
  ///     and must have no state, so that a resumed training gives the same model. If an element is not finite, the
  ///     trial ends as diverged.
  public init(
    name: String, title: String, definition: String, reference: String? = nil, maps: Set<MapKind>,
    perImage: @escaping @Sendable (BatchMaps) -> Tensor
  ) {
    precondition(!maps.isEmpty, "the loss `\(name)` has no maps; name at least one")
    let function = Function(name: name, maps: Set(maps.map(\.base)), perImage: perImage)
    kind = MitigationKind(function, name: name, title: title, definition: definition, reference: reference)
  }

  private struct Function: MapFunction {
    let name: String
    let maps: Set<LossMap>
    let perImage: @Sendable (BatchMaps) -> Tensor

    func perSample(_ inputs: [LossMap: MaskedMap]) -> Autodiff.Tensor {
      let batchSize = inputs.values.first?.values.shape[0] ?? 0
      let losses = perImage(BatchMaps(inputs: inputs)).base
      precondition(
        losses.shape.count == batchSize,
        "the loss `\(name)`: expected one element for each of \(batchSize) images, found the shape \(losses.shape)")
      return losses.reshaped([batchSize])
    }
  }
}
