import Attribution
import Images

/// The settings of a mitigation: an item of the field `mitigation` in a study file.
package struct MitigationSettings: Codable, Sendable, Equatable {
  package var type: MitigationKind

  /// The method of the map that the loss is computed from; ignored unless `MitigationKind.usesActivationMaps`.
  package var method = AttributionMethodKind.hirescam

  /// The layers whose maps the loss is averaged over; the arm's target layers if empty.
  package var targetLayers: [String] = []

  package var targetClass = TargetClass.trueClass
  package var mask = MaskKind.inside

  /// The factor of a term in the loss, or the fraction of the images that are changed.
  package var weight: Double

  /// Whether the weight is adapted to the dataset: the field `scale`.
  package var scalesWeight: Bool

  /// The new content of irrelevant regions; `nil` for mitigations that do not replace them.
  package var fill: RegionFill?

  /// The concepts whose regions take the place of the masks, and the framing; `nil` for the masks of the dataset.
  package var ignored: Ignored?

  /// The fraction of the masks that are used, 0...1.
  package var maskFraction = 1.0

  /// The box that takes the place of a predicted crop; `nil` unless that is the region of the dataset.
  package var centerBox: CenterBox?

  /// The number of epochs without the mitigation at first, in which a model can learn the shortcut.
  package var delayEpochs = 0

  /// The step size of the weights of `group_dro`. The default is the one in the authors' code.
  package var stepSize = 0.01

  /// Creates the default settings of a type.
  package init(_ type: MitigationKind) {
    self.type = type
    weight = type.defaultWeight
    fill = type.fields.contains(.fill) ? .exchangeAll : nil
    scalesWeight = type.fields.contains(.scale)
  }

  /// The `method`, which is a class activation map in all validated trials, so that the default is never used.
  var activationMap: any ClassActivationMap { (method.method as? any ClassActivationMap) ?? HiResCAM() }

  /// Returns the loss that applies a function to the maps that these settings select.
  func loss(of function: any MapFunction) -> MapFunctionLoss {
    MapFunctionLoss(
      function, method: activationMap, explainsPredictedClass: targetClass == .predictedClass, layers: targetLayers)
  }

  /// The mitigation with these settings.
  package var implementation: any Mitigation { type.make(self) }

  /// The annotation that the dataset must have; `nil` for none. Noise can only replace a region that is known.
  package var requirement: MitigationRequirement? {
    guard ignored == nil else { return nil }
    return fill == .noise ? .masks : centerBox == nil ? type.requirement : nil
  }

  /// The input that the hooks need in a training step. Only the activations of the arm's own target layers are stored.
  package var input: MitigationInput { type.input == .targetLayers && !targetLayers.isEmpty ? .allLayers : type.input }

  /// Whether the mitigation uses the masks of a batch, so that it gets predicted regions for images without one.
  package var takesPredictedRegions: Bool {
    !type.predictsRegions && ignored == nil && mask != .whole && (requirement == .masks || fill != nil)
  }

  /// The method whose maps the loss changes: an activation map or the input gradient; `nil` for other mitigations.
  package var optimizedMethod: AttributionMethodKind? {
    if type.usesActivationMaps { return method }
    return type.effects.contains(.penalizesInputGradients) ? .inputGradient : nil
  }
}

/// A field of a mitigation in a study file, besides `type` and `formula`.
package enum MitigationField: String, Sendable, CaseIterable {
  case method
  case targetLayers = "target_layers"
  case targetClass = "target_class"
  case ignore, fill, mask, weight
  case maskFraction = "mask_fraction"
  case delayEpochs = "delay_epochs"
  case scale
  case stepSize = "step_size"

  /// The fields of every mitigation that uses the masks of each batch.
  static let forMasks: Set<Self> = [.ignore, .mask, .maskFraction, .weight, .delayEpochs]

  /// Returns the fields of a loss, which may use class activation maps: of a class, or of the contrast of all classes.
  static func forLoss(usingMaps: Bool, ofContrast: Bool) -> Set<Self> {
    guard usingMaps else { return forMasks }
    return forMasks.union([.method, .targetLayers]).union(ofContrast ? [] : [.targetClass])
  }
}

/// The new content of an irrelevant region in a background exchange.
package enum RegionFill: String, Codable, Sendable, CaseIterable {
  /// The irrelevant region of another image, completed by a smooth continuation where the two regions differ.
  case exchange

  /// The same, and if masks mark objects, the color, contrast and sharpness of the object in a third image.
  case exchangeAll = "exchange_all"

  case noise
}

/// The mask that a mitigation uses. All except `inside` and `object` are controls: if a loss improves the model with
/// such a mask too, the improvement is not due to the information in the image's own mask.
package enum MaskKind: String, Codable, Sendable, CaseIterable {
  case inside

  /// The object alone, if masks mark both an object and an artifact. `inside` is then everything except the artifact.
  case object

  /// The map cells of the image's own mask, in random order.
  case permuted

  /// The mask of another training image.
  case otherImage = "other_image"

  /// A mask of the whole image, so that nothing is irrelevant.
  case whole

  /// The image's own mask, shifted cyclically by half the height and width.
  case shifted

  /// The image's own mask and the lower half of the irrelevant region.
  case half
}

/// The class whose logit a map explains.
package enum TargetClass: String, Codable, Sendable, CaseIterable {
  case trueClass = "true"
  case predictedClass = "predicted"
}
