import Cluster
import Files
import Foundation
import SQLite
import Studies
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// An output directory that another person has prepared cannot reach outside itself.
  @Suite struct ForeignDirectoryTests {
    private static let study = SmallStudy.text(arms: ["{name: a}"], trials: 1, TinyStudy.lightModel)
    private static let secret = "my thesis"

    private static let commands = [
      "status output", "status output --web", "status output --watch", "report output", "logs output",
      "logs output 0 --follow", "stop output", "cancel output 0", "run output", "run output --retry 0 --queue-only",
      "run tiny.yaml --output output", "coordinator tiny.yaml --output output --bind ipc://socket",
      "compare output --value test_accuracy",
      "export output --output model.onnx",
      "predict output outside", "test output outside",
    ]

    private let sandbox: StudySandbox
    private var outside: URL { sandbox.root.appending(path: "outside") }

    init() throws {
      sandbox = try FinishedStudy.of(Self.study).sandbox()
      try outside.makeDirectory()
      try sandbox.write(Self.secret, to: "outside/thesis")
    }

    private func start(_ command: String) throws -> ProgramRun {
      try sandbox.start(command.split(separator: " ").map(String.init))
    }

    private func expectOutsideIsUntouched(by run: ProgramRun) throws {
      #expect(try FileManager.default.subpathsOfDirectory(atPath: outside.path) == ["thesis"])
      #expect(sandbox.text("outside/thesis") == Self.secret)
      #expect(!(run.output + run.errors).contains(Self.secret))
    }

    /// The files of a real study, and those that only some studies have.
    private func paths() throws -> [String] {
      let real = try FileManager.default.subpathsOfDirectory(atPath: sandbox.output.path)
      let further = [
        "study.sqlite-wal", "study.sqlite-shm", "study.sqlite-journal", "slurm-jobs/failure", "tests/1/logs/study.log",
        "kubernetes-jobs/monitor.log", "tensorboard/size-a-00/events", "data/.part.incoming", "figures/a.svg",
      ]
      return Set(real.filter { !$0.hasPrefix("figures/") } + further + OutputEntry.allCases.map(\.rawValue)).sorted()
    }

    /// Each command meets a link deep in the directory, and each path one command, or all with `--thorough`.
    @Test func `link or pipe in place of any file or folder is refused by every command`() throws {
      let aside = sandbox.root.appending(path: "aside").path
      for (index, path) in try paths().enumerated() {
        let file = sandbox.file(path)
        try file.deletingLastPathComponent().makeDirectory()
        rename(file.path, aside)
        let count = isThorough || path == "logs/study.log" ? Self.commands.count : 1
        for turn in index..<index + count {
          let target = ["\(outside.path)/thesis", outside.path, nil, "\(outside.path)/new", "/dev/zero"][turn % 5]
          try #require((target.map { symlink($0, file.path) } ?? mkfifo(file.path, 0o600)) == 0)
          let command = Self.commands[turn % Self.commands.count]
          let run = try start(command)
          #expect(try run.waitForExit() == 1, "\(command), \(path): \(run.errors)")
          #expect(run.errors.contains("output/\(path): is a "), "\(command), \(path): \(run.errors)")
          try expectOutsideIsUntouched(by: run)
          unlink(file.path)
        }
        rename(aside, file.path)
      }
    }

    @Test func `linked directory resumes with links of its user and links within it`() throws {
      let weights = "models/size-a-00/weights.safetensors"
      try #require(rename(sandbox.file(weights).path, sandbox.file("best").path) == 0)
      let links = [weights: "../../best", "mine": "../outside", "../alias": "output"]
      for (path, target) in links {
        try #require(symlink(target, "\(sandbox.output.path)/\(path)") == 0)
      }
      try sandbox.succeed("export", "alias", "--trial", "0", "--output", "model.heatsweep")
      try expectOutsideIsUntouched(by: sandbox.succeed("run", "alias", "--retry", "0"))
    }

    @Test func `log that becomes a link while the study runs is neither written nor served`() throws {
      let logs = StudyLogs(of: sandbox.output)
      try #require(symlink("\(outside.path)/thesis", logs.path(ofTrial: "late")) == 0)
      logs.append("touch MARKER", toTrial: "late")
      #expect(logs.tail(ofTrial: "late", maxBytes: 100) == nil && sandbox.text("outside/thesis") == Self.secret)
    }

    /// A connection that can write would roll the journal back, and then delete the "super-journal" that it names.
    @Test func `journal that names another file does not delete it`() throws {
      func bytes(_ numbers: Int...) -> [UInt8] {
        numbers.flatMap { number in [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: number >> $0) } }
      }
      let magic = bytes(0xD9D5_05F9, 0x20A1_63D7)
      let name = Array("\(outside.path)/thesis".utf8)
      let parts = [
        magic, bytes(0, 0, 1000, 512, 4096), Array(repeating: 0, count: 484), bytes(262_145), name,
        bytes(name.count, name.reduce(0) { $0 + Int($1) }), magic,
      ]
      try Data(parts.joined()).write(to: sandbox.file("study.sqlite-journal"))
      for command in Self.commands where !command.contains(/--(web|watch|follow)/) {
        let run = try start(command)
        try run.waitForExit()
        try expectOutsideIsUntouched(by: run)
      }
      _ = try? Database(path: sandbox.file(StudyStore.fileName).path).execute("PRAGMA schema_version")
      #expect(sandbox.text("outside/thesis") == "", "the journal is harmless")
    }

    /// Changes the store as a forger would: with valid checksums, which a migration computes.
    private func forge(_ sql: String, _ values: [Data] = []) throws {
      let current = StoreFormat.current
      let forgery: StoreFormat.Migration = { database in
        guard try database.value("SELECT count(*) FROM study") == 1 else { return }
        try database.execute(sql, values)
      }
      let path = sandbox.file(StudyStore.fileName).path
      let database = try Database(path: path)
      try StoreFormat(firstVersion: current.firstVersion, migrations: current.migrations + [forgery]).migrate(
        database, at: path)
      try database.execute("PRAGMA user_version = \(current.version)")
    }

    @Test(arguments: [
      "UPDATE study SET name = 's; touch MARKER #'",
      #"UPDATE study SET resolved = cast(replace(resolved, '"small"', '"s; touch MARKER"') AS BLOB)"#,
      #"UPDATE trial SET payload = cast(replace(payload, 'size-a-00', '../../outside') AS BLOB)"#,
      #"UPDATE trial SET payload = cast(replace(payload, '"armName":"a"', '"armName":"../a"') AS BLOB)"#,
      "INSERT INTO renamed_directory VALUES ('x/../../../outside', 'taken')",
      "INSERT INTO file (trial, name, kind, digest, size) VALUES (0, '../../../outside/thesis', 'checkpoint', '', 9)",
      "CREATE TRIGGER late AFTER INSERT ON status BEGIN DELETE FROM file; END",
    ])
    func `forged name or path in the store is refused`(sql: String) throws {
      try sandbox.file("models/x").makeDirectory()
      try forge(sql)
      let run = try start("run output --tensorboard")
      #expect(try run.waitForExit() == 1 && run.errors.contains("output/study.sqlite: "), "\(run.errors)")
      try expectOutsideIsUntouched(by: run)
    }

    @Test func `report survives any field of the stored study and its trials`() throws {
      let original = try StudyDirectory(sandbox.output)
      let documents: [(sql: String, json: Data, value: Any)] = [
        ("UPDATE study SET resolved = ?", original.stored.sweep.resolvedStudy, original.study),
        ("UPDATE trial SET payload = ?", original.stored.trials[0].plan.payload, original.records[0].trial),
      ]
      for (sql, json, value) in documents {
        var fuzzer = FieldFuzzer(sql)
        try fuzzer.fuzz(json: json, of: value) { forged in
          try forge(sql, [forged])
          let report = try StudyDirectory(sandbox.output).report()
          _ = try isThorough ? Data(report.html().utf8) : report.summaryJSON()
        }
        try forge(sql, [json])
        #expect(fuzzer.counts.accepted > 0 && fuzzer.counts.refused > 10)
      }
    }

    @Test func `control characters in logs and stored texts are not printed`() throws {
      try sandbox.write("a\u{1B}]52;c;\u{7}\rb\u{9B}\u{202E}\n", to: "output/logs/study.log")
      #expect(try sandbox.succeed("logs", "output").output == #"a\u001b]52;c;\u0007\u000db\u009b\u202e"# + "\n")
      try forge("DELETE FROM result")
      try forge("UPDATE trial SET state = 'failed', failure = 'bad\u{1B}[2J\u{9B}'")
      for command in ["status output", "status output --json", "export output --trial 0 --output model.onnx"] {
        let run = try start(command)
        try run.waitForExit()
        let text = run.output + run.errors
        #expect(text.contains("bad") && !text.unicodeScalars.contains { $0 == "\u{1B}" || $0 == "\u{9B}" }, "\(text)")
      }
    }

    @Test func `stored network address and token of the dashboard are not reused`() throws {
      try SecretFile.write(String(repeating: "a", count: 64), to: sandbox.file("web-token").path)
      try SecretFile.write(#"{"address":"0.0.0.0:0","machine":"other"}"#, to: sandbox.file("web-address").path)
      let run = try start("status output --web")
      try eventually("the dashboard is served: \(run.errors)") { run.output.contains("dashboard: ") }
      #expect(run.output.contains("dashboard: http://127.0.0.1:"), "\(run.output)")
      #expect(try PrintedLink(of: run).token != String(repeating: "a", count: 64), "its sender knows that token")
    }
  }
}
