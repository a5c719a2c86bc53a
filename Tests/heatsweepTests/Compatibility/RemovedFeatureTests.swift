import Documents
import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Output directories that heatsweep 3.0 has written with removed features; see `scripts/golden/removed-features`.
  @Suite struct RemovedFeatureTests {
    private static let features = [
      "shard": ["`--shard`"], "refined": ["refined"], "decoys": ["decoys"], "cells": ["solar cells"],
      "losses": ["`hint`", "`mask`", "`right_reasons_map`", "`cdep`"], "metric": ["an edit of the metric"],
      "edited": ["comparisons that were added", "an arm that was removed", "a minimum accuracy"],
      "evaluating": ["an edit of `evaluation`"],
    ]

    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      try sandbox.unpack(repositoryRoot.appending(path: "Tests/heatsweepTests/Golden/removed-features.tar.gz"))
    }

    private func output(_ path: String) throws -> PromisedOutput {
      try PromisedOutput(sandbox.root.appending(path: path))
    }

    @Test(arguments: features.keys.sorted())
    func `study is shown with all its results, and is not continued`(name: String) throws {
      try FileManager.default.moveItem(at: sandbox.root.appending(path: name), to: sandbox.output)
      let features = try #require(Self.features[name])
      let before = try sandbox.outputContents()
      #expect(try !sandbox.succeed("status", "output").output.contains("no results are shown"))
      try sandbox.succeed("predict", "output", "new.png")
      try sandbox.succeed("export", "output", "--output", "chosen.onnx")
      try sandbox.succeed("export", "output", "--trial", "0", "--output", "first.heatsweep")
      for model in [["output", "--trial", "0"], ["first.heatsweep"]] {
        try sandbox.succeed(["predict"] + model + ["new.png", "--output", "predicted.csv"])
        #expect(try output("\(name).csv").brokenPromises(in: output("predicted.csv"), tolerance: 1e-3) == [])
      }
      let commands = [
        "run output", "run tiny.yaml --output output", "run output --retry 0 --queue-only", "cancel output 0",
      ]
      for command in commands {
        try expectSingleLineError(try sandbox.start(command.components(separatedBy: " ")), features + ["heatsweep 3.0"])
      }
      #expect(try sandbox.outputContents() == before)

      let results = try output("output/results.csv")
      try sandbox.succeed("report", "output")
      #expect(try results.brokenPromises(in: output("output/results.csv")) == [])
      #expect(features.allSatisfy(sandbox.text("output/summary.json").contains))
      #expect(try sandbox.outputContents()["study.sqlite"] == before["study.sqlite"])
    }

    @Test func `winner of a refined search has the settings of its stage`() throws {
      let status = try sandbox.succeed("status", "refined").output
      #expect(status.contains(/configuration +learning_rate +optimizer +weight_decay/), "\(status)")
      #expect(status.contains("winner of a: {learning_rate: 0.0275"), "\(status)")
    }

    @Test func `images of a removed demo are not generated`() throws {
      let run = try sandbox.run("predict", "decoys")
      #expect(try run.waitForExit() == 1 && run.errors.contains("only heatsweep 3.0 can generate"), "\(run.errors)")
    }
  }
}
