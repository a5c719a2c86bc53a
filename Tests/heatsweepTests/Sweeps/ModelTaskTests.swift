import Foundation
import TestKit
import Testing

extension StudySandbox {
  /// Writes a study with both stages of an edit and with maps by occlusion as `tiny.yaml`, and runs it locally.
  /// - Returns: the `modelTaskFiles` of that run.
  func runStudyWithModelTasks() throws -> [String] {
    try FileManager.default.copyItem(
      at: repositoryRoot.appending(path: "Tests/NetworksTests/Golden/tiny-vit"), to: root.appending(path: "vit"))
    try CrossedScans(countsPerClass: [("train", 12), ("test", 32)]).write(to: root.appending(path: "scans"))
    try write(
      """
      name: scans
      model: ./vit
      trainable_layers: head
      trials_per_arm: 1
      min_validation_accuracy: 0
      evaluation: {methods: [hirescam], robustness: false}
      experiments: [{name: scans, data: {folder: scans, patients: none, size: [32, 32]}}]
      arms: [{name: plain}, {name: zoomed, mitigation: {ignore: framing}}]
      """, to: "tiny.yaml")
    let run = try succeed("run", "tiny.yaml", "--workers", "1", "--device", "cpu", "--output", "local")
    let files = modelTaskFiles(in: "local")
    #expect(!run.errors.contains("workers have computed"), "\(run.errors)")
    try #require(files[0].contains("rest") && files.dropFirst().allSatisfy { $0.contains("occlusion") })
    return files
  }

  func modelTaskFiles(in directory: String = "output") -> [String] {
    ["edits.json", "models/scans-plain-00/examples.json", "models/scans-zoomed-00/examples.json"].map {
      text("\(directory)/\($0)")
    }
  }

  /// Expects that workers have given `output` the files of a local run, and that their tasks have left no trace.
  func expectModelTasks(of local: [String], in log: String, sourceLocation: SourceLocation = #_sourceLocation) throws {
    for work in ["tests on edited images", "heatmaps by occlusion"] {
      #expect(log.contains("workers have computed the \(work)"), "\(log)", sourceLocation: sourceLocation)
    }
    #expect(log.contains("2/2 trials finished") && !log.contains("task-"), "\(log)", sourceLocation: sourceLocation)
    #expect(zip(modelTaskFiles(), local).map(==) == [true, true, true], sourceLocation: sourceLocation)
    let folders = try FileManager.default.contentsOfDirectory(atPath: file("models").path)
    #expect(folders.sorted() == ["scans-plain-00", "scans-zoomed-00"], sourceLocation: sourceLocation)
  }
}

extension EndToEndTests {
  /// The edits and the maps by occlusion that follow the trials of a study with remote workers.
  @Suite struct ModelTaskTests {
    @Test func `hosts compute what a local run does, and a task that fails there is only a warning`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "  - {host: here, device: cpu}")
      func launch() throws -> String {
        let run = try sandbox.start(FakeHosts.arguments, environment: environment)
        try #require(try run.waitForExit() == 0, "\(run.errors)")
        return run.errors
      }

      let local = try sandbox.runStudyWithModelTasks()
      let log = try launch()
      try sandbox.expectModelTasks(of: local, in: log)
      #expect(log.contains("here: finished 2 trials"), "\(log)")

      try FileManager.default.removeItem(at: sandbox.file("edits.json"))
      try sandbox.write("damaged", to: "output/models/scans-zoomed-00/weights.safetensors")
      let messages = try launch()
      #expect(messages.contains("without the workers: tests on edited images of scans-zoomed-00"), "\(messages)")
      #expect(messages.contains("warning: some tests on edited images are missing"), "\(messages)")
      #expect(sandbox.modelTaskFiles()[0].contains("framing"))
    }

    @Test func `study that is stopped or killed during its tasks goes on with the user's workers`() throws {
      let sandbox = try StudySandbox()
      let local = try sandbox.runStudyWithModelTasks()
      let endpoint = "ipc://\(sandbox.root.path)/socket"
      let command = ["coordinator", "tiny.yaml", "--bind", endpoint, "--output", "output"]
      func startUntilFirstTask() throws -> (coordinator: ProgramRun, worker: ProgramRun) {
        let coordinator = try sandbox.start(command)
        let worker = try sandbox.start(["worker", "--connect", endpoint, "--device", "cpu"])
        try eventually("a task has begun: \(coordinator.errors)") { worker.errors.contains("starting task-") }
        // The study cannot end meanwhile.
        worker.signal(SIGSTOP)
        return (coordinator, worker)
      }

      let stopped = try startUntilFirstTask()
      let stop = try sandbox.start(["stop", "output"])
      try eventually("the study stops") { stopped.coordinator.errors.contains("stopping on request") }
      stopped.worker.signal(SIGCONT)
      #expect(try [stop, stopped.coordinator, stopped.worker].map { try $0.waitForExit() } == [0, 130, 0])
      #expect(try sandbox.succeed("list").output.contains(/\nscans +stopped +2\/2\s/))

      let killed = try startUntilFirstTask()
      killed.coordinator.signal(SIGKILL)
      try killed.coordinator.waitForExit()
      killed.worker.signal(SIGCONT)
      let last = try sandbox.start(command)
      #expect(try [last, killed.worker].map { try $0.waitForExit() } == [0, 0], "\(last.errors)")
      try sandbox.expectModelTasks(of: local, in: sandbox.text("output/logs/study.log"))
    }
  }
}
