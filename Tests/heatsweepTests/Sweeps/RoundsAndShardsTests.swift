import Foundation
import Studies
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// Studies that are trained replicate after replicate, or divided by replicates.
  @Suite struct RoundsAndShardsTests {
    @Test func `report has figures of all arms after the first round, but no verdict`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}", SmallStudy.endlessArm]))
      let run = try sandbox.start(SmallStudy.run)
      try sandbox.waitForTraining(of: "size-endless-00")
      #expect(!sandbox.exists("logs/trials/size-a-01.log"))
      #expect(!sandbox.exists("report.html"))
      try sandbox.succeed(["cancel", "output", "size-endless-00"])
      try eventually("the path is printed: \(run.errors)") { run.errors.contains(/interim report.*report\.html\n/) }
      let report = sandbox.text("output/report.html")
      #expect(report.contains("No verdict yet: ") && report.contains("data:image/png"))
      try sandbox.succeed(["cancel", "output", "size-endless-01"])
      #expect(try run.waitForExit() == 3)
      #expect(!sandbox.text("output/report.html").contains("No verdict yet"))
    }

    @Test func `merged shards equal the study run at once`() throws {
      let reference = try FinishedStudy.of(TinyStudy.short)
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.short)
      for shard in ["1", "2"] {
        let run = try sandbox.succeed([
          "run", "tiny.yaml", "--workers", "2", "--shard", "\(shard)/2", "--output", shard,
        ])
        #expect(run.errors.contains("4/4 trials finished") && run.errors.contains("heatsweep merge \(shard) "))
      }
      let models = try FileManager.default.contentsOfDirectory(atPath: sandbox.root.appending(path: "2/models").path)
      #expect(models.sorted() == TinyStudy.keys.filter { $0.hasSuffix("01") }.sorted())
      #expect(try sandbox.succeed(["run", "1"]).errors.contains("4 trials, 4 already finished"))
      try sandbox.succeed(["merge", "1", "2", "--output", "output"])
      try sandbox.expectMatchesReference()
      #expect(try Data(contentsOf: sandbox.file("images.csv")) == reference.files["images.csv"])
      #expect(try sandbox.succeed(["logs", "output", "size-cce-01"]).output.contains("done in "))
      try expectSingleLineError(try sandbox.run("merge", "1", "2", "--output", "output"), ["output: is not empty"])
      #expect(try sandbox.succeed(["merge", "1", "1", "--output", "half"]).errors.contains("missing for 4 trials"))
    }

    @Test func `shards with other groups are refused`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      let rows = (0..<24).map { number in
        let label = number.isMultiple(of: 2) ? "night" : "day"
        return "\(label)/\(number).png,\(label),s\(number / 2 % 2),c\(number / 4 % 2)\n"
      }
      try sandbox.write("image,label,site,camera\n" + rows.joined(), to: "photos/images.csv")
      for (shard, group) in [("1", "site"), ("2", "camera")] {
        try sandbox.write(
          """
          name: s
          epochs: 1
          trials_per_arm: 2
          experiments: [{name: e, data: {table: photos/images.csv, group: \(group)}, arms: [{name: a}]}]
          """, to: "s.yaml")
        try sandbox.succeed(["run", "s.yaml", "--workers", "1", "--shard", "\(shard)/2", "--output", shard])
      }
      try expectSingleLineError(try sandbox.run("merge", "1", "2", "--output", "output"), ["in data.group;"])
    }

    @Test func `shards with another positive class or margin are refused`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      try sandbox.runOnPhotos(into: "1", shard: "1/2")
      try sandbox.runOnPhotos(into: "2", shard: "2/2", positive: "night", "equivalence_margin: 0.4")
      try expectSingleLineError(
        try sandbox.run("merge", "1", "2", "--output", "output"), ["data.positive", "equivalence_margin"])
    }

    @Test func `edits after the results of any shard are post hoc in the merged study`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      try sandbox.runOnPhotos(into: "1", shard: "1/2")
      let edits = "comparisons: [{reference: a, arms: [b], metrics: [sensitivity]}]\nmin_validation_accuracy: 0.01"
      try sandbox.runOnPhotos(into: "1", shard: "1/2", edits)
      try sandbox.runOnPhotos(into: "2", shard: "2/2", edits)
      try sandbox.succeed(["merge", "2", "1", "--output", "output"])
      let report = sandbox.text("output/report.html")
      #expect(report.contains("added when the results were known") && report.contains("min_validation_accuracy (was "))
    }

    @Test func `test set whose files have other names in a shard is not merged in part`() throws {
      let sandbox = try StudySandbox()
      try sandbox.writePhotos()
      for shard in ["1", "2"] {
        try sandbox.runOnPhotos(into: shard, shard: "\(shard)/2")
        for (image, label) in [("night/0", "night"), ("day/1", "day")] {
          try FileManager.default.copyItem(
            at: sandbox.root.appending(path: "photos/\(image).png"),
            to: sandbox.root.appending(path: "\(label)\(shard).png"))
        }
        try sandbox.write("image,label\nnight\(shard).png,night\nday\(shard).png,day\n", to: "new.csv")
        try sandbox.succeed(["test", shard, "new.csv"])
      }
      let merge = try sandbox.succeed(["merge", "1", "2", "--output", "output"])
      #expect(merge.errors.contains("new.csv' is left out"), "\(merge.errors)")
    }

    @Test func `shards with other settings, and Bayesian searches, are refused`() throws {
      let sandbox = try StudySandbox()
      for (shard, fields) in [("1", ""), ("2", "batch_size: 4")] {
        try sandbox.write(SmallStudy.text(arms: ["{name: a}"], fields), to: "small.yaml")
        try sandbox.succeed(["run", "small.yaml", "--workers", "1", "--shard", "\(shard)/2", "--output", shard])
      }
      try expectSingleLineError(
        try sandbox.run("merge", "1", "2", "--output", "output"), ["2: differs from ", "batch_size (2, now 4)"])
      try expectSingleLineError(try sandbox.start(SmallStudy.run + ["--shard", "3/3"]), ["use at most 2 shards"])
      try sandbox.write(SmallStudy.text("sampler: bayesian\nlearning_rate: {low: 1e-4, high: 1e-2}"), to: "small.yaml")
      try expectSingleLineError(try sandbox.start(SmallStudy.run + ["--shard", "1/2"]), ["has a Bayesian search"])
      #expect(!sandbox.exists(""))
    }
  }
}

struct TrialOrderTests {
  private func orderedIDs(_ text: String) throws -> [String] {
    let trials = try StudyFile(text: text, name: "study").unresolved.trials()
    return trials.trainingOrder.map { trials[$0].id }
  }

  @Test func `replicates come one after the other, over all experiments and arms`() throws {
    let ids = try orderedIDs(TinyStudy.text)
    #expect(ids.prefix(5) == ["size-cce-00", "size-heatmap-00", "marker-cce-00", "marker-heatmap-00", "size-cce-01"])
  }

  @Test func `rounds grow if the images of all experiments exceed the cache`() throws {
    let text = """
      {name: s, trials_per_arm: 4, images: {training: 20000, validation: 4, test: 4}, arms: [{name: a}],
       experiments: [{name: x, scenario: size}, {name: y, scenario: size}]}
      """
    #expect(try orderedIDs(text) == ["x-a-00", "y-a-00", "x-a-01", "x-a-02", "y-a-01", "y-a-02", "x-a-03", "y-a-03"])
  }
}
