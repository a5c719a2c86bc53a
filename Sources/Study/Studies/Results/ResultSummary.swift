import Kernels

/// The part of a result that must be equal if a trial is trained on several hosts.
package struct ResultSummary: Codable, Sendable, Equatable {
  /// A number on which verdicts depend.
  private struct DecidingValue: Codable, Equatable {
    let name: String
    let value: Double?

    /// The largest difference that other rounding explains.
    let tolerance: Double
  }

  /// The instruction set of the worker; `nil` if it is not a known one. With the same set, results are equal bit by
  /// bit, unless a GPU was used.
  private let instructionSet: String?

  private let gpu: String?

  /// The names and fields of the columns of `results.csv` that may not differ.
  package var columns: [[String]]

  private let weightsDigest: String?

  /// The numbers on which verdicts depend.
  private let decidingValues: [DecidingValue]

  /// `instructionSet` and `gpu` are those that the coordinator knows. The result may claim others, to be compared less
  /// strictly.
  /// - Parameter plannedMetric: the metric of the first comparison in the study file, which decides if there is one.
  package init(
    _ record: TrialRecord, weightsDigest: String?, instructionSet: String?, gpu: String?, plannedMetric: Metric? = nil
  ) {
    columns = (ResultsColumn.all(for: [record]) + ResultsColumn.ofAllClasses(of: record)).compactMap { column in
      column.mayDiffer ? nil : column.text(record).map { [column.name, $0] }
    }
    let knownSets = InstructionSet.allCases.map(\.rawValue) + [InstructionSet.widest.name]
    self.instructionSet = knownSets.first { $0 == instructionSet }
    self.gpu = gpu
    self.weightsDigest = weightsDigest
    decidingValues = Self.decidingValues(of: record, plannedMetric: plannedMetric)
  }

  /// Describes how this result differs from another result of the trial, such as `test_accuracy is 0.5 instead of 0.9`;
  /// `nil` if both agree.
  package func difference(from other: ResultSummary) -> String? {
    // Every honest worker names its instruction set, so naming none does not excuse a difference.
    let hasOtherSet = instructionSet != nil && other.instructionSet != nil && instructionSet != other.instructionSet
    let isReproducible = !hasOtherSet && gpu == nil && other.gpu == nil
    for (own, others) in zip(decidingValues, other.decidingValues) where own.value != others.value {
      // The smaller tolerance applies, since each follows from what a worker has said.
      let tolerance = isReproducible ? 0 : min(own.tolerance, others.tolerance)
      if let value = own.value, let otherValue = others.value, abs(value - otherValue) <= tolerance { continue }
      let texts = [own, others].map { $0.value.map { "\($0)" } ?? "empty" }
      // Whether masks count as unreliable depends on thresholds, which rounding can cross. Whether a model was tested
      // does not.
      let isComparable = isReproducible || own.name == Metric.testAccuracy.name || !texts.contains("empty")
      if isComparable { return "\(own.name) is \(texts[0]) instead of \(texts[1])" }
    }
    guard isReproducible else { return nil }
    let otherFields = Dictionary(other.columns.map { ($0[0], $0[1]) }) { $1 }
    if let column = columns.first(where: { otherFields[$0[0]] != $0[1] }) {
      return "\(column[0]) is \(column[1]) instead of \(otherFields[column[0]] ?? "empty")"
    }
    let agrees = weightsDigest == other.weightsDigest && columns.count == other.columns.count
    return agrees ? nil : "the weights differ"
  }

  /// Returns the values on which verdicts depend, with the same names in the same order for all results of a trial, the
  /// test accuracy first.
  private static func decidingValues(of record: TrialRecord, plannedMetric: Metric?) -> [DecidingValue] {
    let result = record.result
    let tolerances = RoundingTolerances(record)
    let planned = plannedMetric.map { $0.scope.isEmpty ? $0 : Metric($0.quantity) }
    let metrics =
      [.testAccuracy, .robustAccuracy, Metric(.balancedAccuracy), Metric(.auroc)] + [planned].compactMap(\.self)
    let values = metrics.map { metric in
      let value = metric.value(of: record) ?? (metric == .robustAccuracy ? result?.robustness?.maxRobustAccuracy : nil)
      return DecidingValue(name: metric.name, value: value, tolerance: tolerances.tolerance(of: metric))
    }
    // The metrics of patients and all intervals are computed from the values of single images.
    let outcomes = result?.robustness?.outcomes?[.robustAccuracy]?.values.compactMap(\.self)
    return values + [
      DecidingValue(
        name: "the accuracy of the robust outcomes", value: outcomes?.mean,
        tolerance: tolerances.tolerance(of: .robustAccuracy)),
      DecidingValue(
        name: "the mean probability of the true classes", value: result?.meanOfTrueClasses(result?.logits),
        tolerance: tolerances.tolerance(of: .testAccuracy)),
      DecidingValue(
        name: "the mean probability of the patients' classes",
        value: result?.meanOfTrueClasses(result?.patientDecisions?.logits),
        tolerance: tolerances.tolerance(of: .robustAccuracy)),
    ]
  }
}

/// The amounts by which the metrics of a trial can change if its sums are rounded differently; see `cluster/README.md`
/// for measurements.
private struct RoundingTolerances {
  private let trainsPlainHead: Bool
  private let imageCount: Int
  private let smallestClassCount: Int

  init(_ record: TrialRecord) {
    let arm = record.trial.arm
    trainsPlainHead = arm.isPretrained && arm.trainableLayers == .head && arm.mitigations.isEmpty
    imageCount = max(1, record.result?.test?.imageCount ?? 1)
    smallestClassCount = max(1, record.result?.testByClass.values.map(\.imageCount).min() ?? 1)
  }

  func tolerance(of metric: Metric) -> Double {
    // Lifts and similar metrics have no scale on which a tolerance could be stated.
    guard metric.quantity.range.upperBound <= 2 else { return .greatestFiniteMagnitude }
    let isPerClass = ![.testAccuracy, .robustAccuracy].contains(metric) && metric.method == nil
    let count = Double(isPerClass ? smallestClassCount : imageCount)
    // A head without a mitigation is nearly the same model, except for images near a boundary.
    guard !trainsPlainHead else { return max(0.1, 2 / count) }
    // Otherwise, rounding errors grow until it is another model: three standard errors of a difference at 50 %.
    let sampling = max(0.1, 3 * (0.5 / count).squareRoot())
    // The training images do not determine heatmaps, nor the predictions for changed images.
    return Metric.Quantity.predictionQuantities.contains(metric.quantity) ? sampling : max(sampling, 0.5)
  }
}

extension TrialResult {
  fileprivate func meanOfTrueClasses(_ logits: ClassLogits?) -> Double? {
    guard let logits else { return nil }
    return trueClasses.enumerated().compactMap { image, label in
      logits.probabilities(of: image).dropFirst(max(0, label)).first.map(Double.init)
    }.mean
  }
}

extension ResultsColumn {
  var mayDiffer: Bool { name == "attempts" || name.hasPrefix("worker") || name.hasSuffix("_seconds") }
}

extension Study {
  /// Whether all hosts compute the same bits, whatever their workers say about their CPUs and GPUs.
  private var roundsAlike: Bool { device == .cpu && isIndependentOfCPU }

  /// Whether all CPUs compute the same bits. Only x86-64 has several instruction sets.
  package var isIndependentOfCPU: Bool {
    instructionSet != nil || InstructionSet(rawValue: InstructionSet.widest.name) == nil
  }

  /// A line for the user on how results are compared; `nil` if none are.
  package var verificationNotice: String? {
    guard verifiedFraction > 0 else { return nil }
    guard !roundsAlike else {
      return "verify: results must be equal bit by bit, so no GPU is used; to use GPUs, set `device: auto`"
    }
    return """
      warning: verify: results of different CPUs and of GPUs are compared with wide tolerances, within which a worker \
      can forge them; to compare them exactly, start a study with `instruction_set: avx2` and `device: cpu`
      """
  }

  /// The trials that are trained on a second host: the fraction `verifiedFraction`, chosen at random. Workers know the
  /// seed, and could return wrong results of all other trials.
  package func selectVerifiedTrials() -> Set<Int> {
    let numbers = trials().map(\.number)
    let count = Int((verifiedFraction * Double(numbers.count)).rounded(.up))
    return Set(numbers.shuffled().prefix(count))
  }
}
