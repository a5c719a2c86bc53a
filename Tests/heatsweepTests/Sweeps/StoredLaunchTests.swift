import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// `heatsweep run DIRECTORY`, which repeats the last launch.
  @Suite struct StoredLaunchTests {
    private static let hook = "echo $HEATSWEEP_OUTCOME >> outcomes"

    @Test func `directory resumes on its hosts, with its page and its command, until options change that`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "  - {host: here, device: cpu}")
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: 1), to: "tiny.yaml")

      /// Returns the messages.
      @discardableResult func run(_ arguments: [String]) throws -> String {
        let run = try sandbox.start(arguments, environment: environment)
        try #require(try run.waitForExit() == 0, "\(run.errors)")
        return run.errors
      }

      try run(FakeHosts.arguments + ["--web", "0", "--on-finish", Self.hook])
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "tiny.yaml"))
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "hosts.yaml"))
      let resumed = try run(["run", "output", "--retry", "0"])
      #expect(resumed.contains(/resuming with --hosts \S+ --web 0 --on-finish 'echo/), "\(resumed)")
      #expect(resumed.contains("http://127.0.0.1:") && resumed.contains(/done in .* on here-1/), "\(resumed)")
      #expect(sandbox.text("outcomes") == "complete\ncomplete\n")

      let local = try run(["run", "output", "--retry", "0", "--local", "--device", "cpu", "--without", "web"])
      #expect(local.contains("resuming on this machine with --device cpu --on-finish 'echo "), "\(local)")
      #expect(local.contains("the previous run used --hosts ") && local.contains(/done in .* on worker-1/), "\(local)")
      #expect(!local.contains("http://"), "\(local)")
      let again = try run(["run", "output", "--device", "auto", "--without", "on-finish"])
      #expect(again.contains("resuming on this machine with --device auto\n"), "\(again)")
      #expect(sandbox.text("outcomes") == "complete\ncomplete\ncomplete\n")
    }

    @Test func `stored options stay trusted if an extension of the study fails to start`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], trials: 1, TinyStudy.lightModel))
      try sandbox.succeed(SmallStudy.run + ["--on-finish", Self.hook])
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"], TinyStudy.lightModel), to: "small.yaml")
      // No machine has this address, which is reserved for documentation.
      let failed = try sandbox.start(SmallStudy.run + ["--web", "203.0.113.1:8080"])
      #expect(try failed.waitForExit() == 1 && failed.errors.contains("1 new"), "\(failed.errors)")
      try sandbox.succeed(SmallStudy.run)
      #expect(sandbox.text("outcomes") == "complete\ncomplete\n")
    }

    @Test func `command is reused only for the user, the directory and the study that it was stored for`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], trials: 1))
      try sandbox.succeed(SmallStudy.run + ["--on-finish", Self.hook])

      // A complete study does not end again.
      try sandbox.succeed("run", "output")
      #expect(sandbox.text("outcomes") == "complete\n")

      func expectRefusal(_ directory: String, showing hook: String = Self.hook, environment: [String: String] = [:])
        throws
      {
        try expectSingleLineError(
          try sandbox.start(["run", directory], environment: environment),
          ["\(directory): was launched with --on-finish '\(hook)', but your home directory has no record", "--local"])
      }

      try expectRefusal("output", environment: ["XDG_STATE_HOME": sandbox.root.appending(path: "other").path])
      try FileManager.default.copyItem(at: sandbox.output, to: sandbox.root.appending(path: "copy"))
      try expectRefusal("copy")
      let stored = sandbox.text("output/launch-options.json")
      try sandbox.write(stored.replacing(Self.hook, with: "touch forged"), to: "output/launch-options.json")
      try expectRefusal("output", showing: "touch forged")
      try sandbox.write(stored, to: "output/launch-options.json")

      let copy = try sandbox.succeed(["run", "copy", "--local"]).errors
      #expect(copy.contains("they are not used\nresuming on this machine with --workers 1 --device cpu\n"), "\(copy)")
      #expect(sandbox.text("outcomes") == "complete\n")

      // The command runs where it was given, also after a move and from another working directory.
      let moved = sandbox.root.appending(path: "moved")
      try FileManager.default.moveItem(at: sandbox.output, to: moved)
      let resumed = try ProgramRun(
        ["-C", "copy", ProgramRun.program.path, "run", moved.path, "--retry", "0"], in: sandbox.root,
        program: URL(filePath: "/usr/bin/env"))
      #expect(try resumed.waitForExit() == 0, "\(resumed.errors)")
      #expect(sandbox.text("outcomes") == "complete\ncomplete\n")

      for suffix in ["-wal", "-shm"] {
        try? FileManager.default.removeItem(at: moved.appending(path: "study.sqlite\(suffix)"))
      }
      let otherStudy = try #require(try FinishedStudy.reference.get().files["study.sqlite"])
      try otherStudy.write(to: moved.appending(path: "study.sqlite"))
      try expectRefusal("moved")
    }

    @Test func `extended study keeps its options, if they were stored for the study before the extension`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "  - {host: here, device: cpu}")

      func run(trials: Int, _ options: String...) throws -> ProgramRun {
        try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: trials, TinyStudy.lightModel), to: "small.yaml")
        let run = try sandbox.start(["run", "small.yaml"] + options, environment: environment)
        try run.waitForExit()
        return run
      }

      _ = try run(trials: 1, "--hosts", "hosts.yaml", "--on-finish", Self.hook)
      let extended = try run(trials: 2).errors
      #expect(extended.contains(/of the previous run: --hosts \S+ --on-finish 'echo/), "\(extended)")
      #expect(extended.contains(/size-a-01 done in .* on here-1/), "\(extended)")

      try FileManager.default.copyItem(
        at: sandbox.root.appending(path: "heatsweep-output-small"), to: sandbox.root.appending(path: "copy"))
      try expectSingleLineError(try run(trials: 3, "--output", "copy"), ["was launched with --hosts ", "no record"])
      #expect(try sandbox.run("status", "copy").output.hasPrefix("small: complete, 2/2 "))

      let local = try run(trials: 3, "--local", "--device", "cpu", "--workers", "1").errors
      #expect(local.contains(/size-a-02 done in .* on worker-1/), "\(local)")
      #expect(sandbox.text("outcomes") == "complete\ncomplete\ncomplete\n")
    }

    @Test func `directory of a coordinator resumes as a coordinator`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try sandbox.succeed(["coordinator", "tiny.yaml", "--bind", "ipc://socket", "--output", "output"])
      let messages = try sandbox.succeed(["run", "output"]).errors
      #expect(messages.contains("resuming with --external-workers --bind ipc://socket\n"), "\(messages)")
      #expect(messages.contains("listening on ipc://socket\n"), "\(messages)")
    }

    @Test(arguments: [
      (["--slurm", "0"], "--slurm: expected a number from 1 to 10000, found 0"),
      (["--slurm", "2", "--hosts", "hosts.yaml"], "expected either --hosts or --slurm"),
      (["--slurm", "2", "--workers", "2"], "--workers cannot be used with --slurm"),
      (["--slurm", "2", "--", "--job-name=mine"], "--job-name=mine: this option cannot be passed to sbatch"),
      (["--slurm", "2", "--", "job.sh"], "job.sh: expected an option of sbatch"),
      (["--slurm", "2", "--", "-p", "gpu", "--mem=4G", "job.sh"], "job.sh: expected an option of sbatch"),
      (["--", "--partition=gpu"], "the arguments after -- are for sbatch, and require --slurm"),
      (["--prologue", "true"], "--prologue requires --slurm"),
      (["--kubernetes", "2"], "--kubernetes requires --image"),
      (["--kubernetes", "2", "--image", "a b"], "--image: expected a name such as"),
      (["--kubernetes", "2", "--image", "a", "--workers", "2"], "--workers cannot be used with --kubernetes"),
      (["--dry-run"], "--dry-run requires --kubernetes"),
      (["--local"], "--local needs the output directory of a study"),
    ])
    func `options that do not fit together are refused`(options: [String], text: String) throws {
      let sandbox = try StudySandbox()
      let run = try sandbox.start(["run", "tiny.yaml", "--output", "output"] + options)
      #expect(try run.waitForExit() == 64 && run.errors.contains(text), "\(run.errors)")
      #expect(!FileManager.default.fileExists(atPath: sandbox.output.path))
    }
  }
}
