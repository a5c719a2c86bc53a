import Conclusions
import Documents
import Statistics
import Studies

/// Tables of the metrics of predictions.
extension StudyReport {
  var predictionSection: Section {
    let blocks = analysis.experiments.flatMap { experiment -> [Block] in
      let tables = experiment.predictionsByTestSet
      guard !tables.isEmpty else { return [] }
      let external = experiment.mainReference.testSets.externalTests(of: experiment.name).map(experiment.arms(on:))
      return tables.map(Block.table)
        + (external + [experiment.arms]).flatMap { experiment.classBlocks(of: $0, names: names) }
    }
    return Section(id: "predictions", title: "Classification metrics", style: .expandedInPrint, blocks: blocks)
  }
}

extension ExperimentAnalysis {
  /// Returns the errors, the metrics of the classes and the confusion matrices of the arms on one test set.
  fileprivate func classBlocks(of arms: [ArmAnalysis], names: NameTable) -> [Block] {
    let trained = arms.filter { !$0.included.isEmpty }
    guard let first = trained.first else { return [] }
    let folded = ([predictionsByClass(of: trained)] + trained.map(confusionTable)).compactMap(\.self).map(Block.table)
    let summary = "Experiment \(name), \(first.testSetTitle): confusion matrices and metrics per class"
    return [.table(confidentErrors(of: first, names: names)), .details(summary: summary, folded)]
  }

  /// External test sets first; each per patient, if patients have several images, and per image.
  fileprivate var predictionsByTestSet: [Table] {
    let external = mainReference.testSets.externalTests(of: name).flatMap { test in
      let arms = arms(on: test)
      let counts = test.imageCounts.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key)" }.joined(separator: ", ")
      return [[.external, .patients], .external].compactMap { scope in
        predictions(of: arms, scope: scope, on: "external test set \(test.name.inQuotes) (images: \(counts))")
      }
    }
    return external + [.patients, []].compactMap { predictions(of: arms, scope: $0, on: "internal test set") }
  }

  private func predictions(of arms: [ArmAnalysis], scope: Metric.Scope, on testSet: String) -> Table? {
    let quantities = Metric.Quantity.predictionQuantities.filter { quantity in
      // The accuracy is in other tables, and so many columns would not fit.
      quantity != .brierScore && (quantity != .testAccuracy || !scope.isEmpty)
        && arms.contains { !$0.values(of: Metric(quantity, scope: scope)).isEmpty }
    }
    guard !quantities.isEmpty else { return nil }
    let rows = arms.filter { !$0.included.isEmpty }.map { arm in
      (arm: arm, means: quantities.map { arm.estimate(of: Metric($0, scope: scope)) })
    }
    let hasIntervals = rows.contains { $0.means.contains { $0?.interval != nil } }
    let sample = source.countsPatients(in: Metric(.testAccuracy, scope: scope)) ? "test set" : "models"
    let note = hasIntervals ? " Small print: 95\u{A0}% confidence intervals over the \(sample)." : ""
    let unit = scope.contains(.patients) ? "patient" : "image"
    return Table(
      caption: "Experiment \(name), \(testSet), per \(unit): means of each arm’s models.\(note)",
      columns: [.text("arm")] + Table.Column.metrics(quantities.map { Metric($0) }, in: source),
      rows: rows.map { arm, means in [.arm(arm)] + zip(means, quantities).map { .estimate($0, $1.unit) } })
  }

  /// The table of the metrics of each class, with a row per class and arm. With two classes, `predictionsByTestSet`
  /// suffices.
  private func predictionsByClass(of arms: [ArmAnalysis]) -> Table? {
    let classes = source.format.classes
    guard classes.count > 2 else { return nil }
    let quantities: [Metric.Quantity] = [.sensitivity, .specificity, .auroc, .averagePrecision]
    let rows = classes.flatMap { name in
      arms.map { arm in
        let means = quantities.map { quantity in
          arm.included.mean { arm.predictionMetrics(of: $0)?.byClass[name]?[quantity]?.value }
        }
        return (title: RichText("\(name) ") + .arm(arm), means: means)
      }
    }
    let defined = quantities.indices.filter { column in rows.contains { $0.means[column] != nil } }
    return Table(
      caption: "Experiment \(name), \(arms[0].testSetTitle), by class: means of the included models.",
      columns: [.text("class and arm")] + Table.Column.metrics(defined.map { Metric(quantities[$0]) }, in: source),
      rows: rows.map { row in [row.title] + defined.map { RichText(quantities[$0].unit.text(row.means[$0])) } })
  }

  /// Returns the confusion matrix of an arm, as the mean of its included models; `nil` without predictions.
  func confusionTable(of arm: ArmAnalysis) -> Table? {
    let models = arm.included.count > 1 ? "\(arm.included.count) models, with each image counted once" : "1 model"
    let start = "Experiment \(name), \(arm.testSetTitle), confusion matrix of \(models): "
    return arm.confusion().map { $0.table(classes: source.format.classes, caption: RichText(start) + .arm(arm) + ". ") }
  }
}
