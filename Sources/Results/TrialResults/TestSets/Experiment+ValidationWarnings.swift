import Datasets
import Documents
import Files
import Images
import Statistics
import Studies

extension ImageDataset {
  /// The images of each subgroup that counts in a `ValidationScore`; empty without a column of groups.
  package var scoredSubgroups: [[Int]] {
    guard format.hasGroupColumn else { return [] }
    return imagesBySubgroup.filter { patientCount(of: $0) >= Metric.Quantity.minPatientsPerSubgroup }
  }
}

extension Experiment {
  /// Returns warnings about what the validation images are too few for.
  /// - Parameter seed: the seed of the experiment's images.
  func validationWarnings(folds: [ImageSets], seed: UInt64) -> [DatasetWarning] {
    let isHalved = source.format.hasGroupColumn && alternatives.contains(where: \.retrainsLastLayer)
    let used = folds.map { (isHalved ? $0.halvingValidation(seed: seed)?.others ?? $0 : $0).withoutUnselectedSlices }
    let usesSubgroups = isSearch || isHalved || alternatives.contains(where: \.comparesEpochs)
    return [sensitivityWarning(used), usesSubgroups ? subgroupWarning(used, isHalved: isHalved) : nil].compactMap(
      \.self)
  }

  private func sensitivityWarning(_ folds: [ImageSets]) -> DatasetWarning? {
    guard let sensitivity = evaluation.sensitivity else { return nil }
    // The inner folds of a refit hold out each training image once.
    let hasInnerFolds = alternatives.allSatisfy(\.refit) && source.customDataset?.settings.folds != .sites
    let counts = folds.map { sets in
      let images = hasInnerFolds ? sets.trainingWithValidation.training : sets.validation
      return images.patientCount(
        of: (0..<images.count).filter { images.classIndices[$0] == source.format.positiveClass })
    }
    return OperatingPoint.warning(aboutSensitivity: sensitivity, positiveCount: counts.min() ?? 0).map {
      DatasetWarning(
        "\($0)", details: "Enlarge the validation set, or lower `sensitivity`.", canOverturnConclusion: true)
    }
  }

  private func subgroupWarning(_ folds: [ImageSets], isHalved: Bool) -> DatasetWarning? {
    let format = source.format
    guard format.hasGroupColumn, let groups = format.groups else { return nil }
    let omitted = folds.flatMap { sets in
      Set(0..<format.subgroupCount).subtracting(
        sets.validation.scoredSubgroups.map { sets.validation.subgroup(of: $0[0]) })
    }
    let names = Set(omitted).sorted().map { "\(format.classes[$0 / groups.count]) with \(groups[$0 % groups.count])" }
    guard !names.isEmpty else { return nil }
    let half = isHalved ? " Last-layer retraining has only half of the validation patients for it." : ""
    return DatasetWarning(
      """
      The validation score leaves out the groups with fewer than \(Metric.Quantity.minPatientsPerSubgroup) patients: \
      \(names.shortList(maxCount: 4)).
      """, details: "It cannot tell whether a model fails there.\(half) Enlarge the validation set.",
      canOverturnConclusion: true)
  }
}
