import Application
import Foundation
import Studies
import StudyRuns
import Testing
import Training
import TrialResults

extension EndToEndTests {
  @Suite struct DiskEstimateTests {
    @Test func `estimate is near the size of trained models`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let study = try StudyDirectory(sandbox.output).study
      let sizes = try study.trials().flatMap { trial in
        try [TrialResult.weightsFileName, TrialExamples.fileName].map {
          try Data(contentsOf: sandbox.file("models/\(trial.id)/\($0)")).count
        }
      }
      let ratio = study.estimatedDiskUsage(like: study.trials()) / Double(sizes.reduce(0, +))
      #expect((0.7...1.4).contains(ratio), "\(ratio)")
    }

    @Test func `subset is estimated as the full study`() throws {
      let text = """
        name: large
        model: resnet18
        trials_per_arm: 3000
        images: {training: 32, validation: 16, test: 8}
        subset: {trials_per_arm: 2}
        experiments: [{name: hearts, scenario: size, arms: [{name: plain}]}]
        """
      let study = try StudyFile.parse(text: text, name: "study.yaml")
      // ResNet-18 has 11.2 million weights.
      #expect(abs(study.estimatedDiskUsage(like: study.trials()) / (3000 * 4 * 11.2e6) - 1) < 0.02)
    }

    @Test func `only a study that exceeds the free space gets a warning`() throws {
      let sandbox = try StudySandbox()
      let space = DiskSpace(directory: sandbox.output)
      #expect(space.warning(forStudyOf: 1000) == nil)
      #expect(space.warning(forStudyOf: 1e18)?.contains("needs about 1000000000.0 GB") == true)
    }
  }
}
