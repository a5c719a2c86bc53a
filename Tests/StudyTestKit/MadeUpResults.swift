import Attribution
import Demos
import Evaluation
import Images
import Statistics
import Studies
import TrialResults

/// Results whose figures are stated, as totals, instead of following from single images.
extension TestResult {
  package init(accuracy: Double, loss: Double = 1) {
    self.init(trueClasses: [], predictedClasses: [])
    self[total: .testAccuracy] = accuracy
    self[total: Metric(.testLoss)] = loss
  }

  package subscript(total metric: Metric, of part: String = "") -> Double? {
    get { totals[part]?[metric.key]?.value }
    set { totals[part, default: [:]][metric.key] = newValue.map { Estimate(value: $0) } }
  }

  package mutating func setHeatmaps(
    _ method: AttributionMethodKind, _ means: [Quantity: Double?], excludingEmpty: [Quantity: Double?] = [:],
    imageCount: Int, emptyCount: Int = 0, of part: String = ""
  ) {
    for (quantity, mean) in means { self[total: Metric(method, quantity), of: part] = mean }
    for (quantity, mean) in excludingEmpty { self[total: Metric(method, quantity), of: "nonempty"] = mean }
    totals[part, default: [:]]["\(method.rawValue)_image_count"] = Estimate(value: Double(imageCount))
    totals[part, default: [:]]["\(method.rawValue)_empty_count"] = Estimate(value: Double(emptyCount))
  }

  /// Replaces all that the exchange of regions has found.
  package mutating func setRobustAccuracy(_ accuracy: Double?, obstacle: Edit.Obstacle? = nil) {
    for quantity in Edit.exchange.quantities { self[total: Metric(quantity)] = nil }
    self[total: .robustAccuracy] = accuracy
    obstacles[Edit.exchange.name] = obstacle
  }

  package mutating func setVariant(_ variant: ImageVariant, accuracy: Double, flipRate: Double?) {
    self[total: Metric(.accuracy(on: variant))] = accuracy
    self[total: Metric(.flipRate(on: variant))] = flipRate
  }

  /// Sets whether some images are classified correctly after the edit that a quantity is about.
  package mutating func set(_ quantity: Quantity, areCorrect: [Bool], of images: [Int]) {
    let classes = zip(images, areCorrect).map { $1 ? trueClasses[$0] : -1 }
    versions[quantity.version ?? ""] = EditedPredictions(images: images, classes: classes)
  }

  /// Replaces the decisions of two classes, and their logits.
  package mutating func decide(_ classes: [Int]) {
    predictedClasses = classes
    logits = ClassLogits(classes.flatMap { [0, 4 * Float($0) - 2] }, classCount: 2)
  }

  /// Returns the table's cell for this result on images without patients.
  package func test(format: ImageFormat = .cardiac) -> ModelTest { ModelTest(self, on: nil, format: format) }
}

extension TrialResult {
  package func value(of metric: Metric, format: ImageFormat = .cardiac) -> Double? {
    test?.test(format: format).score(of: metric)?.value
  }
}

extension EditResult {
  /// Returns the decisions on the version that a quantity is about.
  package subscript(quantity: Quantity) -> EditedPredictions? { versions[quantity.version ?? ""] }

  package func value(of quantity: Quantity, on images: ImageDataset) -> Double? {
    var result = TestResult(trueClasses: images.classIndices, predictedClasses: images.classIndices)
    result.versions = versions
    return result.test(format: images.format).score(of: Metric(quantity))?.value
  }
}

extension ResultsTable {
  package init(_ records: [TrialRecord]) {
    self.init(records, in: OutcomeTable(records))
  }
}

extension Outcomes {
  /// Creates the outcomes of two classes from the log-odds of the second.
  package init(logOdds: [Float], trueClasses: [Int], patients: [Int]? = nil) {
    self.init(
      classCount: 2, trueClasses: trueClasses, predictedClasses: logOdds.map { $0 > 0 ? 1 : 0 },
      logits: logOdds.flatMap { [0, $0] })
    self.patients = patients ?? self.patients
  }
}

extension TestResult {
  /// Returns the accuracy on each combination of class and group, such as `ill with marker`.
  package func accuracies(byGroupOf images: ImageDataset) -> [String: Double] {
    let groups = images.groupNames
    return Dictionary(grouping: trueClasses.indices) { "\(images.className(of: $0)) \(groups[$0])" }.mapValues { all in
      Double(all.count { predictedClasses[$0] == trueClasses[$0] }) / Double(all.count)
    }
  }
}
