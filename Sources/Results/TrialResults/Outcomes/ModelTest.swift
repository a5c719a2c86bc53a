import Attribution
import Evaluation
import Images
import Statistics
import Studies

/// What a model did on one test set, or on a part of it: a cell of the `OutcomeTable`, with the outcomes of every edit.
package struct ModelTest: Sendable {
  package let images: TestImages
  package let result: TestResult
  let format: ImageFormat

  /// The outcomes of the unedited images.
  package private(set) var outcomes: Outcomes

  /// The key of this part in `TestResult.totals`; `nil` if no totals apply to it.
  private(set) var part: String? = ""

  /// - Parameters:
  ///   - images: `nil` for those of a demo, which stand for no patients.
  ///   - patients: the number of each image's patient, if it is to differ from that in `images`.
  package init(_ result: TestResult, on images: TestImages?, format: ImageFormat, patients: [Int]? = nil) {
    self.result = result
    self.images = images ?? TestImages(files: [])
    self.format = format
    let classes = format.classes
    outcomes = Outcomes(
      classCount: classes.count, trueClasses: result.trueClasses, predictedClasses: result.predictedClasses,
      logits: result.logits?.values ?? [])
    outcomes.positiveClass = classes.count == 2 ? format.positiveClass : nil
    if format.areClassesOrdered == true {
      outcomes.grades = classes.enumerated().map { format.scale?.firstIndex(of: $1) ?? $0 }
    }
    outcomes.arePatientsKnown = images != nil
    outcomes.operatingPoints = [result.operatingPoint].compactMap(\.self)
    outcomes.patients = patients ?? (self.images.patients.isEmpty ? outcomes.images : self.images.patients)
    // Results of heatsweep 3.0 have a name for the images without a group.
    for (group, members) in imagesByGroup where group != ImageColumn.unknown {
      if outcomes.groups.isEmpty { outcomes.groups = result.trueClasses.map { _ in "" } }
      for image in members { outcomes.groups[image] = group }
    }
  }

  // MARK: Figures

  /// Returns the outcomes that a metric is a function of; `nil` if its edit has not run. The scope is not applied.
  package func outcomes(for metric: Metric) -> Outcomes? {
    if let version = metric.quantity.version {
      guard part == "" else { return nil }
      if let rows = images.selections[version] { return outcomes.subset(rows) }
      // The pasted images of the named concepts count together.
      let names =
        [result.versions[version] == nil ? Edit.Step(version).name : version]
        + images.namedConcepts.map { "\(version) \($0)" }
      let parts = names.compactMap(outcomes(ofVersion:))
      return parts.count > 1 ? Outcomes(pooling: parts) : parts.first
    }
    let values = result.measurements[metric.key]?.values ?? []
    return values.count == result.trueClasses.count ? outcomes.measuring(values) : outcomes
  }

  /// Returns the outcomes of one version of an edit; `nil` if it has not run.
  package func outcomes(ofVersion name: String) -> Outcomes? { result.versions[name]?.outcomes(among: outcomes) }

  /// Returns the value of a metric, with the influence of each patient if these are known.
  package func score(of metric: Metric) -> LinearizedMetric? {
    let total = total(metric.key)?.value
    guard let outcomes = outcomes(for: metric), var score = metric.quantity.score(of: outcomes) else {
      return total.map { LinearizedMetric(value: $0) }
    }
    score.value = total ?? score.value
    return outcomes.arePatientsKnown ? score.clustered(by: outcomes.patients) : LinearizedMetric(value: score.value)
  }

  /// Returns the value of a metric of this one model, with its 95 % confidence interval over the patients.
  package func estimate(of quantity: Quantity) -> Estimate? {
    total(quantity.rawValue) ?? outcomes(for: Metric(quantity)).flatMap(quantity.estimate)
  }

  /// Returns the reason why a metric is missing or says less than it seems to, if it is the first of an edit.
  package func obstacle(to metric: Metric) -> Edit.Obstacle? {
    metric.quantity.version.flatMap { result.obstacles[$0] }
  }

  /// Returns the number of a method's heatmaps, and of those without a positive value; `nil` if there are none.
  package func heatmapCounts(of method: AttributionMethodKind) -> (all: Int, empty: Int)? {
    if let all = total("\(method.rawValue)_image_count"), let empty = total("\(method.rawValue)_empty_count") {
      return (Int(all.value), Int(empty.value))
    }
    let values = emptiness(of: method).filter { !$0.isNaN }
    return values.isEmpty ? nil : (values.count, values.count { $0 == 1 })
  }

  private func emptiness(of method: AttributionMethodKind) -> [Float] {
    let values = result.measurements[method.emptinessKey]?.values ?? []
    return values.count == result.trueClasses.count ? outcomes.measuring(values).values : []
  }

  private func total(_ key: String) -> Estimate? { part.flatMap { result.totals[$0]?[key] } }

  // MARK: Parts

  /// Returns some rows of the `outcomes`.
  package func subset(_ rows: [Int]) -> ModelTest { replacing(outcomes.subset(rows), part: nil) }

  private func replacing(_ outcomes: Outcomes, part: String?) -> ModelTest {
    var test = self
    test.outcomes = outcomes
    test.part = self.part == "" ? part : nil
    return test
  }

  /// For each class, its own images, and all images with it as the positive class.
  package var byClass: [(own: ModelTest, againstRest: ModelTest)] {
    zip(format.classes, zip(outcomes.rowsByClass, outcomes.oneVersusRest)).map { name, both in
      (replacing(outcomes.subset(both.0), part: "class \(name)"), replacing(both.1, part: "class \(name)"))
    }
  }

  /// The images of each group of a whole test set.
  package var byGroup: [String: ModelTest] {
    Dictionary(uniqueKeysWithValues: imagesByGroup.map { ($0, replacing(outcomes.subset($1), part: "group \($0)")) })
  }

  private var imagesByGroup: [String: [Int]] {
    let named = images.groups.indices.filter { !images.groups[$0].isEmpty }
    return images.groups.isEmpty ? result.groups : Dictionary(grouping: named) { images.groups[$0] }
  }

  /// Returns the images whose heatmaps by a method have a positive value.
  package func withHeatmaps(by method: AttributionMethodKind) -> ModelTest {
    let values = emptiness(of: method)
    return replacing(outcomes.subset(values.indices.filter { values[$0] == 0 }), part: "nonempty")
  }

  /// The decision on the patient of each row; `nil` unless the model has made such decisions.
  package var patientOutcomes: Outcomes? {
    guard let all = result.patientDecisions?.all, all.count == result.trueClasses.count else { return nil }
    let decisions = outcomes.images.map { all[$0] }
    var decided = outcomes.deciding(decisions.map(\.classIndex), logits: decisions.flatMap(\.logits))
    decided.operatingPoints = decisions.map(\.operatingPoint).uniqued()
    return decided
  }

  /// One row per patient; `nil` if a patient has images of several classes. Without decisions on patients, the images
  /// stand for their patients, unless a named patient has several.
  package var byPatient: ModelTest? {
    if let patientOutcomes { return patientOutcomes.firstOfEachPatient.map { replacing($0, part: nil) } }
    let names = images.patientNames.filter { !$0.isEmpty }
    return Set(names).count == names.count ? self : nil
  }
}
