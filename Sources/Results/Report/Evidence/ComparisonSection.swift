import Conclusions
import Statistics
import Studies

/// The section with all comparisons between arms, the comparisons that determined the chosen model, and that model's
/// results.
struct ComparisonSection {
  let analysis: Analysis
  let equivalenceMargin: Double

  var section: Section {
    let margin = NumberText.short(equivalenceMargin * 100)
    let rules = """
      The p-values have Holm’s correction: primary comparisons for each other, and the others for all. The intervals \
      are not corrected. “Equivalent” means that the interval is within ±\(margin) points.
      """
    let means = analysis.tasks.map {
      Block.table(table(of: $0.meanComparisons, caption: "Means over the labels of \($0.name)."))
    }
    let choice = "The choice of the model. An arm replaces the one that the verdicts favor only if it is “better” here."
    let plots = analysis.experiments.filter { $0.source.labelCount == 1 }.map { ForestPlot(experiment: $0).figure }
    return Section(
      id: "comparisons", title: "Comparisons and the chosen model", style: .expandedInPrint,
      blocks: analysis.stacked { [table(of: $0.comparisons, caption: "All comparisons. \(rules)")] } + means
        + plots.blocks
        + analysis.stacked { [table(of: $0.challenges, caption: choice)] }
        + analysis.stacked { [ModelTable($0)?.table].compactMap(\.self) })
  }

  private func table(of comparisons: [ArmComparison], caption: String) -> Table {
    Table(
      caption: RichText(caption),
      columns: [
        .text("metric"), .text("arm"), .text("reference", isHiddenOnPhones: true), .number("difference (95\u{A0}% CI)"),
        .number("corrected p", isHiddenOnPhones: true), .text("verdict"),
      ],
      rows: comparisons.map { comparison in
        func text(_ value: Double?, of arm: ArmAnalysis) -> String {
          arm.boundSign(of: comparison.metric) + comparison.metric.quantity.unit.text(value)
        }

        return [
          RichText(comparison.title).noting(
            [.primary, .choice].contains(comparison.role) ? nil : comparison.role.rawValue),
          RichText(comparison.arm.name).noting(text(comparison.armMean, of: comparison.arm)),
          RichText(comparison.reference.name).noting(text(comparison.referenceMean, of: comparison.reference)),
          RichText(comparison.differenceText.value).noting(comparison.differenceText.interval),
          RichText(comparison.adjustedP.map(NumberText.probability) ?? "–"),
          comparison.verdictCell.noting(comparison.doubt),
        ]
      })
  }
}
