import Conclusions
import Documents
import Statistics
import Studies

/// Tables of the metrics of predictions.
extension StudyReport {
  var predictionSection: Section? {
    let blocks = analysis.experiments.flatMap { experiment -> [Block] in
      let tables = experiment.predictionsByTestSet + [experiment.confidentErrors].compactMap(\.self)
      guard !tables.isEmpty else { return [] }
      let name = analysis.experiments.count > 1 ? "Experiment \(experiment.name): confusion" : "Confusion"
      let folded = ([experiment.predictionsByClass].compactMap(\.self) + experiment.confusionTables).map(Block.table)
      return tables.map(Block.table) + [.details(summary: "\(name) matrices and single classes", folded)]
    }
    guard !blocks.isEmpty else { return nil }
    return Section(id: "predictions", title: "Classification metrics", style: .expandedInPrint, blocks: blocks)
  }
}

extension ExperimentAnalysis {
  private var trainedArms: [ArmAnalysis] { arms.filter { !$0.included.isEmpty } }

  /// External test sets first; each per patient, if patients have several images, and per image.
  fileprivate var predictionsByTestSet: [Table] {
    let external = mainReference.testSets.externalTests(of: name).flatMap { test in
      let arms = arms(on: test)
      let counts = test.imageCounts.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key)" }.joined(separator: ", ")
      return [[.external, .patients], .external].compactMap { scope in
        predictions(of: arms, scope: scope, on: "external test set \(test.name) (images: \(counts))")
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
  fileprivate var predictionsByClass: Table? {
    let classes = source.format.classes
    guard classes.count > 2 else { return nil }
    let quantities: [Metric.Quantity] = [.sensitivity, .specificity, .auroc, .averagePrecision]
    let rows = classes.flatMap { name in
      trainedArms.map { arm in
        let means = quantities.map { quantity in
          arm.included.mean { $0.result?.predictionMetrics?.byClass[name]?[quantity]?.value }
        }
        return (title: RichText("\(name) ") + .arm(arm), means: means)
      }
    }
    let defined = quantities.indices.filter { column in rows.contains { $0.means[column] != nil } }
    guard !defined.isEmpty else { return nil }
    return Table(
      caption: "Experiment \(name) by class: means of the included models.",
      columns: [.text("class and arm")] + Table.Column.metrics(defined.map { Metric(quantities[$0]) }, in: source),
      rows: rows.map { row in [row.title] + defined.map { RichText(quantities[$0].unit.text(row.means[$0])) } })
  }

  /// The confusion tables of the arms, each summed over the included models. With many classes, a table lists the most
  /// frequent errors.
  var confusionTables: [Table] {
    let classes = source.format.classes
    return arms.compactMap { arm in
      guard let matrix = arm.confusion(classCount: classes.count) else { return nil }
      return classes.count > 10 ? errorTable(arm, matrix, classes) : matrixTable(arm, matrix, classes)
    }
  }

  private func caption(_ arm: ArmAnalysis) -> RichText {
    "Experiment \(name), confusion matrix of \(arm.included.count.counted("model")): " + .arm(arm) + ". "
  }

  private func matrixTable(_ arm: ArmAnalysis, _ matrix: ConfusionMatrix, _ classes: [String]) -> Table {
    let rows = classes.indices.map { row -> [RichText] in
      let cells = classes.indices.map { column -> RichText in
        let count = "\(matrix.counts[row][column])"
        let text = row == column ? RichText.strong(count) : RichText(count)
        return text.noting(NumberText.percent(matrix.fraction(of: row, predictedAs: column)))
      }
      return [RichText(classes[row])] + cells
    }
    return Table(
      caption: caption(arm) + "Rows: true classes; columns: predicted classes. Bold: correct.",
      columns: [.text("true class")] + classes.map { .number($0) }, rows: rows)
  }

  private func errorTable(_ arm: ArmAnalysis, _ matrix: ConfusionMatrix, _ classes: [String]) -> Table {
    Table(
      caption: caption(arm) + "The most frequent wrong predictions for each class.",
      columns: [.text("true class"), .number("predictions"), .number("correct"), .text("mistaken for")],
      rows: classes.indices.map { row in
        // Wrong predictions are sorted by decreasing count, then by class.
        let counts = matrix.counts[row]
        let wrong = classes.indices.filter { $0 != row && counts[$0] > 0 }.sorted { first, second in
          if counts[first] != counts[second] { return counts[first] > counts[second] }
          return first < second
        }
        let texts = wrong.prefix(3).map {
          "\(classes[$0]) \(NumberText.percent(matrix.fraction(of: row, predictedAs: $0)))"
        }
        return [
          classes[row], "\(matrix.observationCount(of: row))",
          NumberText.percent(matrix.fraction(of: row, predictedAs: row)),
          texts.isEmpty ? "–" : texts.joined(separator: ", "),
        ].map { RichText($0) }
      })
  }
}

extension ConfusionMatrix {
  fileprivate func fraction(of trueClass: Int, predictedAs predictedClass: Int) -> Double? {
    let count = observationCount(of: trueClass)
    return count > 0 ? Double(counts[trueClass][predictedClass]) / Double(count) : nil
  }
}

extension ArmAnalysis {
  func confusion(classCount: Int) -> ConfusionMatrix? {
    let results = included.compactMap(\.result).filter { !$0.trueClasses.isEmpty }
    guard !results.isEmpty else { return nil }
    return ConfusionMatrix(
      classCount: classCount, trueClasses: results.flatMap(\.trueClasses),
      predictedClasses: results.flatMap(\.predictions))
  }
}
