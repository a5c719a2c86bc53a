import Datasets
import Images
import Statistics
import Studies

/// Whether the models of an experiment follow a column, and what adjusting for it has changed.
struct ColumnAnalysis: Sendable {
  enum Conclusion: Sendable {
    /// The column is the group, but is not shown to be associated with the class, so that there is nothing to follow.
    case unassociated

    case determinesClass

    /// The column is the site, and each site is tested by other models.
    case differsByFold

    /// Too few test patients contradict the column.
    case tooFewPatients

    /// - Parameter effects: those of the reference and of the advised arm.
    case tested(ColumnContrast, effects: [Effect])
  }

  /// By how much a value of the column makes the models of an arm predict the classes that it speaks for.
  struct Effect: Sendable {
    let arm: ArmAnalysis
    let difference: StratifiedDifference

    /// Whether the difference is significantly positive, after the correction for all columns and arms that are tested.
    let isFollowed: Bool
  }

  /// The test images of one class that have one value.
  struct Cell: Sendable {
    let classIndex: Int
    let value: Int
    let imageCount: Int
    let patientCount: Int

    /// The accuracy of each of `arms`; `nil` if none of its models was tested on such images.
    let accuracies: [Double?]
  }

  /// An arm that is adjusted for the column, against the same arm without the adjustment.
  struct Adjustment: Sendable {
    /// The comparison by ordinary accuracy.
    let comparison: ArmComparison

    /// The comparison by the mean accuracy over the cells; `nil` if the arms have no fold in common.
    let balanced: PooledDifference?
  }

  /// The accuracy on a cell of fewer patients is mostly noise, and takes no part in the mean over the cells.
  static let minPatientsPerCell = 3

  /// Of more arms, only the reference, the advised one and the adjusted ones are shown.
  private static let maxArmCount = 6

  let experiment: ExperimentAnalysis
  let column: ScreenedColumn
  let conclusion: Conclusion

  /// The arms that are shown, the reference first.
  let arms: [ArmAnalysis]

  /// The cells that have test images, by class and then by value.
  let cells: [Cell]

  /// The adjusted arms; empty unless the column is the group.
  let adjustments: [Adjustment]

  /// Returns the analyses of the named columns and of the group, the strongest first; none while trials are pending.
  static func all(for verdict: Verdict) -> [ColumnAnalysis] {
    if case .unfinished = verdict.answer { return [] }
    let experiment = verdict.experiment
    let screening = experiment.screening
    let columns = screening.columns.filter { column in
      column.isNamed
        || (column.name == screening.group && !column.isDismissed && column.values != CounterexampleGroup.names)
    }
    guard !columns.isEmpty else { return [] }
    let trained = experiment.arms.filter { !$0.included.isEmpty }
    let tested = [verdict.reference.name, verdict.advice?.arm.name].compactMap(\.self)
    let shown = trained.filter { arm in
      trained.count <= maxArmCount || tested.contains(arm.name) || arm.settings.adjustsForGroups
    }
    let ordered = shown.filter { $0.name == tested[0] } + shown.filter { $0.name != tested[0] }
    let arms = ordered.map { (arm: $0, pooled: PooledPredictions($0.included, in: $0.testSets)) }
    let testedCount = columns.count { $0.isNamed && !$0.determinesClass }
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
        patientCount: complete.patientCount(images),
        accuracies: arms.map { arm in arm.images[key].map(arm.pooled.accuracy(on:)) })
    }
    let adjusted = column.name == experiment.screening.group ? self.arms.filter(\.settings.adjustsForGroups) : []
    adjustments = adjusted.compactMap { Adjustment($0, for: column, in: experiment) }
    conclusion =
      if !column.isNamed {
        .unassociated
      } else if column.determinesClass {
        .determinesClass
      } else if column.kind == .site, experiment.source.customDataset?.settings.folds == .sites {
        .differsByFold
      } else {
        Self.test(column, arms.filter { testedArms.contains($0.arm.name) }, columnCount: testedColumnCount)
      }
  }

  /// Tests the strongest contrast that enough patients allow.
  private static func test(_ column: ScreenedColumn, _ arms: [ArmCells], columnCount: Int) -> Conclusion {
    for contrast in ColumnContrast.all(counts: column.imageCounts, absence: column.absence) {
      let effects = arms.compactMap { cells -> Effect? in
        let pooled = cells.pooled
        let difference = contrast.effect(
          on: pooled.predictions, values: cells.values, classes: pooled.classes, patients: pooled.patients)
        return difference.map {
          Effect(arm: cells.arm, difference: $0, isFollowed: $0.isPositive(testCount: columnCount * arms.count))
        }
      }
      if !effects.isEmpty { return .tested(contrast, effects: effects) }
    }
    return .tooFewPatients
  }

  /// The effects; empty unless the column was tested.
  var effects: [Effect] { if case .tested(_, let effects) = conclusion { effects } else { [] } }

  var isFollowed: Bool { effects.contains(where: \.isFollowed) }
}

extension ColumnAnalysis.Adjustment {
  /// Fails if no arm without an adjustment has models.
  fileprivate init?(_ arm: ArmAnalysis, for column: ScreenedColumn, in experiment: ExperimentAnalysis) {
    let others = experiment.arms.filter { !$0.settings.adjustsForGroups && !$0.included.isEmpty }
    let alike = others.filter { $0.settings.mitigations == arm.settings.mitigationsWithoutAdjustment }
    let closest = (alike.isEmpty ? others : alike).min { first, second in
      arm.settings.differences(from: first.settings).count < arm.settings.differences(from: second.settings).count
    }
    guard let reference = closest else { return nil }
    let comparison = ArmComparison(
      experiment: experiment.settings, metric: experiment.source.accuracyMetric, arm: arm, reference: reference,
      role: .unplanned)
    // Both arms need the same images, since the cells are weighted by their sizes.
    let folds = Set(arm.included.map(\.trial.fold)).intersection(reference.included.map(\.trial.fold))
    let scores = [arm, reference].compactMap { arm -> ModelScores? in
      let pooled = PooledPredictions(arm.included.filter { folds.contains($0.trial.fold) }, in: arm.testSets)
      guard let cells = ArmCells(arm, pooled, column) else { return nil }
      let large = cells.images.sorted { $0.key < $1.key }.map(\.value).filter {
        cells.patientCount($0) >= ColumnAnalysis.minPatientsPerCell
      }
      return large.isEmpty ? nil : pooled.scores(balancedOver: large)
    }
    self.init(
      comparison: comparison,
      balanced: scores.count == 2 ? PooledDifference(scores[0], minus: scores[1], isMatched: comparison.isMatched) : nil
    )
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

  func patientCount(_ images: [Int]) -> Int {
    Set(images.map { pooled.patients[$0] }).count
  }
}

extension ExperimentAnalysis {
  /// The columns that are stored with the results, without those that do not fit the classes.
  var screening: ColumnScreening {
    var screening = mainReference.testSets.datasets.first { $0.experiment == name }?.screening ?? ColumnScreening()
    screening.columns.removeAll { !$0.isValid(classCount: source.format.classes.count) }
    return screening
  }
}
