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

    @Test func `added trials are disclosed, and another time limit needs no training`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let limited = try run(TinyStudy.short + "max_time: {study: 1 d}\n", in: sandbox)
      #expect(limited.trainings == 0 && limited.messages.contains("no trials are affected\n"), "\(limited.messages)")
      #expect(!sandbox.text("output/report.html").contains("when results were known"))
      try run(TinyStudy.short.replacing("trials_per_arm: 2", with: "trials_per_arm: 3"), in: sandbox)
      #expect(sandbox.text("output/report.html").contains("when results were known: trials_per_arm (was 2, now 3)"))
    }

    @Test(arguments: [
      (TinyStudy.short + "evaluation: {metric: auroc}\n", [], "evaluation.metric (not set, now auroc)"),
      (TinyStudy.short + "equivalence_margin: 0.4\n", ["--detach"], "equivalence_margin (not set, now 0.4)"),
      (TinyStudy.short.replacing("weight: 1}", with: "weight: 2}"), [], "mitigation.weight (1, now 2)"),
      (TinyStudy.short.replacing(heatmapArm, with: ""), [], "arms (`heatmap` is missing)"),
      (TinyStudy.short, ["--trials", "1"], "subset (the full study, now the first trial of each arm)"),
    ])
    func `any other edit is named, and changes nothing`(text: String, options: [String], change: String) throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let before = try sandbox.outputContents()
      try sandbox.write(text, to: "tiny.yaml")
      try expectSingleLineError(
        try sandbox.start(["run", "tiny.yaml", "--output", "output"] + options),
        [
          "a study can only grow, but it has other changes: \(change); undo them, or choose ", "--output",
        ])
      #expect(try sandbox.outputContents() == before)
    }

    @Test func `corrected labels and removed images are counted and named`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      try sandbox.runOnPhotos(into: "output")
      let photos = sandbox.root.appending(path: "photos")
      try FileManager.default.moveItem(
        at: photos.appending(path: "day/1.png"), to: photos.appending(path: "night/x.png"))
      try FileManager.default.removeItem(at: photos.appending(path: "day/3.png"))
      try expectSingleLineError(
        try sandbox.start(["run", "photos.yaml", "--output", "output"]),
        [
          "data (1 image with a changed label, such as night/x.png: day, now night; ",
          "; 1 image removed, such as day/3.png; ",
          "To keep the earlier images in their splits, set `split: {table: ",
        ])
    }

    @Test func `new question of finished models is exploratory`() throws {
      let sandbox = try FinishedStudy.of(TinyStudy.short).sandbox()
      let asked = try sandbox.succeed("compare", "output", "--value", "gradcam_inside", "--json")
      #expect(asked.output.contains("exploratory") && asked.errors.contains("by gradcam_inside is exploratory"))
      #expect(try !sandbox.succeed("compare", "output", "--value", "test_accuracy").errors.contains("exploratory"))
    }

    @Test func `external test sets that would replace each other are refused`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      try sandbox.write("image,first,second\nphotos/day/1.png,day,night\n", to: "new.csv")
      let items = ["first", "second"].map { "{table: new.csv, columns: {label: \($0)}}" }.joined(separator: ", ")
      let study =
        "{name: s, external: [\(items)], experiments: [{name: e, data: {folder: photos}, arms: [{name: a}]}]}"
      try sandbox.write(study, to: "s.yaml")
      let run = try sandbox.run("check", "s.yaml")
      #expect(try run.waitForExit() == 1 && run.errors.contains("external[1]: "), "\(run.errors)")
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
