import Attribution
import Conclusions
import Documents
import Mitigations
import Studies
import TrialResults

/// The publications of the methods that the study used, sorted by author, and where the manual describes them.
struct ReferenceSection {
  let study: Study
  let analysis: Analysis
  let externalTests: [ExternalTest]

  var section: Section {
    let all = study.experiments.flatMap(\.references) + metricReferences + statisticalReferences
    let basis = PaperLoss.reference.map { Reference("basis of heatsweep and of its synthetic hearts", $0) }
    let byPublication = Dictionary(grouping: all + [basis].compactMap(\.self), by: \.publication)
    let items = byPublication.sorted { $0.key < $1.key }.map { publication, references in
      "\(publication) Used for: \(references.map(\.method).uniqued().joined(separator: "; "))."
    }
    let manual = """
      The manual describes the methods and how heatsweep adapts them. Start with `statistics.md`, \
      `reference-mitigations.md` and `reference-metrics.md`. The manual is installed in \
      `share/doc/heatsweep/manual`.
      """
    return Section(
      id: "references", title: "References", style: .expandedInPrint,
      blocks: [.paragraph(RichText(markingCodeIn: manual)), .list(items)])
  }

  private var metricReferences: [Reference] {
    let measured = Quantity.all.filter { quantity in
      analysis.experiments.contains { experiment in
        let methods = experiment.settings.evaluation.methods
        let metrics = quantity.needsHeatmap ? methods.map { Metric($0, quantity) } : [Metric(quantity)]
        return metrics.contains(where: experiment.hasValues)
      }
    }
    let ofQuantities = measured.compactMap { quantity in
      quantity.reference.map { Reference("the metric `\(quantity.rawValue)`", isVariant: quantity.origin != nil, $0) }
    }
    let hasDetector = externalTests.flatMap(\.predictions.values).contains { !$0.oodLevels.isEmpty }
    let hasConcepts = analysis.experiments.contains { $0.concepts != nil }
    return ofQuantities + (hasConcepts ? Reference.concepts : []) + (hasDetector ? [.outOfDistribution] : [])
  }

  private var statisticalReferences: [Reference] {
    let sources = study.experiments.map(\.source)
    let tested = analysis.comparisons.filter { $0.test != nil }
    var references: [Reference] = [.dropInterval]
    if sources.contains(where: { $0.countsPatients(in: .testAccuracy) }) {
      references += [.deltaMethod, .scoreInterval, .effectiveSampleSize]
    }
    if sources.contains(where: { $0.foldCount != nil }) { references.append(.crossValidation) }
    if !tested.isEmpty { references.append(.holm) }
    if tested.contains(where: { $0.test?.patientVariance != nil }) {
      references += [.pairedTest, .smallCounts, .modelVariance]
    }
    if tested.contains(where: { $0.test?.patientVariance == nil }) { references += [.signedRanks, .rankSums] }
    if tested.contains(where: { $0.arm.source.foldCount != nil }) { references.append(.overlappingFolds) }
    if analysis.experiments.contains(where: { !$0.reliances.isEmpty }) { references += [.clusters, .ratioInterval] }
    return references
  }
}

extension Experiment {
  fileprivate var references: [Reference] {
    let calibration: Reference = source.format.classes.count > 2 ? .temperatureScaling : .plattScaling
    return arms.flatMap(\.searchReferences) + alternatives.flatMap(\.trainingReferences) + [calibration]
      + evaluation.methods.map(Reference.init(of:))
  }
}

extension Arm {
  fileprivate var searchReferences: [Reference] {
    let ofPruner: [Reference] = pruner == .asha ? [.pruning] : []
    guard !search.space.isEmpty else { return ofPruner }
    switch search.sampler {
    case .random: return ofPruner
    case .sobol: return ofPruner + [.sobolSequence, .scrambling]
    case .bayesian: return ofPruner + [.bayesianSearch, .sobolSequence, .scrambling]
    }
  }
}

extension TrainingSettings {
  fileprivate var trainingReferences: [Reference] {
    let kinds = mitigations.flatMap { [$0.type] + $0.type.parts }
    var references = kinds.compactMap { kind in
      kind.reference.map { Reference(kind.title, isVariant: kind.origin != nil, $0) }
    }
    references += mitigations.compactMap(\.optimizedMethod).map(Reference.init(of:))
    if kinds.contains(where: { $0.input == .targetLayers }) { references.append(.activationMaps) }
    if let publication = model.reference { references.append(Reference(model.name, publication)) }
    if optimizer == .adam { references.append(.adam) }
    if optimizer == .adamw { references.append(.adamW) }
    if labelSmoothing > 0 { references.append(.labelSmoothing) }
    return references
  }
}

extension Reference {
  fileprivate init(of method: AttributionMethodKind) {
    self.init(method.title, isVariant: method.type.origin != nil, method.reference)
  }
}
