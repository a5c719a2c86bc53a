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
    let begun = StudyRun.storedStudy(in: run.directory)?.experiments.map(\.name) ?? []
    for experiment in run.study.experiments where !begun.contains(experiment.name) {
      guard let dataset = experiment.source.customDataset else { continue }
      let images = try dataset.load(from: run.datasets)
      if let misreading = images.summary.warnings.first(where: { $0.topic == .misreading }) {
        throw HeatsweepError("\(run.file ?? path): \(misreading.text)")
      }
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
