import Attribution
import Conclusions
import Documents
import Images
import Mitigations
import Search
import Statistics
import Studies

/// A methods section for publications, generated from the study file and the tests that were done.
extension StudyReport {
  var methodsSection: Section {
    let texts = [
      models, training, losses, formulas, patients, metrics, pooledTests, testsOverModels, columnTests, software,
    ]
    .compactMap { $0 }
    let references = Reference.all.filter { reference in texts.contains { $0.contains(reference.citation) } }
    var blocks: [Block] = texts.map { .paragraph(RichText($0)) }
    if !references.isEmpty { blocks += [.heading("References"), .list(references.map(\.text))] }
    return Section(id: "methods", title: "Methods and references", style: .expandedInPrint, blocks: blocks)
  }

  private var models: String {
    let experiments = study.experiments.map { "experiment \($0.name) (\($0.descriptions.joined(separator: "; ")))" }
    return
      "Models were trained in \(experiments.joined(separator: ", ")). All arms used the same seeds, and so the same "
      + "initial weights and order of images. If they also had the same learning rates and other sampled "
      + "hyperparameters, arms were compared as matched pairs."
  }

  /// The description of the training, with the names of the arms if the settings differ between them.
  private var training: String {
    let settings = study.experiments.flatMap { experiment in
      experiment.arms.map { (arm: $0.name, text: trainingText($0, in: experiment)) }
    }
    let isStoppedEarly = study.experiments.flatMap(\.alternatives).contains { $0.patience != nil }
    var paragraph = "Training: \(Self.descriptions(byArm: settings).joined(separator: "; "))."
    if study.experiments.flatMap(\.arms).contains(where: { $0.pruner == .asha }) {
      paragraph += """
         Searches stopped weak trials by asynchronous successive halving with a reduction factor of \
        \(SuccessiveHalving.reductionFactor) (Li et al., 2020). These were not tested.
        """
    } else if !isStoppedEarly {
      paragraph += " Trials were not stopped early."
    }
    let searches = analysis.experiments.filter { $0.arms.contains { $0.winner != nil } }
    if !searches.isEmpty {
      let metrics = searches.map(\.leaderboard.ranking.metric.title).uniqued().list("or")
      paragraph += " The results of a search are those of its configuration with the highest \(metrics)."
    }
    let refitted = analysis.records.map(\.trial.arm).filter(\.refit).map(\.name)
    if !refitted.isEmpty {
      let arms = refitted.count == analysis.records.count ? "" : " of \(refitted.uniqued().list("and"))"
      paragraph += " After its validation, the head\(arms) was trained again, on all images outside the test fold."
    }
    if study.experiments.contains(where: { $0.usesBFloat16 }) {
      paragraph += " The matrix products of frozen layers took their operands in bfloat16."
    }
    let origins = study.experiments.flatMap { experiment in
      experiment.arms.map { (arm: $0.name, text: experiment.origin(ofThresholdOf: $0)) }
    }
    let thresholds = Self.descriptions(byArm: origins).joined(separator: "; ")
    return paragraph + " "
      + """
      Probabilities were calibrated by Platt scaling. The calibration and the operating point \
      (\(thresholds)) came from images that were held out of the training, and never from test images.
      """
  }

  /// Returns the different texts, each after the names of its arms unless all arms have the same.
  private static func descriptions(byArm settings: [(arm: String, text: String)]) -> [String] {
    let texts = settings.map(\.text).uniqued()
    return texts.map { text in
      let names = settings.filter { $0.text == text }.map(\.arm).uniqued()
      return texts.count == 1 ? text : "\(names.joined(separator: ", ")): \(text)"
    }
  }

  private func trainingText(_ arm: Arm, in experiment: Experiment) -> String {
    let ownModel = experiment.hasCommonModel ? [] : arm.modelDescriptions
    let details: [String?] = [
      ownModel.isEmpty ? arm.weights.map { "starting from the pretrained weights \($0.title)" } : nil,
      arm.text(of: \.weightDecay).map { "weight decay \($0)" },
      arm.text(of: \.learningRateMultipliers).map { "learning rates multiplied by layer (\($0))" },
      arm.text(of: \.maxGradientNorm).map { "gradients clipped to a norm of \($0)" },
      arm.text(of: \.labelSmoothing).map { "label smoothing of \($0) (Szegedy et al., 2016)" },
      arm.text(of: \.averageDecay).map { "evaluating an exponential moving average of the weights with decay \($0)" },
      arm.alternatives.allSatisfy { $0.trainableLayers == .all }
        ? nil : arm.text(of: \.trainableLayers).map { "training only \($0)" },
    ]
    let optimizer = arm.alternatives.map(\.optimizer.description).uniqued().joined(separator: " or ")
    guard let rate = arm.text(of: \.learningRate) else {
      return ([optimizer] + ownModel + details.compactMap(\.self)).joined(separator: ", ")
    }
    let epochs = arm.text(of: \.epochs) ?? ""
    let steps = [
      "learning rate \(rate) (schedule: \(arm.text(of: \.learningRateSchedule) ?? ""))",
      "\(epochs) \(epochs == "1" ? "epoch" : "epochs")\(arm.epochSelection)",
      "batch size \(arm.text(of: \.batchSize) ?? "")",
    ]
    return ([optimizer] + steps + ownModel + details.compactMap(\.self)).joined(separator: ", ")
  }

  private var losses: String? {
    let arms = study.experiments.flatMap(\.alternatives)
    let classification = arms.map(\.classificationLoss).uniqued().map(\.title)
    let terms = arms.flatMap(\.mitigations)
    let weighted = Set(arms.filter { $0.classWeights != .equal }.map(\.name)).sorted()
    let weighting = weighted.isEmpty ? "" : " with class weights (\(weighted.joined(separator: ", ")))"
    let start = "The classification loss was \(classification.joined(separator: " or "))\(weighting)."
    guard !terms.isEmpty else { return start }
    let kinds = MitigationKind.allCases.filter { kind in terms.contains { $0.type == kind } }
    let masks = MaskKind.allCases.filter { kind in kind != .inside && terms.contains { $0.mask == kind } }
    let controls = masks.isEmpty ? "" : " Control arms used \(masks.map(\.title).joined(separator: ", "))."
    guard !kinds.isEmpty else { return start + controls }
    let definitions = kinds.map { "\($0.title): \($0.definition)\(Reference.citation($0.reference))" }
    let emptyMaps =
      kinds.contains { $0.loss != nil } ? " Heatmaps without positive values had the maximum loss." : ""
    let recommended = arms.compactMap(\.recommendation?.title).uniqued()
    let recommendation = recommended.isEmpty ? "" : " The recommended mitigation was \(recommended.list("and"))."
    let usesAttention = study.experiments.contains { $0.alternatives.contains(where: $0.learnsRegionsFromAttention) }
    let regions =
      usesAttention
      ? " In place of masks, a linear layer on the pretrained network predicted the regions; it had learned to tell "
        + "the patches with the most attention in the last block from those with the least." : ""
    return """
      \(start) Mitigations had the settings in the table of arms: \(definitions.joined(separator: "; ")).\
      \(emptyMaps)\(controls)\(recommendation)\(regions)
      """
  }

  /// A description of how predictions per patient were made; `nil` if there are none.
  private var patients: String? {
    let records = analysis.records.filter { $0.scopedMetrics[Metric(.testAccuracy, scope: .patients)] != nil }
    let texts = records.map { record -> String in
      guard record.result?.hasPatientClassifier == true else { return "the mean logits of their images" }
      return """
        a logistic regression on the inputs of the network’s head, averaged over the images of each view, with the \
        views side by side (on its outputs, if a mitigation changed only the head)
        """
    }
    let hasVolumes = study.experiments.map(\.source.format).contains { $0.hasVolumes && !$0.segments.isEmpty }
    let slices = hasVolumes ? " Slices were weighted by the area of the region that the model found in them." : ""
    return texts.isEmpty ? nil : "Patients were classified by \(texts.uniqued().list("and")).\(slices)"
  }

  /// The description of the formulas; `nil` unless the study file defines losses by formulas.
  private var formulas: String? {
    let arms = study.experiments.flatMap(\.alternatives)
    let kinds = arms.flatMap(\.mitigations).map(\.type).filter { $0.formula != nil }.uniqued()
    guard !kinds.isEmpty else { return nil }
    let sentences = kinds.map { kind in
      let names = arms.filter { $0.mitigations.map(\.type).contains(kind) }.map(\.name).uniqued()
      return "In \(names.joined(separator: ", ")), the formula was \(kind.definition)."
    }
    return "The means of formulas over each batch were added to the loss, with the weights listed in the table of "
      + "arms. \(sentences.joined(separator: " "))"
  }

  private var metrics: String? {
    let quantities = analysis.comparisons.map(\.metric.quantity).uniqued()
    guard !quantities.isEmpty else { return nil }
    let used = Set(analysis.comparisons.compactMap(\.metric.method))
    let methods = AttributionMethodKind.allCases.filter(used.contains)
    let citedMethods = methods.map { method in
      let explained = method.type.explainsTrueClass ? "true" : "predicted"
      return "\(method.title)\(Reference.citation(method.reference)) for the \(explained) class"
    }.joined(separator: ", ")
    let definitions = quantities.map { $0.definition + Reference.citation($0.reference) }.joined(separator: "; ")
    let start = "All included models were evaluated on the test images: \(definitions)."
    guard !methods.isEmpty else { return start }
    return start + " " + """
      Heatmaps were computed by \(citedMethods), with negative values set to 0, and upsampled bilinearly between the \
      centers of the cells’ receptive fields. Their metrics are means of the per-class means. Empty heatmaps, without \
      positive values, count as 0.
      """
  }

  /// The description of the tests over patients and models; `nil` unless patients count as evidence.
  private var pooledTests: String? {
    let pooled = analysis.comparisons.filter { $0.pooled != nil }
    guard !pooled.isEmpty else { return nil }
    var folds = ""
    if pooled.contains(where: { $0.experiment.source.foldCount != nil }) {
      folds = """
         In cross-validations, the models of a fold were averaged, and the variance between folds was corrected for \
        their overlapping training sets (Nadeau and Bengio, 2003). For out-of-fold predictions, the variance was also \
        multiplied by \(NumberText.short(PooledDifference.crossValidationFactor)) for the correlation of their errors \
        (Bengio and Grandvalet, 2004).
        """
    }
    if pooled.contains(where: { $0.pooled?.areStable == true }) {
      folds += """
         Where both arms are linear probes that were fitted to convergence, and the metric needs no threshold, the \
        variance from training was set to 0 (Bayle et al., 2020).
        """
    }
    let clusters = unit == "image" ? "" : " with all images of a \(unit) as one cluster"
    return """
      Arms were compared by the means of their models, paired by \(unit) and, if matched, by seed. The variance of a \
      difference is the sum of that from the \(unit)s, by the delta method\(clusters), \
      centered on the mean of all classes and folds, \
      and that from the models, as in the multi-bootstrap (Sellam et al., 2022).\(folds) Confidence intervals and \
      two-sided p-values are from the t distribution with Satterthwaite’s degrees of freedom, and p-values were \
      adjusted by Holm’s method (Holm, 1979). An arm is called better or worse if the adjusted p is below \
      \(NumberText.short(GroupComparison.significanceLevel)), and equivalent if the 95\u{A0}% confidence interval is \
      within ±\(NumberText.short(study.equivalenceMargin * 100)) percentage points.
      """
  }

  /// The noun for the independent units among the test images.
  private var unit: String { main?.experiment.unitNoun ?? "image" }

  /// The description of the screening and of the test within classes; `nil` unless a column was tested or adjusted for.
  private var columnTests: String? {
    guard columns.contains(where: { !$0.effects.isEmpty || !$0.adjustments.isEmpty }) else { return nil }
    return """
      All columns of the dataset, with many numbers divided at their median, were tested for an association with the \
      class in the training images, by permuting the \(unit)s, with mutual information as the statistic, and with \
      Bonferroni’s correction at a level of \(AssociationTest.level). For each value of an associated column, the \
      rate at which models predicted the classes that it is associated with was compared between the test images with \
      and without this value, within the true classes and, if the folds were sites, within these (Mantel and Haenszel, \
      1959). The variance is the larger of the jackknife’s over the \(unit)s and that for exchangeable errors within \
      \(unit)s. Models are said to rely on a column if a two-sided p-value is below \
      \(NumberText.short(GroupComparison.significanceLevel)) after Bonferroni’s correction for the values, columns and \
      arms. The accuracy balanced over classes and groups is the mean over their combinations of at least \
      \(Metric.Quantity.minPatientsPerSubgroup) \(unit)s.
      """
  }

  private var testsOverModels: String? {
    let statistics = analysis.comparisons.compactMap(\.statistics)
    guard !statistics.isEmpty else { return nil }
    var texts: [String] = []
    if statistics.contains(where: { $0.pairs != nil }) {
      texts.append("the means of matched arms were compared by two-sided paired t tests over the models")
    }
    if statistics.contains(where: { $0.pairs == nil }) {
      texts.append("the means of independent arms were compared by two-sided t tests over the models")
    }
    // A single comparison needs no correction.
    let isCorrected = statistics.count > 1
    let correction = isCorrected ? "The \(statistics.count) p-values were adjusted by Holm’s method (Holm, 1979). " : ""
    return """
      \(texts.joined(separator: "; ").capitalizedStart). With few models, no p-value is smaller than the smallest one \
      that an exact rank test can reach with as many models (Wilcoxon, 1945; Mann and Whitney, 1947). \
      \(correction)Differences are called significant if \(isCorrected ? "the adjusted p" : "p") is below \
      \(NumberText.short(GroupComparison.significanceLevel)). The mean of an arm has a t interval over its models. \
      Intervals are not corrected for multiple comparisons. To account for excluded trials (diverged, below the \
      accuracy threshold, or failed), all comparisons were repeated with these trials ranked worst (Lachin, 1999), by \
      Mann–Whitney U tests with their own Holm correction.
      """
  }

  private var software: String {
    let sets = Set(analysis.records.compactMap(\.result?.machine?.instructionSet)).sorted()
    let gpus = Set(analysis.records.compactMap(\.result?.machine?.gpu)).sorted()
    var instructions = ""
    if !sets.isEmpty { instructions += " on CPUs with \(sets.joined(separator: " and "))" }
    if !gpus.isEmpty { instructions += " and with PyTorch on \(gpus.joined(separator: " and "))" }
    return "Training, attribution and statistics: heatsweep \(versions.heatsweep) (Swift \(versions.swift), oneDNN "
      + "\(versions.oneDNN))\(instructions); study seed \(study.seed)."
  }
}

extension Arm {
  fileprivate var epochSelection: String {
    (text(of: \.patience).map { " at most, until \($0) brought no higher accuracy on validation images" } ?? "")
      + (distributionText(within: "keep").map { ", testing the epoch that is \($0)" }
        ?? (keep == .best ? ", testing the epoch with the highest accuracy on validation images" : ""))
  }
}

extension OptimizerKind {
  fileprivate var description: String {
    switch self {
    case .adam: "Adam (Kingma and Ba, 2015)"
    case .adamw: "AdamW (Loshchilov and Hutter, 2019)"
    case .sgd: "stochastic gradient descent with momentum 0.9"
    case .lbfgs: "logistic regression on standardized features with C = 0.01, fitted by L-BFGS"
    }
  }
}
