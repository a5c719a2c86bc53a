import Attribution
import Documents
import Evaluation
import Images
import Models
import Statistics
import Studies

/// The contents of `images.csv`: one row per trial and test image, including the images of external test sets. External
/// images also have a row for the ensemble of each arm's models, with a `trial_id` such as `lesions-baseline-mean`.
package struct ImageTable: Sendable {
  package let header: [String]
  private let records: [TrialRecord]
  private let means: [[TrialRecord]]
  private let table: OutcomeTable
  private let classes: [String]

  /// The heatmap metrics for which at least one image has a value.
  private let mapMetrics: [Metric]

  private let hasPatients: Bool
  private let hasSites: Bool
  private let hasRobustOutcomes: Bool

  /// The names of the screened columns that are associated with the class, and that findings can therefore be about.
  private let screenedNames: [String]

  private let hasOODLevels: Bool

  /// - Parameter means: for each arm, the models that are averaged into the arm's ensemble.
  package init(_ records: [TrialRecord], in table: OutcomeTable, means: [[TrialRecord]] = []) {
    self.means = means.filter { $0.count > 1 }
    self.records = records.sortedByNumber().filter { $0.result?.test != nil }
    self.table = table
    let results = records.compactMap(\.result?.test)
    classes = self.records.flatMap(\.trial.experiment.source.format.classes).uniqued()
    let measured = Set(results.flatMap(\.measurements.keys))
    mapMetrics = HeatmapColumns(records).byMethod.flatMap(\.metrics).filter { measured.contains($0.key) }
    // Class names keep their case, as in the column `class`. They are numbered if two of them differ only in case.
    let areDistinct = Set(classes.map { $0.uppercased() }).count == classes.count
    let probabilities = classes.enumerated().map { index, name in
      areDistinct ? "probability_\(name)" : "probability_\(index + 1)_\(name)"
    }
    hasSites = table.datasets.contains { $0.folds.first?.columns.contains { $0.kind == .site } == true }
    screenedNames = table.datasets.flatMap(\.screening.columns).filter(\.isNamed).map(\.name).uniqued()
    hasRobustOutcomes = results.contains { $0.versions[Edit.exchange.name] != nil }
    var imageColumns = ["trial", "trial_id", "test_set", "image", "file", "patient", "group"]
    imageColumns += (hasSites ? ["site"] : []) + screenedNames.map { "column_\($0)" } + ["class", "predicted"]
    hasPatients =
      results.contains { $0.patientDecisions != nil }
      || table.external.contains {
        $0.predictions.values.contains { !$0.patientDecisions.isEmpty }
      }
    hasOODLevels = table.external.contains { $0.predictions.values.contains { !$0.oodLevels.isEmpty } }
    let patientColumns = hasPatients ? (["predicted", "probability"] + probabilities).map { "patient_\($0)" } : []
    let flags = (hasOODLevels ? ["out_of_distribution"] : []) + (hasRobustOutcomes ? ["robust_accuracy"] : [])
    header = imageColumns + probabilities + patientColumns + flags + mapMetrics.map(\.name)
  }

  package var isEmpty: Bool { records.isEmpty }

  /// Calls `body` with the CSV text of the header, and then once per trial with the text of that trial's rows. The
  /// table is produced in chunks because it can take gigabytes.
  package func forEachPart(_ body: (String) throws -> Void) rethrows {
    try body(CSVWriter.line(header))
    for record in records {
      let names = ["\(record.trial.number)", record.trial.id]
      let external = table.external.map { rows(table.test(of: record, on: $0.name), of: record, on: $0, as: names) }
      try body(rows(table.test(of: record), of: record, on: nil, as: names) + external.joined())
    }
    for members in means {
      let id = "\(members[0].trial.experiment.name)-\(members[0].trial.armName)-mean"
      for test in table.external {
        // As in a `Pipeline`, the ensemble's first model decides which images are out-of-distribution.
        try body(rows(table.test(ofMeanOf: members, on: test), of: members[0], on: test, as: ["", id]))
      }
    }
  }

  /// Returns the text of one row per image that counts.
  /// - Parameter names: the values of the columns `trial` and `trial_id`.
  private func rows(_ test: ModelTest?, of record: TrialRecord, on external: ExternalTest?, as names: [String])
    -> String
  {
    guard let test else { return "" }
    let ownClasses = record.trial.experiment.source.format.classes
    let outcomes = test.outcomes
    let patients = test.patientOutcomes
    let columns = columns(of: test.images)
    let oodLevels = external?.predictions[record.trial.experiment.name]?.oodLevels[record.trial.id] ?? []
    let exchanged = test.result.versions[Edit.exchange.name]
    let robustClasses = Dictionary(zip(exchanged?.images ?? [], exchanged?.classes ?? [])) { $1 }
    let maps = mapMetrics.map { (quantity: $0.quantity, values: test.result.measurements[$0.key]?.values ?? []) }

    /// The table has columns for the classes of all experiments. Those of other experiments stay empty.
    func fields(_ probabilities: [Float]) -> [String] {
      let byClass = Dictionary(zip(ownClasses, probabilities)) { first, _ in first }
      return classes.map { byClass[$0]?.description ?? "" }
    }

    return outcomes.images.enumerated().map { row, image in
      var cells = names + [external?.name ?? "internal", "\(image)"] + columns.map { $0.dropFirst(image).first ?? "" }
      cells += [outcomes.trueClasses[row], outcomes.predictedClasses[row]].map { ownClasses[$0] }
      cells += fields(test.result.logits?.probabilities(of: image) ?? [])
      if let patients {
        let probabilities = patients.probabilities(of: row)
        let predicted = patients.predictedClasses[row]
        cells += [ownClasses[predicted], "\(probabilities[predicted])"] + fields(probabilities)
      } else if hasPatients {
        cells += repeatElement("", count: 2 + classes.count)
      }
      if hasOODLevels { cells.append(oodLevels.dropFirst(image).first.map { "\($0 == .outOfDistribution)" } ?? "") }
      if hasRobustOutcomes {
        cells.append(robustClasses[image].map { $0 == outcomes.trueClasses[row] ? "1.0" : "0.0" } ?? "")
      }
      cells += maps.map { quantity, values in
        guard let value = values.dropFirst(image).first, !value.isNaN else { return "" }
        return quantity.isBoolean ? "\(value == 1)" : "\(Float((Double(value) * 1e4).rounded() / 1e4))"
      }
      return CSVWriter.line(cells)
    }.joined()
  }

  /// Returns the files, patients, groups, sites and screened columns of some images.
  private func columns(of images: TestImages) -> [[String]] {
    let valid = images.columns.filter { $0.isValid(imageCount: images.files.count) }
    let sites = hasSites ? [valid.first { $0.kind == .site }?.texts ?? []] : []
    let screened = screenedNames.map { name in valid.first { $0.name == name }?.texts ?? [] }
    return [images.files, images.patientNames, images.groups] + sites + screened
  }
}
