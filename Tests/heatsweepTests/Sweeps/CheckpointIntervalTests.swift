import Foundation
import TestKit
import Testing

extension EndToEndTests {
  @Suite struct CheckpointIntervalTests {
    /// The network has 8.4 million parameters, so that its first checkpoint is due after more than three minutes.
    @Test func `large model uploads no checkpoint after its epochs, but hands one over when it leaves`() throws {
      let sandbox = try StudySandbox(
        study: """
          name: small
          experiments: [{name: photos, data: {folder: photos, patients: none, size: [32, 32]}}]
          model: {layers: [conv 1x1x1, dense 8192, dense 2]}
          evaluation: {swap_test: never, robustness: false}
          epochs: 9999
          trials_per_arm: 1
          arms: [{name: a}]
          """)
      try sandbox.writePhotos()
      let endpoint = "ipc://\(sandbox.root.path)/socket"
      let coordinator = try sandbox.start(["coordinator", "small.yaml", "--bind", endpoint, "--output", "output"])
      let worker = try sandbox.start(
        ["worker", "--connect", endpoint, "--directory", "lab", "--device", "cpu"],
        environment: ["HEATSWEEP_TEST_CHECKPOINTS": ""])
      try eventually("two epochs are finished: \(coordinator.errors)") {
        try #require(coordinator.isRunning, "\(coordinator.errors)")
        return sandbox.text("output/logs/trials/photos-a-00.log").contains("finished epoch 2/")
      }
      let files = try FileManager.default.subpathsOfDirectory(atPath: sandbox.root.path)
      #expect(!files.contains { $0.contains("checkpoint-") })
      coordinator.signal(SIGINT)
      #expect(try coordinator.waitForExit() == 130)
      #expect(try worker.waitForExit() == 0, "\(worker.errors)")
      #expect(sandbox.checkpoints("photos-a-00").count == 1)
    }
  }
}
