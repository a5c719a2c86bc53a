import Application
import ArgumentParser
import Files
import Foundation
import Launchers
import Processes
import StudyRuns

/// `heatsweep pod`: the programs that `run --kubernetes` starts beside the volume of a study; not for manual use.
struct PodCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "pod", abstract: "Work on the volume of a study on Kubernetes.", shouldDisplay: false,
    subcommands: [Coordinate.self, Wait.self, Receive.self, Send.self, Progress.self])

  /// The file that is locked during a copy.
  private static let copyLock = "/tmp/copy.lock"

  struct Coordinate: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "coordinator", abstract: "Distribute the trials.")

    @Option(help: .value("id", "Build that has submitted the study.")) var build: String

    @OptionGroup var options: SweepOptions

    func run() throws {
      // The pod and its log are deleted soon after they end, and the volume stays.
      let failurePath = KubernetesJobs(directory: PodFiles.study).failurePath
      do {
        try coordinate()
        unlink(failurePath)
      } catch let error where !(error is ExitRequest) {
        try? DurableFile.write(Data("the coordinator has failed: \(error)".utf8), to: failurePath)
        throw error
      }
    }

    private func coordinate() throws {
      guard try build == CurrentExecutable.buildID() else {
        throw HeatsweepError("the image now has another build than \(build.prefix(12)); give each build its own tag")
      }
      let keys = try PodFiles.copyKeys()
      defer { withExtendedLifetime(keys) {} }
      var launch = try LaunchOptions.parse(["--external-workers", "--bind=tcp://0.0.0.0:\(KubernetesManifests.port)"])
      launch.sweep = options
      launch.sweep.keys.keys = keys.path
      try SweepSession(studyRun: .onVolume(), launch: launch.launch()).runWithoutReport()
    }
  }

  struct Wait: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Exit when nothing was copied for two minutes.")

    func run() {
      var lastCopy = ContinuousClock.now
      while .now - lastCopy < .seconds(120) {
        if FileLock.holder(copyLock) != nil { lastCopy = .now }
        sleep(1)
      }
    }
  }

  struct Receive: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Store the study, its images and its weights.")

    func run() throws {
      try FileLock.withLock(copyLock) {
        try StudyCopy(of: PodFiles.study).receive(from: FileStream())
        // This is the failure until a coordinator ends in an orderly way, or knows a better one.
        let failure =
          "the jobs have ended before the study: they were deleted, or their pods have failed; a new run shows why"
        let path = KubernetesJobs(directory: PodFiles.study).failurePath
        try URL(filePath: path).deletingLastPathComponent().makeDirectory()
        try DurableFile.write(Data(failure.utf8), to: path)
        try FileStream().receive(into: PodFiles.volume, roots: [PodFiles.imageFolder, PodFiles.dataFolder])
      }
    }
  }

  struct Send: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Send the study with its results.")

    func run() throws {
      // A copy whose connection was lost may still hold the lock.
      try withExtendedLifetime(FileLock.acquire(copyLock)) {
        try StudyCopy(of: PodFiles.study).send(through: FileStream())
      }
    }
  }

  struct Progress: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Print the status and the end of a log.")

    @Option(help: .value("id", "Trial of the log (default: the whole study).")) var trial: String?

    @Option(help: .value("bytes", "Part of the log to leave out.")) var offset: UInt64

    func run() throws {
      let progress = try PodProgress(StudyDirectory.status(of: PodFiles.study), trial: trial, offset: offset)
      try FileHandle.standardOutput.write(contentsOf: progress.json())
    }
  }
}
