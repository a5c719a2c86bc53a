import Attribution
import Conclusions
import Documents
import Images
import Mitigations
import Search
import Studies
import TrialResults

/// The sentences of the methods section about the settings of the arms.
extension StudyReport {
  var trainingSentences: [String] {
    var sentences = sentencesByArm { "models were trained by \(trainingText($0, in: $1))" }
    sentences += sentencesByArm { arm, _ in
      arm.text(of: \.lastLayerInit).map { "the initial weights of the last layer were \($0)" }
    }
    sentences += sentencesByArm { arm, _ in
      // Region pooling replaces the head.
      arm.alternatives.allSatisfy(\.poolsRegions) ? nil : arm.text(of: \.globalPool).map { "the head read \($0)" }
    }
    if study.experiments.flatMap(\.arms).allSatisfy({ $0.pruner == .none && $0.text(of: \.patience) == nil }) {
      sentences.append("Trials were not stopped early.")
    }
    sentences += sentencesByArm { arm, _ in
      arm.clause("the head was trained again after its validation, on all images outside the test fold", if: \.refit)
    }
    sentences += sentencesByArm { arm, experiment in
      arm.clause("the matrix products of frozen layers took their operands in bfloat16") {
        experiment.usesBFloat16 && experiment.gainsFromBFloat16($0)
      }
    }
    return sentences
  }

  private func trainingText(_ arm: Arm, in experiment: Experiment) -> String {
    let ownModel = experiment.hasCommonModel ? [] : arm.modelDescriptions
    let details: [String?] = [
      ownModel.isEmpty ? arm.weights.map { "starting from the pretrained weights \($0.title)" } : nil,
      arm.text(of: \.batchNorm).map { "\($0) statistics in batch normalization" },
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
      "with learning rate \(rate) (schedule: \(arm.text(of: \.learningRateSchedule) ?? ""))",
      "\(epochs) \(epochs == "1" ? "epoch" : "epochs")\(arm.epochSelection(by: SelectionMetric(of: experiment)))",
      "batch size \(arm.text(of: \.batchSize) ?? "")",
    ]
    return ([optimizer] + steps + ownModel + details.compactMap(\.self)).joined(separator: ", ")
  }

  var searchSentences: [String] {
    var sentences = sentencesByArm { arm, _ in
      let clauses = [arm].filter { !$0.searchSpace.isEmpty }.map(\.sampler.clause).uniqued()
      return clauses.isEmpty ? nil : clauses.joined(separator: "; later, ")
    }
    sentences += sentencesByArm { arm, experiment in
      guard arm.samplesTunedHyperparameters else { return nil }
      return "the search had a budget of \(experiment.trialsPerArm.counted("trial"))"
    }
    sentences += sentencesByArm { arm, _ in
      arm.startFrom.isEmpty ? nil : "the search was refined by hand after some of its results were known"
    }
    sentences += sentencesByArm { arm, experiment in
      guard arm.pruner == .asha, arm.samplesTunedHyperparameters || experiment.finalTrials == nil else { return nil }
      return """
        weak trials were pruned by asynchronous successive halving (Li et al., 2020) with a reduction factor of \
        \(SuccessiveHalving.reductionFactor) and a grace period of \(arm.gracePeriod.counted("epoch")); \
        they were stopped instead of being paused, and were not tested
        """
    }
    let searches = analysis.experiments.filter { $0.arms.contains { $0.winner != nil } }
    if !searches.isEmpty {
      let metrics = searches.map(\.leaderboard.ranking.metric.title).uniqued().list("or")
      sentences.append("The results of a search are those of its configuration with the highest \(metrics).")
    }
    sentences += sentencesByArm { arm, experiment in
      guard arm.samplesTunedHyperparameters || arm.comparesEpochs,
        SelectionMetric(of: experiment) == .score
      else { return nil }
      return "the validation score was \(experiment.scoreDefinition)"
    }
    sentences += sentencesByArm { _, experiment in
      experiment.finalTrials.map {
        """
        the final settings of each arm were trained with \($0.counted("new seed")) on the same split, or once if \
        they have no randomness, and only these models were compared
        """
      }
    }
    return sentences
  }

  var lossSentences: [String] {
    var sentences = sentencesByArm { arm, _ in
      let losses = arm.alternatives.map { arm in
        arm.classificationLoss.title + (arm.classWeights.title.map { " with class weights (\($0))" } ?? "")
      }
      return "the classification loss was \(losses.uniqued().list("or"))"
    }
    sentences += sentencesByArm { arm, _ in arm.mitigationClause }
    sentences += sentencesByArm { arm, experiment in
      arm.clause(
        """
        a linear layer on the pretrained network predicted regions in place of masks; it had learned to tell the \
        patches with the most attention in the last block from those with the least
        """,
        if: experiment.learnsRegionsFromAttention)
    }
    let recommended = study.experiments.flatMap(\.alternatives).recommendations(by: \.title)
    if !recommended.isEmpty { sentences.append("The recommended mitigation was \(recommended.list("and")).") }
    return sentences
  }

  /// A paragraph for each mitigation of the study, with its source.
  var mitigationDefinitions: [String] {
    let arms = study.experiments.flatMap(\.alternatives)
    return arms.flatMap(\.mitigations).map(\.type).uniqued().map { kind in
      guard kind.formula != nil else {
        return kind.credit.appended(to: "\(kind.title.capitalizedStart): \(kind.definition)")
      }
      let names = arms.filter { $0.mitigations.map(\.type).contains(kind) }.map(\.name).uniqued()
      return """
        In \(names.list("and")), the formula was \(kind.definition). Its mean over each batch was weighted and added \
        to the loss.
        """
    }
  }

  var calibrationSentences: [String] {
    var sentences = sentencesByArm { _, experiment in
      guard experiment.source.format.classes.count > 2 else {
        return "probabilities were calibrated by Platt scaling (Platt, 1999)"
      }
      return """
        probabilities were calibrated by bias-corrected temperature scaling (Alexandari et al., 2020), to which \
        heatsweep adds smoothed labels and a normal prior on the biases
        """
    }
    sentences += sentencesByArm { arm, experiment in
      "the operating point was \(arm.alternatives.map(experiment.operatingPointText).uniqued().list("or"))"
    }
    sentences += sentencesByArm { arm, _ in
      let sources = arm.alternatives.map { $0.refit ? "an inner cross-validation" : "the validation images" }
      return "the calibration and the operating point came from \(sources.uniqued().list("or"))"
    }
    return sentences
  }
}

extension Experiment {
  fileprivate func operatingPointText(of arm: Arm) -> String {
    if let sensitivity = evaluation.sensitivity {
      return "chosen for a sensitivity of \(NumberText.shortPercent(sensitivity))"
    }
    guard !arm.alwaysUsesGroups(of: source.format) else { return "set to the frequency of the class" }
    let aim = "chosen for the best balanced accuracy"
    return source.format.classes.count > 2
      ? "\(aim), by dividing each probability by the prevalence of its class"
      : "\(aim), as the threshold nearest to the prevalence within one standard error of the optimum"
  }
}

extension Arm {
  /// Returns `text` if `holds` is true for all configurations of the arm, `text` with a qualification if it is true for
  /// only some, and `nil` if it is true for none.
  fileprivate func clause(_ text: String, if holds: (Arm) -> Bool) -> String? {
    let count = alternatives.count(where: holds)
    guard count > 0 else { return nil }
    return count == alternatives.count ? text : "for some of the sampled settings, \(text)"
  }

  fileprivate var mitigationClause: String? {
    guard mayHaveMitigation else { return nil }
    // The arm holds only a placeholder for a number that its trials sample.
    let hasRange = dimensions(within: "mitigation").contains { $0.distribution.bounds != nil }
    let texts = alternatives.map { arm in
      arm.mitigations.isEmpty ? "none" : arm.mitigations.map { hasRange ? $0.type.title : $0.phrase }.list("and")
    }
    let ranges = hasRange ? " (\(distributionText(within: "mitigation") ?? ""))" : ""
    return "the mitigation was \(texts.uniqued().list("or"))\(ranges)"
  }

  fileprivate func epochSelection(by metric: SelectionMetric) -> String {
    let accuracy = metric.title
    let stop = text(of: \.patience).map { " at most, until \($0) brought no higher \(accuracy)" } ?? ""
    if let choices = distributionText(within: "keep") { return "\(stop), testing the epoch that is \(choices)" }
    return stop + (alternatives.contains { $0.keep == .best } ? ", testing the epoch with the highest \(accuracy)" : "")
  }
}

extension MitigationSettings {
  /// The title, and the settings that have an effect.
  fileprivate var phrase: String {
    let details: [String?] = [
      type.fields.contains(.weight) ? "weight \(weightTitle)" : nil,
      targetClassTitle.map { "\(method.title) maps of the \($0)" },
      fill.map { "replacement: \($0.title)" },
      mask == .inside && maskFraction == 1 ? nil : maskTitle,
      type.fields.contains(.stepSize) ? "step size \(stepSize)" : nil,
      delayEpochs > 0 ? "from epoch \(delayEpochs + 1)" : nil,
    ]
    let text = details.compactMap(\.self).joined(separator: "; ")
    return (type.addsLossTerm ? "the " : "") + type.title + (text.isEmpty ? "" : " (\(text))")
  }
}

extension SamplerKind {
  fileprivate var clause: String {
    switch self {
    case .random: "hyperparameters were sampled at random"
    case .sobol: "hyperparameters were sampled from a scrambled Sobol sequence (Sobol, 1967; Owen, 1995)"
    case .bayesian:
      """
      hyperparameters were sampled by Bayesian optimization with a Gaussian process and expected improvement (Snoek et \
      al., 2012), in a variant that fits the kernel instead of integrating over its parameters, and takes its first \
      points from a Sobol sequence (Sobol, 1967)
      """
    }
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
