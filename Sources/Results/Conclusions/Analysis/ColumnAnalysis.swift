import Datasets
import Images
import Statistics
import Studies
import TrialResults

/// Whether the models of an experiment follow a column, and what adjusting for it has changed.
package struct ColumnAnalysis: Sendable {
  package enum Test: Sendable {
    /// The column is the group, but is not shown to be associated with the class, so that there is nothing to follow.
    case unassociated

    /// The test images of each class have a single value.
    case singleValuePerClass

    /// The values differ only between sites, each of which is tested by other models.
    case differsByFold

    /// Too few test patients of a class differ in their value.
    case tooFewPatients

    /// The effects are those of the reference and of the default arm; at least one.
    case tested([Effect])
  }

  /// The effect of a value of the column on how often an arm's models predict the classes associated with it.
  package struct Effect: Sendable {
    package let arm: ArmAnalysis
    package let contrast: ColumnContrast
    package let difference: StratifiedDifference

    /// Whether the difference is significant, after the correction for all values, columns and arms that are tested.
    package let isFollowed: Bool

    /// Returns whether the effect is significant while the other is not, or else larger. The margin keeps rounding from
    /// deciding between two values that are compared only with each other.
    fileprivate func isStronger(than other: Effect) -> Bool {
      guard isFollowed == other.isFollowed else { return isFollowed }
      return abs(difference.estimate.value) > abs(other.difference.estimate.value) + 1e-9
    }
  }

  /// The test images of one class that have one value.
  package struct Cell: Sendable {
    package let classIndex: Int
    package let value: Int
    package let imageCount: Int
    package let patientCount: Int

    /// The accuracy of each of `arms`; `nil` if none of its models was tested on such images.
    package let accuracies: [Double?]

    /// Whether the accuracies are more than noise.
    package var isLarge: Bool { patientCount >= Metric.Quantity.minPatientsPerSubgroup }
  }

  /// An arm that is adjusted for the column, against the same arm without the adjustment.
  package struct Adjustment: Sendable {
    /// The comparison by overall accuracy.
    package let comparison: ArmComparison

    /// The comparison by the mean accuracy over the cells; `nil` if the arms have no fold in common.
    package let balanced: PooledDifference?
  }

  /// Of more arms, only the reference, the default one and the adjusted ones are shown.
  private static let maxArmCount = 6

  package let experiment: ExperimentAnalysis
  package let column: ScreenedColumn
  package let test: Test

  /// The arms that are shown, the reference first.
  package let arms: [ArmAnalysis]

  /// The cells that have test images, by class and then by value.
  package let cells: [Cell]

  /// The adjusted arms; empty unless the column is the group.
  package let adjustments: [Adjustment]

  /// Returns the analyses of the named columns and of the group, the strongest first.
  /// - Parameter defaultArm: the arm that is used unless another one has a higher score.
  static func all(in experiment: ExperimentAnalysis, defaultArm: ArmAnalysis?) -> [ColumnAnalysis] {
    let screening = experiment.screening
    let columns = screening.columns.filter { column in
      column.isNamed
        || (column.name == screening.group && !column.isDismissed && column.values != CounterexampleGroup.names)
    }
    guard !columns.isEmpty else { return [] }
    let trained = experiment.arms.filter { !$0.included.isEmpty }
    let tested = [experiment.mainReference.name, defaultArm?.name].compactMap(\.self)
    let shown = trained.filter { arm in
      trained.count <= maxArmCount || tested.contains(arm.name) || arm.settings.alwaysAdjustsForGroups
    }
    let ordered = shown.filter { $0.name == tested[0] } + shown.filter { $0.name != tested[0] }
    let arms = ordered.map { (arm: $0, pooled: PooledPredictions($0.included, in: $0.testSets)) }
    let testedCount = columns.count { $0.isNamed && $0.variesWithinClass } * experiment.source.labelCount
    return columns.compactMap { column in
      ColumnAnalysis(column, in: experiment, arms: arms, testedArms: tested, testedColumnCount: testedCount)
    }
  }

  /// Fails if no model has predictions for images whose values are known.
  private init?(
    _ column: ScreenedColumn, in experiment: ExperimentAnalysis,
    arms all: [(arm: ArmAnalysis, pooled: PooledPredictions)],
    testedArms: [String], testedColumnCount: Int
  ) {
    let arms = all.compactMap { ArmCells($0.arm, $0.pooled, column) }
    // Failed trials leave an arm with fewer folds.
    guard let complete = arms.max(by: { $0.values.count < $1.values.count }) else { return nil }
    self.experiment = experiment
    self.column = column
    self.arms = arms.map(\.arm)
    cells = complete.images.sorted { $0.key < $1.key }.map { key, images in
      Cell(
        classIndex: key / column.values.count, value: key % column.values.count, imageCount: images.count,
        patientCount: complete.pooled.patientCount(of: images),
        accuracies: arms.map { arm in arm.images[key].map(arm.pooled.accuracy(on:)) })
    }
    let adjusted = column.name == experiment.screening.group ? self.arms.filter(\.settings.alwaysAdjustsForGroups) : []
    adjustments = adjusted.compactMap { Adjustment($0, for: column, in: experiment) }
    let tested = arms.filter { testedArms.contains($0.arm.name) }
    let hasSiteFolds = experiment.source.customDataset?.settings.folds == .sites
    let effects = column.isNamed ? Self.effects(of: column, tested, testedColumnCount, withinFolds: hasSiteFolds) : []
    test =
      if !column.isNamed {
        .unassociated
      } else if !effects.isEmpty {
        .tested(effects)
      } else if !complete.varies(withinFolds: false) {
        .singleValuePerClass
      } else if !complete.varies(withinFolds: hasSiteFolds) {
        .differsByFold
      } else {
        .tooFewPatients
      }
  }

  /// Tests all values, and returns an effect for each arm that allows a test: that of the value with the largest effect
  /// on any arm, unless the arm follows only other values.
  /// - Parameter withinFolds: whether only images of one fold are compared. The models of different sites have learned
  ///   from different sites, and so differ even on equal images.
  private static func effects(
    of column: ScreenedColumn, _ arms: [ArmCells], _ columnCount: Int, withinFolds: Bool
  ) -> [Effect] {
    func strongest(_ effects: [Effect]) -> Effect? {
      effects.max { $1.isStronger(than: $0) }
    }

    let contrasts = ColumnContrast.all(counts: column.imageCounts, absence: column.absence)
    let byArm = arms.map { cells in
      let pooled = cells.pooled
      let strata = cells.strata(withinFolds: withinFolds)
      let tests = contrasts.compactMap { contrast in
        contrast.effect(on: pooled.predictions, values: cells.values, strata: strata, patients: pooled.patients)
          .map { (contrast: contrast, difference: $0) }
      }
      return tests.map { contrast, difference in
        let isFollowed = difference.isSignificant(testCount: columnCount * arms.count * tests.count)
        return Effect(arm: cells.arm, contrast: contrast, difference: difference, isFollowed: isFollowed)
      }
    }
    let leading = strongest(Array(byArm.joined()))?.contrast
    return byArm.compactMap { effects in
      let own = strongest(effects)
      return effects.first { $0.contrast == leading && $0.isFollowed == own?.isFollowed } ?? own
    }
  }

  /// The effects; empty unless the column was tested.
  package var effects: [Effect] { if case .tested(let effects) = test { effects } else { [] } }

  package var isFollowed: Bool { effects.contains(where: \.isFollowed) }

  /// The arms that follow the column, the strongest first.
  package var followers: [ArmAnalysis] { effects.filter(\.isFollowed).sorted { $0.isStronger(than: $1) }.map(\.arm) }

  /// Returns the accuracy of an arm on a cell; `nil` if it is not shown, or was not tested on such images.
  package func accuracy(of arm: ArmAnalysis, on cell: Cell) -> Double? {
    arms.firstIndex { $0.name == arm.name }.flatMap { cell.accuracies[$0] }
  }

  /// Returns the large cells on which an arm was tested, from its worst group to its best.
  package func rankedCells(of arm: ArmAnalysis) -> [(cell: Cell, accuracy: Double)] {
    cells.filter(\.isLarge).compactMap { cell in accuracy(of: arm, on: cell).map { (cell, $0) } }
      .sorted { $0.accuracy < $1.accuracy }
  }
}

extension ColumnAnalysis.Adjustment {
  /// Fails if no arm without an adjustment has models.
  fileprivate init?(_ arm: ArmAnalysis, for column: ScreenedColumn, in experiment: ExperimentAnalysis) {
    let others = experiment.arms.filter { !$0.settings.alwaysAdjustsForGroups && !$0.included.isEmpty }
    let alike = others.filter { $0.settings.mitigations == arm.settings.mitigationsExceptLogitOffsets }

    func distance(to other: ArmAnalysis) -> Int {
      ArmSetting.all.count { !arm.settings.hasSame($0, as: other.settings) }
    }

    let closest = (alike.isEmpty ? others : alike).min { distance(to: $0) < distance(to: $1) }
    guard let reference = closest else { return nil }
    let comparison = ArmComparison(
      experiment: experiment.settings, metric: experiment.source.accuracyMetric, arm: arm, reference: reference,
      role: .unplanned)
    self.init(comparison: comparison, balanced: comparison.balanced(over: column))
  }
}

extension ArmComparison {
  /// Returns the difference in the mean accuracy over the combinations of class and value; `nil` if the arms have no
  /// fold in common.
  fileprivate func balanced(over column: ScreenedColumn) -> PooledDifference? {
    // Both arms need the same images, since the cells are weighted by their sizes.
    let folds = Set(arm.included.map(\.trial.fold)).intersection(reference.included.map(\.trial.fold))
    let scores = [arm, reference].compactMap { arm -> ModelScores? in
      let pooled = PooledPredictions(arm.included.filter { folds.contains($0.trial.fold) }, in: arm.testSets)
      guard let cells = ArmCells(arm, pooled, column) else { return nil }
      let large = pooled.largeCells(values: cells.values)
      return large.isEmpty ? nil : pooled.scores(balancedOver: large)
    }
    return scores.count == 2 ? PooledDifference(scores[0], minus: scores[1], isMatched: isMatched) : nil
  }
}

/// The test images of an arm, by their class and their value of a column.
private struct ArmCells {
  let arm: ArmAnalysis
  let pooled: PooledPredictions

  /// The index of each image's value.
  let values: [Int]

  /// The images of each cell, by its class times the number of values plus its value.
  let images: [Int: [Int]]

  init?(_ arm: ArmAnalysis, _ pooled: PooledPredictions, _ column: ScreenedColumn) {
    guard let values = pooled.values(of: column) else { return nil }
    self.arm = arm
    self.pooled = pooled
    self.values = values
    let classes = pooled.classes
    images = Dictionary(grouping: values.indices) { classes[$0] * column.values.count + values[$0] }
  }

  /// Returns the stratum of each image: its class, or its fold and class. Only images of one stratum are compared.
  func strata(withinFolds: Bool) -> [Int] {
    let classCount = (pooled.classes.max() ?? 0) + 1
    return withinFolds ? zip(pooled.foldIndices, pooled.classes).map { $0 * classCount + $1 } : pooled.classes
  }

  /// Returns whether any images that can be compared differ in their value.
  func varies(withinFolds: Bool) -> Bool {
    let strata = strata(withinFolds: withinFolds)
    return Set(zip(strata, values).map { [$0, $1] }).count > Set(strata).count
  }
}

extension ExperimentAnalysis {
  /// The columns that are stored with the results, without those that do not fit the classes.
  package var screening: ColumnScreening {
    var screening = mainReference.testSets.datasets.first { $0.experiment == name }?.screening ?? ColumnScreening()
    screening.columns.removeAll { !$0.isValid(classCount: source.format.classes.count) }
    return screening
  }
}
