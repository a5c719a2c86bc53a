import Attribution
import Networks

/// A mitigation that adds a `MapFunction`, such as a formula, to the classification loss.
struct MapFunctionMitigation: Mitigation {
  let function: any MapFunction
  let settings: MitigationSettings

  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    Objective.WeightedLoss(settings.loss(of: function), weight: settings.weight)
  }
}

extension MitigationKind {
  /// Creates the type of mitigation that adds a function of maps to the loss.
  package init(_ function: any MapFunction, name: String, title: String, definition: String, reference: String? = nil) {
    let explainsContrast = function.maps.contains(.contrast) && !function.maps.contains(.classMap)
    let usesGradients = function.maps.contains(.gradient)
    // Nothing is known about the function, so that the safer start of the last layer is advised.
    self.init(
      name: name, title: title, definition: definition, reference: reference,
      fields: MitigationField.forLoss(usingMaps: function.usesActivationMaps, ofContrast: explainsContrast),
      requirement: .masks, input: usesGradients ? .allLayers : .targetLayers, needsUniformLastLayer: true,
      effects: usesGradients ? [.penalizesInputGradients] : [], formula: function as? Formula
    ) {
      MapFunctionMitigation(function: function, settings: $0)
    }
  }

  /// Creates the type of mitigation that adds a formula to the loss. The formula is its name, which identifies it in
  /// stored trials and in tables of results.
  package init(formula: Formula) {
    self.init(formula, name: formula.text, title: "formula loss", definition: formula.text)
  }
}
