import Attribution
import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// The section with all metrics of each arm, and the errors of the chosen arm.
struct MetricSection {
  let analysis: Analysis

  var section: Section {
    let metrics = analysis.stacked { experiment in experiment.testSets.map { metricTable(of: experiment, on: $0) } }
    let errors = analysis.stacked { $0.chosenResults.map(confidentErrors) }
    let classes = analysis.stacked { experiment in experiment.testSets.map { classTable(of: experiment, on: $0) } }
    let confusion = ConfusionSection(analysis: analysis).tables { $0 == 2 }
    return Section(
      id: "metrics", title: "All metrics", style: .expandedInPrint,
      blocks: metrics + errors + [.details(summary: "Results by class", classes + confusion)])
  }

  private func metricTable(of experiment: ExperimentAnalysis, on set: TestSet) -> Table {
    let source = experiment.source
    // Multi-label studies show fewer metrics here. The remaining metrics are in results.csv.
    let all =
      source.labelCount > 1
      ? experiment.metrics.filter { !$0.scope.contains(.patients) }
      : Metric.scoped + Metric.all(regions: source.format.regionNames)
    let shown = all.filter { metric in
      metric.scope.contains(.external) == (set.name != nil) && experiment.settings.evaluates(metric)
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
          + experiment.arms.map { RichText(NumberText.percent($0.emptyMapFraction(method))) })
    }
    let sample = source.countsPatients(in: set.accuracy) ? "test set" : "models"
    // Arms are columns because there are many more metrics than arms.
    return Table(
      caption:
        """
        Means of each arm’s models on the \(set.arms[0].testSetTitle), with 95\u{A0}% confidence intervals over the \
        \(sample).\(source.positiveClassNote)
        """,
      columns: [.text("metric")] + experiment.arms.map { .number($0.name) }, rows: rows)
  }

  /// Returns the metrics of each class, because a mean over all images can hide a failing class.
  private func classTable(of experiment: ExperimentAnalysis, on set: TestSet) -> Table {
    let source = experiment.source
    let ofMaps = set.name == nil ? experiment.metrics.filter { $0.method == .hirescam } : []
    let shown = [Quantity.sensitivity, .specificity, .auroc, .averagePrecision].map { Metric($0) } + ofMaps
    let arms = set.arms.filter { !$0.included.isEmpty && source.labelCount == 1 }
    let means = arms.map { arm in
      let byModel = arm.included.map { record in
        arm.test(of: record)?.byClass.map { tests in
          shown.map { ($0.method == nil ? tests.againstRest : tests.own).score(of: $0)?.value }
        }
      }
      return source.format.classes.indices.map { classIndex in
        shown.indices.map { column in arm.included.scores(byModel.map { $0?[classIndex][column] }).mean()?.value }
      }
    }
    let rows = source.format.classes.enumerated().flatMap { classIndex, name in
      zip(arms, means).map { arm, means -> [RichText] in
        [RichText(name), .arm(arm)] + zip(shown, means[classIndex]).map { RichText($0.quantity.unit.text($1)) }
      }
    }
    return Table(
      caption:
        "Each class against all others, per image of the \(set.arms[0].testSetTitle), as the mean of the models.",
      columns: [.text("class"), .text("arm")]
        + shown.enumerated().map {
          .number($1.method == nil ? $1.quantity.title : $1.title(in: source), isHiddenOnPhones: $0 > 1)
        }, rows: rows)
  }

  /// Returns a table of the test images that an arm misclassifies with the highest confidence. The table is empty for
  /// demos.
  private func confidentErrors(of arm: ArmAnalysis) -> Table {
    // The models of all folds have classified all images of an external test set.
    let folds = Dictionary(grouping: arm.included) { arm.testSet == nil ? $0.trial.fold : nil }.values
    let errors = folds.flatMap { records -> [Misclassification] in
      let sets = records.compactMap { arm.tested($0) }
      guard let first = records.first(where: { arm.tested($0) != nil }) else { return [] }
      return sets[0].outcomes.images.enumerated().compactMap { position, image in
        Misclassification(image: position, in: sets.map(\.outcomes), key: [first.trial.id, "\(image)"])
      }
    }
    return errors.table(
      maxCount: max(20 / arm.source.labelCount, 3), className: arm.source.className(at:),
      caption: "The most confident errors of the chosen arm on the \(arm.testSetTitle). images.csv names the files."
    )
  }
}
