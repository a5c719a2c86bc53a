import Documents
import Foundation
import Testing

extension EndToEndTests {
  /// Studies whose file is edited between two runs.
  @Suite struct StudyEditTests {
    /// Parts of `TinyStudy.short`.
    private static let heatmapArm =
      "  - name: heatmap\n    classification_loss: mse\n    mitigation: {type: paper, weight: 1}\n"

    private static let markerExperiment = "  - name: marker\n    scenario: tag\n"

    /// Runs a version of the tiny study.
    /// - Returns: the number of trials that were trained or evaluated, and the messages.
    @discardableResult private func run(
      _ text: String, in sandbox: StudySandbox, _ options: [String] = []
    ) throws -> (trainings: Int, messages: String) {
      try sandbox.write(text, to: "tiny.yaml")
      let run = try sandbox.start(["run", "tiny.yaml", "--workers", "2", "--output", "output"] + options)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      return (run.errorLines.count { $0.contains(" done in ") }, run.errors)
    }

    @Test(arguments: [
      ("trials_per_arm: 2", "trials_per_arm: 1", []), (heatmapArm, "", []), (markerExperiment, "", []),
      ("", "", ["--trials", "1"]),
    ])
    func `study that grows trains only what is new, and has the results of the whole study run at once`(
      whole: String, part: String, options: [String]
    ) throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.short)
      let text = whole.isEmpty ? TinyStudy.short : TinyStudy.short.replacing(whole, with: part)
      #expect(options.isEmpty == (text != TinyStudy.short))
      #expect(try run(text, in: sandbox, options).trainings == 4)
      #expect(try sandbox.results().count == 4)
      let (trainings, messages) = try run(TinyStudy.short, in: sandbox)
      #expect(trainings == 4 && messages.contains("the study file has changed: 8 trials, 4 new\n"), "\(messages)")
      try sandbox.expectMatchesReference()
      #expect(try sandbox.results().values.allSatisfy { $0["attempts"] == "1" })
    }

    @Test func `smaller study leaves trials out of the report, and they return without training`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let (trainings, messages) = try run(TinyStudy.short.replacing(Self.heatmapArm, with: ""), in: sandbox)
      #expect(trainings == 0 && messages.contains("4 trials, 4 left out of the report, with their results kept\n"))
      #expect(try Set(sandbox.results().keys) == Set(TinyStudy.keys.filter { $0.contains("cce") }))
      #expect(try run(TinyStudy.short, in: sandbox, ["--trials", "1"]).trainings == 0)
      #expect(try run(TinyStudy.short, in: sandbox).trainings == 0)
      try sandbox.expectMatchesReference()
    }

    @Test func `names, question, comparisons and thresholds need no training`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let text =
        TinyStudy.short.replacing("name: cce", with: "name: baseline")
        .replacing("min_validation_accuracy: 0", with: "min_selection_accuracy: 0") + """
          question: Where do models look?
          comparisons:
            - {reference: baseline, arms: [heatmap], metrics: [test_accuracy, gradcam_inside]}

          """
      let (trainings, messages) = try run(text, in: sandbox)
      #expect(
        trainings == 0 && messages.contains("the study file has changed: no trials are affected\n"), "\(messages)")
      let results = try sandbox.results()
      #expect(Set(results.keys) == Set(TinyStudy.keys.map { $0.replacing("cce", with: "baseline") }))
      let reference = try FinishedStudy.of(TinyStudy.short)
      #expect(
        try Data(contentsOf: sandbox.file("models/size-baseline-01/weights.safetensors"))
          == reference.files["models/size-cce-01/weights.safetensors"])
      #expect(!sandbox.exists("models/size-cce-01"))
      let report = try String(contentsOf: sandbox.file("report.html"), encoding: .utf8)
      #expect(report.contains("Where do models look?"))
      // Test accuracy was planned by default.
      #expect(
        report.contains("2 comparisons added when the results were known: gradcam_inside of heatmap vs. baseline"))
      #expect(report.contains("min_selection_accuracy (was none, now 0.0)"))
      let summary = try String(contentsOf: sandbox.file("summary.json"), encoding: .utf8)
      #expect(summary.matches(of: /"role" : "exploratory"/).count == 2)
      // The report alone says the same.
      #expect(try sandbox.run("report", "output").waitForExit() == 0)
      #expect(try String(contentsOf: sandbox.file("summary.json"), encoding: .utf8) == summary)
    }

    @Test func `changed settings of an arm with results are named`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let text = TinyStudy.short.replacing("paper, weight: 1}", with: "paper, weight: 2}")
      try sandbox.write(text, to: "tiny.yaml")
      try expectSingleLineError(
        try sandbox.startStudy(),
        [
          "output: arm `heatmap` of experiment `size` and 1 more have results with other settings: "
            + "mitigation.weight (1, now 2); ",
          "restore the settings, or give the arms new names to train them beside the old results",
        ])
      #expect(try run(text.replacing("name: heatmap", with: "name: strong"), in: sandbox).trainings == 4)
      #expect(try run(TinyStudy.short, in: sandbox).trainings == 0)
      try sandbox.expectMatchesReference()
    }

    @Test func `directory of another study is rejected`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let other = TinyStudy.short.replacing("name: tiny", with: "name: other")
        .replacing("name: size", with: "name: new").replacing(Self.markerExperiment, with: "")
      try sandbox.write(other, to: "tiny.yaml")
      try expectSingleLineError(
        try sandbox.startStudy(),
        ["output: contains the results of another study, `tiny`; choose another directory with --output"])
      try sandbox.write(TinyStudy.short, to: "tiny.yaml")
      #expect(try sandbox.startStudy().waitForExit() == 0)
      try sandbox.expectMatchesReference()
    }

    @Test func `edit that is refused for missing weights removes nothing`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      try FileManager.default.removeItem(at: sandbox.file("models/size-cce-01/weights.safetensors"))
      try FileManager.default.createDirectory(
        at: sandbox.file("tensorboard/size-cce-00"), withIntermediateDirectories: true)
      try sandbox.write(TinyStudy.short + "evaluation: {methods: [input_gradient]}\n", to: "tiny.yaml")
      #expect(try sandbox.startStudy().waitForExit() == 1)
      #expect(sandbox.exists("tensorboard/size-cce-00"))
    }

    @Test func `metrics of the earlier positive class are not reported while models await their evaluation`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      try sandbox.runOnPhotos(into: "output")
      // A shard leaves half of the evaluations undone, as an interruption would.
      try sandbox.runOnPhotos(into: "output", shard: "1/2", positive: "night")
      #expect(try sandbox.column("sensitivity").filter { !$0.value.isEmpty }.keys.sorted() == ["e-a-00", "e-b-00"])
      #expect(!sandbox.hasFinalReport)
    }

    @Test func `minimum selection accuracy that is added later gets the robust accuracy`() throws {
      let sandbox = try StudySandbox()
      let text = SmallStudy.text(arms: ["{name: a}"], trials: 1, "evaluation: {robustness: false}")
        .replacing("scenario: size", with: "scenario: tag")
      try run(text, in: sandbox)
      try run(text + "min_selection_accuracy: 0.1\n", in: sandbox)
      #expect(try sandbox.column("validation_robust_accuracy").values.compactMap { Double($0) }.count == 1)
    }

    @Test func `external test sets that would replace each other are refused`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      try sandbox.write("image,first,second\nphotos/day/1.png,day,night\n", to: "new.csv")
      let items = ["first", "second"].map { "{table: new.csv, columns: {label: \($0)}}" }.joined(separator: ", ")
      let study = "{name: s, external: [\(items)], experiments: [{name: e, data: {folder: photos}, arms: [{name: a}]}]}"
      try sandbox.write(study, to: "s.yaml")
      let run = try sandbox.run("check", "s.yaml")
      #expect(try run.waitForExit() == 1 && run.errors.contains("external[1]: "), "\(run.errors)")
    }

    @Test func `another attribution method needs the models, but no training`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let text = TinyStudy.short + "evaluation: {methods: [hirescam, gradcam, input_gradient]}\n"
      #expect(try run(text, in: sandbox).messages.contains("8 trials, 8 evaluated again\n"))
      let reference = try FinishedStudy.of(TinyStudy.short)
      for (key, row) in try sandbox.results() {
        #expect(row["input_gradient_inside"].flatMap(Double.init) != nil, "\(key)")
        let path = "models/\(key)/weights.safetensors"
        #expect(try Data(contentsOf: sandbox.file(path)) == reference.files[path], "\(key)")
        #expect(sandbox.checkpoints(key) == [], "\(key)")
      }
      // Without the additional method, the results are the old ones.
      try run(TinyStudy.short, in: sandbox)
      try sandbox.expectMatchesReference()
    }
  }
}

extension EndToEndTests {
  /// `heatsweep run --retry`.
  @Suite struct RetryTests {
    @Test func `trial runs again and replaces its result`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let weights = sandbox.file("models/size-cce-01/weights.safetensors")
      try Data("damaged".utf8).write(to: weights)
      let misuse = try sandbox.run("run", "output", "--retry", "1", "--queue-only", "--workers", "2")
      #expect(try misuse.waitForExit() == 64 && misuse.errors.contains("--queue-only does not start"))
      let queue = try sandbox.run("run", "output", "--retry", "1", "--queue-only")
      #expect(try queue.waitForExit() == 0 && queue.messages == "", "\(queue.errors)")
      #expect(try sandbox.run("status", "output").output.contains("7/8 trials finished"))
      // The old result remains until there is a new one.
      #expect(try sandbox.run("report", "output").waitForExit() == 0)
      #expect(try sandbox.results()["size-cce-01"]?["state"] == "done")
      let run = try sandbox.run("run", "output", "--retry", "size-heatmap-00", "--workers", "2")
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errorLines.count { $0.contains(" done in ") } == 2, "\(run.errors)")
      try sandbox.expectMatchesReference()
      let retried = try sandbox.results().filter { $0.value["attempts"] == "2" }.keys.sorted()
      #expect(retried == ["size-cce-01", "size-heatmap-00"])
    }

    @Test(arguments: [
      (["--retry-failed"], "output: has no failed trials"),
      (["--retry", "size-cce-9"], "output: has no trial 'size-cce-9'"),
    ])
    func `retry without a matching trial is an error`(options: [String], line: String) throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try expectSingleLineError(try sandbox.start(["run", "output"] + options), [line])
    }

    @Test(arguments: [
      (["tiny.yaml", "--retry-failed"], "--retry-failed needs the output directory of a study"),
      (["output", "--trials", "1"], "output is an output directory, whose study is resumed unchanged"),
      (["output", "--output", "other"], "output is an output directory, whose study is resumed unchanged"),
      (["output", "--bind", "tcp://127.0.0.1:0"], "--bind requires --hosts"),
    ])
    func `option that does not apply is an error`(arguments: [String], text: String) throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let run = try sandbox.start(["run"] + arguments)
      #expect(try run.waitForExit() == 64 && run.errors.contains(text), "\(run.errors)")
    }
  }
}
