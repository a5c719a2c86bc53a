import Evaluation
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
    guard !isPruned || (trial.settings.pruner != .none && !epochs.isEmpty) else { return "the trial was not pruned" }
    guard epochs.count <= trial.settings.epochs, !isComplete || trial.settings.isComplete(after: epochs) else {
      return "epochs: expected \(trial.settings.epochs), found \(epochs.count)"
    }
    let expectedEpoch = isComplete ? trial.settings.keptEpoch(of: epochs).map { $0 + 1 } : nil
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
    guard let test else {
      return self == withoutTest ? nil : "expected no results of a test, since the model is untested"
    }
    let fractions = iouThresholds.values + [regionOverlap?.dice, regionOverlap?.missingFraction].compactMap(\.self)
    return test.rejectionReason(in: experiment) ?? fractions.lazy.compactMap(fractionError).first
  }
}

extension TestResult {
  fileprivate func rejectionReason(in experiment: Experiment) -> String? {
    let format = experiment.source.format
    let classes = format.classes.indices
    let images = 0..<experiment.images.test
    guard trueClasses.count == images.count, predictedClasses.count == images.count,
      (trueClasses + predictedClasses + (validation?.classes ?? [])).allSatisfy(classes.contains)
    else { return "expected a class and a prediction for each of \(images.count) test images" }
    let all = ([logits, patientDecisions?.logits] + versions.values.map(\.logits)).map { ($0, images.count) }
    for case (let logits?, let count) in all + [(validation?.logits, validation?.classes.count ?? 0)] {
      guard logits.values.allSatisfy(\.isFinite), logits.classCount == classes.count, logits.imageCount <= count
      else { return "logits: expected finite numbers, one per image and class" }
    }
    guard operatingPoint?.isValid(classCount: classes.count) != false, patientDecisions?.isValid != false else {
      return "operatingPoint: expected numbers from 0 to 1, one per class"
    }
    // All names that `ImageDataset.groupNames` can contain.
    let groupNames = format.groups ?? ImageVariant.builtIn.flatMap { [true, false].map($0.region.groupName) }
    let parts = ["", "nonempty"] + format.classes.map { "class \($0)" } + groupNames.map { "group \($0)" }
    guard Set(groups.keys).isSubset(of: groupNames), Set(totals.keys).isSubset(of: parts),
      groups.values.joined().count <= images.count, groups.values.joined().allSatisfy(images.contains)
    else { return "expected the classes and groups of the test images" }
    let names =
      [Array(versions.keys), Array(obstacles.keys), Array(measurements.keys)] + totals.values.map { Array($0.keys) }
    guard names.allSatisfy({ $0.count <= Limits.names && $0.allSatisfy(Limits.allows) }) else {
      return "expected at most \(Limits.names) short names of edits and metrics"
    }
    for version in versions.values {
      let count = version.images.count
      guard count <= images.count, version.classes.count == count, version.flips?.count ?? count == count,
        version.logits?.imageCount ?? count == count,
        version.images.allSatisfy(images.contains), version.classes.allSatisfy((-1..<classes.count).contains)
      else { return "versions: expected a class for each of some test images" }
    }
    return figureError(in: format)
  }

  private func figureError(in format: ImageFormat) -> String? {
    func error(_ key: String, _ numbers: some Sequence<Double>) -> String? {
      let metric = Metric(name: key)
      // No metric of a heatmap exceeds the number of its pixels.
      let limit = key.hasSuffix("_count") ? trueClasses.count : metric?.method.map { _ in format.pixelsPerImage }
      let range = metric?.quantity.range ?? 0...Limits.magnitude
      let upper = min(range.upperBound, limit.map(Double.init) ?? Limits.magnitude)
      return numbers.first { !(range.lowerBound - 1e-3...upper + 1e-3).contains($0) }.map {
        "\(key): expected a number from \(range.lowerBound) to \(upper), found \($0)"
      }
    }

    for (key, measured) in measurements {
      let values = measured.values
      guard values.count <= trueClasses.count else { return "\(key): expected at most one value per image" }
      if let error = error(key, values.lazy.filter { !$0.isNaN }.map(Double.init)) { return error }
    }
    return totals.values.joined().lazy.compactMap { key, total in
      error(key, [total.value, total.interval?.lower, total.interval?.upper].compactMap(\.self))
        ?? total.interval.flatMap { fractionError($0.confidence) }
    }.first
  }
}

private enum Limits {
  static let threads = 4096
  static let textLength = 1000
  static let names = 2000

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
