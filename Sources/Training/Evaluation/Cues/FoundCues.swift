import Datasets
import Images
import Mitigations

/// What is known about the images of an experiment before any model is tested on them. The cues follow from it.
package struct FoundCues: Sendable, Equatable {
  /// A screened column, with the index of its value for each test image, by fold.
  package struct Column: Sendable, Equatable {
    let screened: ScreenedColumn
    let values: [[Int]]

    package init(_ screened: ScreenedColumn, values: [[Int]]) {
      self.screened = screened
      self.values = values
    }
  }

  package var concepts: ConceptRecord?
  package var properties: PropertyRecord?

  package var columns: [Column] = []

  package init(concepts: ConceptRecord? = nil, properties: PropertyRecord? = nil) {
    self.concepts = concepts
    self.properties = properties
  }

  /// Returns the cues of all edits, and the columns. A column that measures a property joins its cue.
  /// - Parameter hasEdits: whether the images are edited at all.
  package func all(hasEdits: Bool) -> [Cue] {
    var cues = hasEdits ? Edit.all.flatMap { $0.cues?(self) ?? [] } : []
    for (column, values) in columns.map({ ($0.screened, $0.values) }) {
      let kind: Cue.Kind = column.kind == .property ? .property : .column
      let measures = column.measures(of: values)
      if let index = cues.firstIndex(where: { $0.name == column.name && $0.kind == kind }) {
        cues[index].measures += measures
      } else {
        // `--ignore` gives some words another meaning.
        let isPlain = Ignored([column.name])?.columns == [column.name] && !["border", "none"].contains(column.name)
        let canBeIgnored = hasEdits && column.isContradictedInTraining && isPlain && !column.name.contains(",")
        cues.append(Cue(name: column.name, kind: kind, measures: measures, canBeIgnored: canBeIgnored))
      }
    }
    return cues
  }
}

extension ScreenedColumn {
  /// The number of classes that a column is tested for.
  private static let maxMeasureCount = 8

  /// Returns, for the classes that the column tells best, their frequency among the training images with each value.
  /// - Parameter indices: the index of the value of each test image, by fold.
  fileprivate func measures(of indices: [[Int]]) -> [Cue.Measure] {
    let sizes = imageCounts.map { Double($0.reduce(0, +)) }
    let classCount = imageCounts.first?.count ?? 0
    let all = (0..<classCount).dropFirst(classCount == 2 ? 1 : 0).compactMap { own -> Cue.Measure? in
      let counts = imageCounts.map { Double($0[own]) }
      let frequencies: [Double] = zip(counts, sizes).map { $0 / $1 }
      let means = [counts, zip(sizes, counts).map { $0 - $1 }].map { (weights: [Double]) -> Double in
        let terms: [Double] = zip(weights, frequencies).map { $0 > 0 ? $0 * $1 : 0 }
        return terms.reduce(0, +) / weights.reduce(0, +)
      }
      guard means[0] > means[1] else { return nil }
      return Cue.Measure(
        classes: [own], difference: means[0] - means[1], midpoint: counts.reduce(0, +) / sizes.reduce(0, +),
        values: indices.map { $0.map { frequencies[$0] } },
        texts: Dictionary(zip(frequencies, values).filter { !$0.0.isNaN }) { "\($0), \($1)" })
    }
    return Array(all.sorted { $0.difference > $1.difference }.prefix(Self.maxMeasureCount))
  }
}
