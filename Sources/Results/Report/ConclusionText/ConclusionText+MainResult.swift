import Conclusions
import Documents
import Files
import Statistics
import Studies

extension ConclusionText {
  private static let maxWordCount = 25

  /// The sentence that follows the statement that models are worse than guessing; `nil` if the cause is known.
  var usualCauses: String? {
    let isExplained = !conclusion.shortcuts.isEmpty || conclusion.accuracies?.hasFallen == true
    return isExplained ? nil : "Usually, a shortcut misleads, or labels are swapped."
  }

  /// The main result: the most detailed wording of at most `maxWordCount` words, or else the shortest.
  var mainResult: String {
    let names = [{ (metric: Metric) in metric.phrase(in: source) }, \.name]
    let candidates = names.flatMap { name in wordings { name($0) + location(conclusion.testSet) } }
    return candidates.first { $0.split(whereSeparator: \.isWhitespace).count <= Self.maxWordCount }
      ?? candidates[candidates.count - 1]
  }

  /// Returns the possible wordings, the longest first.
  private func wordings(name: (Metric) -> String) -> [String] {
    let reference = conclusion.reference.inQuotes
    let metric = name(conclusion.metric)
    let hasOneArm = conclusion.differences.isEmpty && conclusion.choice?.arm == conclusion.reference
    switch conclusion.mainResult {
    case .unfinished(let trials):
      return ["No verdict yet: \(trials.pending) of \(trials.planned.counted("trial")) pending."]
    case .allExcluded(let trials): return ["All trials are excluded: \(trials.outcomeSummary)."]
    case .noValues: return ["No model has a value of \(metric)."]
    case .notCompared(let obstacle):
      return [
        "No verdict: \(obstacle.clause(metric: conclusion.metric.title(in: source).lowercasedStart)).",
        "No verdict: no arm can be compared with \(reference) in \(metric).",
      ]
    case .guessing(let measure, let value, let chance):
      let texts = MetricUnit.fraction.texts(value, chance)
      let subject = hasOneArm ? "The models are not" : "No arm is"
      let limit = hasOneArm ? "" : " at best"
      return [
        "\(subject) clearly better than guessing: \(name(measure)) is \(texts.0)\(limit), and chance is \(texts.1)."
      ]
    case .tooFewPatients(let measure, let value):
      let result =
        "\(name(measure).capitalizedStart) is \(MetricUnit.fraction.text(value))\(hasOneArm ? "" : " at best")"
      return ["\(result), but the test set is too small to rule out guessing."]
    case .worseThanGuessing(let measure, let value):
      let subject = hasOneArm ? "The models are" : "All arms are"
      let start = "\(subject) worse than guessing: \(name(measure)) is \(MetricUnit.fraction.text(value))"
      return ["\(start)\(hasOneArm ? "" : " at best").\(usualCauses.map { " \($0)" } ?? "")"]
    case .accuracy(let estimate): return ["\(metric.capitalizedStart) is \(text(of: estimate))."]
    case .bestConfiguration(let estimate):
      // The search has chosen by validation images, whose results stand next to this one.
      let split = conclusion.testSet != nil || conclusion.metric == .testAccuracy ? "" : "test "
      return ["In the best configuration, \(split)\(metric) is \(text(of: estimate))."]
    case .reliance(let reliance):
      return [source.shortcut, "a shortcut"].map { reliance.sentence(about: "The model", shortcut: $0) }
    case .higherScore(let won): return [wording(of: won)]
    case .unmitigated(let arm, let accuracy):
      let value = NumberText.percent(accuracy)
      return ["No arm is shown to gain more than it costs: \(arm.inQuotes) gets \(value) right in swapped backgrounds."]
    case .contradicted(let better):
      let start = "\(better.arm.inQuotes) beats the chosen arm \(better.reference.inQuotes) by \(better.amount)"
      return ["\(start) in \(metric). To use it instead, add `--arm\u{A0}\(better.arm.shellWord)`."]
    case .improvement(let best, let cost):
      return endings.flatMap { end in improvements(best, cost, name).map { $0 + end } }
    case .unproven(let difference):
      let start = "Use \(difference.arm.inQuotes)\(reason): it"
      let results = results(ofUnproven: difference, in: metric)
      return (endings + ["."]).flatMap { end in results.map { "\(start) \($0)\(end)" } }
    case .possibleImprovement(let ahead):
      let lead = "Undecided: \(ahead.arm.inQuotes) leads \(ahead.reference.inQuotes) by \(ahead.amount) in \(metric)"
      let starts = ["\(lead), but \(ahead.doubt)", lead]
      return endings.flatMap { end in starts.map { $0 + end } }
    case .noImprovement(let isCertain):
      guard conclusion.differences.count == 1 else {
        return endings.map {
          "Keep \(reference): no other arm is \(isCertain ? "" : "shown to be ")better in \(metric)\($0)"
        }
      }
      let only = conclusion.differences[0]
      let verb =
        switch only.outcome {
        case .equivalent: "is equivalent"
        case .worse: "is \(only.amount) worse"
        default:
          conclusion.possibleHarm.map { "is \($0.amount) behind, perhaps by chance," } ?? "is not shown to be better"
        }
      return ["Keep \(reference): \(only.arm.inQuotes) \(verb) in \(metric)."]
    }
  }

  private func wording(of won: ScoreComparison) -> String {
    let arm = won.challenger.arm.inQuotes
    let start =
      conclusion.choice?.isOptimistic == true ? "The chosen model, of \(arm), raises" : "Use \(arm): its model raises"
    guard let test = won.decidingTest, let low = won.defaultArm.misledAccuracy, let high = won.challenger.misledAccuracy
    else {
      let (before, after) = MetricUnit.fraction.texts(won.defaultArm.balancedAccuracy, won.challenger.balancedAccuracy)
      return "\(start) \(won.accuracyName) from \(before) to \(after)."
    }
    let (before, after) = MetricUnit.fraction.texts(low, high)
    let accuracy =
      switch test {
      case .swap: "accuracy in swapped backgrounds"
      // This holds also if the edit has left a part of the shortcut, so that the robust accuracy is lower.
      case .edit(Metric.robustAccuracy): "accuracy with exchanged regions"
      case .edit(let metric): metric.phrase(in: source)
      case .worstGroups: "accuracy on the worst group of each class"
      }
    let cost = won.originalGain < -0.0005 ? MetricUnit.fraction.amount(won.originalGain) : "no accuracy"
    return "\(start) \(accuracy) from \(before) to \(after), and costs \(cost) on original images."
  }

  /// The words after the chosen arm that say why it is chosen.
  private var reason: String {
    switch conclusion.choice?.reason {
    case .recommended: ", the default method"
    case .validation: ", the best in validation"
    case .better: ", the best internally"
    case .reference, nil: ""
    }
  }

  private func results(ofUnproven difference: Difference, in metric: String) -> [String] {
    let reference = difference.reference.inQuotes
    guard difference.outcome != .equivalent else { return ["is equivalent to \(reference) in \(metric)"] }
    guard difference.gain != 0 else { return ["is not shown to differ from \(reference) in \(metric)"] }
    let result = "\(difference.gain < 0 ? "trails" : "leads") \(reference) by \(difference.amount) in \(metric)"
    guard difference.outcome != .worse else { return [result] }
    return ["\(result), but \(difference.doubt)", "\(result), unproven"]
  }

  private func text(of estimate: Estimate) -> String {
    let unit = conclusion.metric.quantity.unit
    let interval = unit.text(estimate.interval).map { ", with a 95\u{A0}% confidence interval of \($0)" }
    return unit.text(estimate.value) + (interval ?? "")
  }

  private func improvements(_ best: Difference, _ cost: Difference?, _ name: (Metric) -> String) -> [String] {
    func verb(_ difference: Difference) -> String {
      "\(difference.value > 0 ? "raises" : "lowers") \(name(difference.metric))"
    }

    var changes: [String] = []
    // The models without a partner, which the test leaves out, can reverse the order of the means.
    if let first = best.referenceMean, let second = best.armMean, (second - first) * best.value > 0 {
      let (before, after) = best.metric.quantity.unit.texts(first, second)
      if before != after { changes.append("from \(before) to \(after)") }
    }
    changes.append("by \(best.amount)")
    let arm = best.arm.inQuotes
    let end = cost.map { ", but \(verb($0)) by \($0.amount)" } ?? ""
    // A heatmap on the relevant region is not by itself a reason to use a model.
    let subject = best.metric.method == nil && best.arm == conclusion.choice?.arm ? "Use \(arm): it" : arm
    return changes.map { "\(subject) \(verb(best)) \($0)\(end)" }
  }

  /// The end of a sentence, which names or counts the arms that are worse, except the chosen one.
  private var endings: [String] {
    let chosen = conclusion.choice?.arm
    let worse = conclusion.differences.filter { $0.outcome == .worse && $0.arm != chosen }.sorted { $0.gain > $1.gain }
    guard let worst = worse.last else {
      guard let harm = conclusion.possibleHarm, harm.arm != chosen else { return ["."] }
      let lag = "; \(harm.arm.inQuotes) is \(harm.amount) behind"
      return ["\(lag), perhaps by chance.", "\(lag).", "."]
    }
    let count = "; \(worse.count.counted("arm")) \(worse.count == 1 ? "is" : "are") worse."
    guard worse.count > 1 else { return ["; \(worst.arm.inQuotes) is \(worst.amount) worse.", count] }
    return ["; \(worse.count) arms are worse, \(worst.arm.inQuotes) by \(worst.amount).", count]
  }
}

extension Difference {
  /// The size of the difference without its sign.
  var amount: String { metric.quantity.unit.amount(value) }

  /// The reason why the difference is undecided, as a clause.
  fileprivate var doubt: String {
    switch outcome {
    case .undecided(.fewerExclusions): "excluded models may explain that"
    case .undecided(.fewerEmptyHeatmaps): "empty heatmaps explain that"
    case .undecided(.externalTest): "a search has seen these images"
    default: "that may be chance"
    }
  }
}

extension ScoreComparison {
  /// The name of the accuracy on the original images.
  var accuracyName: String { "balanced accuracy" + (countsPatients ? " per patient" : "") }
}
