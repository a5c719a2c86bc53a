import Images
import Statistics
import Studies

/// The metrics of a model's predictions for the test images, each with its 95 % confidence interval over the patients.
///
/// With two classes, sensitivity, specificity and average precision refer to the positive class. With more classes,
/// AUROC and average precision are means of the one-vs-rest values of the classes. Classes without images are left out
/// of the means.
package struct PredictionMetrics: Codable, Sendable, Equatable {
  /// Estimates of the quantities in `Metric.Quantity.predictionQuantities`, except undefined ones.
  package typealias Estimates = [Metric.Quantity: Estimate]

  package var overall: Estimates

  /// AUROC, average precision, sensitivity and specificity of each class against all others, by class name.
  package var byClass: [String: Estimates]

  /// The metrics by subgroup (see `ImageDataset.groupNames`); empty if there are no subgroups.
  package var byGroup: [String: Estimates]

  package init(overall: Estimates, byClass: [String: Estimates] = [:], byGroup: [String: Estimates] = [:]) {
    self.overall = overall
    self.byClass = byClass
    self.byGroup = byGroup
  }

  /// - Parameters:
  ///   - groups: see `ImageDataset.groupNames`.
  ///   - patients: see `ImageDataset.patientIndices`.
  package init(
    _ predictions: ClassifierPredictions, format: ImageFormat, groups: [String] = [], patients: [Int] = []
  ) {
    let all = predictions.withPositiveClass(format.positiveClass)
    let confusion = all.confusion
    let auroc = all.auroc
    let averagePrecision = all.averagePrecision
    self.init(overall: all.estimates(in: format, auroc: auroc.overall, averagePrecision: averagePrecision.overall))
    overall = all.clustering(overall, by: patients)
    for (index, name) in format.classes.enumerated() {
      let estimates: [Metric.Quantity: Estimate?] = [
        .auroc: auroc.byClass[index], .averagePrecision: averagePrecision.byClass[index],
        .sensitivity: confusion.sensitivity(of: index), .specificity: confusion.specificity(of: index),
      ]
      byClass[name] = estimates.compactMapValues(\.self)
    }
    for (name, binary) in zip(format.classes, Set(patients).count < patients.count ? all.oneVersusRest : []) {
      byClass[name] = binary.clustering(byClass[name] ?? [:], by: patients)
    }
    for (group, indices) in Dictionary(grouping: groups.indices, by: { groups[$0] }) where !group.isEmpty {
      byGroup[group] = all.subset(indices).map {
        $0.clustering(
          $0.estimates(in: format, auroc: $0.auroc.overall, averagePrecision: $0.averagePrecision.overall),
          by: patients.isEmpty ? [] : indices.map { patients[$0] })
      }
    }
  }
}

extension ClassifierPredictions {
  /// Returns the value of one of the `Quantity.predictionQuantities` with its influences; `nil` if it is undefined.
  /// - Parameter patients: the patient number of each observation.
  func linearized(_ quantity: Metric.Quantity, patients: [Int]) -> LinearizedMetric? {
    switch quantity {
    case .testAccuracy: accuracy()
    case .balancedAccuracy: accuracy(strata: trueClasses)
    case .sensitivity: classCount == 2 ? accuracy(ofClass: positiveClass) : nil
    case .specificity: classCount == 2 ? accuracy(ofClass: 1 - positiveClass) : nil
    case .auroc: linearizedAUROC(patients: patients)
    case .logLoss: linearizedLogLoss
    case .averagePrecision: linearizedAveragePrecision
    case .calibrationError: linearizedCalibrationError
    case .brierScore: linearizedBrierScore
    case .quadraticKappa: linearizedQuadraticKappa
    case .meanAbsoluteError: linearizedMeanAbsoluteError
    default: nil
    }
  }

  /// Returns estimates with intervals over the patients, if any of these has several images.
  fileprivate func clustering(_ estimates: PredictionMetrics.Estimates, by patients: [Int])
    -> PredictionMetrics.Estimates
  {
    guard Set(patients).count < patients.count else { return estimates }
    var clustered = estimates
    for quantity in estimates.keys {
      var scores = ModelScores(linearized(quantity, patients: patients)?.clustered(by: patients))
      scores.range = quantity.range
      clustered[quantity]?.interval = scores.mean()?.interval
    }
    return clustered
  }

  /// For each class, the predictions of whether an image has it.
  fileprivate var oneVersusRest: [ClassifierPredictions] {
    let odds = trueClasses.indices.map { logOdds(logits: logits(of: $0)) }
    return (0..<classCount).compactMap { positive in
      ClassifierPredictions(
        classCount: 2, trueClasses: trueClasses.map { $0 == positive ? 1 : 0 },
        predictedClasses: predictedClasses.map { $0 == positive ? 1 : 0 },
        logits: odds.flatMap { [0, Float(min(max($0[positive], -1e30), 1e30))] })
    }
  }

  /// AUROC and average precision are arguments, since they take long to compute, and the caller needs them too.
  fileprivate func estimates(in format: ImageFormat, auroc: Estimate?, averagePrecision: Estimate?)
    -> PredictionMetrics.Estimates
  {
    let confusion = self.confusion
    let isBinary = confusion.counts.count == 2
    let isOrdered = format.areClassesOrdered == true
    let estimates: [Metric.Quantity: Estimate?] = [
      .testAccuracy: confusion.accuracy, .auroc: auroc, .averagePrecision: averagePrecision,
      .balancedAccuracy: confusion.balancedAccuracy,
      .sensitivity: isBinary ? confusion.sensitivity(of: positiveClass) : nil,
      .specificity: isBinary ? confusion.specificity(of: positiveClass) : nil, .calibrationError: calibrationError,
      .brierScore: brierScore, .quadraticKappa: isOrdered ? quadraticKappa : nil,
      .meanAbsoluteError: isOrdered ? meanAbsoluteError : nil,
    ]
    return estimates.compactMapValues(\.self)
  }
}

/// The mean accuracy over the classes that have images, so that a rare class counts as much as a frequent one.
package func balancedAccuracy(_ isCorrect: [Bool], classes: [Int]) -> Double {
  var counts: [Int: (correct: Int, total: Int)] = [:]
  for (isCorrect, classIndex) in zip(isCorrect, classes) {
    counts[classIndex, default: (0, 0)].total += 1
    if isCorrect { counts[classIndex, default: (0, 0)].correct += 1 }
  }
  // For classes of equal size, this is exactly the fraction of correct images.
  guard Set(counts.values.map(\.total)).count > 1 else {
    return Double(isCorrect.count { $0 }) / Double(max(isCorrect.count, 1))
  }
  let accuracies = counts.valuesInKeyOrder.map { Double($0.correct) / Double($0.total) }
  return accuracies.reduce(0, +) / Double(accuracies.count)
}
