import DatasetSources
import Images
import Statistics
import Studies

extension TrialResult {
  /// The maximum duration in seconds, about thirty years.
  package static let maxSeconds = 1e9

  /// Returns the reason to reject this result from another machine, which describes the first value that the trial
  /// could not have produced; `nil` if the result is acceptable.
  /// - Parameter trial: the trial with the values that its sampler has chosen.
  package func rejectionReason(for trial: Trial, files: [String]) -> String? {
    let expectedValues = trial.hasDeferredValues ? trial.sampledValues : nil
    guard !trial.hasUnsampledValues, sampledValues == expectedValues else {
      return "sampledValues: expected \(trial.hasDeferredValues ? "those that the sampler has chosen" : "none")"
    }
    guard trial.isTested || test == nil else { return "expected no test, since final trials follow the search" }
    let isComplete = trial.isTested ? test != nil : state == .done
    guard [divergence != nil, isPruned, isComplete].count(where: \.self) == 1 else {
      return "expected either divergence, pruning or test"
    }
    guard !isPruned || (trial.arm.pruner != .none && !epochs.isEmpty) else { return "the trial was not pruned" }
    guard epochs.count <= trial.arm.epochs, !isComplete || trial.arm.isComplete(after: epochs) else {
      return "epochs: expected \(trial.arm.epochs), found \(epochs.count)"
    }
    let expectedEpoch = isComplete ? trial.arm.keptEpoch(of: epochs).map { $0 + 1 } : nil
    guard testedEpoch == expectedEpoch else {
      return "testedEpoch: expected \(expectedEpoch ?? 0), found \(testedEpoch ?? 0)"
    }
    guard files == outputFiles else { return "files: expected \(outputFiles), found \(files)" }
    return valueError(in: trial.experiment)
  }

  /// Returns an error message for the first value that no version of heatsweep can produce; `nil` if there is none. The
  /// check does not depend on the version, so that it also applies to stored results.
  package func valueError(in experiment: Experiment) -> String? {
    guard testedEpoch.map({ $0 >= 1 && $0 <= epochs.count }) ?? true else { return "testedEpoch: no such epoch" }
    let seconds =
      [trainingSeconds, evaluationSeconds] + [slowMethodSeconds, featureSeconds, loadingSeconds].compactMap(\.self)
    guard seconds.allSatisfy({ $0 >= 0 }) else { return "negative duration" }
    guard seconds.allSatisfy({ $0 <= Self.maxSeconds }) else { return "expected a duration below \(Self.maxSeconds) s" }
    guard (0...Limits.threads).contains(machine?.threads ?? 0) else {
      return "machine.threads: expected at most \(Limits.threads)"
    }
    let machineTexts = [machine?.cpu, machine?.instructionSet, machine?.gpu, machine?.build]
    let texts = ([divergence, imageDigest, modelDigest] + machineTexts).compactMap(\.self)
    guard texts.allSatisfy(Limits.allows) else {
      return "expected texts of at most \(Limits.textLength) bytes without control characters"
    }
    if let reason = (epochs + [completedEpoch]).lazy.compactMap({ $0?.rejectionReason }).first { return reason }
    if let test { return rejectionReason(in: test, of: experiment) }
    return self == withoutTest ? nil : "expected no results of a test, since the model is untested"
  }

  private func rejectionReason(in test: Evaluation, of experiment: Experiment) -> String? {
    let classNames = experiment.source.format.classes
    guard trueClasses.count == experiment.images.test, predictions.count == trueClasses.count,
      test.imageCount == trueClasses.count, (trueClasses + predictions).allSatisfy(classNames.indices.contains)
    else { return "expected a class and a prediction for each of \(experiment.images.test) test images" }
    let accuracy = Double(zip(trueClasses, predictions).count { $0 == $1 }) / Double(max(1, trueClasses.count))
    guard abs(test.accuracy - accuracy) < 1e-9 else {
      return "test.accuracy: expected \(accuracy), the fraction of correct predictions, found \(test.accuracy)"
    }
    guard Set(testByClass.keys).isSubset(of: classNames) else { return "testByClass: unknown class" }
    // All names that `ImageDataset.groupNames` can contain.
    let variants = ImageVariant.builtIn
    let groupNames = experiment.source.format.groups ?? variants.flatMap { [true, false].map($0.region.groupName) }
    guard Set(predictionMetrics?.byClass.keys.map(\.self) ?? []).isSubset(of: classNames),
      Set(predictionMetrics?.byGroup.keys.map(\.self) ?? []).isSubset(of: groupNames)
    else { return "predictionMetrics: unknown class or group" }
    guard Set(variantResults?.outcomes.keys.map(\.self) ?? []).isSubset(of: variants.map(\.change)) else {
      return "variantResults: unknown variant"
    }
    let names = Set(classNames.flatMap { name in groupNames.map { "\(name) \($0)" } })
    guard Set(robustness?.accuracyByGroup.keys.map(\.self) ?? []).isSubset(of: names) else {
      return "robustness: unknown class or group"
    }
    let outcomes = (robustness?.outcomes?.values.map(\.self) ?? []) + [robustness?.controlOutcomes].compactMap(\.self)
    guard outcomes.allSatisfy({ $0.rawValue.utf8.count == trueClasses.count }) else {
      return "robustness.outcomes: expected one per test image"
    }
    guard [swap, mirroredSwap].allSatisfy({ $0?.isValid(imageCount: trueClasses.count) != false }) else {
      return "swap: expected two outcomes for some of the test images"
    }
    let pixelCount = Double(experiment.source.format.height * experiment.source.format.width)
    for metrics in imageMetrics.values {
      if let error = metrics.rejectionReason(imageCount: trueClasses.count, pixelCount: pixelCount) {
        return "imageMetrics: \(error)"
      }
    }
    for logits in [logits, patientDecisions?.logits].compactMap(\.self) {
      let hasValidSize = logits.classCount == classNames.count && logits.imageCount <= trueClasses.count
      guard logits.values.allSatisfy(\.isFinite), hasValidSize else {
        return "logits: expected finite numbers, one per image and class"
      }
    }
    guard operatingPoint?.isValid(classCount: classNames.count) != false, patientDecisions?.isValid != false else {
      return "operatingPoint: expected numbers from 0 to 1, one per class"
    }
    // The list is built in several statements, since the compiler takes ten seconds for a single expression.
    var fractions = Array(iouThresholds.values) + (robustness?.accuracies ?? [])
    for evaluation in [test] + testByClass.values {
      let counts = [evaluation.imageCount] + evaluation.mapMetrics.values.flatMap { [$0.imageCount, $0.emptyCount] }
      guard counts.allSatisfy((0...trueClasses.count).contains) else {
        return "expected numbers of images up to \(trueClasses.count)"
      }
      for (quantity, mean) in evaluation.mapMetrics.values.flatMap(\.means) where quantity.range != 0...1 {
        let limit = min(quantity.range.upperBound, pixelCount)
        guard (0...limit).contains(mean) else { return "\(quantity.rawValue): expected a number up to \(limit)" }
      }
      if let error = magnitudeError(evaluation.loss) { return error }
      fractions.append(evaluation.accuracy)
      fractions += evaluation.mapMetrics.values.flatMap(\.fractions)
    }
    fractions += predictionMetrics?.fractions ?? []
    fractions += [regionOverlap?.dice, regionOverlap?.missingFraction].compactMap(\.self)
    for outcome in variantResults?.outcomes.values.map(\.self) ?? [] {
      fractions += [outcome.accuracy, outcome.flipRate].compactMap(\.self)
    }
    return fractions.lazy.compactMap(fractionError).first
  }
}

private enum Limits {
  static let threads = 4096
  static let textLength = 1000

  /// Losses are Float32 numbers, which are below 3.5e38. The norm of a billion of them is below 1.1e43.
  static let magnitude = 1e45

  static func allows(_ text: String) -> Bool {
    text.utf8.count <= textLength && !text.unicodeScalars.contains { $0.properties.generalCategory == .control }
  }
}

/// Returns an error message if the value is outside 0...1, and otherwise `nil`. A tolerance allows for rounding errors
/// in sums of many numbers.
func fractionError(_ value: Double) -> String? {
  (-1e-5...1 + 1e-5).contains(value) ? nil : "expected a fraction from 0 to 1, found \(value)"
}

/// Returns an error message if a loss or a norm is larger than training can produce, and otherwise `nil`. Such a value
/// could not be charted.
private func magnitudeError(_ value: Double) -> String? {
  abs(value) <= Limits.magnitude
    ? nil : "expected a number between -\(Limits.magnitude) and \(Limits.magnitude), found \(value)"
}

extension EpochResult {
  /// An error message for the first value that no training can produce; `nil` if there is none.
  package var rejectionReason: String? {
    let magnitudes = [trainingLoss, validationLoss, gradientNorms?.classification, gradientNorms?.heatmap]
    let fractions: [Double?] = [
      trainingAccuracy, validationAccuracy, balancedAccuracy, robustAccuracy, swapAccuracy, score.value,
    ]
    return fractions.compactMap(\.self).compactMap(fractionError).first
      ?? magnitudes.lazy.compactMap(\.self).compactMap(magnitudeError).first
  }
}

extension ImageMetrics {
  fileprivate func rejectionReason(imageCount: Int, pixelCount: Double) -> String? {
    for quantity in quantities {
      let values = self[quantity]
      guard values.count <= min(imageCount, Self.maxImages) else { return "expected at most one value per image" }
      let limit = Float(min(quantity.range.upperBound, pixelCount))
      if let value = values.lazy.compactMap(\.self).first(where: { !(-1e-3...limit + 1e-3).contains($0) }) {
        return "\(quantity.rawValue): expected a number from 0 to \(limit), found \(value)"
      }
    }
    return nil
  }
}

extension PredictionMetrics {
  /// All values and the ends of their intervals, scaled to 0...1 for validation by the range of their metric. No mean
  /// absolute error exceeds the number of classes.
  var fractions: [Double] {
    ([overall] + byClass.values + byGroup.values).flatMap { estimates in
      estimates.flatMap { quantity, estimate -> [Double] in
        let numbers = [estimate.value, estimate.interval?.lower, estimate.interval?.upper].compactMap(\.self)
        let confidence = [estimate.interval?.confidence].compactMap(\.self)
        let range = quantity.range.clamped(to: -1...Double(ClassName.allowedCount.upperBound))
        return numbers.map { ($0 - range.lowerBound) / (range.upperBound - range.lowerBound) } + confidence
      }
    }
  }
}

extension MapMetrics {
  /// The means of the quantities whose range is 0...1. Quantities that can be larger, such as `lift`, are left out.
  fileprivate var fractions: [Double] {
    means.filter { $0.key.range == 0...1 }.values.sorted() + meansExcludingEmpty.values
  }
}
