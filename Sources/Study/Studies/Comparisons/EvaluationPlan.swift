import Attribution
import Documents
import Images
import Networks

/// The attribution methods and tests with which the trained models of an experiment are evaluated.
package struct EvaluationPlan: Codable, Sendable, Equatable {
  /// The datasets on which the background swap test runs, which pastes objects into the backgrounds of other images.
  package enum SwapPolicy: String, Codable, Sendable, CaseIterable {
    /// Photographs, as `ImageSubject` defines them.
    case auto

    case always, never

    /// Returns `always` or `never` in place of `auto`.
    package func resolved(for subject: ImageSubject) -> SwapPolicy {
      guard self == .auto else { return self }
      return subject == .photographs ? .always : .never
    }
  }

  package var methods: [AttributionMethodKind]

  /// Test images per class for slow methods, such as occlusion, and the deletion and insertion metrics; 0 to skip them.
  package var slowMethodImages: Int

  /// Whether to skip the tests that replace, remove or add the region that masks mark as irrelevant. They take longer
  /// than the other tests together.
  package var skipsRobustness = false

  /// Whether to skip the variants: counterfactual test sets of a built-in dataset, such as without the shortcut.
  package var skipsVariants = false

  package var swapTest = SwapPolicy.auto

  package var metric = SelectionMetric.score

  /// The sensitivity (recall) for which the decision threshold is chosen; `nil` for the best balanced accuracy.
  package var sensitivity: Double?

  package init(methods: [AttributionMethodKind], slowMethodImages: Int) {
    self.methods = methods
    self.slowMethodImages = slowMethodImages
  }

  /// The default: these methods reuse the forward pass of the classification.
  package static let activationMaps = EvaluationPlan(methods: [.hirescam, .gradcam], slowMethodImages: 0)

  package init(_ field: DocumentField) throws {
    let fields = try field.fields(known: [
      "methods", "slow_method_images", "robustness", "swap_test", "variants", "sensitivity", "metric",
    ])
    methods = try fields["methods"].map(Self.methods(in:)) ?? Self.activationMaps.methods
    slowMethodImages = try fields["slow_method_images"]?.integer(in: 0...ImageCounts.maxCount) ?? 0
    skipsRobustness = try fields["robustness"]?.bool() == false
    swapTest = try fields["swap_test"]?.choice(SwapPolicy.self) ?? .auto
    skipsVariants = try fields["variants"]?.bool() == false
    metric = try fields["metric"]?.choice(SelectionMetric.self) ?? .score
    sensitivity = try fields["sensitivity"]?.number(in: 0.01...1)
    if let slow = methods.first(where: \.isSlow), slowMethodImages == 0 {
      throw try fields.required("methods").error(
        "`\(slow.rawValue)` is slow; set `slow_method_images`, the test images per class for such methods")
    }
  }

  /// Returns an error message about the first method that a network does not support; `nil` if it supports all.
  package func unsupportedMethodError(of network: Network) -> String? {
    methods.first { !$0.type.isSupported(by: network) }
      .map { "`\($0.rawValue)` needs \($0.type.requirement ?? "another network"), which \(network.name) is not" }
  }

  private static func methods(in field: DocumentField) throws -> [AttributionMethodKind] {
    if let text = field.node.text {
      guard text == "all" else { throw field.error(expected: "`all` or a list of methods") }
      return AttributionMethodKind.forAllNetworks
    }
    return try field.items(expected: "methods").distinctChoices(called: "method")
  }
}

extension Experiment {
  /// The evaluation with the stored guess in place of `swap_test: auto`, which remains only if there is no guess.
  package var resolvedEvaluation: EvaluationPlan {
    var plan = evaluation
    if let subject = source.subject { plan.swapTest = plan.swapTest.resolved(for: subject) }
    return plan
  }

  /// Returns whether the trials of the experiment may compute a metric.
  package func evaluates(_ metric: Metric) -> Bool {
    guard metric.isDefined(for: source) else { return false }
    let quantity = metric.quantity
    if let method = metric.method {
      let isSlow = method.isSlow || quantity.isSlow
      return evaluation.methods.contains(method) && (!isSlow || evaluation.slowMethodImages > 0)
    }
    if quantity.variant != nil { return !evaluation.skipsVariants }
    if quantity.changesMaskedRegions { return !evaluation.skipsRobustness }
    return !quantity.isSwapTestMetric || resolvedEvaluation.swapTest != .never
  }
}
