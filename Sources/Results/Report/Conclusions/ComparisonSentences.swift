import Documents
import Statistics
import Studies

/// Comparisons of an experiment with the same metric and reference, which answer the study's question.
struct Headline {
  /// Maximum number of arms that a finding names; the tables list all.
  static let maxNamedArms = 3

  let experiment: ExperimentAnalysis

  /// Clearest improvement first.
  let comparisons: [ArmComparison]

  init(_ experiment: ExperimentAnalysis, _ comparisons: [ArmComparison]) {
    self.experiment = experiment
    self.comparisons = comparisons.enumerated().sorted { a, b in
      (a.element.sortKey, -a.element.gain, a.offset) < (b.element.sortKey, -b.element.gain, b.offset)
    }.map(\.element)
  }

  var lead: ArmComparison { comparisons[0] }

  var metric: Metric { lead.metric }

  var isInformative: Bool { comparisons.contains(where: \.isInformative) }

  /// One to four sentences.
  var text: String { metric.quantity.hasMisleadingShortcut ? shortcutText : leadText + otherArms }

  private var leadText: String {
    if let skipReason = lead.skipReason { return skipReason }
    let phrase = lead.arm.label.phrase
    let start = "\(phrase.capitalizedStart), \(lead.medianText)"
    let accuracy = accuracyChange.map { " \($0)" } ?? ""
    if lead.verdict == .underpowered {
      let difference =
        lead.direction == 0
        ? "No difference \(phrase): \(metric.statement(lead.medianTexts.arm, in: experiment.source))"
        : start + lead.pairAgreement
      return "\(difference). \(lead.powerNote)"
    }
    if lead.dependsOnExclusions || lead.hasManyExclusions {
      let verdict =
        lead.dependsOnExclusions
        ? " \(ArmComparison.exclusionNote)" : lead.isSignificant ? accuracy : " The difference is not significant."
      return "\(lead.exclusions). For the other models, \(lead.medianText).\(verdict)"
    }
    if lead.dependsOnEmptyMaps { return "\(start), \(lead.emptyMapNote)" }
    return switch lead.verdict {
    case .nominallySignificant: "\(start), but the difference is \(lead.correctionNote)."
    case .notSignificant: "No significant difference \(phrase): \(lead.medianText).\(accuracy)"
    default: "\(start).\(accuracy)"
    }
  }

  /// Sentence about all arms except the first: names one or two arms, and counts more.
  private var otherArms: String {
    let others = comparisons.dropFirst()
    let texts = ArmComparison.Verdict.allCases.compactMap { verdict -> String? in
      let group = others.filter { $0.verdict == verdict }
      guard let first = group.first else { return nil }
      let text = (verdict == .higher && lead.verdict == .higher ? "also " : "") + verdict.rawValue
      guard others.count <= 2 else { return "\(group.count) \(text)" }
      let difference = first.isSignificant && group.count == 1 ? " (\(first.difference.value))" : ""
      return "\(group.map(\.arm.label.title).joined(separator: " and ")) \(text)\(difference)"
    }
    return texts.isEmpty ? "" : " Other arms: \(texts.joined(separator: ", "))."
  }

  /// The difference in test accuracy if the headline is about another metric.
  var accuracyChange: String? {
    let accuracyMetric = experiment.source.accuracyMetric
    let comparison = experiment.comparisons.first {
      $0.metric == accuracyMetric && $0.arm.name == lead.arm.name && $0.reference.name == lead.reference.name
    }
    guard metric != accuracyMetric, let comparison, let statistics = comparison.statistics,
      comparison.verdict != .underpowered
    else { return nil }
    let title = comparison.title
    if let interval = statistics.interval, max(abs(interval.lower), abs(interval.upper)) < 0.01 {
      return "\(title) changes by less than 1\u{A0}point."
    }
    let medians = comparison.medianTexts
    return comparison.isSignificant
      ? "\(title) \(comparison.direction > 0 ? "rises" : "falls") from \(medians.reference) to \(medians.arm)."
      : "\(title) does not differ significantly (\(medians.reference) and \(medians.arm))."
  }
}

/// Parts of sentences.
extension ArmComparison {
  static let exclusionNote = "If excluded models count as the worst, the difference is not significant."

  /// "Test accuracy", "HiResCAM heatmap in the heart".
  var title: String { metric.title(in: experiment.source) }

  var difference: NumberText.Difference {
    NumberText.difference(statistics?.shift, statistics?.interval, metric.quantity.unit)
  }

  /// Medians with just enough digits to distinguish them.
  var medianTexts: (reference: String, arm: String) {
    metric.quantity.unit.texts(statistics?.medianA ?? 0, statistics?.medianB ?? 0)
  }

  /// "84 % of the heatmap lies in the heart, up from 38 %". Names the reference unless only the arm has a mitigation.
  fileprivate var medianText: String {
    let referenceMedian = statistics?.medianA ?? 0
    let armMedian = statistics?.medianB ?? 0
    let hasDirection = verdict != .notSignificant && direction != 0 && referenceMedian != armMedian
    let trend = !hasDirection ? "compared with" : referenceMedian < armMedian ? "up from" : "down from"
    let referencePhrase = addsMitigation ? "" : " \(reference.label.phrase)"
    return "\(metric.statement(medianTexts.arm, in: experiment.source)), \(trend) \(medianTexts.reference)"
      + referencePhrase
  }

  /// Whether the arm has a mitigation and its reference has none, so that the reference needn't be named.
  var addsMitigation: Bool { !arm.settings.mitigations.isEmpty && reference.settings.mitigations.isEmpty }

  /// Why there is no result, as a sentence.
  var skipReason: String? {
    guard statistics == nil else { return nil }
    if let empty = [arm, reference].first(where: \.included.isEmpty) {
      return "There are no models trained \(empty.label.phrase) to compare: \(empty.counts.outcomeSummary)."
    }
    if let doubt { return "\(title) cannot be determined: \(doubt)." }
    let undefined = [arm, reference].first { $0.values(of: metric).isEmpty } ?? arm
    return "\(title) is undefined for models trained \(undefined.label.phrase)."
  }

  /// "30 matched pairs", "12 and 10 models".
  var sampleSizes: String {
    guard let statistics else { return "" }
    if let pairs = statistics.pairs { return pairs.counted("matched pair") }
    let armCount = statistics.countB
    let referenceCount = statistics.countA
    return armCount == referenceCount
      ? "\(armCount.counted("model")) per arm" : "\(armCount) and \(referenceCount) models"
  }

  /// " (in all 4 pairs)", " (in 3 of 4 pairs)": those with a difference in the same direction as overall.
  var pairAgreement: String {
    guard differences.count > 1, direction != 0 else { return "" }
    let agreeing = differences.count { $0 * direction > 0 }
    return " (in \(agreeing == differences.count ? "all" : "\(agreeing) of") \(differences.count) pairs)"
  }

  /// "4 matched pairs are too few to reach significance in 12 comparisons."
  var powerNote: String {
    let isEnoughForOneComparison = (statistics?.smallestPossibleP ?? 1) < GroupComparison.significanceLevel
    return "\(sampleSizes.capitalizedStart) \(statistics?.pairs == 1 ? "is" : "are") too few to reach significance"
      + "\(isEnoughForOneComparison ? " in \(familySize) comparisons" : "")."
  }

  var correctionNote: String { "not significant after correction for \(familySize) comparisons" }

  /// "8 of 16 models trained with the heatmap loss and 1 of 16 trained without a mitigation were excluded".
  var exclusions: String {
    guard let worstRank else { return "" }
    let excluded = [(rate: worstRank.failuresA, arm: arm), (rate: worstRank.failuresB, arm: reference)]
      .filter { $0.rate.count > 0 }
    let texts = excluded.enumerated().map { index, group in
      "\(group.rate.count) of \(group.rate.total)\(index == 0 ? " models" : "") trained \(group.arm.label.phrase)"
    }
    let isSingle = excluded.count == 1 && excluded[0].rate.count == 1
    return "\(texts.joined(separator: " and ")) \(isSingle ? "was" : "were") excluded"
  }

  /// Explains a difference that `dependsOnEmptyMaps`.
  fileprivate var emptyMapNote: String {
    let fractions = [arm, reference].map { metric.method.flatMap($0.emptyMapFraction) ?? 0 }
    let empty = MetricUnit.fraction.texts(fractions[1], fractions[0])
    let others = metric.quantity.unit.texts(excludingEmptyMaps?.medianA ?? 0, excludingEmptyMaps?.medianB ?? 0)
    return "but only because \(fractions[0] > fractions[1] ? "more" : "fewer") heatmaps are empty "
      + "(\(empty.1) instead of \(empty.0)). Without empty heatmaps, the values are \(others.1) and \(others.0)."
  }

  /// Lowest first: clear improvements, uncertain ones, deteriorations, no difference, no result.
  fileprivate var sortKey: Int {
    let isUncertain = dependsOnExclusions || dependsOnEmptyMaps
    switch verdict {
    case .higher, .lower: return gain > 0 ? (isUncertain ? 2 : 0) : 4
    case .underpowered: return gain > 0 ? 1 : 5
    case .nominallySignificant: return gain > 0 ? 3 : 5
    case .notSignificant: return 6
    case .notCompared: return 7
    }
  }
}

extension ExperimentAnalysis {
  /// For each metric, the arms that differ from their references, and the effect of the marker.
  var results: [String] {
    let results = comparisons.map(\.metric).uniqued().map { metric in
      let compared = comparisons.filter { $0.metric == metric }
      let texts = ArmComparison.Verdict.allCases.compactMap { verdict -> String? in
        let arms = compared.filter { $0.verdict == verdict }.map { comparison in
          let hasSeveralReferences = compared.count { $0.arm.name == comparison.arm.name } > 1
          return comparison.arm.label.title
            + (hasSeveralReferences ? " vs. \(comparison.reference.label.title)" : "")
            + (comparison.statistics == nil ? "" : " \(comparison.difference.value)")
            + (comparison.isExploratory ? " (added when the result was known)" : "")
        }
        return arms.isEmpty ? nil : "\(verdict.rawValue.capitalizedStart): \(arms.joined(separator: ", "))."
      }
      return "\(metric.title(in: source)). \(texts.joined(separator: " "))"
    }
    return results + [markerSentence].compactMap(\.self)
  }

  /// Whether predictions depend on the marker, unless a planned comparison is about the flip rate.
  private var markerSentence: String? {
    let flipRate = Metric(.flipRateMarkerSwapped)
    let interventions = arms.flatMap(\.included).compactMap { $0.result?.markerInterventions }
    guard !interventions.isEmpty, !comparisons.contains(where: { $0.metric == flipRate }) else { return nil }
    if interventions.allSatisfy({ $0.outcomes.values.allSatisfy { ($0.flipRate ?? 0) == 0 } }) {
      return
        "Removing, adding or swapping the marker changes no prediction: there is no reliance on the marker to mitigate."
    }
    let rates = arms.compactMap { arm in
      arm.median(of: flipRate).map { (rate: $0.value, text: "\(NumberText.percent($0.value)) \(arm.label.phrase)") }
    }
    guard let lowest = rates.min(by: { $0.rate < $1.rate }), let highest = rates.max(by: { $0.rate < $1.rate }) else {
      return nil
    }
    // Of many arms, the extremes suffice.
    let text = rates.count <= 4 ? rates.map(\.text).joined(separator: ", ") : "from \(lowest.text) to \(highest.text)"
    return "Swapping the marker changes predictions: \(text)."
  }
}

extension [String] {
  /// "A", "A and B", "A, B, C and 4 others"; `nil` for an empty list.
  var enumeration: String? {
    let remaining = count - Headline.maxNamedArms
    // A single remaining item is named too, which is as short as "1 other".
    let items = remaining > 1 ? prefix(Headline.maxNamedArms) + ["\(remaining) others"] : self[...]
    guard let last = items.last else { return nil }
    return items.count == 1 ? last : "\(items.dropLast().joined(separator: ", ")) and \(last)"
  }
}
