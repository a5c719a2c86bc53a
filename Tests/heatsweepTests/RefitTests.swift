import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// A head that is trained again before its test has no validation images of its own.
  @Suite struct RefitTests {
    /// After one epoch, two heads differ by more than their logits spread.
    @Test func `probabilities of a briefly trained head match the prevalence`() throws {
      let sandbox = try StudySandbox()
      try GeneratedScans(contrast: 4).write(0..<90, to: sandbox.root.appending(path: "scans"))
      try sandbox.runStudy(
        data: "table: scans/images.csv, split: {folds: 3}", arms: "{name: none, refit: true}",
        settings: "weights: start.safetensors\ntrainable_layers: head\nepochs: 1\ntrials_per_arm: 3")
      let byTrial = Dictionary(grouping: try sandbox.rows("output/images.csv")) { $0["trial_id", default: ""] }
      #expect(byTrial.count == 3)
      for (trial, rows) in byTrial {
        let probabilities = rows.compactMap { $0["probability_malignant"].flatMap(Double.init) }
        #expect(abs(probabilities.reduce(0, +) / Double(rows.count) - 0.5) < 0.2, "\(trial)")
      }
    }
  }
}
