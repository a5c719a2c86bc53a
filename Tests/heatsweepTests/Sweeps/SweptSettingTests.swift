import Foundation
import Networks
import Randomness
import TestKit
import Testing

extension EndToEndTests {
  /// Studies with lists of values and ranges.
  @Suite struct SweptSettingTests {
    private func trainedTrials(_ run: ProgramRun) -> [Substring] {
      run.errors.matches(of: /(\S+) (?:done|diverged) in/).map(\.1).sorted()
    }

    @Test func `every value of a list is trained, and values can be added`() throws {
      let sandbox = try StudySandbox()

      func run(values: String) throws -> ProgramRun {
        let text = SmallStudy.text(arms: ["{name: a}"], "learning_rate: [\(values)]")
        try sandbox.write(text.replacing("trials_per_arm: 2\n", with: ""), to: "small.yaml")
        return try sandbox.succeed(SmallStudy.run + ["--trials", "1"])
      }

      #expect(try trainedTrials(run(values: "0.001, 0.002, 0.003, 0.004, 0.005")).count == 5)
      #expect(try sandbox.column("learning_rate").values.sorted() == ["0.001", "0.002", "0.003", "0.004", "0.005"])
      let kept = try sandbox.results()["size-a-learning_rate_0.005-00"]?["training_seconds"]
      let grown = try run(values: "0.001, 0.002, 0.003, 0.004, 0.006, 0.005")
      #expect(trainedTrials(grown) == ["size-a-learning_rate_0.006-00"])
      #expect(try sandbox.column("learning_rate").values.sorted() == (1...6).map { "0.00\($0)" })
      #expect(try kept != nil && sandbox.column("training_seconds")["size-a-learning_rate_0.005-00"] == kept)
    }

    @Test func `plan warns of features that exceed the cache`() throws {
      // The heatmap loss needs the whole map of each image: 105 x 135 x 512 floats, or 29 MB.
      let layers = ["conv 1x1x512", "global average", "dense 4"]
      let sandbox = try StudySandbox(
        study: """
          name: small
          images: {training: 300, validation: 8, test: 8}
          model: {layers: [\(layers.joined(separator: ", "))]}
          weights: start.safetensors
          trainable_layers: head
          optimizer: adamw
          class_weights: none
          batch_size: 1
          experiments: [{name: size, scenario: size, arms: [{name: a, mitigation: contrastive}]}]
          """)
      try Network.sequential("layers", inputShape: [105, 135, 1], layers: layers).initialParameters(seed: 3)
        .safetensors().write(to: sandbox.root.appending(path: "start.safetensors"))
      let plan = try sandbox.succeed(["check", "small.yaml"]).output
      let limit = try #require(plan.firstMatch(of: /--cache-limit (1[0-3]),/)?.1, "\(plan)")
      #expect(
        try !sandbox.succeed(["check", "small.yaml", "--cache-limit", "\(limit)"]).output.contains("cache-limit"))
    }

    @Test func `job with little memory gets one worker`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], "batch_size: [4, 8]"))
      let run = try sandbox.start(
        ["run", "small.yaml", "--output", "output"], environment: ["SLURM_MEM_PER_NODE": "100"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("of the 0.1 GB of memory"), "\(run.errors)")
      #expect(try Set(sandbox.column("worker").values).count == 1)
    }
    @Test func `lists and ranges are planned, trained, and columns of the results`() throws {
      let fields = "batch_size: [4, 8]\noptimizer: [adam, sgd]\nweight_decay: {low: 0.001, high: 0.1}"
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], fields))
      let plan = try sandbox.succeed(["check", "small.yaml"]).output
      #expect(plan.contains(/Plan: 4 arms, 8 trials, roughly \d+ s on/), "\(plan)")
      #expect(!plan.contains("--cache-limit"), "\(plan)")
      #expect(plan.contains(/size +a-sgd-batch_size_4 +weight_decay +2\s/), "\(plan)")
      let run = try sandbox.succeed(SmallStudy.run + ["--tensorboard"])
      #expect(run.errors.contains("* Used by predict and export"))
      let results = try sandbox.results()
      let row = try #require(results["size-a-sgd-batch_size_8-01"])
      #expect(row["batch_size"] == "8" && row["optimizer"] == "sgd")
      #expect(row["weight_decay"] == results["size-a-sgd-batch_size_4-01"]?["weight_decay"])
      #expect(row["weight_decay"] != results["size-a-sgd-batch_size_8-00"]?["weight_decay"])
      #expect(sandbox.text("output/report.html").contains("Effects of the settings"))
      let folder = sandbox.file("tensorboard/size-a-sgd-batch_size_8-01")
      let name = try #require(try FileManager.default.contentsOfDirectory(atPath: folder.path).first)
      #expect(try Data(contentsOf: folder.appending(path: name)).range(of: Data("weight_decay".utf8)) != nil)
    }

    @Test func `arms with different networks and weights are compared`() throws {
      let arms = [
        "{name: compact, weights: start.safetensors, trainable_layers: head}",
        "{name: tiny, model: {layers: [conv 3x3x4, pool, conv 3x3x4, global average, dense 4]}}",
      ]
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: arms, "learning_rate: 0.001"))
      try Network.compact.initialParameters(seed: 1).safetensors()
        .write(to: sandbox.root.appending(path: "start.safetensors"))
      try sandbox.succeed(SmallStudy.run)
      let row = try #require(try sandbox.results()["size-tiny-01"])
      #expect(row["model"] == "layers" && row["weights"] == "random" && row["match_id"] == "size-compact-01")
      #expect(try sandbox.column("weights")["size-compact-00"] == "start.safetensors")
      try sandbox.succeed(["export", "output", "--trial", "size-tiny-00", "--output", "tiny.onnx"])
    }
  }

  /// Studies whose images, study file and results are moved.
  @Suite struct MovedStudyTests {
    private let sandbox: StudySandbox

    /// A study in the folder `old`, of which one trial is left.
    init() throws {
      sandbox = try StudySandbox()
      try writeImages(to: "old/photos", seed: 1)
      try sandbox.write(
        """
        name: moved
        epochs: 1
        trials_per_arm: 2
        arms: [{name: a}]
        experiments: [{name: e, data: {folder: photos, patients: none, size: [32, 32]}}]

        """, to: "old/study.yaml")
      try sandbox.succeed(["run", "old/study.yaml", "--output", "old/output", "--workers", "1"])
      try sandbox.succeed(["run", "old/output", "--retry", "e-a-01", "--queue-only"])
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "cache"))
    }

    private func writeImages(to folder: String, seed: UInt64) throws {
      var random = RandomGenerator(seed: seed)
      for name in ["cat", "dog"] {
        let directory = sandbox.root.appending(path: "\(folder)/\(name)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        for number in 0..<12 {
          let pixels = (0..<32 * 32).map { _ in UInt8(truncatingIfNeeded: random.next()) }
          try (Data("P5 32 32 255\n".utf8) + pixels).write(to: directory.appending(path: "\(number).pgm"))
        }
      }
    }

    private func move(_ source: String, to target: String) throws {
      try FileManager.default.moveItem(
        at: sandbox.root.appending(path: source), to: sandbox.root.appending(path: target))
    }

    @Test func `images are found beside the moved results`() throws {
      try move("old", to: "new")
      let run = try sandbox.succeed(["run", "new/output", "--workers", "1"])
      #expect(run.errors.contains("the files of the study were moved") && run.errors.contains("e-a-01 done in"))
      #expect(try !sandbox.succeed(["run", "new/study.yaml", "--output", "new/output"]).errors.contains("done in"))
    }

    @Test func `option says where the images are, and other images are refused`() throws {
      try move("old/output", to: "output")
      try move("old/photos", to: "pictures")
      try writeImages(to: "others", seed: 2)
      try expectSingleLineError(try sandbox.run("run", "output"), ["old/photos: no longer exists", "--data FOLDER"])
      try expectSingleLineError(
        try sandbox.run("run", "output", "--data", "others"), ["these are not the images of the study"])
      #expect(try sandbox.succeed(["run", "output", "--data", "pictures"]).errors.contains("e-a-01 done in"))
    }
  }
}
