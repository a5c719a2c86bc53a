import Attribution
import Conclusions
import Datasets
import Documents
import Images
import Studies

/// A methods section for publications, generated from the resolved study and the tests that were done.
extension StudyReport {
  var methodsSection: Section {
    let texts = methodsParagraphs
    let references = Reference.all.filter { reference in texts.contains { $0.contains(reference.citation) } }
    var blocks: [Block] = texts.map { .paragraph(RichText($0)) }
    blocks += [.heading("References"), .list(references.map(\.text))]
    return Section(id: "methods", title: "Methods and references", style: .expandedInPrint, blocks: blocks)
  }

  package var methodsParagraphs: [String] {
    var paragraphs: [[String?]] = [experimentSentences, trainingSentences, searchSentences, lossSentences]
    paragraphs += mitigationDefinitions.map { [$0] }
    paragraphs += [calibrationSentences, [patients], metricSentences, [swapTest, outOfDistribution]]
    paragraphs += testParagraphs + [[software]]
    return paragraphs.map { $0.compactMap(\.self).joined(separator: " ") }.filter { !$0.isEmpty }
  }

  /// Returns one sentence per distinct clause. Each sentence names the arms to which it applies, unless it applies to
  /// all arms.
  /// - Parameter clause: returns the clause for an arm, or `nil` if there is nothing to say about the arm.
  func sentencesByArm(_ clause: (Arm, Experiment) -> String?) -> [String] {
    let all = study.experiments.flatMap { experiment in
      experiment.arms.map { (arm: $0.name, experiment: experiment.name, clause: clause($0, experiment)) }
    }
    let byName = Dictionary(grouping: all, by: \.arm)
    let byClause = Dictionary(grouping: all, by: \.clause)
    return all.compactMap(\.clause).uniqued().map { clause in
      guard byClause.count > 1 else { return "\(clause.capitalizedStart)." }
      let names = byClause[clause, default: []].map { arm, experiment, _ -> String in
        let holdsInAllExperiments = byName[arm, default: []].allSatisfy { $0.clause == clause }
        return arm.inQuotes + (holdsInAllExperiments ? "" : " of experiment \(experiment)")
      }.uniqued()
      return "In the \(names.count == 1 ? "arm" : "arms") \(names.list("and")), \(clause)."
    }
  }

  private var experimentSentences: [String] {
    let experiments = study.experimentsByBaseName.map { experiments in
      let labels = experiments.compactMap(\.source.label)
      let start = labels.count > 1 ? "with the labels \(labels.list("and")) (for \(labels[0]): " : "("
      return "experiment \(experiments[0].baseName) \(start)\(experiments[0].descriptions.joined(separator: "; ")))"
    }
    let origins = study.experiments.compactMap(\.source.description.origin).uniqued()
    let seeds = [true, false].compactMap { areEqual -> String? in
      let names = study.experiments.filter { $0.arms.count > 1 && $0.hasCommonInitialWeights == areEqual }.map(
        \.baseName
      ).uniqued()
      guard !names.isEmpty else { return nil }
      return """
        Within \(names.count == 1 ? "experiment" : "each of the experiments") \(names.list("and")), all arms used the \
        same seeds\(areEqual ? ", and so the same initial weights" : "").
        """
    }
    return ["Models were trained in \(experiments.list("and"))."] + origins + seeds
  }

  /// A description of how predictions per patient were made; `nil` if there are none.
  private var patients: String? {
    let records = analysis.records.filter { $0.scopedMetrics[Metric(.testAccuracy, scope: .patients)] != nil }
    let texts = records.map { record -> String in
      guard record.result?.hasPatientClassifier == true else { return "the mean logits of their images" }
      let input = record.trial.arm.patientInput == .logits ? "logits" : "inputs of the network’s head"
      return "a logistic regression on the \(input), averaged over the images of each view, with the views side by side"
    }
    let hasVolumes = study.experiments.map(\.source.format).contains {
      $0.hasVolumes && !$0.segments.isEmpty && !$0.masksMarkIrrelevantRegion
    }
    let slices = hasVolumes ? " Slices were weighted by the area of the region that the model found in them." : ""
    return texts.isEmpty ? nil : "Patients were classified by \(texts.uniqued().list("and")).\(slices)"
  }

  private var metricSentences: [String] {
    let metrics = analysis.comparisons.filter { $0.test != nil }.map(\.metric)
    let quantities = metrics.map(\.quantity).uniqued()
    guard !quantities.isEmpty else { return [] }
    let definitions = quantities.map { $0.definition + $0.credit.citation }.joined(separator: "; ")
      .replacing("patient", with: main.chosenArm.unitNoun)
    var sentences = ["The included models were compared on test images by \(definitions)."]
    // The swap test has a paragraph of its own, since it is also done without a comparison.
    sentences += quantities.filter { !$0.isSwapTestMetric }.compactMap(\.origin).uniqued()
    let methods = metrics.compactMap(\.method).uniqued()
    guard !methods.isEmpty else { return sentences }
    let citedMethods = methods.map { method in
      "\(method.title)\(method.credit.citation) for the \(method.type.explainsTrueClass ? "true" : "predicted") class"
    }
    sentences.append("Heatmaps were computed by \(citedMethods.list("and")).")
    sentences += methods.compactMap(\.credit.origin)
    sentences.append(
      """
      Negative values were set to 0, and maps that are coarser than the image were upsampled bilinearly between the \
      centers of the cells’ receptive fields. Their metrics are means of the per-class means. In comparisons with a \
      mask, a heatmap without positive values counts as 0.
      """)
    let slow = methods.filter(\.isSlow).map(\.title) + quantities.filter(\.isSlow).map { "the \($0.title)" }
    if !slow.isEmpty { sentences.append("Only a sample of the test images was used for \(slow.list("and")).") }
    return sentences
  }

  /// The description of the background swap test, or `nil` if it was not run for any model.
  private var swapTest: String? {
    guard analysis.experiments.contains(where: { $0.hasValues(.swapAccuracy) }) else { return nil }
    return Quantity.swapAccuracy.credit.appended(
      to: """
        In the background swap test, objects of test images were pasted into a background of another class and, as a \
        control, into another background of their own class
        """)
  }

  /// The description of the out-of-distribution detector, or `nil` unless it was applied to an external test set.
  private var outOfDistribution: String? {
    guard testSets.external.flatMap(\.predictions.values).contains(where: { !$0.oodLevels.isEmpty }) else { return nil }
    return """
      External images were marked as out-of-distribution by the distance of their features from the principal \
      components of the study’s own images, a feature reconstruction error (Ndiour et al., 2020). Its cross-validated \
      limit, and a rule for blank images, are heatsweep’s own.
      """
  }

  private var software: String {
    let sets = Set(analysis.records.compactMap(\.result?.machine?.instructionSet)).sorted()
    let gpus = Set(analysis.records.compactMap(\.result?.machine?.gpu)).sorted()
    var instructions = ""
    if !sets.isEmpty { instructions += " on CPUs with \(sets.joined(separator: " and "))" }
    if !gpus.isEmpty { instructions += " and with PyTorch on \(gpus.joined(separator: " and "))" }
    return """
      Models were trained and analyzed with heatsweep \(versions.heatsweep) (Swift \(versions.swift), oneDNN \
      \(versions.oneDNN))\(instructions), with the study seed \(study.seed). The program builds on a study of heatmap \
      losses (Callanan et al., 2022).
      """
  }
}

extension Experiment {
  /// Whether all arms are known to get the same initial weights from the same seed. This is false for a linear probe,
  /// which has no random initialization, and for a mitigation that predicts regions, which adds layers.
  fileprivate var hasCommonInitialWeights: Bool {
    alternatives.allSatisfy { arm in
      !arm.isLinearProbe && !arm.usesPredictedRegion && arm.model == arms[0].model
        && arm.globalPool == arms[0].globalPool
        && arm.weights?.digest == arms[0].weights?.digest && arm.lastLayerInit == arms[0].lastLayerInit
    }
  }
}
