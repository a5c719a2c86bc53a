import Documents
import Statistics
import Studies

extension Verdict {
  static let maxWordCount = 25

  /// The sentence that follows the statement that models are worse than guessing.
  static let usualCauses = "Usually, a shortcut misleads, or labels are swapped."

  /// The answer in at most `maxWordCount` words: the most detailed wording that fits.
  /// - Parameter counts: the numbers of trials in the whole study.
  func sentence(counts: TrialCounts) -> String {
    let names = [{ (metric: Metric) in metric.phrase(in: experiment.source) }, \.name]
    let candidates = names.flatMap { wordings(counts: counts, name: $0) }
    // Each answer has a last wording, which fits with the metric's name in `results.csv`.
    return candidates.first { $0.split(whereSeparator: \.isWhitespace).count <= Self.maxWordCount }
      ?? candidates[candidates.count - 1]
  }

  /// Returns the possible wordings, the longest first.
  private func wordings(counts: TrialCounts, name: (Metric) -> String) -> [String] {
    let reference = reference.quotedName
    switch answer {
    case .unfinished:
      return ["No verdict yet: \(counts.pending) of \(counts.planned.counted("trial")) pending."]
    case .noModels:
      let own = TrialCounts(experiment.arms.flatMap(\.records))
      guard own.included > 0 else {
        return ["All trials are excluded: \((counts.included == 0 ? counts : own).outcomeSummary)."]
      }
      return ["No model has a value of \(name(metric))."]
    case .notCompared(let comparison):
      let short = "No verdict: no arm can be compared with \(reference) in \(name(metric))."
      return [comparison.skipReason.map { "No verdict: \($0.lowercasedStart)" } ?? short, short]
    case .guessing(let metric, let value, let chance):
      let texts = MetricUnit.fraction.texts(value, chance)
      let subject = rows.isEmpty ? "The models are not" : "No arm is"
      let limit = rows.isEmpty ? "" : " at best"
      return [
        "\(subject) clearly better than guessing: \(name(metric)) is \(texts.0)\(limit), and chance is \(texts.1)."
      ]
    case .worseThanGuessing(let metric, let value, _):
      let subject = rows.isEmpty ? "The models are" : "All arms are"
      let start = "\(subject) worse than guessing: \(name(metric)) is \(MetricUnit.fraction.text(value))"
      return ["\(start)\(rows.isEmpty ? "" : " at best"). \(Self.usualCauses)"]
    case .accuracy(let estimate):
      return ["\(name(metric).capitalizedStart) is \(text(of: estimate))."]
    case .bestConfiguration(let estimate):
      // The search has chosen by validation images, whose results stand next to this one.
      let split = name(metric).contains(/test|external/) ? "" : "test "
      return ["In the best configuration, \(split)\(name(metric)) is \(text(of: estimate))."]
    case .reliance(let reliance):
      return [experiment.source.shortcut, "a shortcut"].map { reliance.sentence(about: "Models", shortcut: $0) }
    case .improvement(let best, let cost):
      return endings.flatMap { end in improvements(best, cost, name).map { $0 + end } }
    case .bestBet(let row):
      let comparison = row.comparison
      let start = "Use \(comparison.arm.quotedName), the best bet: it"
      var results = ["is equivalent to \(reference) in \(name(metric))"]
      if row.outcome != .equivalent {
        let verb = comparison.gain < 0 ? "trails" : "leads"
        let difference = "\(verb) \(reference) by \(comparison.amount) in \(name(metric))"
        results = ["\(difference), but that may be chance", "\(difference), unproven"]
        if comparison.gain == 0 { results = ["is not shown to differ from \(reference) in \(name(metric))"] }
      }
      return endings.flatMap { end in results.map { "\(start) \($0)\(end)" } } + [
        "\(start) \(results[results.count - 1])."
      ]
    case .possibleImprovement(let ahead):
      let lead = "\(ahead.arm.quotedName) leads \(reference) by \(ahead.amount) in \(name(metric))"
      let starts = ["Undecided: \(lead), but that may be chance", "Undecided: \(lead)"]
      // With exclusions or empty heatmaps, chance is not the reason.
      return endings.flatMap { end in starts.dropFirst(ahead.isSignificant ? 1 : 0).map { $0 + end } }
    case .noImprovement(let isCertain):
      let subject = rows.count == 1 ? rows[0].comparison.arm.quotedName : "no other arm"
      let verb =
        switch (isCertain, rows.count == 1) {
        case (true, true): rows[0].outcome == .equivalent ? "is equivalent" : "is \(rows[0].comparison.amount) worse"
        case (true, false): "is better"
        case (false, true):
          possibleHarm.map { "is \($0.amount) behind, perhaps by chance," } ?? "is not shown to be better"
        case (false, false): "is shown to be better"
        }
      let start = "Keep \(reference): \(subject) \(verb) in \(name(metric))"
      return rows.count == 1 ? ["\(start)."] : endings.map { start + $0 }
    }
  }

  private func text(of estimate: Estimate) -> String {
    let unit = metric.quantity.unit
    let interval = unit.text(estimate.interval).map { ", with a 95\u{A0}% confidence interval of \($0)" }
    return unit.text(estimate.value) + (interval ?? "")
  }

  private func improvements(_ best: ArmComparison, _ cost: ArmComparison?, _ name: (Metric) -> String) -> [String] {
    func verb(_ comparison: ArmComparison) -> String {
      "\(comparison.direction > 0 ? "raises" : "lowers") \(name(comparison.metric))"
    }

    var changes: [String] = []
    // The models without a partner, which the test leaves out, can reverse the order of the means.
    if let first = best.referenceMean, let second = best.armMean, (second - first) * best.direction > 0 {
      let (before, after) = metric.quantity.unit.texts(first, second)
      if before != after { changes.append("from \(before) to \(after)") }
    }
    changes.append("by \(best.amount)")
    let arm = best.arm.quotedName
    if let cost { return changes.map { "\(arm) \(verb(best)) \($0), but \(verb(cost)) by \(cost.amount)" } }
    // A heatmap on the relevant region is not by itself a reason to use a model.
    let subject = metric.method == nil && best.arm.name == chosenArm.name ? "Use \(arm): it" : arm
    return changes.map { "\(subject) \(verb(best)) \($0)" }
  }

  /// The end of a sentence, which names or counts the arms that are worse.
  private var endings: [String] {
    let worse = comparisons(.worse)
    guard let worst = worse.last else {
      guard let harm = possibleHarm, harm.arm.name != advice?.arm.name else { return ["."] }
      let lag = "; \(harm.arm.quotedName) is \(harm.amount) behind"
      return ["\(lag), perhaps by chance.", "\(lag).", "."]
    }
    let count = "; \(worse.count.counted("arm")) \(worse.count == 1 ? "is" : "are") worse."
    guard worse.count > 1 else { return ["; \(worst.arm.quotedName) is \(worst.amount) worse.", count] }
    return ["; \(worse.count) arms are worse, \(worst.arm.quotedName) by \(worst.amount).", count]
  }
}
