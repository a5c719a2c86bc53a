import Documents
import Foundation
import Studies
import StudyTestKit
import Testing
import TrialTestKit

/// A subset has the first trials of the full study, unchanged.
@Suite struct StudySubsetTests {
  private let whole: Study
  private let file: URL

  init() throws {
    file = FileManager.default.temporaryDirectory.appending(path: "part-\(UUID().uuidString).yaml")
    whole = try StudyFile.parse(text: StudySamples.valid, name: "study.yaml")
  }

  private func load(
    _ text: String = StudySamples.valid, trials: Int? = nil, images: Int? = nil
  ) throws -> (study: Study, text: String) {
    try Data(text.utf8).write(to: file)
    defer { try? FileManager.default.removeItem(at: file) }
    return try StudyFile.load(path: file.path, trials: trials, images: images)
  }

  @Test func `subset has the first trials of each arm`() throws {
    let (study, text) = try load(trials: 2)
    #expect(
      study.trials().map(\.id) == ["one-a-00", "one-a-01", "one-b-00", "one-b-01", "two-a-00", "two-a-01"])
    for trial in study.trials() {
      var same = try #require(whole.trials().first { $0.id == trial.id })
      // These fields do not affect training.
      same.number = trial.number
      same.experiment.trialsPerArm = 2
      #expect(same == trial)
    }
    #expect(study.fullTrialCount == 9)
    #expect(study.subset == StudySubset(trialsPerArm: 2, imagesPerSplit: nil, fullExperiments: whole.experiments))
    // `resume` and `report` parse the text alone.
    #expect(try StudyFile.parse(text: text, name: "study.yaml") == study)
  }

  @Test func `subset has a maximum number of images per split`() throws {
    let (study, _) = try load(images: 8)
    #expect(
      study.experiments.map(\.images) == Array(repeating: ImageCounts(training: 8, validation: 8, test: 4), count: 2))
    #expect(study.trials().map(\.seed) == whole.trials().map(\.seed))
    #expect(study.trials().map(\.imageSeed) == whole.trials().map(\.imageSeed))
    #expect(study.trials().map(\.settings.learningRate) == whole.trials().map(\.settings.learningRate))
    #expect(study.subset?.description == "at most 8 images per split")
  }

  @Test func `subset larger than the study is the full study`() throws {
    let (study, _) = try load(trials: 99, images: 400)
    #expect(study.experiments == whole.experiments)
    #expect(study.subset?.description == "the first 99 trials of each arm, at most 400 images per split")
  }

  @Test func `trials of a subset have the IDs of the full study`() throws {
    let text = StudySamples.valid(replacing: "trials_per_arm: 3", by: "trials_per_arm: 120")
    #expect(try load(text, trials: 1).study.trials().map(\.id) == ["one-a-000", "one-b-000", "two-a-000"])
  }

  @Test func `study without options is the full study`() throws {
    let (study, text) = try load()
    #expect(study == whole && study.subset == nil && text == StudySamples.valid)
    #expect(study.fullTrialCount == 9)
  }

  @Test func `subset can be a field of the file`() throws {
    let study = try StudyFile.parse(text: "subset: {trials_per_arm: 1}\n" + StudySamples.valid, name: "study.yaml")
    #expect(study.trials().count == 3)
    #expect(study.subset?.trialsPerArm == 1)
  }

  @Test(arguments: [
    ("subset: {}", "subset: empty subset; set `trials_per_arm`, `images_per_split` or both"),
    ("subset: 3", "subset: expected a mapping with the fields trials_per_arm, images_per_split, found `3`"),
    ("subset: {trials_per_arm: 0}", "subset.trials_per_arm: expected an integer from 1 to 100000, found `0`"),
    (
      "subset: {images_per_split: 10}",
      "subset.images_per_split: expected a multiple of 4, for balanced classes, found `10`"
    ),
    (
      "subset: {images_per_split: 4}", "subset.images_per_split: expected at least the largest batch size, 8, found `4`"
    ),
    ("subset: {trials_per_run: 8}", "subset.trials_per_run: unknown field; did you mean `trials_per_arm`?"),
  ])
  func `invalid subset is rejected`(field: String, problem: String) {
    #expect(StudySamples.failure("\(field)\n" + StudySamples.valid) == "study.yaml:1: \(problem)")
  }

  @Test func `options cannot be combined with the field`() {
    let error = #expect(throws: DocumentError.self) {
      try load("subset: {trials_per_arm: 1}\n" + StudySamples.valid, trials: 2)
    }
    #expect(
      error?.description
        == "\(file.path): subset: cannot be combined with --trials or --images; remove the field or the options")
  }

  @Test(arguments: [
    "{name: x, seed: 1, images: {training: 4, validation: 4, test: 4}, epochs: 1, batch_size: 1, trials_per_arm: 2, "
      + "learning_rate: 0.1, experiments: [{name: a, scenario: size, arms: [{name: b}]}]}",
    StudySamples.valid + "...\n",
  ])
  func `options need a file in block style`(text: String) throws {
    #expect(StudySamples.failure(text) == nil)
    let error = #expect(throws: DocumentError.self) { try load(text, trials: 1) }
    #expect(error?.description.contains("need a file in block style") == true)
  }
}

/// The field `comparisons`.
@Suite struct PlannedComparisonTests {
  private func study(_ comparisons: String) throws -> Study {
    try StudyFile.parse(
      text: """
        name: sample
        seed: 7
        question: Does it help?
        images: {training: 16, validation: 8, test: 4}
        epochs: 2
        batch_size: 8
        trials_per_arm: 3
        learning_rate: {low: 1e-4, high: 1e-2}
        arms: [{name: a}, {name: b, mitigation: {type: paper}}, {name: c, mitigation: {type: dice}}]
        experiments: [{name: one, scenario: size}, {name: two, scenario: tag, shortcut_strength: 0.9}]
        \(comparisons)
        """, name: "study.yaml")
  }

  @Test func `first arm is the reference by default`() throws {
    let study = try study("")
    #expect(study.question == "Does it help?")
    #expect(study.experiments.map(\.source.shortcutStrength) == [nil, 0.9])
    let planned = study.plannedComparisons
    #expect(Set(planned.map(\.reference)) == ["a"])
    #expect(Set(planned.map(\.arm)) == ["b", "c"])
    let ofOne = planned.filter { $0.experiment == "one" && $0.arm == "b" }.map(\.metric.name)
    #expect(ofOne == ["robust_accuracy", "test_accuracy", "hirescam_inside"])
  }

  @Test func `comparisons of the file are planned`() throws {
    let study = try study(
      """
      comparisons:
        - {reference: b, arms: [c], metrics: [hirescam_inside, occlusion_inside]}
        - {experiment: two, reference: a, arms: [b, c], metrics: [flip_rate_marker_swapped]}
      """)
    // The comparison by occlusion is omitted, since the experiments do not use it.
    #expect(
      study.plannedComparisons == [
        PlannedComparison(experiment: "one", metric: .hirescamInside, reference: "b", arm: "c"),
        PlannedComparison(experiment: "two", metric: .hirescamInside, reference: "b", arm: "c"),
        PlannedComparison(experiment: "two", metric: Metric(.flipRateMarkerSwapped), reference: "a", arm: "b"),
        PlannedComparison(experiment: "two", metric: Metric(.flipRateMarkerSwapped), reference: "a", arm: "c"),
      ])
  }
}
