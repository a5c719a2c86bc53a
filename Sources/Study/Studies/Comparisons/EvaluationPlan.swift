import Attribution
import Documents
import Evaluation
import Mitigations
import Networks

/// The attribution methods and tests with which the trained models of an experiment are evaluated.
package struct EvaluationPlan: Codable, Sendable, Equatable {
  /// The rule that decides whether the background swap test runs. That test pastes objects into the backgrounds of
  /// other images.
  package enum SwapPolicy: String, Codable, Sendable, CaseIterable {
    /// Runs the test if the region is the center, or comes from attention.
    case auto

    case always, never
  }

  package var methods: [AttributionMethodKind]

  /// The number of test images per class for slow attribution methods, such as occlusion, and for the deletion and
  /// insertion metrics. With 0, these methods and metrics are skipped.
  package var slowMethodImages: Int

  /// Whether to skip the robustness tests, which replace, remove or add the region that masks mark as
  /// irrelevant. They take longer than all other tests together.
  package var skipsRobustness = false

  /// Whether to skip the counterfactual test sets (variants) of a built-in dataset, such as images without the
  /// shortcut.
  package var skipsVariants = false

  /// `true` to look for no concepts, and to edit no properties. Otherwise `nil`, as before version 5.
  package var skipsConcepts: Bool?

  package var swapTest = SwapPolicy.auto

  package var metric = SelectionMetric.score

  /// `true` if the swap test also runs on the validation images, which select among the values of a list or a
  /// search, even of one that is added later. Otherwise `nil`.
  package var validatesSwaps: Bool?

  /// The target sensitivity (recall) of the decision threshold; `nil` to choose the threshold by balanced accuracy.
  package var sensitivity: Double?

  package init(methods: [AttributionMethodKind], slowMethodImages: Int) {
    self.methods = methods
    self.slowMethodImages = slowMethodImages
  }

  /// The default plan: HiResCAM and Grad-CAM, which are cheap because they reuse the classifier's forward pass.
  package static let activationMaps = EvaluationPlan(methods: [.hirescam, .gradcam], slowMethodImages: 0)

  package init(_ field: DocumentField) throws {
    let fields = try field.fields(known: [
      "methods", "slow_method_images", "concepts", "robustness", "swap_test", "variants", "sensitivity", "metric",
    ])
    methods = try fields["methods"].map(Self.methods(in:)) ?? Self.activationMaps.methods
    slowMethodImages = try fields["slow_method_images"]?.integer(in: 0...ImageCounts.maxCount) ?? 0
    skipsRobustness = try fields["robustness"]?.bool() == false
    skipsConcepts = try fields["concepts"]?.bool() == false ? true : nil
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
  /// Whether the trials run the swap test, as far as their networks can find the regions.
  package var runsSwapTest: Bool {
    guard let dataset = source.customDataset, dataset.region != .nowhere else { return false }
    // Masks have the robust accuracy instead.
    return evaluation.swapTest == .auto ? dataset.region != .masks : evaluation.swapTest == .always
  }

  package var findsConcepts: Bool { source.customDataset != nil && evaluation.skipsConcepts != true }

  /// What the user has named as a shortcut, in the last arm that names any and is not retired.
  package var ignored: Ignored? { arms.filter { !isRetired($0) }.compactMap(\.ignored).last }

  /// The edits of the test images that the models take in their trials.
  package var edits: [Edit] { Edit.all.filter { $0.cues == nil && evaluates(Metric($0.quantities[0])) } }

  /// Each trial's share of the images that an edit samples.
  package var sampleSize: Int { max(EditContext.maxSampleSize / (source.foldCount ?? 1), 2) }

  /// Returns whether the trials of the experiment may compute a metric.
  package func evaluates(_ metric: Metric) -> Bool {
    guard metric.isDefined(for: source) else { return false }
    let quantity = metric.quantity
    if let method = metric.method {
      let isSlow = method.isSlow || quantity.isSlow
      return evaluation.methods.contains(method) && (!isSlow || evaluation.slowMethodImages > 0)
    }
    if quantity.requirement == .variants { return !evaluation.skipsVariants }
    if quantity.requirement == .irrelevantRegions { return !evaluation.skipsRobustness }
    if quantity.requirement == .ownImages { return findsConcepts }
    if quantity.requirement == .concepts {
      guard findsConcepts, let ignored else { return false }
      return Edit.paste.quantities.contains(quantity)
        ? !ignored.numbers.isEmpty : ignored.names != [Ignored.framingName]
    }
    return quantity.requirement != .objects || runsSwapTest
  }
}
