import Studies

/// Accuracies on the test images after their irrelevant regions were changed, and accuracies by subgroup.
package struct Robustness: Codable, Sendable, Equatable {
  /// The reason why the accuracies after changes to masked regions are unreliable, and are therefore not reported.
  ///
  /// The reason is an enum instead of a string, so that a worker cannot inject its own text into the study's findings.
  package enum Unreliability: String, Codable, Sendable {
    case fewMasks, missedArtifacts, hiddenObjects, missedShortcut, relatedObjects

    /// There are too few masks to check whether objects depend on their backgrounds (`relatedObjects`).
    case uncheckedObjects

    /// The study skips the test; see `EvaluationPlan.skipsRobustness`.
    case notTested

    /// The test images allow no test with a misleading region, as when too few classes have irrelevant regions.
    case noRegions

    /// The reason as a clause for reports.
    package var text: String {
      switch self {
      case .fewMasks: "too few training or test images of a class have a mask that marks a region"
      case .missedArtifacts:
        "images whose artifact was removed or added are classified differently from unchanged ones: the masks seem to "
          + "miss artifacts or parts of them"
      case .hiddenObjects: "the artifacts hide parts of the objects, so that the measured accuracy would be too low"
      case .missedShortcut:
        "slightly larger regions mislead the model far more: the masks seem to miss a part of the shortcut"
      case .relatedObjects:
        "objects may also differ with their backgrounds, such as in light, sharpness or size, so that exchanging the "
          + "background would remove only a part of the shortcut"
      case .uncheckedObjects:
        "fewer than \(Robustness.minMasksPerClass) images of a class have a mask, too few to check that objects do not "
          + "depend on their backgrounds"
      case .notTested: "the study sets `robustness: false`"
      case .noRegions: "these test images allow no test with a misleading shortcut"
      }
    }
  }

  /// The accuracy after the irrelevant region of each image was replaced by that of a training image of another class,
  /// or the reason why that accuracy is unknown.
  package enum MisledAccuracy: Codable, Sendable, Equatable {
    /// The images have no irrelevant regions.
    case undefined

    case measured(Double)

    /// A part of the shortcut has remained in the images, so that the true accuracy is at most the measured one.
    case atMost(Double, because: Unreliability)

    case unreliable(Unreliability)
  }

  package var misledAccuracy: MisledAccuracy

  /// The accuracy after all artifacts were removed; `nil` if the masks mark objects.
  package var accuracyRegionRemoved: Double?

  /// The accuracy after an artifact was added to the images that had none; `nil` if there are no such images.
  package var accuracyRegionAdded: Double?

  /// For each of the accuracies on edited images, whether each test image was classified correctly; `nil` for generated
  /// images.
  package var outcomes: [Metric.Quantity: ImageOutcomes]?

  /// Whether each test image was classified correctly with the irrelevant region of a training image of its own class;
  /// `nil` for generated images, and in results of heatsweep 3.0.
  package var controlOutcomes: ImageOutcomes?

  /// The number of masks that each class needs for the check of whether objects depend on their backgrounds.
  package static let minMasksPerClass = 100

  /// The accuracy by class and subgroup, such as `HCM with marker`; empty if there are no subgroups.
  package var accuracyByGroup: [String: Double]

  package init(
    _ misledAccuracy: MisledAccuracy, accuracyRegionRemoved: Double? = nil, accuracyRegionAdded: Double? = nil,
    accuracyByGroup: [String: Double] = [:]
  ) {
    self.misledAccuracy = misledAccuracy
    self.accuracyRegionRemoved = accuracyRegionRemoved
    self.accuracyRegionAdded = accuracyRegionAdded
    self.accuracyByGroup = accuracyByGroup
  }

  /// The accuracy with misleading regions; `nil` unless it was measured reliably.
  package var robustAccuracy: Double? {
    guard case .measured(let accuracy) = misledAccuracy else { return nil }
    return accuracy
  }

  /// The upper bound of the accuracy with misleading regions; `nil` unless only that is known.
  package var maxRobustAccuracy: Double? {
    guard case .atMost(let accuracy, _) = misledAccuracy else { return nil }
    return accuracy
  }

  /// The reason why the accuracies after changes to masked regions are unreliable; `nil` if there is none.
  package var unreliability: Unreliability? {
    switch misledAccuracy {
    case .undefined, .measured: nil
    case .atMost(_, let reason), .unreliable(let reason): reason
    }
  }

  /// The check of the masks that has failed; `nil` if none has.
  package var failedMaskCheck: Unreliability? {
    guard case .unreliable(let reason) = misledAccuracy, reason != .notTested else { return nil }
    return reason
  }

  /// Turns the measured `robustAccuracy` into an upper bound of the true one.
  package mutating func limitToUpperBound(because reason: Unreliability) {
    misledAccuracy = robustAccuracy.map { .atMost($0, because: reason) } ?? .unreliable(reason)
  }

  package var accuracies: [Double] {
    [robustAccuracy, maxRobustAccuracy, accuracyRegionRemoved, accuracyRegionAdded].compactMap(\.self)
      + accuracyByGroup.values
  }
}

extension [TrialRecord] {
  /// Returns the records without the accuracies on edited regions in each experiment in which a check of the masks has
  /// failed for any model. The masks are the same for all, but only a model that uses what they miss can show it.
  package func heedingMaskChecks() -> [TrialRecord] {
    let failures = compactMap { record in
      record.result?.robustness?.failedMaskCheck.map { (record.trial.experiment.name, $0) }
    }
    guard !failures.isEmpty else { return self }
    let reasons = Dictionary(failures) { first, second in first == .fewMasks ? second : first }
    return map { record in
      guard let reason = reasons[record.trial.experiment.name], let own = record.result?.robustness else {
        return record
      }
      var withheld = record
      withheld.result?.robustness = Robustness(
        .unreliable(own.failedMaskCheck ?? reason), accuracyByGroup: own.accuracyByGroup)
      return withheld
    }
  }
}

/// Whether each test image was classified correctly, as one character per image: `1`, `0`, or `-` if it was not tested.
package struct ImageOutcomes: RawRepresentable, Codable, Sendable, Equatable {
  package let rawValue: String

  package init(rawValue: String) {
    self.rawValue = rawValue
  }

  /// - Parameter isCorrect: the outcome for each of `images`, which are indices below `imageCount`.
  package init(_ isCorrect: [Bool], of images: [Int], imageCount: Int) {
    var characters = [Character](repeating: "-", count: imageCount)
    for (image, isCorrect) in zip(images, isCorrect) {
      characters[image] = isCorrect ? "1" : "0"
    }
    rawValue = String(characters)
  }

  package var values: [Double?] {
    rawValue.map { character -> Double? in
      switch character {
      case "1": return 1
      case "0": return 0
      default: return nil
      }
    }
  }
}
