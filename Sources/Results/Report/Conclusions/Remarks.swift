import Documents
import Foundation
import Statistics
import Studies

/// Something that readers must know to judge the findings, in a few sentences.
struct Remark {
  enum Kind {
    /// A remark that may invalidate the verdict. A terminal shows only its first sentence, which should fit a line.
    case caveat

    /// Finished trials are missing from the comparisons. Also shown in the terminal.
    case warning

    /// Remarks that are on the page, but not on the terminal.
    case note, datasetNote
  }

  let kind: Kind
  let text: String
}

extension StudyReport {
  package static let maxCaveatCount = 3

  /// The most important ones, which stand right below the verdict.
  package var caveats: [String] { Array(texts(.caveat).prefix(Self.maxCaveatCount)) }

  /// The caveats that are listed among the limitations.
  var furtherCaveats: [String] { Array(texts(.caveat).dropFirst(Self.maxCaveatCount)) }

  private var isVerdictExternal: Bool { verdict?.metric.scope.contains(.external) == true }

  package var warnings: [String] { texts(.warning) }

  func texts(_ kinds: Remark.Kind...) -> [String] {
    remarks.filter { kinds.contains($0.kind) }.map(\.text)
  }

  func makeRemarks() -> [Remark] {
    func list(_ kind: Remark.Kind, _ texts: [String?]) -> [Remark] {
      texts.compactMap { $0.map { Remark(kind: kind, text: $0) } }
    }

    let lists: [[Remark]] = [
      list(.caveat, [stampCaveat, maskCaveat, chanceCaveat, foldCaveat, adviceCaveat] + omissionCaveats),
      list(.caveat, harmCaveats + [untestedModelCaveat]),
      list(.caveat, [hostCaveat, exploratoryCaveat, neglectedClassCaveat, externalLossCaveat, unknownPatientCaveat]),
      list(.caveat, [surroundingsCaveat]), dataWarnings.flatMap(remarks),
      list(verdict?.experiment.settings.evaluation.skipsRobustness == true ? .note : .caveat, [shortcutCaveat]),
      list(verdict?.metric.method == nil ? .note : .caveat, [emptyMapCaveat]),
      list(.caveat, [deviceCaveat]),
      list(.note, [subsetNote, pendingNote, sharedPatientNote, sliceNote] + study.foldNotes),
      list(.warning, [unreadableWarning] + cancellationWarnings + study.untrainedValueWarnings),
      analysis.experiments.compactMap(exclusionRemark), list(.note, [addedComparisons, removedComparisons]),
      list(.note, changedCriteria), list(.note, [missingMasks]), list(.note, limitations),
    ]
    return lists.flatMap(\.self)
  }

  // MARK: Caveats

  private var stampCaveat: String? {
    verdict?.experiment.source.stampedClass.map { name in
      """
      Do not use these models on real images: a letter was planted as a shortcut. It is on the training images of \
      “\(name)”, and on the test images of the other classes, where models that read it are wrong.
      """
    }
  }

  private var maskCaveat: String? {
    guard verdict?.experiment.source.preprocessing.needsMasks == true else { return nil }
    return """
      These results hold only for new images that come with masks. All images were cropped around their masks, also \
      the test images.
      """
  }

  /// Without masks, only the regions that attention has found can show that the surroundings are a shortcut.
  private var surroundingsCaveat: String? {
    verdict?.experiment.revealingSurroundings.map { arm, explainedVariance in
      """
      Surroundings reveal the class; test images that share this hide the gain of \(arm.quotedName). The arm may even \
      lose a few points on them. The color and contrast of the surroundings explain \
      \(Int((100 * explainedVariance).rounded()))\u{A0}% of the variance of the class.
      """
    }
  }

  /// An arm can be better than another one, and still be worse than guessing.
  private var chanceCaveat: String? {
    guard let verdict, let measure = verdict.chanceLevel?.measure,
      let estimate = verdict.chosenArm.estimate(of: measure), verdict.isWorseThanGuessing(estimate)
    else { return nil }
    switch verdict.answer {
    case .worseThanGuessing, .unfinished, .bestConfiguration: return nil
    default:
      return """
        Models of \(verdict.chosenArm.quotedName) are worse than guessing: \
        \(measure.phrase(in: verdict.experiment.source)) is \(NumberText.percent(estimate.value)). \
        \(Verdict.usualCauses)
        """
    }
  }

  /// Folds differ in their difficulty, so that the test result of only some of them may be far off.
  private var foldCaveat: String? {
    guard let verdict, case .bestConfiguration = verdict.answer, !isVerdictExternal,
      let foldCount = verdict.experiment.source.foldCount
    else { return nil }
    let count = Set(verdict.experiment.members(of: verdict.reference).map(\.trial.fold)).count
    guard count < foldCount else { return nil }
    return """
      The best configuration has models for only \(count) of \(foldCount) folds. Its test result leaves out the \
      images of the others, which may be harder.
      """
  }

  /// The advice is fixed without external test sets, which may then speak against it.
  private var adviceCaveat: String? {
    guard let verdict, let advised = verdict.advice?.arm, isVerdictExternal, advised.name != verdict.chosenArm.name
    else {
      return nil
    }
    return """
      `heatsweep predict` uses \(advised.quotedName), which is worse on the external images, unless you add \
      `--arm \(verdict.chosenArm.name)`.
      """
  }

  /// The images of external test sets that were left out or are no evidence.
  private var omissionCaveats: [String] {
    testSets.external.flatMap { test in test.omissions.map { "External test set “\(test.name)”: \($0)" } }
  }

  private var sharedPatientNote: String? {
    let count = verdict.map { testSets.sharedPatientCount(in: $0.experiment.name) } ?? 0
    return count > 0 ? "\(count) of the patients are in several external test sets, and count once." : nil
  }

  private var sliceNote: String? {
    guard study.experiments.contains(where: { $0.source.format.hasVolumes }) else { return nil }
    return """
      Models are tested on all slices of each volume, as they would be for a new patient. Metrics per image therefore \
      include slices without the relevant region: use the metrics per patient.
      """
  }

  /// Every arm that is significantly worse in a comparison that the main table does not show.
  private var harmCaveats: [String] {
    let harms = analysis.verdicts.enumerated().flatMap { index, verdict in
      let inTable = index == 0 ? [] : verdict.comparisons(.worse).filter { $0.metric.method == nil }
      let experimentPrefix = index == 0 ? "" : "experiment \(verdict.experiment.name), "
      return (inTable + verdict.otherHarms).map { (comparison: $0, experimentPrefix: experimentPrefix) }
    }

    func heading(_ harm: (comparison: ArmComparison, experimentPrefix: String)) -> String {
      let comparison = harm.comparison
      let isInternal = isVerdictExternal && !comparison.metric.scope.contains(.external)
      let metric = (isInternal ? "internal " : "") + comparison.metric.phrase(in: comparison.experiment.source)
      return "Worse than \(comparison.reference.quotedName) in \(harm.experimentPrefix)\(metric)"
    }

    let sentences = harms.map(heading).uniqued().map { title in
      let arms = harms.filter { heading($0) == title }.map {
        "\($0.comparison.arm.quotedName) by \($0.comparison.amount)"
      }
      return "\(title): \(arms.joined(separator: ", "))."
    }
    return harmsOnSingleTestSets + sentences
  }

  /// The mean over several external test sets can hide harm on one of them.
  private var harmsOnSingleTestSets: [String] {
    guard let verdict else { return [] }
    return verdict.experiment.comparisonsByExternalTest.filter { _, comparison in
      comparison.isSignificant && !comparison.isAhead
    }.map { name, comparison in
      "On \(name) alone, \(comparison.arm.quotedName) is \(comparison.amount) worse."
    }
  }

  /// Models that were trained, or trained again, after the external test have no results there.
  private var untestedModelCaveat: String? {
    guard let verdict, !isInterim else { return nil }
    let models = verdict.experiment.arms.flatMap(\.included)
    for test in testSets.externalTests(of: verdict.experiment.name) {
      let untestedCount = models.count { !test.hasResults(of: $0.trial) }
      guard untestedCount > 0 else { continue }
      return """
        The verdict leaves out \(untestedCount) of \(models.count.counted("model")), which have no results on \
        “\(test.name)”. Run `heatsweep test` again.
        """
    }
    return nil
  }

  private var neglectedClassCaveat: String? {
    guard let arm = verdict?.chosenArm, let source = verdict?.experiment.source else { return nil }
    let classes = arm.neglectedClasses.map {
      "\(NumberText.percent($0.sensitivity)) of the class \(source.className($0.name))"
    }
    return classes.enumeration.map { "Models of \(arm.quotedName) recognize only \($0)." }
  }

  /// A smaller difference between internal and external results is usual, and may be chance.
  private static let maxExternalLoss = 0.1

  /// A verdict compares arms, which may all be of little use elsewhere.
  private var externalLossCaveat: String? {
    guard let verdict, isVerdictExternal, verdict.metric.quantity.higherIsBetter else { return nil }
    let arm = verdict.chosenArm
    let metric = Metric(verdict.metric.quantity, scope: verdict.metric.scope.subtracting(.external))
    guard let own = arm.mean(of: metric), let external = arm.mean(of: verdict.metric),
      own - external > Self.maxExternalLoss
    else { return nil }
    let (before, after) = metric.quantity.unit.texts(own, external)
    return """
      On the external images, models of \(arm.quotedName) are far worse: \
      \(metric.phrase(in: verdict.experiment.source)) falls from \(before) to \(after).
      """
  }

  private var unknownPatientCaveat: String? {
    guard let verdict, verdict.rows.contains(where: { $0.comparison.pooled?.patientCount == 0 }) else { return nil }
    return """
      The intervals leave out the uncertainty from the test set. The results have no value for each image, or do not \
      say which images belong together.
      """
  }

  /// A problem of the study's own images does not affect a verdict on an external test set.
  private func remarks(about dataWarning: DataWarning) -> [Remark] {
    let text = study.text(dataWarning)
    guard dataWarning.warning.canOverturnConclusion, !isVerdictExternal else {
      return [Remark(kind: .datasetNote, text: text)]
    }
    guard let bias = dataWarning.warning.testSetBias else { return [Remark(kind: .caveat, text: text)] }
    let caveat = "Accuracy on images from elsewhere may be far lower: \(bias)."
    return [Remark(kind: .caveat, text: caveat), Remark(kind: .datasetNote, text: text)]
  }

  /// Whether the arm that readers would use relies on the shortcut, unless the findings say so or settle it.
  private var shortcutCaveat: String? {
    guard let verdict, !isVerdictExternal,
      let reliance = ShortcutReliance(verdict.chosenArm, in: verdict.experiment.source)
    else { return nil }
    if case .region(let named, _) = shortcut, named.arm.name == reliance.arm.name { return nil }
    switch (verdict.answer, reliance.conclusion) {
    case (.reliance, _), (.guessing, _), (.worseThanGuessing, _), (.unfinished, _), (_, .notDetected): return nil
    default:
      return reliance.sentence(
        about: "Models of \(reliance.arm.quotedName)", shortcut: verdict.experiment.source.shortcut)
    }
  }

  /// Names the arms with many empty heatmaps, of the methods that are shown, compared or optimized.
  private var emptyMapCaveat: String? {
    let arms = analysis.experiments.filter(\.source.hasMasks).flatMap { experiment in
      experiment.arms.compactMap { arm -> String? in
        let compared = experiment.comparisons.filter { [$0.arm.name, $0.reference.name].contains(arm.name) }
        let methods = [.hirescam] + arm.settings.mitigations.map(\.optimizedMethod) + compared.map(\.metric.method)
        let fractions = methods.compactMap(\.self).map { (method: $0, fraction: arm.emptyMapFraction($0) ?? 0) }
        guard let worst = fractions.max(by: { $0.fraction < $1.fraction }),
          worst.fraction > ArmAnalysis.maxEmptyMapFraction
        else { return nil }
        let name = analysis.experiments.count > 1 ? "\(arm.name) of experiment \(experiment.name)" : arm.name
        return "\(NumberText.percent(worst.fraction)) in arm \(name) (\(worst.method.title))"
      }
    }
    return arms.enumeration.map {
      """
      Many heatmaps are empty: \($0). An empty heatmap has nothing outside the mask, and so gets the best \
      wrong-reasons score; judge such an arm by its accuracy.
      """
    }
  }

  private var hostCaveat: String? {
    let differences = analysis.records.compactMap { record in record.difference.map { "\(record.trial.id): \($0)" } }
    guard let first = differences.first else { return nil }
    return
      "Hosts disagree on the results of \(differences.count.counted("trial")). One of the hosts may be faulty. Unless "
      + "it is known which one, its other results may be wrong, too. \(first)."
  }

  /// Models that are compared in pairs should be trained on the same kind of device.
  private var deviceCaveat: String? {
    let finished = analysis.records.filter { $0.result?.machine != nil }
    let pairs = Dictionary(grouping: finished) { [$0.trial.experiment.name, "\($0.trial.replicate)"] }
    let mixedCount = pairs.values.count { Set($0.map { $0.result?.machine?.gpu != nil }).count > 1 }
    guard mixedCount > 0 else { return nil }
    return "The models of \(mixedCount.counted("replicate")) were trained partly on GPUs and partly on CPUs. "
      + "Differences between arms may be due to rounding."
  }

  private var exploratoryCaveat: String? {
    guard verdict?.rows.contains(where: \.comparison.isExploratory) == true else { return nil }
    return
      "The main comparison was added when its result was known. Such a result can be due to chance: confirm it with "
      + "a new study that has another seed."
  }

  // MARK: Missing trials

  private var subsetNote: String? {
    study.subset.map { subset in
      "Only a subset of the study was run, \(subset.description): \(analysis.counts.planned) of "
        + "\(study.fullTrialCount.counted("trial"))."
    }
  }

  var pendingNote: String? {
    let counts = analysis.counts
    guard counts.pending > 0 else { return nil }
    return
      "The study is unfinished, so all results are preliminary: \(counts.pending) of "
      + "\(counts.planned.counted("trial")) pending."
  }

  private var unreadableWarning: String? {
    // The table of exclusions has all.
    let maxListed = 20
    let trials = analysis.records.filter { $0.state == .unreadable }.map(\.trial.id)
    guard !trials.isEmpty else { return nil }
    let names = trials.prefix(maxListed) + (trials.count > maxListed ? ["…"] : [])
    return
      "\(trials.count.counted("trial")) excluded because the stored results cannot be read: "
      + "\(names.joined(separator: ", "))."
  }

  /// Models excluded by the accuracy threshold. Validation images have the same shortcuts as the training images. If
  /// the test images have other shortcuts or none, the threshold may exclude the better models, which is a caveat.
  private func exclusionRemark(_ experiment: ExperimentAnalysis) -> Remark? {
    let arms = experiment.arms.filter { $0.counts.belowThreshold > 0 }
    guard !arms.isEmpty else { return nil }
    let counts = arms.map { "\($0.counts.belowThreshold) of \($0.counts.done) in arm \($0.name)" }
    let required = experiment.settings.requiredAccuracy.map { " (required: \($0))" } ?? ""
    let text =
      "Experiment \(experiment.name): models excluded due to low accuracy: \(counts.joined(separator: ", "))"
      + "\(required)."

    func meanAccuracy(isIncluded: Bool) -> Double? {
      let records = experiment.arms.flatMap(\.records).filter { $0.state == .done && $0.isIncluded == isIncluded }
      return records.mean { Metric.testAccuracy.value(of: $0) }
    }

    guard let included = meanAccuracy(isIncluded: true), let excluded = meanAccuracy(isIncluded: false),
      excluded > included
    else { return Remark(kind: .warning, text: text) }
    let caveat = """
      The excluded models have a higher test accuracy than the others, \(NumberText.percent(excluded)) against \
      \(NumberText.percent(included)). \(text) The included models may rely on a shortcut that the validation images \
      share.
      """
    return Remark(kind: .caveat, text: caveat)
  }

  // MARK: Changes to the study file after results were known, which make p-values too optimistic

  private var addedComparisons: String? {
    let added = study.plannedComparisons.compactMap { comparison in
      analysisPlan?.lateAddition(of: comparison).map { time in
        let day = Date(timeIntervalSince1970: time).formatted(.iso8601.year().month().day())
        return "\(comparison.title), on \(day)"
      }
    }
    guard !added.isEmpty else { return nil }
    return "\(added.count.counted("comparison")) added when the results were known: \(added.joined(separator: "; ")). "
      + "They are exploratory, and do not affect the correction of the others."
  }

  private var removedComparisons: String? {
    let removed = analysisPlan?.removedComparisons(from: study).map(\.title) ?? []
    guard !removed.isEmpty else { return nil }
    return "\(removed.count.counted("comparison")) removed when the results were known: "
      + "\(removed.joined(separator: "; ")). The correction of p-values still counts them."
  }

  private var changedCriteria: [String] {
    (study.subset?.fullExperiments ?? study.experiments).compactMap { experiment in
      guard let earlier = analysisPlan?.earlierCriteria(of: experiment.name, in: study) else { return nil }

      func change<Value: Equatable>(_ field: String, _ old: Value?, _ new: Value?) -> String? {
        func text(_ value: Value?) -> String {
          value.map { "\($0)" } ?? "none"
        }

        return old == new ? nil : "\(field) (was \(text(old)), now \(text(new)))"
      }

      let changes = [
        change("trials_per_arm", earlier.trialsPerArm, experiment.trialsPerArm),
        change("min_validation_accuracy", earlier.minValidationAccuracy, experiment.minValidationAccuracy),
        change("min_selection_accuracy", earlier.minSelectionAccuracy, experiment.minSelectionAccuracy),
      ].compactMap(\.self)
      return "Experiment \(experiment.name): changed when results were known: \(changes.joined(separator: ", ")). "
        + "p-values do not account for this."
    }
  }

  // MARK: Limits of the design

  /// The note that the images have no masks. It is not a caveat, since it applies to every honest collection of images
  /// without masks, too.
  private var missingMasks: String? {
    guard let source = verdict?.experiment.source, !source.hasMasks, analysis.counts.included > 0,
      verdict?.experiment.revealingSurroundings == nil
    else { return nil }
    let shortcut = columns.isEmpty ? "a shortcut" : "a shortcut that no column names"
    let text = "Whether models rely on \(shortcut) cannot be determined: no image has a mask."
    guard case .custom = source else { return text }
    return "\(text) To find out, set `masks`, `annotations` or, for a region that is irrelevant in every image, "
      + "`ignore: {box: [left, top, right, bottom]}` in `data`."
  }

  /// Merges identical texts of several experiments.
  private var limitations: [String] {
    let experiments = analysis.experiments.map { (name: $0.name, texts: $0.limitations) }
    return experiments.flatMap { $0.texts }.uniqued().map { text in
      text.attributed(to: experiments.filter { $0.texts.contains(text) }.map { $0.name })
    }
  }
}

extension String {
  /// Returns the text prefixed with the names of experiments, such as "Experiments a, b: …".
  func attributed(to experiments: [String]) -> String {
    "Experiment\(experiments.count > 1 ? "s" : "") \(experiments.joined(separator: ", ")): \(self)"
  }
}

extension ExperimentAnalysis {
  /// The first arm that is trained against the surroundings of the regions that attention has found, and the fraction
  /// of the variance of a class that these surroundings explain; `nil` unless they reveal the class.
  var revealingSurroundings: (arm: ArmAnalysis, explainedVariance: Double)? {
    for arm in judgedArms where !arm.included.isEmpty {
      guard let found = arm.records.lazy.compactMap(\.result?.surroundings).first, found.revealClass else { continue }
      return (arm, found.explainedVariance)
    }
    return nil
  }

  fileprivate var limitations: [String] {
    var texts: [String] = []
    for arm in arms where arm.hasManyExclusions {
      texts.append(
        "\(arm.counts.excluded) of \(arm.counts.planned) trials of arm \(arm.name) excluded "
          + "(\(arm.counts.exclusionSummary)). "
          + (arm.included.isEmpty ? "The arm is not compared." : "The included models may not be representative."))
    }
    for comparison in comparisons where comparison.isFirstOfPair {
      let pair = "\(comparison.arm.name) and \(comparison.reference.name)"
      let settings = comparison.arm.settings.differences(from: comparison.reference.settings).map(\.title)
      if settings.count > 1 {
        texts.append(
          "\(pair) differ in several settings, so an effect cannot be attributed to one of them: "
            + "\(settings.joined(separator: ", ")).")
      }
      if !comparison.isMatched {
        texts.append(
          "\(pair) are compared as independent groups, because their trials have different learning rates or "
            + "mitigation weights.")
      }
    }
    if Set(settings.evaluation.methods).isSuperset(of: [.hirescam, .gradcam]), settings.hasIdenticalCAMs {
      texts.append(
        "HiResCAM and Grad-CAM give identical heatmaps, because only global average pooling and a dense layer follow "
          + "the target layer. Their results are not independent evidence.")
    }
    texts += settings.arms.compactMap(settings.receptiveFieldWarning).map { "\($0)." }
    if let (rows, columns) = settings.coarseMapSize {
      texts.append(
        "heatmaps have only \(rows) x \(columns) cells, too few to localize attributions. Set `target_layers` to an "
          + "earlier layer.")
    }
    guard arms.contains(where: { !$0.included.isEmpty }) else { return texts }
    let undefined = comparisons.map(\.metric).uniqued().filter { !metrics.contains($0) }
    return texts + undefined.map { "\($0.name) is undefined for all included models." }
  }
}

extension PlannedComparison {
  /// The comparison as text, such as `test_accuracy of heatmap vs. cce in experiment size`.
  fileprivate var title: String {
    "\(metric.name) of \(arm) vs. \(reference)" + (experiment.map { " in experiment \($0)" } ?? "")
  }
}
