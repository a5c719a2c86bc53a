import DatasetSources
import Datasets
import Images

/// The facts that a report states about the user's own images in an experiment. They are stored with the results, so
/// that a report can be written without the images.
package struct DatasetRecord: Codable, Sendable, Equatable {
  package var experiment: String

  /// A description of how related images were grouped; see `DatasetSummary.grouping`.
  package var grouping: String?

  package var warnings: [DatasetWarning]

  /// The files that `--skip-damaged` has left out.
  package var unusableFiles = UnusableFiles()

  /// The test images of each fold of a cross-validation, or of the only split.
  package var folds: [TestImages]

  package init(experiment: String, grouping: String? = nil, warnings: [DatasetWarning] = [], folds: [TestImages] = []) {
    self.experiment = experiment
    self.grouping = grouping
    self.warnings = warnings
    self.folds = folds
  }
}

/// The files, subgroups and patients of test images. Each array has an element per image, or is empty.
package struct TestImages: Codable, Sendable, Equatable {
  package var files: [String]
  package var groups: [String]

  /// The number of each image's patient; see `ImageDataset.patientIndices`.
  package var patients: [Int]

  /// The name of each image's patient; see `ImageDataset.patientNames`.
  package var patientNames: [String]

  /// The site of each image (see `ImageDataset.siteNames`); `nil` if the dataset has none.
  package var sites: [String]?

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
    sites = images.siteNames.isEmpty ? nil : images.siteNames
  }
}

extension Study {
  /// Returns a record for each experiment on the user's own images.
  /// - Throws: `DatasetError` or `ImageError` if the images cannot be read or have changed.
  package func datasetRecords(from store: DatasetStore) throws -> [DatasetRecord] {
    try experiments.compactMap { experiment in
      guard let dataset = experiment.source.customDataset else { return nil }
      let prepared = try dataset.load(from: store)
      let foldCount = prepared.foldCount ?? 1
      let folds = (0..<foldCount).map { fold in
        let test = prepared.sets.fold(fold, of: foldCount).test
        return TestImages(test.subset(0..<min(test.count, subset?.imagesPerSplit ?? .max)))
      }
      let weightsClasses = experiment.arms.allSatisfy { $0.classWeights != .equal }
      let warnings = prepared.summary.warnings.filter { !(weightsClasses && $0.isSolvedByClassWeights) }
      var record = DatasetRecord(
        experiment: experiment.name, grouping: prepared.summary.grouping, warnings: warnings,
        folds: folds)
      record.unusableFiles = prepared.summary.unusableFiles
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
