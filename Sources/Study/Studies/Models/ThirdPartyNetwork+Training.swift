import Images
import Models

extension ThirdPartyNetwork {
  /// Returns an error message if the network cannot be trained on images of a format; otherwise `nil`.
  func untrainableReason(for format: ImageFormat) -> String? {
    // `activation` is what heatsweep applies to the outputs, which is nothing if they are probabilities already.
    if inference.activation == .identity {
      return "the network computes probabilities, but training needs logits; export it without the softmax or sigmoid"
    }
    guard inference.classes.count == format.classes.count, let declaredClasses else { return nil }
    let isPermuted = declaredClasses != format.classes && Set(declaredClasses) == Set(format.classes)
    return isPermuted ? "its outputs are in another order; set `\(inference.field(of: .classes))` in `data`" : nil
  }

  /// Returns the kinds of inference settings that heatsweep has to assume, since neither the network's file nor the
  /// study file declares them.
  func assumptions(for source: ImageSource, isNormalizationKnown: Bool, isLossKnown: Bool) -> [InferenceSettings.Kind] {
    let settings = source.customDataset?.settings
    // The class order and the activation matter only if the network has one output per class of the dataset. Otherwise,
    // its head is replaced.
    let reusesHeadWithoutClassNames = inference.classes.count == source.format.classes.count && declaredClasses == nil
    return InferenceSettings.Kind.allCases.filter { kind in
      switch kind {
      case .classes: reusesHeadWithoutClassNames && settings?.classes == nil
      // Built-in datasets have no `settings`, and no size to choose.
      case .size: declaredSize != inference.size && settings != nil && settings?.size == nil
      case .preprocessing: !isNormalizationKnown
      case .activation: reusesHeadWithoutClassNames && !isLossKnown
      }
    }
  }
}
