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

  /// Returns the cues of all edits, and the columns. A column that measures an edited property gives way to it, since
  /// it mixes several, such as sharpness and noise.
  /// - Parameters:
  ///   - hasEdits: whether the images are edited at all.
  ///   - group: the name of the column whose values count in any case.
  package func all(hasEdits: Bool, group: String? = nil) -> [Cue] {
    var cues = hasEdits ? Edit.all.flatMap { $0.cues?(self) ?? [] } : []
    for (column, values) in columns.map({ ($0.screened, $0.values) }) {
      let kind: Cue.Kind = column.kind == .property ? .property : .column
      if let index = cues.firstIndex(where: { $0.name == column.name && $0.kind == kind }) {
        if column.name == group { cues[index].measures += column.measures(of: values) }
        continue
      }
      // `--ignore` gives some words another meaning.
      let isPlain = Ignored([column.name])?.columns == [column.name] && !["border", "none"].contains(column.name)
      let canBeIgnored = hasEdits && column.isContradictedInTraining && isPlain && !column.name.contains(",")
      cues.append(Cue(name: column.name, kind: kind, measures: column.measures(of: values), canBeIgnored: canBeIgnored))
    }
    return cues
  }
}

extension ScreenedColumn {
  /// The number of measures of a column.
  private static let maxMeasureCount = 12

  /// Returns the measures in which the classes differ most: for each class, its frequency among the training images
  /// with the same value, and for each of many values, whether an image has it. A model may see only one of these.
  /// - Parameter indices: the index of the value of each test image, by fold.
  fileprivate func measures(of indices: [[Int]]) -> [Cue.Measure] {
    let sizes = imageCounts.map { Double($0.reduce(0, +)) }
    let classes = imageCounts.first?.indices ?? 0..<0
    let totals = classes.map { own in Double(imageCounts.reduce(0) { $0 + $1[own] }) }
    let total = sizes.reduce(0, +)
    let ofClasses = classes.dropFirst(classes.count == 2 ? 1 : 0).map { own in
      (side: [own], codes: zip(imageCounts, sizes).map { (counts: [Int], size: Double) in Double(counts[own]) / size })
    }
    let ofValues = values.indices.prefix(values.count > 2 ? .max : 0).map { value in
      let side = classes.filter { Double(imageCounts[value][$0]) * total > sizes[value] * totals[$0] }
      return (side: side, codes: values.indices.map { $0 == value ? 1.0 : 0 })
    }
    let all = (ofClasses + ofValues).compactMap { side, codes -> (Cue.Measure, [Double])? in
      let own = imageCounts.map { counts in Double(side.reduce(0) { $0 + counts[$1] }) }
      let means = [own, zip(sizes, own).map { $0 - $1 }, sizes].map { (weights: [Double]) -> Double in
        let terms: [Double] = zip(weights, codes).map { $0 > 0 ? $0 * $1 : 0 }
        return terms.reduce(0, +) / weights.reduce(0, +)
      }
      return means[0] > means[1]
        ? (Cue.Measure(classes: side, difference: means[0] - means[1], midpoint: means[2]), codes) : nil
    }
    return all.sorted { $0.0.difference > $1.0.difference }.prefix(Self.maxMeasureCount).map { plain, codes in
      var measure = plain
      measure.values = indices.map { $0.map { codes[$0] } }
      measure.texts = Dictionary(zip(codes, values).filter { !$0.0.isNaN }) { "\($0), \($1)" }
      return measure
    }
  }
}
