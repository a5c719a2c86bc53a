import Datasets
import Foundation
import Models
import Statistics
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// A head that is trained again before its test has no validation images of its own.
  @Suite struct RefitTests {
    /// After one epoch, two heads differ by more than their logits spread, so that neither can calibrate the other.
    @Test func `head that is trained by gradient descent is calibrated on its own logits`() throws {
      let sandbox = try StudySandbox()
      try GeneratedScans(contrast: 4).write(0..<90, to: sandbox.root.appending(path: "scans"))
      try sandbox.runStudy(
        data: "table: scans/images.csv, split: {folds: 3}", arms: "{name: none}",
        settings: "weights: start.safetensors\ntrainable_layers: head\noptimizer: adamw\nepochs: 1\ntrials_per_arm: 3")
      let results = try StudyDirectory(sandbox.output)
      let dataset = try #require(results.study.experiments[0].source.customDataset)
      let sets = try dataset.load(from: DatasetStore(cache: nil)).sets
      for (fold, record) in results.records.enumerated() {
        let model = try results.model(of: record)
        let images = sets.fold(fold, of: 3).validation
        let logits = try BatchedImages(images).observations(by: model).map(\.logits)
        let own = Calibration(logits: logits, classes: images.classIndices)
        let errors = logits.map { abs(own.probabilities($0)[0] - model.rule.calibration.probabilities($0)[0]) }
        #expect(errors.allSatisfy { $0 < 0.005 }, "\(errors)")
      }
    }
  }
}
