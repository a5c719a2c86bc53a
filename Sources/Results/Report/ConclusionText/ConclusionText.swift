import Conclusions
import Documents
import Images
import Statistics
import Studies

/// The words for the `Conclusion` of an experiment. Nothing is decided here.
struct ConclusionText: Sendable {
  let conclusion: Conclusion
  let experiment: Experiment

  /// Whether commands need `--experiment`.
  let hasOtherExperiments: Bool

  /// Whether all other experiments, if there are any, are other labels of the same one.
  let isOnlyExperimentOfFile: Bool

  /// More external test sets are only counted.
  private static let maxExternalCount = 4

  var source: ImageSource { experiment.source }

  /// Returns an arm as the subject of a sentence: "The baseline", or "The arm “cce”".
  static func subject(_ arm: String) -> String {
    arm == "baseline" ? "The baseline" : "The arm \(arm.inQuotes)"
  }

  /// Returns a sentence after the name of the experiment, or of its label.
  func introducing(_ sentence: String) -> String {
    source.label.map { "Label \($0.inQuotes): \(sentence)" } ?? "Experiment \(experiment.name.inQuotes): \(sentence)"
  }

  /// Returns the words after a metric that name its external test set; empty unless there are several.
  func location(_ testSet: String?) -> String {
    conclusion.externalResults.count > 1 ? testSet.map { " on \($0.inQuotes)" } ?? "" : ""
  }

  /// The sentences about the model that a user takes away: which it is, why, and how accurate; empty if there is none.
  var modelSentences: [String] { [model, reasonOfChoice, accuracies].compactMap(\.self) }

  private var model: String? {
    guard let choice = conclusion.choice else { return nil }
    let subject = hasOtherExperiments ? "In experiment \(experiment.name.inQuotes)," : "The commands"
    let verb = if case .unfinished = conclusion.mainResult { "currently use" } else { "use" }
    let models = choice.trials.count == 1 ? "trial \(choice.trials[0])" : "an ensemble of \(choice.trials.count) models"
    let start = "\(subject) predict and export \(verb) \(choice.arm.inQuotes), \(models)"
    guard experiment.isSearch else { return "\(start)." }
    let settings = experiment.sweptSettings.compactMap { setting in
      choice.settings[setting.name].map { "\(setting.name): \($0.shortText)" }
    }
    let values = settings.isEmpty ? "" : " (\(settings.joined(separator: ", ")))"
    return "\(start)\(values), with a \(choice.metric.title) of \(NumberText.percent(choice.value))."
  }

  /// The reason for the choice; `nil` if the experiment has only one arm.
  private var reasonOfChoice: String? {
    guard let choice = conclusion.choice, experiment.arms.count > 1 else { return nil }
    let role =
      switch choice.reason {
      case .reference: "It is the reference"
      case .recommended: "It is the default method"
      case .validation: "It is the best in validation"
      case .better: "It beats"
      }
    guard let comparison = choice.comparison else { return "\(role)." }
    let (challenger, own) = MetricUnit.fraction.texts(comparison.challenger.score, comparison.defaultArm.score)
    let score =
      comparison.hardestTest == nil ? comparison.accuracyName : "score (the mean of original and worst-case accuracy)"
    if choice.reason == .better {
      return "\(role) \(comparison.defaultArm.arm.inQuotes) in \(score): \(challenger) against \(own)."
    }
    return
      "\(role), and no arm clearly beats its \(score): \(own) (\(comparison.challenger.arm.inQuotes): \(challenger))."
  }

  /// The validation result beside that of the test; `nil` if the headline has them, or is about other images.
  private var accuracies: String? {
    guard let accuracies = conclusion.accuracies, !accuracies.hasFallen, conclusion.testSet == nil else { return nil }
    let validation = NumberText.percent(accuracies.validation)
    let test = NumberText.percent(accuracies.test)
    let images = "test \(accuracies.testedUnits)"
    let chance = NumberText.shortPercent(accuracies.chance)
    return "Balanced accuracy: \(validation) on validation images, \(test) on \(images), \(chance) by chance."
  }

  /// The sentences that follow the main result at once.
  var qualifications: [String] { conclusion.qualifications.map { text(of: $0).text } }

  /// A sentence with a figure for each external test set, the latest first; `nil` unless there are several.
  var externalResults: String? {
    let results = conclusion.externalResults
    guard results.count > 1, let arm = conclusion.choice?.arm else { return nil }
    let figures = results.reversed().prefix(Self.maxExternalCount).map { result in
      let metric = result.metric == conclusion.metric ? "" : " (\(result.metric.phrase(in: source)))"
      return "\(result.metric.quantity.unit.text(result.value)) on \(result.testSet.inQuotes)\(metric)"
    }
    let rest = results.count > figures.count ? "; the report has \(results.count - figures.count) more" : ""
    return "\(conclusion.metric.title(in: source)) of \(arm.inQuotes): \(figures.joined(separator: ", "))\(rest)."
  }

  /// The sentences of the caveats that come first.
  var leadingCaveats: [String] {
    conclusion.leadingCaveats.map(text).flatMap { [$0.point, $0.explanation].compactMap(\.self) }
  }

  /// A sentence about the first shortcut; `nil` if there is none, or if the main result is itself about it.
  var shortcut: String? { shortcutClauses.map { "\($0.claim)\($0.figures.map { ": \($0)" } ?? "")." } }

  /// The same without its figures.
  var shortShortcut: String? { shortcutClauses.map { "\($0.claim)." } }

  private var shortcutClauses: (claim: String, figures: String?)? {
    switch conclusion.shortcuts.first {
    case nil: return nil
    case .column(let name, let arms, let gap):
      return arms.first.map { (claim(aboutColumnsOf: $0), gap.map { figures(of: $0, in: name) }) }
    case .background(let arm, let gap):
      return ("\(Self.subject(arm)) relies on the background", gap.figures)
    case .region(let reliance):
      if case .reliance = conclusion.mainResult { return nil }
      return reliance.clauses(about: Self.subject(reliance.arm), shortcut: source.shortcut)
    }
  }

  private func claim(aboutColumnsOf arm: String) -> String {
    let own = conclusion.shortcuts.compactMap { shortcut -> String? in
      guard case .column(let name, let arms, _) = shortcut, arms.contains(arm) else { return nil }
      return name.inQuotes
    }
    let others = own.count > 2 ? [(own.count - 2).counted("more column")] : []
    let names = (Array(own.prefix(2)) + others).list("and")
    return "\(Self.subject(arm)) relies on \(names), \(own.count == 1 ? "a possible shortcut" : "possible shortcuts")"
  }

  private func figures(of gap: Shortcut.Gap, in column: String) -> String {
    let (best, worst) = MetricUnit.fraction.texts(gap.high.accuracy, gap.low.accuracy)
    return """
      accuracy on \(source.className(gap.className)) is \(best) with \(gap.high.value.written(withColumn: column)), \
      but \(worst) with \(gap.low.value.written(withColumn: column)) \
      (\(gap.isWorst ? "the worst group, " : "")\(gap.low.imageCount.counted("image")))
      """
  }
}
