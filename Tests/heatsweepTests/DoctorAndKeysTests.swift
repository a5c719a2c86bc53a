import Foundation
import TestKit
import Testing
import ZeroMQ

extension EndToEndTests {
  /// The command `heatsweep doctor`.
  @Suite struct DoctorTests {
    private struct CheckResult: Decodable {
      let name: String
      let status: String
      let message: String
      let fix: String?
    }

    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    private func check(_ arguments: String..., code: Int32) throws -> [String: CheckResult] {
      let run = try sandbox.start(["doctor", "--json", "--keys", "keys", "--cache", "cache"] + arguments)
      #expect(try run.waitForExit() == code, "\(run.errors)")
      let list = try JSONDecoder().decode([CheckResult].self, from: Data(run.output.utf8))
      return Dictionary(uniqueKeysWithValues: list.map { ($0.name, $0) })
    }

    /// A socket and the endpoint that it is bound to.
    private func boundEndpoint() throws -> (socket: Socket, endpoint: String) {
      let socket = try Socket(.router, in: Context())
      try socket.bind("tcp://127.0.0.1:*")
      return (socket, socket.lastEndpoint)
    }

    @Test func `machine that runs the tests passes all checks`() throws {
      let results = try check("--bind", "tcp://127.0.0.1:*", code: 0)
      #expect(
        Set(results.keys).isSuperset(of: [
          "CPU", "cores", "memory", "heatsweep", "oneDNN", "ZeroMQ", "SQLite", "output directory", "port", "keys",
        ]))
      #expect(results.values.allSatisfy { ($0.status == "ok") == ($0.fix == nil) && !$0.message.isEmpty })
    }

    @Test func `port in use is an error`() throws {
      let (socket, endpoint) = try boundEndpoint()
      let results = try withExtendedLifetime(socket) { try check("--bind", endpoint, code: 1) }
      #expect(results["port"]?.status == "error")
      #expect(results["port"]?.message.contains(endpoint) == true)
      #expect(results["port"]?.fix?.contains("--bind") == true)
    }

    @Test func `output directory that is not writable is an error`() throws {
      let results = try check("--bind", "tcp://127.0.0.1:*", "--output", "/proc/nowhere", code: 1)
      #expect(results["output directory"]?.status == "error")
      #expect(results["output directory"]?.message == "/proc is not writable")
    }

    @Test func `accessible key directory is an error`() throws {
      _ = try sandbox.run("keys", "make", "lab1", "--keys", "keys")
      #expect(try check("--bind", "tcp://127.0.0.1:*", code: 0)["keys"]?.message.hasPrefix("1 in ") == true)
      let path = sandbox.root.appending(path: "keys").path
      try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: path)
      #expect(try check("--bind", "tcp://127.0.0.1:*", code: 1)["keys"]?.status == "error")
    }

    @Test func `text output has a line per fix`() throws {
      let run = try sandbox.start(["doctor", "--bind", "tcp://127.0.0.1:*", "--output", "/proc/nowhere"])
      #expect(try run.waitForExit() == 1)
      let lines = run.output.split(separator: "\n")
      let index = try #require(lines.firstIndex { $0.hasPrefix("error    output directory:") })
      #expect(lines[index + 1].hasPrefix("         -> choose another directory"))
      #expect(lines.last?.hasPrefix("1 error, ") == true)
    }

    @Test func `invalid endpoint is a one-line error`() throws {
      let run = try sandbox.start(["doctor", "--bind", "somewhere"])
      #expect(try run.waitForExit() == 1)
      #expect(run.errorLines == ["Error: endpoint 'somewhere': expected tcp://HOST:PORT or ipc://PATH"])
    }
  }
}

private let systemdAnalyze = ["/usr/bin/systemd-analyze", "/bin/systemd-analyze"].first(
  where: FileManager.default.isExecutableFile)

private let systemdUnit = repositoryRoot.appending(path: "cluster/systemd/heatsweep-worker.service")

/// What systemd says about the unit in `cluster/systemd`.
@Suite(.integration(if: systemdAnalyze != nil, "systemd-analyze is not installed")) struct SystemdTests {
  /// The output of `systemd-analyze verify` for the unit with this name, after replacing the program by an existing
  /// one.
  private func verify(name: String, replacing old: String = "", by new: String = "") throws -> String {
    let directory = FileManager.default.temporaryDirectory.appending(path: "unit-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    var text = try String(contentsOf: systemdUnit, encoding: .utf8)
    text.replace("/usr/bin/heatsweep", with: "/bin/true")
    if !old.isEmpty { text.replace(old, with: new) }
    try Data(text.utf8).write(to: directory.appending(path: name.replacing(/@.*\./, with: "@.")))
    let process = Process()
    process.executableURL = URL(filePath: try #require(systemdAnalyze))
    process.arguments = ["verify", directory.appending(path: name).path]
    let pipe = Pipe()
    process.standardError = pipe
    process.standardOutput = pipe
    try process.run()
    let output = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    process.waitUntilExit()
    return output
  }

  @Test(arguments: ["heatsweep-worker.service", "heatsweep-worker@2.service"])
  func `systemd accepts the unit`(name: String) throws {
    #expect(try verify(name: name) == "")
    // Checks that mistakes are reported.
    #expect(try verify(name: name, replacing: "RestartSec=", by: "RestartAfter=").contains("RestartAfter"))
  }
}

@Suite struct SystemdUnitTests {
  @Test func `command of the unit uses existing options`() throws {
    let text = try String(contentsOf: systemdUnit, encoding: .utf8)
    let command = try #require(text.firstMatch(of: /ExecStart=\S+ (.*)/)).1.split(separator: " ").map(String.init)
    let sandbox = try StudySandbox()
    let help = try sandbox.run("help", command[0])
    #expect(try help.waitForExit() == 0)
    for option in command where option.hasPrefix("--") {
      #expect(help.output.contains("\(option) "), "\(option)")
    }
  }
}

extension EndToEndTests {
  /// The command `heatsweep keys`.
  @Suite struct KeysCommandTests {
    private struct ListedKey: Decodable {
      let name: String
      let publicKey: String
    }

    private func list(_ sandbox: StudySandbox) throws -> [ListedKey] {
      let run = try sandbox.run("keys", "list", "--json", "--keys", "keys")
      let decoder = JSONDecoder()
      decoder.keyDecodingStrategy = .convertFromSnakeCase
      return try decoder.decode([ListedKey].self, from: Data(run.output.utf8))
    }

    @Test func `keys are created, listed, replaced and revoked`() throws {
      let sandbox = try StudySandbox()
      let made = try sandbox.run("keys", "make", "lab1", "lab2", "--keys", "keys")
      let files = made.output.split(separator: "\n").map(String.init)
      #expect(files.map { URL(filePath: $0).lastPathComponent } == ["lab1.key", "lab2.key"])
      #expect(files.allSatisfy { FileManager.default.fileExists(atPath: $0) })
      #expect(made.messages == "")
      let first = try list(sandbox)
      #expect(first.map(\.name) == ["lab1", "lab2"])
      #expect(first.allSatisfy { $0.publicKey.utf8.count == 40 })
      #expect(try sandbox.run("keys", "make", "lab1", "--keys", "keys").waitForExit() == 0)
      let second = try list(sandbox)
      #expect(second.map(\.name) == ["lab1", "lab2"])
      #expect(second[0].publicKey != first[0].publicKey)
      #expect(try sandbox.run("keys", "list", "--keys", "keys").output.contains("lab1  \(second[0].publicKey)\n"))
      let revoked = try sandbox.run("keys", "revoke", "lab2", "--keys", "keys")
      #expect(revoked.output == "" && revoked.messages == "")
      #expect(try list(sandbox).map(\.name) == ["lab1"])
      #expect(!FileManager.default.fileExists(atPath: files[1]))
    }

    @Test(arguments: [
      (["make", "../lab1"], ["key name '../lab1': expected 1 to 64 letters"]),
      (["make", "good", ".bad"], ["key name '.bad': expected"]),
      (["revoke", "lab1"], ["/keys: unknown key 'lab1'"]),
      (["make", "lab1", "--keys", "tiny.yaml"], ["/tiny.yaml: cannot create the directory: File exists"]),
      (["make", "lab1", "--keys", "/proc/keys"], ["/proc/keys: cannot create the directory"]),
    ])
    func `invalid key command is a one-line error`(arguments: [String], texts: [String]) throws {
      let sandbox = try StudySandbox()
      try expectSingleLineError(try sandbox.start(["keys"] + arguments), texts)
      // All names are validated before any key is created.
      #expect(!FileManager.default.fileExists(atPath: sandbox.root.appending(path: "configuration/heatsweep").path))
    }

    @Test func `worker with a key trains over TCP`() throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.short)
      let key = try sandbox.run("keys", "make", "lab1").output.trimmingCharacters(in: .newlines)
      #expect(key.hasPrefix(sandbox.root.path + "/configuration/heatsweep/keys/workers/"))
      let coordinator = try sandbox.start([
        "coordinator", "tiny.yaml", "--bind", "tcp://127.0.0.1:*", "--output", "output",
      ])
      try eventually("the coordinator is listening; it wrote: \(coordinator.errors)") {
        coordinator.errors.contains("listening on tcp://")
      }
      let line = try #require(coordinator.errorLines.first { $0.hasPrefix("listening on ") })
      let endpoint = String(line.dropFirst("listening on ".count))
      let worker = try sandbox.start(["worker", "--connect", endpoint, "--key", key, "--directory", "elsewhere"])
      #expect(try coordinator.waitForExit() == 0)
      #expect(try worker.waitForExit() == 0)
      try sandbox.expectMatchesReference()
      #expect(!coordinator.errors.contains("warning"))
    }
  }
}
