import Documents
import Statistics
import Studies

/// The study's findings in plain words. `Headline` words those that are comparisons.
extension StudyReport {
  /// Headline of the first experiment with a result or, if there is none, of the first with planned comparisons.
  var mainHeadline: Headline? {
    let headlines = analysis.experiments.compactMap(headline)
    return headlines.first(where: \.isInformative) ?? headlines.first
  }

  var mainExperiment: ExperimentAnalysis? { mainHeadline?.experiment ?? analysis.experiments.first }

  /// The comparisons that answer the study's question in an experiment: those by the metric of the first comparison in
  /// the study file or, if the file plans none, of the first default comparison with a result.
  func headline(_ experiment: ExperimentAnalysis) -> Headline? {
    let planned = experiment.comparisons.filter { !$0.isExploratory }
    let all = planned.isEmpty ? experiment.comparisons : planned
    guard let first = all.first else { return nil }
    let decisive = study.comparisons.isEmpty ? all.first(where: \.isInformative) ?? first : first
    return Headline(
      experiment, all.filter { $0.metric == decisive.metric && $0.reference.name == decisive.reference.name })
  }

  func makeFinding() -> String {
    let counts = analysis.counts
    guard counts.planned > 0 else { return "The study has no trials." }
    guard counts.included > 0 else {
      return counts.pending > 0
        ? "No model has been trained yet: \(counts.pending) of \(counts.planned.counted("trial")) pending."
        : "All trials are excluded: \(counts.outcomeSummary)."
    }
    let sentences = [externalSentence ?? doubtSentence, neglectedClasses, mainHeadline?.text ?? singleArmSummary]
    let finding = sentences.compactMap(\.self).joined(separator: " ")
    return counts.pending > 0 ? "So far: \(finding.lowercasedStart)" : finding
  }

  /// Findings of the other experiments.
  var otherFindings: [(experiment: String, text: String)] {
    guard let main = mainHeadline else { return [] }
    return analysis.experiments.filter { $0.name != main.experiment.name }.compactMap(headline)
      .filter(\.isInformative).map { ($0.experiment.name, $0.text) }
  }

  /// The statistics of the main finding.
  var subtitle: String? {
    guard let main = mainHeadline, let statistics = main.lead.statistics else { return nil }
    let comparison = main.lead
    let context = [
      analysis.experiments.count > 1 ? "experiment \(main.experiment.name)" : nil,
      main.comparisons.count > 1 ? comparison.arm.label.title : nil,
    ].compactMap(\.self)
    let start = context.isEmpty ? "Difference" : context.joined(separator: ", ").capitalizedStart
    let interval = comparison.difference.interval.map { " (95\u{A0}% CI \($0))" } ?? ""
    let test = statistics.test == .signedRank ? "Wilcoxon signed-rank test" : "Mann–Whitney U test"
    let effect = "\(start): \(comparison.difference.value)\(interval), \(comparison.sampleSizes)"
    let p = NumberText.pEquals(statistics.p)
    if comparison.verdict == .underpowered { return "\(effect), too few to reach significance (\(test), \(p))." }
    guard comparison.familySize > 1 else { return "\(effect); \(test), \(p)." }
    let corrected = NumberText.probability(comparison.adjustedP ?? 1)
    return "\(effect); \(test), \(p), \(corrected) after correction for \(comparison.familySize) comparisons."
  }

  /// The accuracy on new images, which decides how good models are; `nil` if there are none.
  private var externalSentence: String? {
    guard let experiment = mainExperiment, let test = externalTests.last else { return nil }
    let accuracies = experiment.arms.compactMap { arm -> String? in
      guard let new = test.median(of: .balancedAccuracy, in: arm)?.value,
        let own = arm.median(of: Metric(.balancedAccuracy))?.value
      else { return nil }
      let (newText, ownText) = MetricUnit.fraction.texts(new, own)
      let condition = experiment.arms.count > 1 ? " \(arm.label.phrase)" : ""
      return "\(newText)\(condition) (\(ownText) on the study's own test images)"
    }
    let count = test.imageCounts.values.reduce(0, +)
    return accuracies.enumeration.map {
      "On \(count.counted("new image")) (\(test.name)), the mean accuracy over the classes is \($0)."
    }
  }

  /// The reason why the findings do not hold for images from elsewhere.
  private var doubtSentence: String? {
    guard let experiment = mainExperiment,
      let doubt = dataWarnings.first(where: { $0.warning.doubt != nil && $0.experiments.contains(experiment.name) })?
        .warning.doubt
    else { return nil }
    let coverage = experiment.source.hasMasks ? " The following covers only \(experiment.source.shortcut)." : ""
    return "Accuracy on new images cannot be determined: \(doubt).\(coverage)"
  }

  /// Finding of a study without comparisons.
  private var singleArmSummary: String {
    let none = "No comparisons are planned."
    guard let experiment = analysis.experiments.first(where: { $0.arms.contains { !$0.included.isEmpty } }),
      let arm = experiment.arms.first(where: { !$0.included.isEmpty })
    else { return none }
    let source = experiment.source
    if let text = arm.shortcutSentence(.robustAccuracy, in: source) { return text }
    if arm.median(of: .hirescamInside) == nil, let text = accuracyOnNewImages(arm, in: source) { return text }
    for metric in [Metric.hirescamInside, source.accuracyMetric] {
      guard let median = arm.median(of: metric) else { continue }
      // Rounds the value like the pairs of values in other findings.
      let value = metric.quantity.unit.texts(median.value, median.value).0
      return "\(arm.label.phrase.capitalizedStart), \(metric.statement(value, in: source))."
    }
    return none
  }

  /// Accuracy on images that models were not trained on, with its interval over the images or, if known, the patients.
  private func accuracyOnNewImages(_ arm: ArmAnalysis, in source: ImageSource) -> String? {
    let results = arm.included.modelsByFold.compactMap { model in model.result.map { (model.trial, $0) } }
    let trueClasses = results.flatMap(\.1.trueClasses)
    let predictions = results.flatMap(\.1.predictions)
    let images = results.map { datasets.testImages(of: $0.0) }
    let patients = images.flatMap { $0?.patients ?? [] }
    // Without the images, it is unknown which of them show the same patient, and an interval would be too narrow.
    var hasUnknownPatients = false
    if case .custom = source { hasUnknownPatients = !images.allSatisfy { $0?.files.isEmpty == false } }
    guard
      let accuracy = try? clusteredRate(
        zip(trueClasses, predictions).map(==),
        clusters: patients.count == predictions.count ? patients : Array(predictions.indices)),
      let interval = accuracy.interval
    else { return nil }
    let unit = MetricUnit.fraction
    let tested = results.count > 1 ? "images, each by a model that was not trained on it," : "test images"
    var text = "\(unit.text(accuracy.value)) of \(predictions.count) \(tested) are classified correctly"
    if source.accuracyMetric == Metric(.balancedAccuracy),
      let mean = ConfusionMatrix(
        classCount: source.format.classes.count, trueClasses: trueClasses, predictedClasses: predictions
      ).balancedAccuracy?.value
    {
      text += " (mean over the classes: \(unit.text(mean)))"
    }
    // If there is a reason to doubt it, this is a statement about the dataset only.
    guard doubtSentence == nil, !hasUnknownPatients else { return text + "." }
    return text
      + ": between \(unit.text(interval.lower)) and \(unit.text(interval.upper)) of new images like these "
      + "(95\u{A0}% confidence)."
  }

  private static let maxSensitivity = 0.05
  private static let minImages = 5

  /// Classes that models hardly ever recognize. A high accuracy can hide them if they are rare. Only for custom
  /// datasets, since test images of benchmarks can have a misleading shortcut.
  private var neglectedClasses: String? {
    guard let experiment = mainExperiment, case .custom = experiment.source else { return nil }
    let arms = experiment.arms.filter { !$0.included.isEmpty }
    for arm in arms {
      let classes = experiment.source.format.classes.compactMap { name -> (name: String, sensitivity: Double)? in
        let evaluations = arm.included.compactMap { $0.result?.testByClass[name] }
        guard let first = evaluations.first, first.imageCount >= Self.minImages,
          let sensitivity = try? median(evaluations.map(\.accuracy)), sensitivity <= Self.maxSensitivity
        else { return nil }
        return (name, sensitivity)
      }
      let models = arms.count == 1 ? "Models" : "Models trained \(arm.label.phrase)"
      let isNeverRecognized = classes.allSatisfy { $0.sensitivity == 0 }
      let names = classes.map { name, sensitivity in
        isNeverRecognized ? name : "\(name) (\(NumberText.shortPercent(sensitivity)))"
      }
      guard let list = names.enumeration else { continue }
      return isNeverRecognized
        ? "\(models) recognize no image of \(list)." : "\(models) hardly recognize images of \(list)."
    }
    return nil
  }
}
