import Attribution
import Datasets
import Evaluation
import Images
import Mitigations
import Models
import Studies

/// The facts that a report states about the user's own images in an experiment. They are stored with the results, so
/// that a report can be written without the images.
package struct DatasetRecord: Codable, Sendable, Equatable {
  package var experiment: String

  /// A description of how related images were grouped; see `DatasetSummary.grouping`.
  package var grouping: String?

  package var warnings: [DatasetWarning]

  /// The warnings about initial weights that do not suit these images, and about methods that need more images than
  /// there are.
  package var setupWarnings: [DatasetWarning] = []

  /// The files that `--skip-damaged` has left out.
  package var unusableFiles = UnusableFiles()

  /// The screening results of the metadata columns that the report shows.
  package var screening = ColumnScreening()

  /// The test images of each fold of a cross-validation, or of the only split.
  package var folds: [TestImages]

  /// The hashes of a fixed test split, which no model has; `nil` in a cross-validation, and before version 6.
  package fileprivate(set) var testImageHashes: ImageHashes?

  /// The concepts and the properties, which are stored apart.
  package private(set) var found = FoundCues()

  package init(experiment: String, grouping: String? = nil, warnings: [DatasetWarning] = [], folds: [TestImages] = []) {
    self.experiment = experiment
    self.grouping = grouping
    self.warnings = warnings
    self.folds = folds
  }

  /// Adds the concepts and the properties, and the test images in which the named cues mislead.
  package mutating func add(_ found: FoundCues, named: Ignored?) {
    self.found = found
    guard let named, let tests = found.concepts?.folds ?? found.properties?.folds else { return }
    let concepts = named.numbers.isEmpty ? nil : found.concepts?.concepts.selecting(named.numbers)
    let others = cues(hasEdits: true).filter { $0.kind != .concept && named.contains($0.name) }.compactMap(
      \.measures.first)
    let agreements = tests.enumerated().map { fold, test in
      let ofOthers = others.map { zip($0.values.dropFirst(fold).first ?? [], test.classes).map($0.agrees) }
      let all = ofOthers + [concepts?.agreement(at: test.positions, with: test.classes)].compactMap(\.self)
      return test.classes.indices.map { row -> Bool? in
        let known = all.compactMap { row < $0.count ? $0[row] : nil }
        return known.isEmpty ? nil : !known.contains(false)
      }
    }
    let contrast = tests.contrast(by: agreements)
    for (quantity, rows) in [(Quantity.misleading, contrast?.misleading), (.agreeing, contrast?.agreeing)] {
      for (fold, rows) in zip(folds.indices, rows ?? []) where rows.allSatisfy(folds[fold].files.indices.contains) {
        folds[fold].selections[quantity.version ?? ""] = rows
      }
    }
    for fold in folds.indices { folds[fold].namedConcepts = named.numbers }
  }

  /// Returns all cues of the images.
  /// - Parameter hasEdits: see `FoundCues.all`.
  package func cues(hasEdits: Bool) -> [Cue] {
    var known = found
    for column in screening.columns where !column.isDismissed {
      let values = folds.compactMap { $0.column(column)?.indices }
      if values.count == folds.count { known.columns.append(.init(column, values: values)) }
    }
    return known.all(hasEdits: hasEdits, group: screening.group)
  }

  private enum CodingKeys: CodingKey {
    case experiment, grouping, warnings, setupWarnings, unusableFiles, screening, folds, testImageHashes
  }

  /// Returns whether the arrays of a stored record have consistent sizes, and match the number of classes of the
  /// record's experiment.
  package func isValid(in study: Study) -> Bool {
    guard let format = study.experiments.first(where: { $0.name == experiment })?.source.format else { return true }
    return folds.allSatisfy(\.isValid) && (0...Int(Int32.max)).contains(unusableFiles.usableCount)
      && screening.columns.allSatisfy { $0.isValid(classCount: format.classes.count) }
  }
}

/// The files, subgroups and patients of test images. Each array has an element per image, or is empty.
package struct TestImages: Codable, Sendable, Equatable {
  package var files: [String]
  package var groups: [String]

  /// The patient number of each image; see `ImageDataset.patientIndices`.
  package var patients: [Int]

  /// The name of each image's patient; see `ImageDataset.patientNames`.
  package var patientNames: [String]

  /// Each image's value in each metadata column of `DatasetRecord.screening`; empty for external test sets.
  package var columns: [ImageColumn] = []

  /// The unedited images on which the metrics of the named cues are measured, by `Quantity.version`.
  var selections: [String: [Int]] = [:]

  /// The numbers of the concepts that the user has named.
  var namedConcepts: [Int] = []

  private enum CodingKeys: CodingKey {
    case files, groups, patients, patientNames, columns
  }

  package init(files: [String], groups: [String] = [], patients: [Int] = [], patientNames: [String] = []) {
    self.patientNames = patientNames
    self.files = files
    self.groups = groups
    self.patients = patients
  }

  package init(_ images: ImageDataset) {
    self.init(
      files: images.names, groups: images.format.groups == nil ? [] : images.groupNames,
      patients: images.patientIndices, patientNames: images.patientNames)
  }

  /// Whether the arrays have consistent sizes and plausible patient numbers. This is checked because they may come from
  /// a file.
  var isValid: Bool {
    // Patient numbers are limited because the statistics allocate arrays that are indexed by patient number.
    patients.allSatisfy((0..<1 << 24).contains)
      && [groups.count, patients.count, patientNames.count].allSatisfy { $0 == 0 || $0 == files.count }
  }
  /// Returns the images' values in a screened column; `nil` unless the stored column has a valid value for each image.
  package func column(_ screened: ScreenedColumn) -> ImageColumn? {
    columns.first { $0.name == screened.name && $0.values == screened.values && $0.isValid(imageCount: files.count) }
  }
}

extension Study {
  /// Returns a record for each experiment on the user's own images.
  /// - Throws: `DatasetError` or `ImagesUnavailableError` if the images cannot be read or have changed; `WeightsError`
  ///   if the initial weights have changed.
  package func datasetRecords(from store: DatasetStore) throws -> [DatasetRecord] {
    try experiments.compactMap { experiment in
      guard let dataset = experiment.source.customDataset else { return nil }
      let prepared = try dataset.load(from: store)
      let foldCount = prepared.foldCount ?? 1
      var screening = prepared.summary.screening.reported
      let named = experiment.alternatives.flatMap { $0.ignored?.columns ?? [] }
      screening.columns += prepared.summary.screening.columns.filter { [known = screening.columns] in
        named.contains($0.name) && !known.contains($0)
      }
      let columns = prepared.columns.filter { column in screening.columns.contains { $0.name == column.name } }
      let setsByFold = (0..<foldCount).map { prepared.sets.fold($0, of: foldCount) }

      let folds = setsByFold.map { sets in
        let test = used(sets.test)
        var images = TestImages(test)
        images.columns = columns.map { $0.subset(sets.positions(of: .test).prefix(test.count)) }
        return images
      }
      let usesClassWeights = experiment.alternatives.allSatisfy { $0.classWeights != .equal }
      let warnings = prepared.summary.warnings.filter { !(usesClassWeights && $0.isRemediedByClassWeights) }
      var record = DatasetRecord(
        experiment: experiment.name, grouping: prepared.summary.grouping, warnings: warnings,
        folds: folds)
      record.unusableFiles = prepared.summary.unusableFiles
      record.screening = screening
      if prepared.foldCount == nil { record.testImageHashes = ImageHashes(of: prepared.test) }
      record.setupWarnings = try experiment.wrongInferenceSettingsWarnings(on: setsByFold[0].training)
      record.setupWarnings += try experiment.leakageWarnings(
        test: setsByFold.map { used($0.test) }, validation: setsByFold.map { used($0.validation) })
      let (ofMethods, ofMetrics) = experiment.requirementWarnings(folds: setsByFold, seed: imageSeed(of: experiment))
      record.setupWarnings += ofMethods
      record.warnings += ofMetrics
      if !prepared.summary.arePatientsStated { record.warnings.insert(.unstatedPatients, at: 0) }
      return record
    }
  }
}

extension [DatasetRecord] {
  /// The images on which a trial's model is tested; `nil` for demo datasets.
  package func testImages(of trial: Trial) -> TestImages? {
    let folds = first { $0.experiment == trial.experiment.name }?.folds ?? []
    let fold = trial.fold ?? 0
    return folds.indices.contains(fold) ? folds[fold] : nil
  }
}
