import Datasets
import Documents
import Statistics
import Studies

/// The words and tables for the columns of an experiment. The page and the terminal show the same.
struct ColumnFindings {
  /// The columns, the strongest first; at least one.
  private let columns: [ColumnAnalysis]

  /// The number of columns that get a table here. The results by column have those of the others.
  private static let maxTableCount = 3

  /// Fails if there are no columns.
  init?(_ columns: [ColumnAnalysis]) {
    guard !columns.isEmpty else { return nil }
    self.columns = columns
  }

  private var testable: [ColumnAnalysis] { columns.filter(\.hasTable) }

  /// The sentences of each column, and its table if it has one here.
  private var parts: [(text: String, table: CellTable?)] {
    testable.enumerated().map { index, column in
      let isShown = index < Self.maxTableCount || !column.adjustments.isEmpty
      return (
        ([column.sentence] + column.adjustmentSentences).joined(separator: " "),
        isShown ? CellTable(column, maxRowCount: 12) : nil
      )
    }
  }

  /// The columns that cannot be tested, and the limits of what is known about the others.
  private var notes: [String] {
    let untested = columns.filter { !$0.hasTable }.map(\.quotedName).enumeration.map { names in
      "The test images of each class have a single value of \(names), so that no test is possible."
    }
    let association = """
      These are associations, with 95\u{A0}% confidence intervals over the patients: images with such a value may also \
      show their class more clearly.
      """
    let disclaimer = testable.first(where: \.column.isNamed).map { ColumnScreening.disclaimer(example: $0.column.name) }
    return [untested, columns.contains { !$0.effects.isEmpty } ? association : nil, disclaimer].compactMap(\.self)
  }

  var blocks: [Block] {
    parts.flatMap { [Block.paragraph(RichText($0.text))] + [$0.table?.table].compactMap(\.self).map(Block.table) }
      + [.note(notes.joined(separator: " ").replacing("`", with: ""))].filter { _ in !notes.isEmpty }
  }

  /// The paragraphs for a terminal.
  var paragraphs: [[String]] {
    parts.map { [$0.text] + ($0.table?.lines ?? []) } + [notes]
  }
}

extension ColumnAnalysis {
  /// More classes are counted instead of being named.
  private static let maxNamedClassCount = 4

  var quotedName: String { "“\(column.name)”" }

  /// Whether a table by class and value says more than one by class.
  fileprivate var hasTable: Bool { if case .singleValuePerClass = conclusion { false } else { true } }

  /// Whether the models follow the column, in one sentence.
  var sentence: String {
    let untested = "\(quotedName) is associated with the class, but whether models follow it cannot be tested"
    switch conclusion {
    case .unassociated: return "The group \(quotedName) is not shown to be associated with the class."
    case .singleValuePerClass: return "\(untested): the test images of each class have a single value."
    case .differsByFold: return "\(untested): each site is tested by other models."
    case .tooFewPatients: return "\(untested): too few test patients contradict it."
    case .tested(let effects):
      let followers = effects.filter(\.isFollowed).map(\.arm.quotedName).enumeration
      let start = followers.map { "Models of \($0) follow" } ?? "Models are not shown to follow"
      let clauses = effects.map(\.contrast.value).uniqued().map { value in
        clause(effects.filter { $0.contrast.value == value })
      }
      return "\(start) \(quotedName): among images of the same class, \(clauses.joined(separator: "; "))."
    }
  }

  /// - Parameter effects: those of one value; at least one.
  private func clause(_ effects: [Effect]) -> String {
    let contrast = effects[0].contrast
    let names = contrast.favoredClasses.map { experiment.source.format.classes[$0] }
    let classes =
      names.count > Self.maxNamedClassCount
      ? "the \(names.count) classes that it speaks for" : names.joined(separator: " or ")
    let changes = effects.map { effect in
      let isLost = !effect.isFollowed && effect.difference.isSignificant(testCount: 1)
      return "\(Self.text(effect.difference.estimate)) in \(effect.arm.quotedName)"
        + (isLost ? ", which may be chance, given the number of tests" : "")
    }
    return """
      the value “\(column.values[contrast.value])” changes how often they predict \(classes) by \
      \(changes.joined(separator: ", and by "))
      """
  }

  /// What each adjusted arm gains and costs, in one sentence.
  var adjustmentSentences: [String] {
    adjustments.compactMap { adjustment in
      let comparison = adjustment.comparison
      let gain = adjustment.balanced.map { difference in
        let (before, after) = MetricUnit.fraction.texts(difference.reference, difference.arm)
        let change = Self.text(Estimate(value: difference.arm - difference.reference, interval: difference.interval))
        return "the accuracy balanced over classes and groups from \(before) to \(after), by \(change)"
      }
      let cost = comparison.effect.map {
        "the ordinary \(comparison.metric.phrase(in: experiment.source)) by \(Self.text($0.difference))"
      }
      let changes = [gain, cost].compactMap(\.self)
      guard !changes.isEmpty else { return nil }
      // The small cells are mostly those that contradict the column, in which readers look for the gain.
      let smallCount = cells.count { $0.patientCount < PooledPredictions.minPatientsPerCell }
      let omission = """
         The accuracy over classes and groups leaves out \(smallCount) of the \(cells.count) combinations, which \
        \(smallCount == 1 ? "has" : "have") fewer than \(PooledPredictions.minPatientsPerCell) test patients.
        """
      return """
        Compared with \(comparison.reference.quotedName), \(comparison.arm.quotedName) changes \
        \(changes.joined(separator: ", and ")).\(gain != nil && smallCount > 0 ? omission : "")
        """
    }
  }

  private static func text(_ difference: Estimate) -> String {
    NumberText.difference(difference.value, difference.interval, .fraction).text
  }
}

/// The accuracy of each arm on the images of each class with each value of a column.
struct CellTable {
  private let analysis: ColumnAnalysis
  private let cells: [ColumnAnalysis.Cell]

  /// - Parameter maxRowCount: of more cells, those are shown on which the first arm is least accurate.
  init(_ analysis: ColumnAnalysis, maxRowCount: Int) {
    func rank(_ cell: ColumnAnalysis.Cell) -> (Int, Double) {
      (cell.patientCount < PooledPredictions.minPatientsPerCell ? 1 : 0, cell.accuracies[0] ?? 1)
    }

    let all = analysis.cells
    self.analysis = analysis
    cells = all.indices.sorted { rank(all[$0]) < rank(all[$1]) }.prefix(maxRowCount).sorted().map { all[$0] }
  }

  private var caption: String {
    let folds = analysis.experiment.source.foldCount == nil ? "" : ", pooled over the folds"
    let selection = " These are the \(cells.count) of \(analysis.cells.count) rows with the lowest accuracy."
    let experiment = analysis.experiment
    let isSearch = analysis.arms.contains { experiment.bestConfiguration(of: $0) != nil }
    let hasOtherFolds = Set(analysis.arms.map { Set($0.included.map(\.trial.fold)) }).count > 1
    let hasSmallCells = cells.contains { $0.patientCount < PooledPredictions.minPatientsPerCell }
    let small =
      " Rows of fewer than \(PooledPredictions.minPatientsPerCell) patients are mostly noise, and no worst group."
    // The verdict above the table may be about an external test set.
    let sentences = [
      "The study’s own test images that are classified correctly, by class and \(analysis.quotedName)\(folds).",
      isSearch ? " Each arm has the models of its best configuration." : "",
      hasOtherFolds ? " An arm that lacks the model of a fold was not tested on that fold’s images." : "",
      cells.count < analysis.cells.count ? selection : "", hasSmallCells ? small : "",
    ]
    return sentences.joined()
  }

  /// The titles and the rows.
  private var texts: [[String]] {
    let showsPatients = analysis.cells.contains { $0.patientCount != $0.imageCount }
    let titles = ["class", analysis.column.name, showsPatients ? "images (patients)" : "images"]
    let rows = cells.map { cell in
      let size = "\(cell.imageCount)" + (showsPatients ? " (\(cell.patientCount))" : "")
      return [analysis.experiment.source.format.classes[cell.classIndex], analysis.column.values[cell.value], size]
        + cell.accuracies.map(NumberText.percent)
    }
    return [titles + analysis.arms.map(\.name)] + rows
  }

  var table: Table {
    let texts = texts
    return Table(
      caption: RichText(caption), columns: texts[0].enumerated().map { $0 < 2 ? .text($1) : .number($1) },
      rows: texts.dropFirst().map { row in row.map { RichText($0) } })
  }

  var lines: [String] { TextTable(texts, textColumns: 2).lines + [caption] }
}
