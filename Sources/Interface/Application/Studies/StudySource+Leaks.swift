import DatasetSources
import Datasets
import Documents
import Files
import Studies
import StudyRuns

extension StudySource {
  /// Throws `HeatsweepError` if the test images of an experiment may not be new to its models: if nothing states their
  /// patients, if they are copies, or if the initial weights know them. It also throws if files are misread. An
  /// experiment that has begun is not checked.
  package func requireValidTests(in run: StudyRun, draft options: StudyDraft.Options) throws {
    try requireClearReading(in: run)
    for experiment in run.newExperiments {
      guard let dataset = experiment.source.customDataset else { continue }
      let images = try dataset.load(from: run.datasets)
      guard images.summary.arePatientsStated else {
        let all = images.sets.all
        let unnamed = all.names.indices.filter { all.patientHashes.isEmpty || all.patientHashes[$0].isEmpty }
        let names = unnamed.map { all.names[$0] }.sorted().prefix(4).map(quoted).joined(separator: ", ")
        let fix = advice(
          forPatientsOf: dataset.settings, file: run.file ?? path,
          hasSome: !all.patientNames.isEmpty && unnamed.count < all.count, options)
        throw HeatsweepError(
          """
          \(path): the patients of \(names), … are not stated, and results are too good if a patient has several \
          images. \(fix)
          """)
      }
      if let obstacle = images.summary.leakObstacle { throw HeatsweepError("\(path): \(obstacle)") }
      let foldCount = images.foldCount ?? 1
      let tests = (0..<foldCount).map { images.sets.fold($0, of: foldCount).test }
      if let leak = try experiment.leakageWarnings(test: tests, validation: []).first(where: { $0.topic == .leak }) {
        throw HeatsweepError("\(path): \(leak.text)")
      }
    }
  }

  /// Throws `HeatsweepError` if the files of a new experiment are misread or their labels are in doubt, or if the study
  /// file says too little about an external test set.
  package func requireClearReading(in run: StudyRun) throws {
    let file = run.file ?? path
    for experiment in run.newExperiments {
      let warnings = try experiment.source.customDataset?.load(from: run.datasets).summary.warnings
      if let text = warnings?.first(where: { $0.topic == .misreading })?.text {
        throw HeatsweepError("\(file): \(text)")
      }
    }
    for experiment in run.newExperiments.uniqued(by: \.baseName) {
      for testSet in run.study.external {
        // A test set that cannot be read at all does not prevent the training.
        guard let obstacle = try? ImageList(testSet, for: experiment.source.sharedPreprocessing).obstacle else {
          continue
        }
        throw HeatsweepError("\(file): `external`: \(testSet.path): \(obstacle)")
      }
    }
  }

  private func advice(
    forPatientsOf settings: DatasetSettings, file: String, hasSome: Bool, _ options: StudyDraft.Options
  ) -> String {
    guard !hasSome else { return "Give each image a patient, which can be one of its own" }
    guard !hasGeneratedFile(draft: options) else {
      return "Add --patients with a pattern such as '{patient}_*', or --patients none if each file is another patient"
    }
    let source =
      settings.source.layout == nil
      ? "an array `patients`" : #"a column `patient` or a pattern such as `patients: "{patient}_*"`"#
    return "In `data` of \(file), add \(source), or `patients: none` if each image is another patient"
  }
}

extension StudyRun {
  /// The experiments that the output directory does not have yet.
  fileprivate var newExperiments: [Experiment] {
    let begun = StudyRun.storedStudy(in: directory)?.experiments.map(\.name) ?? []
    return study.experiments.filter { !begun.contains($0.name) }
  }
}
