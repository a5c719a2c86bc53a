import Statistics
import Studies

/// How much an arm's models rely on a shortcut: their accuracy on images with the usual shortcut, compared with that on
/// images whose shortcut indicates a wrong class.
private struct ShortcutReliance {
  /// Minimum drop in accuracy that counts as reliance. Smaller ones may be due to chance.
  private static let minDrop = 0.1

  let standardAccuracy: Double
  let accuracyWhenMisled: Double

  /// Benchmarks with decoys have a misleading shortcut in all test images.
  let usesValidationImages: Bool

  /// `metric` is the accuracy with a misleading shortcut.
  init?(_ arm: ArmAnalysis, _ metric: Metric, in source: ImageSource) {
    guard let misleading = arm.median(of: metric)?.value else { return nil }
    accuracyWhenMisled = misleading
    if source.demoDataset?.hasMisleadingTestImages == true {
      let accuracies = arm.included.compactMap { $0.result?.selectedEpoch?.validationAccuracy }
      guard let validation = try? median(accuracies.filter(\.isFinite)) else { return nil }
      standardAccuracy = validation
      usesValidationImages = true
    } else {
      guard let test = arm.median(of: source.accuracyMetric)?.value else { return nil }
      standardAccuracy = test
      usesValidationImages = false
    }
  }

  /// If `false`, this doesn't prove that there is no reliance.
  var isDetected: Bool { standardAccuracy - accuracyWhenMisled >= Self.minDrop }

  var isStrong: Bool { accuracyWhenMisled <= standardAccuracy / 2 }
}

extension ArmAnalysis {
  /// How far the accuracy must be above chance, from 0 (chance) to 1 (no error), for missing reliance to mean anything.
  private static let minLearnedFraction = 0.35

  /// Whether predictions depend on the shortcut by this metric, the accuracy with a misleading shortcut.
  func reliesOnShortcut(_ metric: Metric, in source: ImageSource) -> Bool {
    ShortcutReliance(self, metric, in: source)?.isDetected ?? false
  }

  /// Whether the arm's models rely on the shortcut; `nil` if the metric isn't defined for these images.
  func shortcutSentence(_ metric: Metric, in source: ImageSource, isNamed: Bool = true) -> String? {
    guard metric.isDefined(for: source) else { return nil }
    let models = isNamed ? "models trained \(label.phrase)" : "models"
    let shortcut = source.shortcut
    let undetermined = "Whether \(models) rely on \(shortcut) cannot be determined"
    let accuracyTitle = source.accuracyMetric.title(in: source)
    if let doubt = self.doubt(about: metric) {
      if mainDoubt == .decisiveSurroundings {
        return
          "\(models.capitalizedStart) rely on \(shortcut): they misclassify many images in which it indicates a wrong "
          + "class. Accuracy on images from elsewhere cannot be determined: \(doubt)."
      }
      let accuracy = median(of: source.accuracyMetric).map { MetricUnit.fraction.texts($0.value, $0.value).0 }
      return "\(undetermined): \(doubt)." + (accuracy.map { " \(accuracyTitle) (\($0)) does not reveal it." } ?? "")
    }
    guard let reliance = ShortcutReliance(self, metric, in: source) else { return nil }
    let (standard, misleading) = MetricUnit.fraction.texts(reliance.standardAccuracy, reliance.accuracyWhenMisled)
    let (accuracy, first, second) =
      reliance.usesValidationImages
      ? (
        "accuracy", "\(standard) on validation images",
        "\(misleading) on test images, where \(shortcut) indicates a wrong class"
      )
      : (accuracyTitle.lowercasedStart, standard, "\(misleading) if \(shortcut) indicates a wrong class")
    // Models that have learned nothing cannot rely on a shortcut, but better models may.
    let classCount = source.format.classes.count
    guard classCount < 2 || reliance.standardAccuracy > 1.1 / Double(classCount) else {
      return "\(undetermined): \(accuracy) is \(first), as if they guessed."
    }
    if reliance.isDetected {
      return "\(models.capitalizedStart) \(reliance.isStrong ? "" : "partly ")rely on \(shortcut): \(accuracy) drops "
        + "from \(first) to \(second)."
    }
    let chance = 1 / Double(max(classCount, 2))
    guard (reliance.standardAccuracy - chance) / (1 - chance) > Self.minLearnedFraction else {
      return "\(undetermined): they have learned too little, as \(accuracy) is only \(first) "
        + "(chance: \(NumberText.shortPercent(chance)))."
    }
    return "\(models.capitalizedStart) show no reliance on \(shortcut): \(accuracy) is \(first) and \(second)."
      + (included.count == 1 ? " This is the result of only one model." : "")
  }
}

/// Findings about accuracy with a misleading shortcut.
extension Headline {
  /// Whether models rely on the shortcut and how each arm changes that, largest improvement first.
  var shortcutText: String {
    let source = experiment.source
    let isNamed = !comparisons.allSatisfy(\.addsMitigation)
    let start = lead.reference.shortcutSentence(metric, in: source, isNamed: isNamed)
    // Without a result for the reference, there is nothing to compare the arms with.
    guard let start, lead.reference.doubt(about: metric) == nil else {
      let armSentences = comparisons.compactMap { $0.arm.shortcutSentence(metric, in: source) }
      return start ?? ([lead.skipReason ?? ""] + armSentences.prefix(1)).joined(separator: " ")
    }
    let effects = [
      gains, exclusions, underpowered, nominallySignificant, decreases, notSignificant, undetermined,
      comparisons.first { !$0.isInformative }?.skipReason, lead.isSignificant ? accuracyChange : nil,
    ]
    return ([start] + effects.compactMap(\.self)).joined(separator: " ")
  }

  private func arms(_ verdict: ArmComparison.Verdict) -> [ArmComparison] {
    comparisons.filter { comparison in
      // A sentence about a change would contradict its own numbers.
      let isUnchanged =
        comparison.verdict == .nominallySignificant && comparison.medianTexts.arm == comparison.medianTexts.reference
      return verdict == (isUnchanged ? .notSignificant : comparison.verdict)
    }
  }

  /// "Training with counterexamples raises accuracy in that case to 100 %, with the mask loss to 77 %"; `nil` for no
  /// comparisons. "That case" is a misleading shortcut, which the preceding sentence about the reference mentions.
  /// - Parameter others: phrase about the arms that aren't named, such as "raise it less".
  private func changes(_ comparisons: [ArmComparison], _ verb: String, others: String) -> String? {
    guard let first = comparisons.first else { return nil }
    let isLow = (first.statistics?.medianB ?? 0) < 0.5 && first.gain > 0
    // Naming one more arm is as short as counting it.
    let namesAll = comparisons.count <= Self.maxNamedArms + 1
    let named = comparisons.prefix(namesAll ? comparisons.count : Self.maxNamedArms)
    let start = "Training \(first.arm.label.phrase) \(verb) accuracy in that case to \(isLow ? "only " : "")"
    let list =
      [start + first.medianTexts.arm] + named.dropFirst().map { "\($0.arm.label.phrase) to \($0.medianTexts.arm)" }
    let remaining = comparisons.count - named.count
    return list.joined(separator: ", ") + (remaining > 0 ? "; \(remaining) other arms \(others)" : "")
  }

  private var gains: String? {
    let improved = comparisons.filter { $0.isSignificant && $0.gain > 0 && !$0.dependsOnExclusions }
    return changes(improved, "raises", others: "raise it less").map { "\($0)." }
  }

  /// Excluded models, if an improvement depends on them or if the first arm has many.
  private var exclusions: String? {
    let affected = comparisons.first {
      $0.dependsOnExclusions || ($0.arm.name == lead.arm.name && $0.hasManyExclusions)
    }
    return affected.map { comparison in
      comparison.dependsOnExclusions
        ? "\(comparison.exclusions); the others reach \(comparison.medianTexts.arm). \(ArmComparison.exclusionNote)"
        : "\(comparison.exclusions)."
    }
  }

  private var underpowered: String? {
    let comparisons = arms(.underpowered)
    guard let first = comparisons.first else { return nil }
    let list = comparisons.prefix(Self.maxNamedArms).enumerated().map { index, comparison in
      "\(comparison.arm.label.phrase) \(index == 0 ? "gives " : "")\(comparison.medianTexts.arm)"
    }
    let agreement = comparisons.count == 1 ? first.pairAgreement : ""
    return "Training \(list.joined(separator: ", "))\(agreement). \(first.powerNote)"
  }

  private var nominallySignificant: String? {
    let comparisons = arms(.nominallySignificant)
    return changes(comparisons, "changes", others: "change it").map {
      "\($0), which is \(comparisons[0].correctionNote)."
    }
  }

  private var decreases: String? {
    let lowered = comparisons.filter { $0.isSignificant && $0.gain < 0 }
    return changes(lowered.reversed(), "lowers", others: "lower it too").map { "\($0)." }
  }

  private var notSignificant: String? {
    let comparisons = arms(.notSignificant)
    return comparisons.map(\.arm.label.phrase).enumeration.map { phrases in
      "Training \(phrases) makes no significant difference"
        + "\(comparisons.count == 1 ? " (\(comparisons[0].medianTexts.arm))" : "")."
    }
  }

  private var undetermined: String? {
    let comparisons = comparisons.filter { $0.doubt != nil }
    guard let phrases = comparisons.map(\.arm.label.phrase).enumeration, let doubt = comparisons[0].doubt else {
      return nil
    }
    return "Whether training \(phrases) changes this cannot be determined: \(doubt)."
  }
}
