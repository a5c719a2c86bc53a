import Attribution
import Conclusions
import Datasets
import Documents
import Images
import Statistics
import Studies
import TrialResults

/// The section with the tests for shortcuts: edited regions, and the results by group and by site.
struct ShortcutSection {
  let analysis: Analysis

  var section: Section {
    let explanations = analysis.tasks.filter { !$0.hasLabels }.map(\.experiments[0].source.description.explanation)
      .uniqued()
    let example = analysis.experiments.flatMap(\.followedCues).first { $0.kind == .column }?.name
    let disclaimer = example.map { Block.paragraph(RichText(markingCodeIn: ColumnScreening.disclaimer(example: $0))) }
    let groups = Block.details(
      summary: "Results by group and site",
      analysis.stacked { [groupTable(of: $0)] } + analysis.stacked { [siteTable(of: $0)] })
    let coverage = zip(analysis.tasks, analysis.conclusions).compactMap { $0.coverageNote(for: $1) }.uniqued()
    let tables = analysis.stacked { [relianceTable(of: $0)] }
    return Section(
      id: "shortcuts", title: "Tests for shortcuts",
      blocks: explanations.map(Block.note) + coverage.map { .paragraph(RichText(markingCodeIn: $0)) } + tables
        + [disclaimer, groups].compactMap(\.self))
  }

  private func relianceTable(of experiment: ExperimentAnalysis) -> Table {
    let source = experiment.source
    return Table(
      caption: """
        Accuracy on held-out images if a region agrees with the class, and if it points to another class. An arm \
        relies on the region if the drop is significantly more than \(NumberText.short(100 * Drop.tolerance)) points. \
        \(source.labelCount > 1 ? "The intervals are corrected for the number of labels. " : "")\
        These figures do not estimate the accuracy on real images from other sources.
        """,
      columns: [
        .text("arm"), .text("region"), .number("agrees"), .number("misleads"),
        .number("drop (95\u{A0}% CI)", isHiddenOnPhones: true), .text("relies on it"),
      ],
      rows: experiment.arms.compactMap { arm in
        RegionTest(of: arm).map { reliance in
          let drop = reliance.drop
          let accuracies: [RichText] = [
            .arm(arm), RichText(reliance.region(in: source)), RichText(NumberText.percent(drop.before)),
            RichText(arm.text(of: reliance.metric)).noting(reliance.metric.phrase(in: source)),
          ]
          guard !arm.cannotSeeEdit(of: reliance.metric) else {
            return accuracies + ["not applicable", "cannot see it"]
          }
          let answer: RichText =
            reliance.isFromSpreadEvidence
            ? "as on the center" : drop.isLarge ? .strong("yes") : drop.isUndecided ? "undecided" : "not shown"
          return accuracies + [RichText(drop.sizeText), answer]
        }
      })
  }

  private func groupTable(of experiment: ExperimentAnalysis) -> Table {
    let maxCount = 200
    let unit = experiment.chosenArm.unitNoun
    let names = [experiment.screening.group] + experiment.followedCues.map(\.name)
    let rows = experiment.columns.filter { names.contains($0.column.name) }.flatMap { analysis in
      analysis.cells.prefix(maxCount).map { cell in
        [
          cell.value.written(withColumn: analysis.column.name), cell.className,
          "\(cell.imageCount)" + (cell.patientCount < cell.imageCount ? " (\(cell.patientCount.counted(unit)))" : ""),
        ]
          + experiment.arms.map { NumberText.percent(cell.accuracies[$0.name]) }
      }
    }
    return Table(
      caption: """
        Accuracy on the internal test set by group and class. Groups with fewer than \
        \(Outcomes.minPatientsPerSubgroup) \(unit)s are not considered for the worst-group accuracy. The table \
        ends after \(maxCount) rows per column; summary.json has all.
        """,
      columns: [.text("group"), .text("class")] + (["images"] + experiment.arms.map(\.name)).map { .number($0) },
      rows: rows.map { $0.map { RichText($0) } })
  }

  private func siteTable(of experiment: ExperimentAnalysis) -> Table {
    let source = experiment.source
    let quantities: [Quantity] =
      [.balancedAccuracy, .auroc] + (source.format.classes.count == 2 ? [.sensitivity, .specificity] : [])
    // Results by site can be per patient, since each patient has one site. Results by group are per image, since a
    // patient can have images in several groups.
    let screening = experiment.screening
    let rows = screening.columns.filter { $0.kind == .site || $0.name == screening.group }.flatMap { column in
      let scope = column.kind == .site ? experiment.testSets[0].accuracy.scope : []
      return experiment.arms.flatMap { arm in
        let all = ValueResults.all(of: arm.included, by: column, in: arm.table, scope: scope)
        return all.filter { column.name != screening.group || $0.value != ImageColumn.unknown }.map {
          results -> [RichText] in
          let size = results.count.counted(scope.isEmpty ? "image" : "patient")
          return [RichText(results.value.written(withColumn: column.name)), .arm(arm), RichText(size)]
            + quantities.map { quantity in
              // The balanced accuracy of a single class is its accuracy.
              let estimate =
                results.estimate(of: quantity)
                ?? (quantity == .balancedAccuracy ? results.estimate(of: .testAccuracy) : nil)
              return .estimate(arm.isOptimistic ? estimate.map { Estimate(value: $0.value) } : estimate, quantity.unit)
            }
        }
      }
    }
    let design =
      source.customDataset?.settings.folds == .sites ? " Each site is tested by models that have not seen it." : ""
    return Table(
      caption: "Metrics on the internal test set by site and group, with 95\u{A0}% confidence intervals.\(design)",
      columns: [.text("site or group"), .text("arm"), .number("size")]
        + quantities.enumerated().map { .number(Metric($1).title(in: source), isHiddenOnPhones: $0 > 1) }, rows: rows)
  }
}
