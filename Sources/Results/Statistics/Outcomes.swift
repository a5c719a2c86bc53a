/// What a classifier did on some images or patients of known classes, with a row for each.
///
/// Every metric of predictions is a function of outcomes. Results per patient, per class, per group and over folds come
/// from the transformations below.
package struct Outcomes: Sendable {
  package let classCount: Int

  /// The index of each row's image in its test set.
  package private(set) var images: [Int]

  package private(set) var trueClasses: [Int]
  package private(set) var predictedClasses: [Int]

  /// The calibrated logits, rows x classes; empty if only the predicted classes are known.
  package private(set) var logits: [Float]

  /// The patient number of each row.
  package var patients: [Int]

  /// The group of each row, or an empty text if it has none; empty without groups.
  package var groups: [String] = []

  /// What a metric has measured in each row besides the decision, such as a loss, or NaN if that is undefined.
  package var values: [Float] = []

  /// The distinct rules by which the logits became classes.
  package var operatingPoints: [OperatingPoint] = []

  /// The class that metrics tell from all others; `nil` for means over more than two classes.
  package var positiveClass: Int?

  /// The position of each class on a scale of grades; `nil` unless the classes are ordered.
  package var grades: [Int]?

  /// Whether the rows are a sample of patients. Generated images are not, since any number of them can be made.
  package var arePatientsKnown = true

  /// The log-odds of each row and class, if several outcomes share them.
  private var sharedOdds: [[Double]]?

  /// Creates the outcomes of independent images. Of two classes, the second is positive.
  package init(classCount: Int, trueClasses: [Int], predictedClasses: [Int], logits: [Float] = []) {
    precondition(predictedClasses.count == trueClasses.count, "expected a prediction per row")
    self.classCount = classCount
    self.trueClasses = trueClasses
    self.predictedClasses = predictedClasses
    self.logits = logits.count == trueClasses.count * classCount ? logits : []
    images = Array(trueClasses.indices)
    patients = images
    positiveClass = classCount == 2 ? 1 : nil
  }

  /// Creates the outcomes of at least one decision. They have no logits unless all are finite.
  package init(_ decisions: [Decision], trueClasses: [Int]) {
    let logits = decisions.flatMap(\.logits)
    self.init(
      classCount: decisions[0].logits.count, trueClasses: trueClasses, predictedClasses: decisions.map(\.classIndex),
      logits: logits.allSatisfy(\.isFinite) ? logits : [])
  }

  package var count: Int { trueClasses.count }

  /// The number of classes that have rows.
  package var testedClassCount: Int { Set(trueClasses).count }

  package var rowsByClass: [[Int]] {
    var rows = [[Int]](repeating: [], count: classCount)
    for (row, trueClass) in trueClasses.enumerated() {
      rows[trueClass].append(row)
    }
    return rows
  }

  /// Whether the logits are known, and not only the predicted classes.
  package var hasLogits: Bool { logits.count == count * classCount }

  /// Returns the logits of a row; empty if they are unknown.
  package func logits(of row: Int) -> ArraySlice<Float> {
    logits.isEmpty ? [] : logits[row * classCount..<(row + 1) * classCount]
  }

  package func probabilities(of row: Int) -> [Float] { Statistics.probabilities(logits: logits(of: row)) }

  /// The log-odds of each row and class; empty without logits.
  var odds: [[Double]] { sharedOdds ?? (logits.isEmpty ? [] : (0..<count).map { logOdds(logits: logits(of: $0)) }) }

  /// The probabilities above which the positive one of two classes was predicted.
  package var thresholds: [Double] { operatingPoints.compactMap { positiveClass.flatMap($0.threshold) } }

  // MARK: Transformations

  package func subset(_ rows: [Int]) -> Outcomes {
    func selected<Value>(_ column: [Value]) -> [Value] { column.isEmpty ? [] : rows.map { column[$0] } }

    var subset = self
    subset.images = selected(images)
    subset.trueClasses = selected(trueClasses)
    subset.predictedClasses = selected(predictedClasses)
    subset.logits = rows.flatMap(logits(of:))
    subset.patients = selected(patients)
    subset.groups = selected(groups)
    subset.values = selected(values)
    subset.sharedOdds = nil
    return subset
  }

  /// Returns the same rows with other decisions, such as those on the edited images.
  package func deciding(_ classes: [Int], logits: [Float] = []) -> Outcomes {
    precondition(classes.count == count, "expected a class per row")
    var changed = self
    changed.predictedClasses = classes
    changed.logits = logits
    changed.sharedOdds = nil
    return changed
  }

  /// Returns the outcomes with the `values` of their images.
  package func measuring(_ valuesByImage: [Float]) -> Outcomes {
    var measured = self
    measured.values = images.map { valuesByImage[$0] }
    return measured
  }

  /// For each class, the same outcomes with that class as the positive one.
  package var oneVersusRest: [Outcomes] {
    var shared = self
    shared.sharedOdds = odds
    return (0..<classCount).map { positiveClass in
      shared.positiveClass = positiveClass
      return shared
    }
  }

  /// The first row of each patient; `nil` if a patient has rows of several classes.
  package var firstOfEachPatient: Outcomes? {
    let rows = Dictionary(grouping: 0..<count) { patients[$0] }.valuesInKeyOrder
    let isUniform = rows.allSatisfy { own in own.allSatisfy { trueClasses[$0] == trueClasses[own[0]] } }
    return isUniform ? subset(rows.map { $0[0] }) : nil
  }

  /// Joins the outcomes of different images, such as those of the folds of a cross-validation.
  /// - Parameter parts: at least one.
  package init(pooling parts: [Outcomes]) {
    self = parts[0]
    images = parts.flatMap(\.images)
    trueClasses = parts.flatMap(\.trueClasses)
    predictedClasses = parts.flatMap(\.predictedClasses)
    logits = parts.contains { $0.logits.isEmpty && $0.count > 0 } ? [] : parts.flatMap(\.logits)
    patients = parts.flatMap(\.patients)
    groups = parts.contains { $0.groups.count < $0.count } ? [] : parts.flatMap(\.groups)
    values = []
    sharedOdds = nil
  }
}
