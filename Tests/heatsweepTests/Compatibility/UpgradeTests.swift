import Cluster
import Coordination
import Files
import Foundation
import Networks
import SQLite
import Search
import Studies
import StudyRuns
import Testing

extension EndToEndTests {
  /// Studies that a version with another training or another sampler has begun.
  @Suite struct UpgradeTests {
    private static let study = """
      name: upgraded
      images: {training: 8, validation: 4, test: 4}
      epochs: 1
      learning_rate: {low: 5e-4, high: 1e-3}
      evaluation: {methods: [hirescam], robustness: false, variants: false}
      trials_per_arm: 2
      arms: [{name: a}, {name: b, optimizer: sgd}]
      \(TinyStudy.lightModel)experiments:
        - {name: size, scenario: size}

      """

    private static let current = "\(TrainingVersion.current)"

    private let sandbox: StudySandbox

    init() throws {
      sandbox = try FinishedStudy.of(Self.study).sandbox()
    }

    private func makeTrainingEarlier() throws {
      let key = "\"trainingVersion\":"
      try sandbox.rewriteStore(
        replacement(of: "\(key)\(TrainingVersion.current)", by: "\(key)0", in: "result", "payload"))
    }

    private func run(_ text: String, _ options: String...) throws -> ProgramRun {
      try sandbox.write(text, to: "tiny.yaml")
      let run = try sandbox.start(["run", "tiny.yaml", "--output", "output", "--workers", "1"] + options)
      try run.waitForExit()
      return run
    }

    private func versions() throws -> [String] {
      try sandbox.rows("output/results.csv").map { $0["training_version"] ?? "" }
    }

    private func warnsOfVersions() throws -> Bool {
      try sandbox.summary().warnings(.mixed).contains { $0.contains("training versions") }
    }

    @Test func `new trials are named, and trained only if the user says so`() throws {
      try makeTrainingEarlier()
      let store = try Data(contentsOf: sandbox.file(StudyStore.fileName))
      let grown = Self.study.replacing("trials_per_arm: 2", with: "trials_per_arm: 3")
      try expectSingleLineError(
        try run(grown),
        [
          "2 trials (size-a-02, size-b-02) would not be comparable with 4 finished trials",
          "--mix-training-versions",
        ])
      try expectSingleLineError(try sandbox.start(["run", "output", "--retry", "1"]), ["1 trial (size-a-01)"])
      try expectSingleLineError(
        try run(Self.study.replacing("trials_per_arm: 2", with: "trials_per_arm: 9")), ["(7 of size-a, 7 of size-b)"])
      #expect(try Data(contentsOf: sandbox.file(StudyStore.fileName)) == store)

      #expect(try run(grown, "--mix-training-versions").waitForExit() == 0)
      #expect(try versions() == ["0", "0", Self.current, "0", "0", Self.current])
      #expect(try warnsOfVersions())
      // The user has decided.
      try sandbox.succeed("run", "output", "--retry", "1")
    }

    @Test func `another experiment mixes nothing`() throws {
      try makeTrainingEarlier()
      let run = try run(Self.study + "  - {name: marker, scenario: tag, trials_per_arm: 1}\n")
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(try versions() == ["0", "0", "0", "0", Self.current, Self.current])
      #expect(try !warnsOfVersions())
    }

    @Test func `earlier checkpoint is discarded only if the user says so`() throws {
      let sandbox = try Fixture.search.sandbox()
      let id = try #require(
        try StoredStudy(directory: sandbox.output).trials.first { !sandbox.checkpoints($0.id).isEmpty }
      ).id
      for url in sandbox.checkpoints(id).map(sandbox.file) {
        let file = try Safetensors(contentsOf: url)
        let progress = try #require(file.metadata["progress"]).replacing(
          /"trainingVersion":\d+/, with: #""trainingVersion":0"#)
        try Safetensors(tensors: file.tensors, metadata: ["progress": progress]).withDigest.write(to: url)
      }
      try expectSingleLineError(
        try sandbox.start(["run", "output"]), ["1 trial (\(id)) would be trained again from the start"])
      let run = try sandbox.succeed("run", "output", "--mix-training-versions")
      #expect(!sandbox.text("output/logs/trials/\(id).log").contains("continuing from"), "\(run.errors)")
    }

    @Test func `changed default leads to the stored study, and an edit does not`() throws {
      try makeTrainingEarlier()
      try expectSingleLineError(
        try run(Self.study.replacing("epochs: 1", with: "epochs: 2")), ["epochs (1, now 2); undo them"])
      try sandbox.rewriteStore(
        replacement(of: #""labelSmoothing":0"#, by: #""labelSmoothing":0.1"#, in: "study", "resolved"))
      try expectSingleLineError(try run(Self.study), ["other defaults of label_smoothing", "heatsweep run output"])
      try sandbox.succeed("run", "output")
    }

    @Test func `directory of a version before 3 is refused, and left untouched`() throws {
      try sandbox.write(Self.study, to: "tiny.yaml")
      try Database(path: sandbox.file(StudyStore.fileName).path).execute("PRAGMA user_version = 104")
      let before = try sandbox.outputContents()
      let commands = [
        "run output", "run tiny.yaml --output output", "run output --retry 0", "status output", "report output",
        "run output --retry 0 --queue-only", "cancel output 0", "export output --output a.onnx", "predict output .",
      ]
      for command in commands {
        try expectSingleLineError(
          try sandbox.start(command.components(separatedBy: " ")), ["is not a study of heatsweep 3.0"])
        #expect(try sandbox.outputContents() == before, "\(command)")
      }
      try sandbox.file("data").makeDirectory()
      try #require(symlink("/usr", sandbox.file("data/cached").path) == 0)
      try expectSingleLineError(try sandbox.start(["run", "output"]), ["is not a study of heatsweep 3.0"])
    }

    @Test func `launch options of a newer version are not taken for damage`() throws {
      try Database(path: sandbox.file(StudyStore.fileName).path).execute("PRAGMA user_version = 999")
      try sandbox.write(#"{"settings": "of a newer kind"}"#, to: "output/launch-options.json")
      try expectSingleLineError(try sandbox.start(["run", "output"]), ["is from a newer heatsweep"], code: 65)
    }

    @Test func `values of an earlier sampler are reported, and kept when the study grows`() throws {
      let stored = try StoredStudy(directory: sandbox.output)
      let study = try StudyDirectory(sandbox.output).study
      let planned = try study.trials().map { derived in
        let trial = try #require(study.applying(["learning_rate": .number(7e-4)], to: derived))
        return PlannedTrial(id: trial.id, payload: try trial.payload())
      }
      let sweep = try Sweep(
        name: study.name, studyText: Self.study, resolvedStudy: stored.sweep.resolvedStudy,
        analysisPlan: stored.sweep.analysisPlan, trials: planned)
      try replaceResults(of: sandbox, in: sweep) { _ in nil }

      func hasEarlierRate() throws -> [Bool] {
        try sandbox.rows("output/results.csv").map { $0["learning_rate"].flatMap(Double.init) == 7e-4 }
      }

      try sandbox.succeed("report", "output", "--format", "json")
      #expect(try hasEarlierRate() == [true, true, true, true])
      let run = try run(Self.study.replacing("trials_per_arm: 2", with: "trials_per_arm: 3"))
      #expect(run.errors.contains("6 trials, 2 new"), "\(run.errors)")
      #expect(try hasEarlierRate() == [true, true, false, true, true, false])
    }
  }
}
