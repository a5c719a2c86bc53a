import Attribution
import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

extension StudyReport {
  /// All metrics of each arm, and the errors of the chosen arm.
  var metricSection: Section {
    let errors = stacked { experiment in
      experiment.chosenResults.map { experiment.confidentErrors(of: $0) }
    }
    let classes = stacked { $0.testSets.map($0.classTable) } + confusionTables { $0 == 2 }
    return Section(
      id: "metrics", title: "All metrics", style: .expandedInPrint,
      blocks: stacked { $0.testSets.map($0.metricTable) } + errors + [.details(summary: "Results by class", classes)])
  }

  /// The confusion matrices of more than two classes. For two, sensitivity and specificity say the same.
  var confusionSection: Section {
    Section(id: "confusion", title: "Confusion matrix", blocks: confusionTables { $0 > 2 })
  }

  private func confusionTables(whereClassCount isShown: (Int) -> Bool) -> [Block] {
    stacked { isShown($0.source.format.classes.count) ? $0.chosenResults.compactMap($0.confusionTable) : [] }
  }
}

extension ExperimentAnalysis {
  /// The results of the chosen arm, one element per test set.
  fileprivate var chosenResults: [ArmAnalysis] { testSets.compactMap { $0.arms[named: chosenArm.name] } }

  fileprivate func metricTable(on set: TestSet) -> Table {
    // Multi-label studies show fewer metrics here. The remaining metrics are in results.csv.
    let all =
      source.labelCount > 1
      ? metrics.filter { !$0.scope.contains(.patients) }
      : Metric.scoped + Metric.all(regions: source.format.regionNames)
    let shown = all.filter { metric in
      metric.scope.contains(.external) == (set.name != nil) && settings.evaluates(metric)
        && set.arms.contains { $0.mean(of: metric) != nil }
    }
    var rows = shown.map { metric in
      [RichText(metric.title(in: source))]
        + set.arms.map {
          RichText($0.text(of: metric)).noting(metric.quantity.unit.text($0.estimate(of: metric)?.interval))
        }
    }
    for method in shown.compactMap(\.method).uniqued() {
      rows.append(
        [RichText("Empty \(method.title) heatmaps")]
          + arms.map { RichText(NumberText.percent($0.emptyMapFraction(method))) })
    }
    let sample = source.countsPatients(in: set.accuracy) ? "test set" : "models"
    let hasPositiveClass = source.format.classes.count == 2 && source.label == nil
    let positive =
      hasPositiveClass ? " The positive class is \(source.format.classes[source.format.positiveClass].inQuotes)." : ""
    // Arms are columns because there are many more metrics than arms.
    return Table(
      caption:
        """
        Means of each arm’s models on the \(set.arms[0].testSetTitle), with 95\u{A0}% confidence intervals over the \
        \(sample).\(positive)
        """,
      columns: [.text("metric")] + arms.map { .number($0.name) }, rows: rows)
  }

  /// Returns the metrics of each class, because a mean over all images can hide a failing class.
  fileprivate func classTable(on set: TestSet) -> Table {
    let ofMaps = set.name == nil ? metrics.filter { $0.method == .hirescam } : []
    let shown = [Quantity.sensitivity, .specificity, .auroc, .averagePrecision].map { Metric($0) } + ofMaps
    let rows = (source.labelCount > 1 ? [] : source.format.classes).flatMap { name in
      set.arms.filter { !$0.included.isEmpty }.map { arm -> [RichText] in
        let means = shown.map { metric in
          arm.included.mean { record in
            guard let method = metric.method else {
              return arm.predictionMetrics(of: record)?.byClass[name]?[metric.quantity]?.value
            }
            return record.result?.testByClass[name]?[method]?.value(of: metric.quantity)
          }
        }
        return [RichText(name), .arm(arm)] + zip(shown, means).map { RichText($0.quantity.unit.text($1)) }
      }
    }
    return Table(
      caption: "Each class against all others, per image of the \(set.arms[0].testSetTitle).",
      columns: [.text("class"), .text("arm")] + Table.Column.metrics(shown, in: source), rows: rows)
  }

  /// Returns the confusion matrix of an arm, as the mean of its included models; `nil` without predictions.
  fileprivate func confusionTable(of arm: ArmAnalysis) -> Table? {
    let classes = source.format.classes
    let names =
      source.labelCount > 1 ? classes.indices.map { $0 == source.format.positiveClass ? "present" : "absent" } : classes
    let experiment = source.labelCount > 1 ? "" : " of experiment \(name)"
    return arm.confusion()?.table(
      classes: names, caption: "Confusion matrix of the chosen arm\(experiment) on the \(arm.testSetTitle). ")
  }
}
