import Conclusions
import Datasets
import Documents
import Images
import Statistics
import Studies

/// The words and tables for the columns of an experiment, the strongest first.
extension [ColumnAnalysis] {
  /// The number of columns that get a table here. The results by column have those of the others.
  private static let maxTableCount = 3

  private var testable: [ColumnAnalysis] { filter(\.hasTable) }

  /// The columns that cannot be tested, and the limits of what is known about the others.
  private var notes: [String] {
    let names = filter { !$0.hasTable }.map(\.quotedName)
    let untested =
      names.isEmpty
      ? nil : "The test images of each class have a single value of \(names.list("and")), so that no test is possible."
    let association = """
      These are associations, with 95\u{A0}% confidence intervals over the \(self[0].experiment.unitNoun)s: images \
      with such a value may also show their class more clearly.
      """
    let disclaimer = testable.first(where: \.column.isNamed).map { ColumnScreening.disclaimer(example: $0.column.name) }
    return [untested, contains { !$0.effects.isEmpty } ? association : nil, disclaimer].compactMap(\.self)
  }

  /// Returns the sentences of each column, its table if it has one here, and the notes.
  /// - Parameter shownAbove: the column whose table is on the first screen.
  func blocks(shownAbove: ColumnAnalysis? = nil) -> [Block] {
    guard !isEmpty else { return [] }
    let shownName = shownAbove?.column.name
    var blocks: [Block] = []
    for (index, column) in testable.enumerated() {
      blocks.append(.paragraph(RichText(([column.sentence] + column.adjustmentSentences).joined(separator: " "))))
      let isShown = (index < Self.maxTableCount || !column.adjustments.isEmpty) && column.column.name != shownName
      if isShown { blocks.append(.table(CellTable(column, maxRowCount: 12).table)) }
    }
    if !notes.isEmpty { blocks.append(.note(notes.joined(separator: " ").replacing("`", with: ""))) }
    return blocks
  }
}

extension ColumnAnalysis {
  /// More classes are counted instead of being named.
  private static let maxNamedClassCount = 4

  var quotedName: String { column.name.inQuotes }

  /// Returns a value with the name of the column, such as `place = 1`.
  func valueName(at index: Int) -> String {
    column.values[index].written(withColumn: column.name)
  }

  /// Whether a table by class and value says more than one by class.
  fileprivate var hasTable: Bool { if case .singleValuePerClass = test { false } else { true } }

  /// Whether the models rely on the column, in one sentence.
  var sentence: String {
    let untested = "\(quotedName) is associated with the class, but whether models rely on it cannot be tested"
    switch test {
    case .unassociated: return "The group \(quotedName) is not shown to be associated with the class."
    case .singleValuePerClass: return "\(untested): the test images of each class have a single value."
    case .differsByFold: return "\(untested): each site is tested by other models."
    case .tooFewPatients: return "\(untested): too few test \(experiment.unitNoun)s go against the association."
    case .tested(let effects):
      let relyingArms = effects.filter(\.isFollowed).map(\.arm.name).uniqued()
      let start =
        switch relyingArms.count {
        case 0: "No arm is shown to rely on"
        case 1: "\(ConclusionText.subject(relyingArms[0])) relies on"
        default: "The arms \(relyingArms.map(\.inQuotes).list("and")) rely on"
        }
      let clauses = effects.map(\.contrast.value).uniqued().map { value in
        clause(effects.filter { $0.contrast.value == value })
      }
      return "\(start) \(quotedName): among images of the same class, \(clauses.joined(separator: "; "))."
    }
  }

  /// - Parameter effects: those of one value; at least one.
  private func clause(_ effects: [Effect]) -> String {
    let contrast = effects[0].contrast
    let names = contrast.favoredClasses.map(experiment.source.className(at:))
    let classes =
      names.count > Self.maxNamedClassCount
      ? "the \(names.count) classes that it is associated with" : names.joined(separator: " or ")
    let changes = effects.map { effect in
      let isLost = !effect.isFollowed && effect.difference.isSignificant(testCount: 1)
      return "\(Self.text(effect.difference.estimate)) in \(effect.arm.quotedName)"
        + (isLost ? ", which may be chance, given the number of tests" : "")
    }
    return """
      \(valueName(at: contrast.value)) changes how often models predict \(classes) by \
      \(changes.joined(separator: ", and by "))
      """
  }

  /// What each adjusted arm gains and costs, in one sentence.
  var adjustmentSentences: [String] {
    adjustments.compactMap { adjustment in
      let comparison = adjustment.comparison
      let gain = adjustment.balanced.map { balanced in
        let (before, after) = MetricUnit.fraction.texts(balanced.reference, balanced.arm)
        let change = Self.text(balanced.difference)
        return "the accuracy balanced over classes and groups from \(before) to \(after), by \(change)"
      }
      let cost = comparison.effect.map {
        "the overall \(comparison.metric.phrase(in: experiment.source)) by \(Self.text($0.difference))"
      }
      let changes = [gain, cost].compactMap(\.self)
      guard !changes.isEmpty else { return nil }
      // The small cells are mostly those that contradict the column, in which readers look for the gain.
      let smallCount = cells.count { !$0.isLarge }
      let omission = """
         The accuracy over classes and groups leaves out \(smallCount) of the \(cells.count) combinations, which \
        \(smallCount == 1 ? "has" : "have") fewer than \(Metric.Quantity.minPatientsPerSubgroup) test \
        \(experiment.unitNoun)s.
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
