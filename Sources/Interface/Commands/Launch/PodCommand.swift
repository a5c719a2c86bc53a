import Application
import ArgumentParser
import Files
import Foundation
import Launchers
import Processes
import StudyRuns

/// `heatsweep pod`: the programs that `run --kubernetes` starts in pods that mount the volume of a study; not for
/// manual use.
struct PodCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "pod", abstract: "Run in a pod that mounts a study's volume.", shouldDisplay: false,
    subcommands: [Coordinator.self, Wait.self, Receive.self, Send.self, Progress.self])

  /// The file that is locked during an upload or a download, so that `wait` keeps the pod alive.
  private static let transferLock = "/tmp/copy.lock"

  /// The file on the volume that says why the jobs have failed. Unlike the logs of pods, it outlives them.
  private static var failureFile: URL { URL(filePath: KubernetesJobs(directory: PodFiles.study).failurePath) }

  private static func recordFailure(_ reason: String) throws {
    try failureFile.deletingLastPathComponent().makeDirectory()
    try DurableFile.write(Data(reason.utf8), to: failureFile.path)
  }

  struct Coordinator: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "coordinator", abstract: "Distribute the trials.")

    @Option(help: .value("id", "Build ID of the program that has submitted the study.")) var build: String

    @OptionGroup var options: RuntimeOptions

    func run() throws {
      do {
        try coordinate()
        try? FileManager.default.removeItem(at: failureFile)
      } catch let error where !(error is ExitRequest) {
        try? recordFailure("the coordinator has failed: \(error)")
        throw error
      }
    }

    private func coordinate() throws {
      guard try build == CurrentExecutable.buildID() else {
        throw HeatsweepError("the container image does not have build \(build.prefix(12)); give each build its own tag")
      }
      let keys = try PodFiles.copyKeys()
      defer { withExtendedLifetime(keys) {} }
      var values = options.values
      values[.externalWorkers] = []  // A flag has no values.
      values[.bind] = ["tcp://0.0.0.0:\(KubernetesManifests.port)"]
      values[.keys] = [keys.path]
      try StudySession(studyRun: .onVolume(), launch: LaunchConfiguration(LaunchSettings(values), mode: .attached))
        .runInPod()
    }
  }

  struct Wait: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Exit when no files were transferred for two minutes.")

    func run() {
      var lastTransfer = ContinuousClock.now
      while .now - lastTransfer < .seconds(120) {
        if FileLock.holder(transferLock) != nil { lastTransfer = .now }
        sleep(1)
      }
    }
  }

  struct Receive: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Store the uploaded study, images and weights.")

    func run() throws {
      try FileLock.withLock(transferLock) {
        try StudyTransfer(of: PodFiles.study).receive(from: FileTransferChannel())
        // A killed coordinator cannot record anything, so this reason is written in advance. A coordinator that
        // finishes deletes it, one that fails replaces it, and one that is stopped, as by SIGTERM, keeps it.
        try recordFailure(
          "the jobs ended before the study was complete: they were deleted, or their pods failed; "
            + "run the study again to see the cause")
        try FileTransferChannel().receive(
          into: PodFiles.volume, allowedPaths: [PodFiles.imageDirectoryName, PodFiles.dataDirectoryName])
      }
    }
  }

  struct Send: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Stream the study and its results to stdout.")

    func run() throws {
      // This does not wait for the lock, which an interrupted transfer may still hold.
      try withExtendedLifetime(FileLock.acquire(transferLock)) {
        try StudyTransfer(of: PodFiles.study).send(through: FileTransferChannel())
      }
    }
  }

  struct Progress: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Print the status and the end of a log.")

    @Option(help: .value("id", "Trial of the log (default: the whole study).")) var trial: String?

    @Option(help: .value("bytes", "Byte offset in the log.")) var offset: UInt64

    func run() throws {
      let progress = try PodProgress(StudyDirectory.status(of: PodFiles.study), trial: trial, offset: offset)
      try FileHandle.standardOutput.write(contentsOf: progress.json())
    }
  }
}
