import Documents
import Files
import Mitigations

/// The arms of a generated study file. Arms that are slow or unlikely to help are written as comments.
extension StudyDraft {
  func armEntries(after check: ConfounderCheckResult) -> [YAMLEntry] {
    [.item(["name": "baseline"])] + mitigatedArms(after: check) + options.ignoringArms
  }

  /// The name of the arm with group logit adjustment.
  package var adjustedArmName: String {
    hasMasks ? "\(recommended.name)_adjusted" : MitigationKind.groupAdjustment.name
  }

  /// The comparison of last-layer retraining on counterexamples (bias-conflicting samples) with the baseline.
  var comparisonEntries: [YAMLEntry] {
    guard options.counterexamples != nil else { return [] }
    let comparison: YAMLValue = [
      "reference": "baseline", "arms": [.text(MitigationKind.lastLayerRetraining.name)],
      "metrics": ["worst_group_accuracy", "test_accuracy"],
    ]
    return [.field("comparisons", .block([.item(comparison)]))]
  }

  /// Whether the patient-level classifier should compare the features of several views of a patient, such as two phases
  /// of a heartbeat. The draft then proposes mitigations that remove a shortcut from the features, and not only from
  /// the logits.
  var comparesPatientViews: Bool { scan.hasViews && locatesObjects && options.counterexamples == nil }

  /// The mitigation that `mitigation: recommended` resolves to for the folder's kind of masks.
  private var recommended: MitigationKind {
    locatesObjects ? .recommendedForFrozenNetworks : .backgroundExchange
  }

  private func mitigatedArms(after check: ConfounderCheckResult) -> [YAMLEntry] {
    let arms = (options.counterexamples == nil ? [] : [arm(.lastLayerRetraining)]) + regionArms
    guard case .done(let group?) = check, group.canBeAdjustedFor else { return arms }
    let adjustment = YAMLValue.text(MitigationKind.groupAdjustment.name)
    let mitigation: YAMLValue = hasMasks ? [.text(recommended.name), adjustment] : adjustment
    return arms + [
      .comment("Group logit adjustment; selected only if models rely on the group and this arm is clearly better:"),
      .item(["name": .text(adjustedArmName), "mitigation": mitigation]),
    ]
  }

  /// The arms whose mitigations need to know the relevant region of each image.
  private var regionArms: [YAMLEntry] {
    // With gradient descent, `region_pooling` is much faster than `cam_variance`, and gives most of the same benefit.
    let pooled = arm(hasLinearProbes && !comparesPatientViews ? .camVariance : .regionPooling)
    let exchange: [YAMLEntry] = [
      .comment("Recommended for masks of artifacts. Trains with the irrelevant regions of other images, slowly:"),
      .disabled(arm(.backgroundExchange)),
    ]
    guard hasMasks else {
      let center = options.ignoresBorder ? [.comment("Sees only the center of each image:"), Options.centerArm] : []
      return center + [
        .comment("With `region: attention`, this arm classifies the object that the network finds:"), .disabled(pooled),
      ]
    }
    return [arm(recommended)] + (locatesObjects ? [pooled] + exchange : [])
  }

  private func arm(_ mitigation: MitigationKind) -> YAMLEntry {
    .item(["name": .text(mitigation.name), "mitigation": .text(mitigation.name)])
  }
}

extension StudyDraft.Options {
  private static let centerName = "center"

  fileprivate static var centerArm: YAMLEntry { .item(["name": .text(centerName), "mitigation": "recommended"]) }

  fileprivate var ignoringArms: [YAMLEntry] {
    ignored.map { ignored in
      let names =
        ignored.numbers.map { YAMLValue.number($0) } + ignored.names.dropFirst(ignored.numbers.count).map { .text($0) }
      return .item(["name": .text(ignored.armName), "mitigation": ["ignore": .list(names)]])
    }
  }

  private var namedArms: [String] { ignored.map(\.armName) + (ignoresBorder ? [Self.centerName] : []) }

  /// Returns the options with the arms that earlier ones have added to a study, since it can only grow. They are
  /// retired if these options name others.
  package func keepingArms(of stored: Study?) -> Self {
    let experiment = stored?.experiments.first
    let arms = experiment?.arms ?? []
    var options = self
    // A study from Python may also have such arms under names of the user.
    let earlier = arms.compactMap { arm in
      arm.ignored.flatMap { Ignored($0.names) }.flatMap { $0.armName == arm.baseName ? $0 : nil }
    }
    options.ignored = (earlier + ignored).uniqued(by: \.names)
    options.ignoresBorder = ignoresBorder || arms.contains { $0.baseName == Self.centerName && $0.seesOnlyCenter }
    let retired = experiment?.retiredArms ?? []
    // The center is only a guess, which replaces no named concepts unless the user returns to it.
    let keepsChoice = retiredArms == nil || (ignoresBorder && ignored.isEmpty && !retired.contains(Self.centerName))
    options.retiredArms =
      keepsChoice ? retired.filter(options.namedArms.contains) : options.namedArms.filter { !namedArms.contains($0) }
    return options
  }

  /// Returns a note if the options name a new list, which lacks something that the study ignores so far.
  package func note(after stored: Study?) -> String? {
    guard let named = ignored.first, let experiment = stored?.experiments.first,
      !experiment.arms.contains(where: { $0.baseName == named.armName })
    else { return nil }
    let dropped = (experiment.ignored?.names ?? []).filter { !named.names.contains($0) }
    let all = (dropped + named.names).joined(separator: ",")
    return dropped.isEmpty
      ? nil : "this arm does not ignore \(dropped.list("and")); for all, run with --ignore \(all.shellWord)"
  }

  /// Throws if the options add or retire arms, which heatsweep does not write into a user's own study file.
  package func requireNothingIgnored(in path: String) throws {
    guard retiredArms != nil else { return }
    let arms = (ignoresBorder ? [Self.centerArm] : []) + ignoringArms
    guard !arms.isEmpty else {
      throw HeatsweepError("--ignore none: \(path) is your own study file; list arms in its `retired_arms` instead")
    }
    let lines = arms.yaml.split(separator: "\n").map { "`\($0)`" }.list("and")
    let setting = ignoresBorder ? ", and remove any `swap_test: never`" : ""
    throw HeatsweepError("--ignore: \(path) is your own study file; add \(lines) to its `arms` instead\(setting)")
  }
}

extension Ignored {
  /// The names of columns can be long and have any characters, so that a hash keeps different lists apart.
  package var armName: String {
    let name = (["ignore"] + names).joined(separator: "_")
    let valid = String(DocumentField.validName(for: name).prefix(40))
    return valid == name && (columns.isEmpty || names.count == 1)
      ? name : "\(valid.prefix(33))-\(sha256(name.utf8).prefix(6))"
  }
}
