import Foundation
import Studies
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// Studies that are trained replicate after replicate.
  @Suite struct RoundTests {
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
  }
}

struct TrialOrderTests {
  private func orderedIDs(_ text: String) throws -> [String] {
    let trials = try StudyFile.parse(text: text, name: "study").trials()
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
