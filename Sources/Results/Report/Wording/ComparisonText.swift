import Documents
import Statistics
import Studies

/// Parts of sentences and tables about a comparison.
extension ArmComparison {
  /// The title of the metric, such as "Test accuracy" or "HiResCAM heatmap in the heart".
  var title: String { metric.title(in: experiment.source) }

  var difference: NumberText.Difference {
    NumberText.difference(effect?.difference.value, effect?.difference.interval, metric.quantity.unit)
  }

  /// The size of the difference without its sign: "12 points", "0.4 points".
  var amount: String {
    guard metric.quantity.unit == .fraction else { return NumberText.significant(abs(gain)) }
    let points = NumberText.significant(abs(gain) * 100)
    return "\(points)\u{A0}\(points == "1" ? "point" : "points")"
  }

  /// The reason why the comparison has no result, as a sentence; `nil` if it has one.
  var skipReason: String? {
    guard test == nil else { return nil }
    if let empty = [arm, reference].first(where: \.included.isEmpty) {
      return "\(empty.quotedName) has no models to compare: \(empty.counts.outcomeSummary)."
    }
    if let unreliability { return "\(title) cannot be determined: \(unreliability)." }
    guard let undefined = [arm, reference].first(where: { $0.values(of: metric).isEmpty }) else {
      return "\(arm.quotedName) and \(reference.quotedName) have no matched models."
    }
    return "\(title) is undefined for \(undefined.quotedName)."
  }

  /// The sample sizes as text, such as "30 matched pairs", "12 and 10 models" or "252 patients, 5 folds".
  var sampleSizes: String { sampleSizes(pair: "matched pair") }

  /// - Parameter pair: the noun for a model of each arm with the same seed.
  func sampleSizes(pair: String) -> String {
    switch test {
    case nil: return ""
    case .models(_, let statistics):
      if let pairs = statistics.pairs { return pairs.counted(pair) }
      guard statistics.countA != statistics.countB else { return "\(statistics.countA.counted("model")) per arm" }
      return "\(statistics.countB) and \(statistics.countA) models"
    case .pooled(let difference):
      let unitWithoutFolds = isMatched ? pair : "model"
      let unit = experiment.source.foldCount != nil ? "fold" : unitWithoutFolds
      let models = difference.unitCount.counted(unit)
      guard difference.patientCount > 0 else { return models }
      return "\(difference.patientCount.counted(arm.testedNoun(metric))), \(models)"
    }
  }
}

extension [ArmComparison] {
  /// A sentence after a space that explains why a difference is not that of the means beside it; empty if all are.
  var matchingNote: String {
    contains(where: \.omitsUnmatchedModels) ? " Differences use only the replicates that both arms have." : ""
  }
}

extension ArmAnalysis {
  var quotedName: String { "“\(name)”" }

  /// Returns the noun for the independent units in the test set of a metric: "patient", "image", or "case" if
  /// related images count as one.
  func testedNoun(_ metric: Metric) -> String {
    let images = included.prefix(1).flatMap { testSets.tested($0, scope: metric.scope) }.map(\.images)
    if images.contains(where: { !$0.patientNames.isEmpty }) { return "patient" }
    return images.contains { !$0.patients.isEmpty } ? "case" : "image"
  }
}

extension ExperimentAnalysis {
  /// Returns a sentence after the name of the experiment.
  func introducing(_ sentence: String) -> String {
    "Experiment “\(name)”: \(sentence)"
  }

  /// The noun for the independent units among the study's own test images; see `ArmAnalysis.testedNoun`.
  var unitNoun: String { (arms.first { !$0.included.isEmpty } ?? mainReference).testedNoun(.testAccuracy) }
}

extension Outcome {
  var word: String {
    switch self {
    case .better: "better"
    case .worse: "worse"
    case .equivalent: "equivalent"
    case .undecided: "undecided"
    }
  }
}

extension Verdict.Row {
  /// The reason why the comparison is undecided although its interval looks decisive; `nil` if there is none.
  var qualification: String? {
    guard case .undecided(let need) = outcome, need != .remainingTrials else { return nil }
    if comparison.isLostToCorrection { return "after correction for \(comparison.familySize) comparisons" }
    return switch need {
    case .fewerExclusions: "due to excluded models"
    case .fewerEmptyHeatmaps: "due to empty heatmaps"
    default: nil
    }
  }

  /// A description of what would decide the comparison; `nil` if it is decided.
  var needText: String? {
    guard case .undecided(let need) = outcome else { return nil }
    return switch need {
    case .values: comparison.skipReason
    case .remainingTrials: "the remaining trials"
    case .plannedComparison: "add this arm to `comparisons`"
    case .fewerExclusions:
      "fewer excluded models (now \(comparison.arm.counts.excluded) of \(comparison.arm.counts.finished))"
    case .fewerEmptyHeatmaps: "fewer empty heatmaps, which cause the difference"
    case .modelsPerArm(let count): "about \(count) models per arm"
    case .allFolds(let count): "a model for each of the \(count) folds"
    case .testPatients(let count): "a test set of about \(count.counted(comparison.arm.testedNoun(comparison.metric)))"
    case .moreData(let factor):
      "about \(factor) times as many images" + (comparison.experiment.source.foldCount == nil ? " and models" : "")
    }
  }
}

extension ShortcutReliance {
  /// A few words for a table.
  var summary: String {
    switch conclusion {
    case .strong: "relies on it"
    case .partial: isUpperBound ? "relies on it" : "partly relies on it"
    case .notDetected: "no reliance found"
    case .learnedTooLittle(let chance): "unknown: has learned too little (chance: \(NumberText.shortPercent(chance)))"
    case .undetermined: "unknown"
    }
  }

  /// - Parameter subject: the subject of the sentence in the plural, such as "Models".
  func sentence(about subject: String, shortcut: String) -> String {
    let (usual, misled) = MetricUnit.fraction.texts(accuracy, accuracyWhenMisled ?? accuracy)
    let verb = conclusion == .strong || isUpperBound ? "rely" : "partly rely"
    let unit = arm.values(of: Metric(.testAccuracy, scope: .patients)).isEmpty ? "" : " per image"
    let limit = isUpperBound ? " or less" : ""
    return switch conclusion {
    case .strong, .partial:
      """
      \(subject) \(verb) on \(shortcut): accuracy falls from \(usual) to \(misled)\(limit) if it indicates a wrong \
      class.
      """
    case .notDetected:
      "\(subject) show no clear reliance on \(shortcut): accuracy is \(usual), and \(misled) if it misleads."
    case .learnedTooLittle(let chance):
      """
      Whether \(subject.lowercasedStart) rely on \(shortcut) is unknown: their accuracy\(unit) is only \(usual) \
      (chance: \(NumberText.shortPercent(chance))).
      """
    case .undetermined(let reason): "Whether \(subject.lowercasedStart) rely on \(shortcut) is unknown: \(reason)."
    }
  }
}

extension [String] {
  /// The items as a phrase, such as "A", "A and B" or "A, B and C"; `nil` for an empty list.
  var enumeration: String? {
    guard let last else { return nil }
    return count == 1 ? last : "\(dropLast().joined(separator: ", ")) and \(last)"
  }
}
