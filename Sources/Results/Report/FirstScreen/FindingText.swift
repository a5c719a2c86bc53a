import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// The sentences that describe a `Finding`. These methods only format findings; they make no decisions.
extension TaskAnalysis {
  /// Returns the sentences for the leading finding. If a further finding is that an arm is better than its reference,
  /// or compares an arm that ignores what the user has named, a sentence about that follows, and so do the cost of
  /// the chosen arm and the lack of tests.
  func sentences(about conclusion: Conclusion) -> [String] {
    let leading = conclusion.findings[0]
    let remedies = conclusion.findings.dropFirst().filter {
      if case .comparison(let difference) = $0 {
        // The sentence about the cost says the same.
        let isCost =
          difference.verdict == .worse && testSet.name == nil
          && [testSet.overall, testSet.accuracy].contains(difference.metric)
          && experiments[0].cost(of: experiments[0].chosenArm) != nil
        return (difference.verdict == .better || experiments[0].settings.ignored != nil) && !conclusion.isAtChance
          && !isCost
      }
      return false
    }
    let all = ([leading] + remedies).flatMap { sentences(about: $0, advising: conclusion.advisedArm) }
    if case .incomplete = leading { return all }
    let images = testSet.name == nil ? "unedited images" : "the study’s own images"
    let cost = experiments.compactMap { $0.cost(of: $0.chosenArm) }.min { $0.gain < $1.gain }.map {
      claim("on \(images), \($0.arm.quotedName) is worse, with \($0.loss).", about: $0.experiment)
    }
    return all + [cost, conclusion.missingTests.isEmpty ? nil : "Some tests have not run."].compactMap(\.self)
  }

  /// Returns a sentence that states the finding, followed by sentences with its evidence unless the result table shows
  /// it.
  func sentences(about finding: Finding, advising advisedArm: String? = nil) -> [String] {
    switch finding {
    case .incomplete(let trials):
      return ["No verdict yet: \(trials.pending) of \(trials.planned.counted("trial")) pending."]
    case .noModels(let trials):
      return ["No trial of \(name.inQuotes) has given a usable model: \(trials.outcomeSummary)."]
    case .chance(let metric, let value, let chance, let isBelow):
      let hasOneArm = armNames.count == 1
      let claim =
        isBelow
        ? "\(hasOneArm ? "The model is" : "All arms are") worse"
        : "\(hasOneArm ? "The model is not" : "No arm is") significantly better"
      let figures =
        """
        \(hasOneArm ? "Its" : "The best") \(phrase(metric)) is \(NumberText.percent(value)), and guessing gives \
        \(NumberText.shortPercent(chance)).
        """
      return ["\(claim) than chance\(hasLabels ? " in the mean over the labels" : "").", figures]
        + (isBelow ? ["The usual causes are a shortcut that misleads the models, or swapped labels."] : [])
        + (finding.needsMoreTestImages ? ["The test set is too small to rule out luck."] : [])
    case .shortcut(let shortcut):
      return sentences(about: shortcut)
    case .follows(let following):
      let all = following.sentences(about: subject([following.arm])) { example(of: $0, in: following) }
      return [claim(all[0], about: following.experiment)] + all.dropFirst()
    case .generalizationGap(let gap):
      let (place, origin) =
        gap.testSet.map { ($0.inQuotes, "the study’s own test images") } ?? ("the test images", "the validation images")
      let metric = gap.metric.onAnyTestSet.phrase(in: source)
      return [
        claim("\(subject([gap.arm])) is far worse on \(place) than on \(origin).", about: gap.experiment),
        "Its \(metric) falls \(gap.drop.text).",
      ]
    case .confounded(let experiment, let properties):
      return [
        claim("the result may be due to a shortcut, which this study cannot rule out.", about: experiment),
        """
        The classes differ in \(properties.list("and")), with too few exceptions to test whether the models use \
        anything besides this difference.
        """,
      ]
    case .comparison(let difference):
      return [sentence(about: difference, isAdvised: difference.arm == advisedArm)]
    case .result(let arm, let metric, let estimate):
      return ["The \(phrase(metric, of: arm)) is \(metric.quantity.unit.text(estimate.value))."]
    }
  }

  /// Returns words such as "mean AUROC of the baseline on “hospital”".
  private func phrase(_ metric: Metric, of arm: String? = nil) -> String {
    let owner = arm.map { " of \(subject([$0]))" } ?? ""
    let place = testSet.name.map { " on \($0.inQuotes)" } ?? ""
    return "\(hasLabels ? "mean " : "")\(metric.onAnyTestSet.phrase(in: source))\(owner)\(place)"
  }

  func subject(_ arms: [String]) -> String {
    arms.map { $0 == "baseline" ? "the baseline" : $0.inQuotes }.list("and")
  }

  /// Returns the label that an experiment detects, or `nil` unless the task is multi-label.
  func label(of experiment: String) -> String? {
    hasLabels ? experiments.first { $0.name == experiment }?.source.label : nil
  }

  /// Returns `text` as a sentence. In a multi-label task, it starts with "For the label …".
  private func claim(_ text: String, about experiment: String) -> String {
    label(of: experiment).map { "For the label \($0.inQuotes), \(text)" } ?? text.capitalizedStart
  }

  private func sentences(about shortcut: Shortcut) -> [String] {
    let arm = shortcut.arms[0]
    let start = "\(subject(shortcut.arms)) \(shortcut.arms.count > 1 ? "rely" : "relies") on"
    let model = shortcut.arms.count > 1 ? subject([arm]) : "it"
    switch shortcut.evidence {
    case .region(let reliance):
      let arms = experiments.first { $0.name == shortcut.experiment }?.arms ?? []
      let others = shortcut.arms.dropFirst().compactMap { name in
        arms[named: name].flatMap(RegionTest.init).map {
          "\(subject([name]).capitalizedStart) then gets \(NumberText.percent($0.drop.after))."
        }
      }
      return [
        claim("\(start) \(reliance.region(in: source)).", about: shortcut.experiment),
        reliance.evidence(about: model, in: source),
      ] + others + (shortcut.isBorder(in: source) ? [BorderText.meaning] : [])
    }
  }

  private func example(of name: String, in following: Following) -> String? {
    let column = experiments.first { $0.name == following.experiment }?.columns.first { $0.column.name == name }
    guard let (high, low) = column?.gap(of: following.arm) else { return nil }
    let accuracies = [high, low].map { $0.accuracies[following.arm, default: 0] }
    let counts = zip([high, low], accuracies).map {
      "\(Int(($1 * Double($0.imageCount)).rounded())) of \($0.imageCount)"
    }
    let text = """
      for \(source.className(high.className).inQuotes), it gets \(counts[0]) images right if \
      \(high.value.written(withColumn: name)), but \(counts[1]) if \(low.value.written(withColumn: name))
      """
    return accuracies[0] > accuracies[1] ? text : nil
  }

  private func sentence(about difference: Difference, isAdvised: Bool) -> String {
    let arm = difference.arm.inQuotes
    let reference = subject([difference.reference])
    let metric = phrase(difference.metric)
    let unit = difference.metric.quantity.unit
    let values = "\(unit.text(difference.armMean)) against \(unit.text(difference.referenceMean))"
    if leadingComparison?.isBetterByConstruction == true {
      return "\(arm) cannot see the border, and gets \(unit.text(difference.armMean)) right whatever it shows."
    }
    return switch difference.verdict {
    case .better: "\(isAdvised ? "Use \(arm): it" : arm) is better than \(reference) in \(metric), with \(values)."
    case .worse: "\(arm) is worse than \(reference) in \(metric), with \(values)."
    case .equivalent: "\(arm) is equivalent to \(reference) in \(metric), with \(values)."
    case .undecided: "This study cannot tell whether \(arm) is better or worse than \(reference) in \(metric)."
    }
  }
}

extension RegionTest {
  func region(in source: ImageSource) -> String {
    metric == .swapAccuracy ? "the \(source.region.backgroundNoun)" : source.shortcut
  }

  /// Returns a sentence with the accuracies when the region agrees with the class and when it points to another class.
  /// - Parameter model: the subject of the sentence, such as "it".
  func evidence(about model: String, in source: ImageSource) -> String {
    """
    \(model.capitalizedStart) gets \(NumberText.percent(drop.before)) right if \(region(in: source)) agrees with the \
    class, but \(NumberText.percent(drop.after)) if it points to another class (\(metric.phrase(in: source))).
    """
  }
}

extension Drop {
  var text: String { "from \(NumberText.percent(before)) to \(NumberText.percent(after))" }
  var sizeText: String { NumberText.difference(size, interval, .fraction).text }
}

extension [MissedClass] {
  /// Returns a verb phrase about the missed classes, such as "finds none of the 40 cases of “rust” in “field”".
  func clause(place: String, className: (String) -> String) -> String {
    let named = prefix(2).map { missed in
      let part = missed.sensitivity == 0 ? "none" : "only \(NumberText.percent(missed.sensitivity))"
      return "\(part) of the \(missed.count.counted("case")) of \(className(missed.name).inQuotes)"
    }
    return "finds \(named.list("and")) \(place)" + (count > named.count ? ", and misses \(count) classes in all" : "")
  }
}
