import Images
import Models

extension ThirdPartyNetwork {
  /// An error message if the network cannot be trained; otherwise `nil`.
  var untrainableReason: String? {
    // `activation` is what heatsweep applies to the outputs, which is nothing if they are probabilities already.
    guard inference.activation == .identity else { return nil }
    return "the network computes probabilities, but training needs logits; export it without the softmax or sigmoid"
  }

  /// Returns the kinds of inference settings that heatsweep has to assume, since neither the network's file nor the
  /// study file declares them.
  func assumptions(for source: ImageSource, areClassesKnown: Bool, isNormalizationKnown: Bool, isLossKnown: Bool)
    -> [InferenceSettings.Kind]
  {
    let settings = source.customDataset?.settings
    // The class order and the activation matter only if the network has one output per class of the dataset. Otherwise,
    // its head is replaced.
    let reusesHeadWithoutClassNames = outputCount == source.format.classes.count && !areClassesKnown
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
