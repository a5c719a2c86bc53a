import Attribution
import Networks

/// A mitigation that adds a `MapFunction`, such as a formula, to the classification loss.
struct MapFunctionMitigation: Mitigation {
  let function: any MapFunction
  let settings: MitigationSettings

  var input: MitigationInput {
    function.maps.contains(.gradient) || !settings.targetLayers.isEmpty ? .allLayers : .targetLayers
  }

  var requirement: MitigationRequirement? { .masks }

  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    // `method` is a class activation map in all validated trials, so the default is never used.
    let loss = MapFunctionLoss(
      function, method: (settings.method.method as? any ClassActivationMap) ?? HiResCAM(),
      explainsPredictedClass: settings.targetClass == .predictedClass, layers: settings.targetLayers)
    return Objective.WeightedLoss(loss, weight: settings.weight)
  }
}

extension MitigationKind {
  /// Creates the type of mitigation that adds a function of maps to the loss.
  package init(_ function: any MapFunction, name: String, title: String, definition: String, reference: String? = nil) {
    self.init(name: name, title: title, mechanism: .mapFunction(function), definition: definition, reference: reference)
    {
      MapFunctionMitigation(function: function, settings: $0)
    }
  }

  /// Creates the type of mitigation that adds a formula to the loss. The formula is its name, which identifies it in
  /// stored trials and in tables of results.
  package init(formula: Formula) {
    self.init(formula, name: formula.text, title: "formula loss", definition: formula.definition)
  }

  /// The formula of the loss; `nil` unless a formula defines the mitigation.
  package var formula: Formula? { function as? Formula }
}
