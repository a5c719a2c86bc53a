import Conclusions
import Documents
import Studies

/// The accuracy of each arm on each group: the images of one class with one value of a column.
struct CellTable {
  private let analysis: ColumnAnalysis
  private let cells: [ColumnAnalysis.Cell]

  /// The fractions of the range from the best cell to the worst at which the shade gets darker.
  private static let shadeSteps = [0.3, 0.55, 0.8]

  /// The smallest range of the shades, so that a few points of accuracy do not look like a failure.
  private static let minShadeRange = 0.25

  /// - Parameter maxRowCount: if there are more cells, the large ones with the first arm's lowest accuracy are shown.
  init(_ analysis: ColumnAnalysis, maxRowCount: Int) {
    func rank(_ cell: ColumnAnalysis.Cell) -> (Int, Double) {
      (cell.isLarge ? 0 : 1, cell.accuracies[0] ?? 1)
    }

    let all = analysis.cells
    self.analysis = analysis
    cells = all.indices.sorted { rank(all[$0]) < rank(all[$1]) }.prefix(maxRowCount).sorted().map { all[$0] }
  }

  private var source: ImageSource { analysis.experiment.source }

  private var caption: String {
    let experiment = analysis.experiment
    let folds = source.foldCount == nil ? "" : ", pooled over the folds"
    let isSearch = analysis.arms.contains { $0.winner != nil }
    let hasOtherFolds = Set(analysis.arms.map { Set($0.included.map(\.trial.fold)) }).count > 1
    let worst = analysis.rankedCells(of: analysis.arms[0]).first.map { cell, _ in
      let group = "\(source.className(at: cell.classIndex)) with \(analysis.valueName(at: cell.value))"
      return " The worst group of \(analysis.arms[0].quotedName) is \(group). Darker red: less accurate."
    }
    let selection = " These are the \(cells.count) of \(analysis.cells.count) rows with the lowest accuracy."
    let few = Metric.Quantity.minPatientsPerSubgroup.counted(experiment.unitNoun)
    // The verdict beside the table may be about an external test set.
    let sentences = [
      "Accuracy on the internal test set, by class and \(analysis.quotedName)\(folds).", worst ?? "",
      isSearch ? " Each arm has the models of its best configuration." : "",
      hasOtherFolds ? " An arm that lacks the model of a fold was not tested on that fold’s images." : "",
      cells.count < analysis.cells.count ? selection : "",
      cells.allSatisfy(\.isLarge) ? "" : " Rows of fewer than \(few) are mostly noise, and no worst group.",
    ]
    return sentences.joined()
  }

  private var showsPatients: Bool {
    analysis.experiment.unitNoun == "patient" && analysis.cells.contains { $0.patientCount != $0.imageCount }
  }

  private var titles: [String] {
    ["class", analysis.column.name, showsPatients ? "images (patients)" : "images"] + analysis.arms.map(\.name)
  }

  /// Returns the texts of a row that stand before its accuracies.
  private func labels(of cell: ColumnAnalysis.Cell) -> [String] {
    let value = analysis.column.values[cell.value]
    return [
      source.className(at: cell.classIndex), value.isNumeral ? analysis.valueName(at: cell.value) : value,
      "\(cell.imageCount)" + (showsPatients ? " (\(cell.patientCount))" : ""),
    ]
  }

  var table: Table {
    let ranked = analysis.arms.map(analysis.rankedCells)
    let best = ranked.compactMap(\.last?.accuracy).max() ?? 1
    let range = max(best - (ranked.compactMap(\.first?.accuracy).min() ?? best), Self.minShadeRange)

    func shade(_ accuracy: Double?) -> Int {
      Self.shadeSteps.count { best - (accuracy ?? best) >= $0 * range }
    }

    let rows = cells.map { cell in
      labels(of: cell).map { RichText($0) }
        + cell.accuracies.map { RichText(NumberText.percent($0)).shaded(cell.isLarge ? shade($0) : 0) }
    }
    let worst = ranked.map(\.first?.accuracy).map { RichText.strong(NumberText.percent($0)).shaded(shade($0)) }
    return Table(
      caption: RichText(caption), columns: titles.enumerated().map { $0 < 2 ? .text($1) : .number($1) },
      rows: rows + [[.strong("worst-group accuracy"), "", ""] + worst])
  }

  var terminalTable: TerminalTable {
    let selection =
      cells.count < analysis.cells.count ? " (\(cells.count) of \(analysis.cells.count), with the worst)" : ""
    return TerminalTable(
      title: "Accuracy on the internal test set by group\(selection):",
      rows: [titles] + cells.map { labels(of: $0) + $0.accuracies.map(NumberText.percent) }, textColumns: 2)
  }
}
