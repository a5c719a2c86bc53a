import Cluster
import Foundation
import Networks
import TestKit
import Testing

private let asColleague = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]

private let canRunAsColleague =
  (try? StudySandbox().finish(asColleague + [ProgramRun.program.path, "--version"]).waitForExit()) == 0

extension EndToEndTests {
  /// Studies and caches that a colleague uses, too.
  @Suite(.enabled(if: canRunAsColleague, "only root can run the program as another user"))
  struct OtherUserTests {
    private static let run = ["run", "small.yaml", "--workers", "1", "--device", "cpu", "--output"]

    private let sandbox: StudySandbox

    /// Writes images, and a study of them with frozen layers, where everybody may write.
    init() throws {
      sandbox = try StudySandbox(
        study: """
          name: small
          experiments: [{name: photos, data: {folder: photos, patients: none, size: [32, 32]}}]
          model: compact
          weights: start.safetensors
          trainable_layers: head
          epochs: 1
          trials_per_arm: 1
          min_validation_accuracy: 0
          arms: [{name: a}]
          """)
      try sandbox.writePhotos()
      try Network.compact.initialParameters(seed: 1).safetensors()
        .write(to: sandbox.root.appending(path: "start.safetensors"))
      try #require(chmod(sandbox.root.path, 0o1777) == 0)
    }

    private func runAsColleague(_ arguments: [String]) throws -> ProgramRun {
      let run = try sandbox.finish(asColleague + [ProgramRun.program.path] + arguments)
      #expect(try run.waitForExit() == 0, "\(arguments): \(run.errors)")
      return run
    }

    /// SQLite removes its write-ahead log if the last connection to be closed is one that may write.
    private func mergeLog() throws {
      _ = try StudyStore(directory: sandbox.output, sweep: StoredStudy(directory: sandbox.output).sweep)
      try #require(!sandbox.exists("study.sqlite-wal"))
    }

    @Test func `new output directories are closed to other users`() throws {
      try sandbox.succeed(Self.run + ["output", "--detach"])
      try sandbox.succeed("status", "output", "--watch")
      try sandbox.succeed("check", "small.yaml", "--output", "new/checked")
      try sandbox.succeed("predict", "output", "photos/day/1.png", "--heatmaps", "maps")
      try sandbox.succeed("export", "output", "--format", "tensorboard", "--output", "events")
      try sandbox.succeed("export", "output", "--output", "a.heatsweep")
      try sandbox.succeed("test", "a.heatsweep", "photos", "--patients", "none")
      for path in ["output", "new/checked", "maps", "events", "heatsweep-audit-a-photos", "cache/datasets"] {
        let status = try #require(sandbox.root.appending(path: path).fileStatus, "\(path)")
        #expect(status.st_mode & 0o077 == 0, "\(path)")
      }
      #expect(try sandbox.finish(asColleague + ["cat", "output/report.html"]).waitForExit() != 0)
    }

    @Test func `reading a study needs no write access`() throws {
      try sandbox.succeed(Self.run + ["output"])
      try #require(chmod(sandbox.output.path, 0o755) == 0)
      let readOnly = ["unshare", "--mount", "sh", "-ec", #"mount -o bind,ro output output; exec "$@""#, "sh"]
      let commands = [
        (["status", "output"], "small: complete, 1/1"), (["logs", "output", "--follow"], "1/1 trials finished"),
        (["predict", "output", "photos/day/1.png"], "1.png"),
      ]
      // Earlier versions have left SQLite's empty log behind.
      for hasLog in [false, true] {
        try mergeLog()
        if hasLog { try sandbox.write("", to: "output/study.sqlite-wal") }
        for (arguments, text) in commands {
          #expect(try runAsColleague(arguments).output.contains(text))
          let run = try sandbox.finish(readOnly + [ProgramRun.program.path] + arguments)
          #expect(run.output.contains(text), "\(run.errors)")
        }
      }
    }

    @Test func `colleague sees that a study is running, and leaves no files that would lock its owner out`() throws {
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1), to: "small.yaml")
      try #require(mkdir(sandbox.output.path, 0o755) == 0)
      let run = try sandbox.start(SmallStudy.run)
      try sandbox.waitForTraining(of: "size-endless-00")
      #expect(try runAsColleague(["status", "output"]).output.hasPrefix("small: running, "))
      run.signal(SIGINT)
      try run.waitForExit()
      try #require(chmod(sandbox.output.path, 0o777) == 0)
      try mergeLog()
      #expect(try runAsColleague(["status", "output"]).output.hasPrefix("small: stopped, "))
      #expect(!sandbox.exists("study.sqlite-wal") && !sandbox.exists("study.sqlite-shm"))
    }

    @Test func `colleague cannot get the owner's token, and serves the page with one of their own`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try #require(chmod(sandbox.root.path, 0o1777) == 0 && chmod(sandbox.output.path, 0o777) == 0)
      let serve = ["status", "output", "--web", "0"]
      let owners = try PrintedLink(of: sandbox.start(serve))
      #expect(!sandbox.exists("web-token"))
      let status = try sandbox.finish(
        asColleague + ["sh", "-c", #""$0" status output | cat"#, ProgramRun.program.path])
      #expect(status.output.contains("\nNext, ") && !status.output.contains(owners.token), "\(status.errors)")
      #expect(try RawHTTPClient.request(owners.port, "/").status == 401)

      let run = try ProgramRun(
        asColleague + [ProgramRun.program.path] + serve, in: sandbox.root, program: URL(filePath: "/usr/bin/env"),
        environment: ["XDG_STATE_HOME": "\(sandbox.root.path)/colleague"])
      let colleagues = try PrintedLink(of: run)
      #expect(try colleagues.token != owners.token && colleagues.get("/").status == 200)
      #expect(try RawHTTPClient.request(owners.port, "/\(colleagues.query)").status == 401)
      withExtendedLifetime((sandbox, run)) {}
    }

    @Test func `cache folders that another user has created in advance are not used`() throws {
      let cache = sandbox.root.appending(path: "cache").path
      let folders = ["\(cache)/datasets-65534", "\(cache)/features-65534"]
      for path in [cache] + folders {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        try #require(chmod(path, 0o777) == 0)
      }
      let errors = try runAsColleague(Self.run + ["output"]).errors
      #expect(errors.contains("datasets-65534: belongs to another user"), "\(errors)")
      for path in folders {
        #expect(try FileManager.default.contentsOfDirectory(atPath: path).isEmpty)
      }
    }

    @Test func `two users share a cache directory, or the study says why not`() throws {
      try sandbox.succeed(Self.run + ["first"])
      let cache = sandbox.root.appending(path: "cache").path
      let refused = try runAsColleague(Self.run + ["second"]).errors
      #expect(refused.contains(/worker-1: warning: .*cache\/features-65534: cannot create .*denied/), "\(refused)")

      try #require(chmod(cache, 0o1777) == 0)
      let errors = try runAsColleague(Self.run + ["third"]).errors
      #expect(!errors.contains("cache/"), "\(errors)")
      for name in ["datasets-65534", "features-65534"] {
        #expect(try !FileManager.default.contentsOfDirectory(atPath: "\(cache)/\(name)").isEmpty)
      }
    }
  }
}

extension StudySandbox {
  /// Runs another program until it exits.
  fileprivate func finish(_ command: [String]) throws -> ProgramRun {
    let run = try ProgramRun(command, in: root, program: URL(filePath: "/usr/bin/env"))
    try run.waitForExit()
    return run
  }
}
