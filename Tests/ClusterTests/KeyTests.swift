import Cluster
import Coordination
import Files
import Foundation
import Testing
import ZeroMQ

/// Key files: permissions, invalid files and concurrent changes.
struct KeyDirectoryTests {
  /// A temporary key directory.
  private final class Sandbox {
    let root = FileManager.default.temporaryDirectory.appending(path: "keys-test-\(UUID().uuidString)")

    var keys: KeyDirectory { KeyDirectory(root.appending(path: "deep/keys")) }

    deinit {
      try? FileManager.default.removeItem(at: root)
    }

    func mode(_ path: String) throws -> Int? {
      try FileManager.default.attributesOfItem(atPath: keys.url.appending(path: path).path)[.posixPermissions] as? Int
    }

    func setMode(_ mode: Int, _ path: String) throws {
      try FileManager.default.setAttributes(
        [.posixPermissions: mode], ofItemAtPath: keys.url.appending(path: path).path)
    }
  }

  @Test func `key file contains all that a worker needs`() throws {
    let sandbox = Sandbox()
    let file = try sandbox.keys.makeWorkerKey(name: "lab1")
    #expect(file.path == sandbox.keys.url.path + "/workers/lab1.key")
    let key = try WorkerKey(contentsOf: file)
    #expect(key.name == "lab1")
    #expect(
      try WorkerKey(contentsOf: sandbox.keys.makeWorkerKey(name: "lab2")).coordinatorKey
        == key.coordinatorKey)
    let list = try sandbox.keys.list()
    #expect(list.map(\.name) == ["lab1", "lab2"])
  }

  @Test func `key files are private`() throws {
    let sandbox = Sandbox()
    // Independent of the umask.
    let file = try sandbox.keys.makeWorkerKey(name: "lab1")
    for path in ["", "workers"] {
      #expect(try sandbox.mode(path) == 0o700, "\(path)")
    }
    for path in ["coordinator.key", "allowed", "workers/lab1.key"] {
      #expect(try sandbox.mode(path) == 0o600, "\(path)")
    }
    try sandbox.setMode(0o640, "workers/lab1.key")
    let error = #expect(throws: HeatsweepError.self) { try WorkerKey(contentsOf: file) }
    #expect(error?.description == "\(file.path): other users can access it (mode 0640); run: chmod 600 \(file.path)")
    for (mode, path) in [(0o644, "coordinator.key"), (0o622, "allowed"), (0o750, "workers"), (0o711, "")] {
      let old = try #require(try sandbox.mode(path))
      try sandbox.setMode(mode, path)
      let error = #expect(throws: HeatsweepError.self) { try sandbox.keys.makeWorkerKey(name: "lab2") }
      #expect(error?.description.contains("run: chmod") == true)
      try sandbox.setMode(old, path)
    }
  }

  @Test func `existing key is replaced, revoked key is removed`() throws {
    let sandbox = Sandbox()
    _ = try sandbox.keys.makeWorkerKey(name: "lab1")
    let file = try sandbox.keys.makeWorkerKey(name: "lab2")
    let first = try sandbox.keys.list()
    _ = try sandbox.keys.makeWorkerKey(name: "lab1")
    let second = try sandbox.keys.list()
    #expect(second.map(\.name) == ["lab1", "lab2"])
    #expect(second[0].publicKey != first[0].publicKey)
    #expect(second[1] == first[1])
    try sandbox.keys.revoke(name: "lab2")
    #expect(try sandbox.keys.list() == [second[0]])
    #expect(!FileManager.default.fileExists(atPath: file.path))
    #expect(throws: HeatsweepError.self) { try sandbox.keys.revoke(name: "lab2") }
  }

  @Test func `revoked keys are not replaced automatically`() throws {
    let sandbox = Sandbox()

    func keys() throws -> [WorkerKey?] {
      try ["lab1", "lab2"].map(sandbox.keys.key(forHost:))
    }

    let first = try keys()
    #expect(try sandbox.keys.list().map(\.publicKey) == first.map { $0?.keyPair.publicKey })
    #expect(try keys().map { $0?.text } == first.map { $0?.text })
    try sandbox.keys.revoke(name: "lab1")
    for _ in 0..<2 {
      #expect(try keys().map { $0?.keyPair.publicKey } == [nil, first[1]?.keyPair.publicKey])
    }
    _ = try sandbox.keys.makeWorkerKey(name: "lab1")
    let last = try #require(try keys()[0])
    #expect(last.keyPair != first[0]?.keyPair && last.text.contains(last.keyPair.publicKey))
  }

  @Test(arguments: [
    "", ".", "..", "../escape", "a/b", "/etc/passwd", ".hidden", "a b", "a\nb", "a\u{0}b", "\u{1B}[2J", "ü",
    String(repeating: "a", count: 65),
  ])
  func `invalid key name creates no files`(name: String) throws {
    let sandbox = Sandbox()
    let error = #expect(throws: HeatsweepError.self) { try sandbox.keys.makeWorkerKey(name: name) }
    #expect(error?.description.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control } == true)
    #expect(throws: HeatsweepError.self) { try sandbox.keys.revoke(name: name) }
    #expect(!FileManager.default.fileExists(atPath: sandbox.root.path))
  }

  @Test func `invalid key file gives a single-line error without secrets`() throws {
    let sandbox = Sandbox()
    let file = try sandbox.keys.makeWorkerKey(name: "lab1")
    let validText = try String(contentsOf: file, encoding: .utf8)
    let lines = validText.split(separator: "\n").map(String.init)
    let secret = try #require(lines.first { $0.hasPrefix("secret-key") })
    var damaged = [
      "", "\u{0}\u{1}", "{}", String(repeating: "x", count: 100_000), validText + "name = \"lab2\"\n",
      validText + "color = \"red\"\n",
    ]
    for (index, line) in lines.enumerated() where !line.hasPrefix("#") {
      // Shorter names are valid as well.
      let changes =
        line.hasPrefix("name")
        ? []
        : [
          String(line.dropLast()), String(line.dropLast(2)) + "\"", line.replacing("\"", with: ""), "\(line.prefix(3))",
        ]
      for change in changes {
        damaged.append((lines[..<index] + [change] + lines[(index + 1)...]).joined(separator: "\n"))
      }
      damaged.append((lines[..<index] + lines[(index + 1)...]).joined(separator: "\n"))
    }
    // Public and secret key do not match.
    let other = try CurveKeyPair.make()
    damaged.append(validText.replacing(secret, with: "secret-key = \"\(other.secretKey)\""))
    for text in damaged {
      try Data(text.utf8).write(to: file)
      let error = #expect(throws: HeatsweepError.self, "\(text)") { try WorkerKey(contentsOf: file) }
      let line = error?.description ?? ""
      #expect(line.hasPrefix("\(file.path): ") && line.contains("expected") && !line.contains("\n"), "\(line)")
      #expect(!line.contains(secret.dropFirst(14).prefix(20)))
    }
  }

  @Test func `key path that is no regular file is an error`() throws {
    let sandbox = Sandbox()
    let file = try sandbox.keys.makeWorkerKey(name: "lab1")
    try FileManager.default.removeItem(at: file)
    #expect(throws: HeatsweepError.self) { try WorkerKey(contentsOf: file) }
    // Opening a pipe without a writer would block.
    #expect(mkfifo(file.path, 0o600) == 0)
    #expect(throws: HeatsweepError.self) { try WorkerKey(contentsOf: file) }
    #expect(throws: HeatsweepError.self) { try WorkerKey(contentsOf: file.deletingLastPathComponent()) }
  }

  @Test(arguments: [
    "lab1", "lab1 short", "lab1 KEY soon", "../lab1 KEY", "lab1 KEY\nlab1 OTHER",
    "a KEY\nb KEY",
  ])
  func `invalid allow-list gives an error with the line number`(text: String) throws {
    let sandbox = Sandbox()
    _ = try sandbox.keys.makeWorkerKey(name: "lab1")
    let path = sandbox.keys.url.appending(path: "allowed")
    let text = text.replacing("KEY", with: try CurveKeyPair.make().publicKey)
      .replacing("OTHER", with: try CurveKeyPair.make().publicKey)
    try Data("# comment\n\n\(text)\n".utf8).write(to: path)
    let error = #expect(throws: HeatsweepError.self) { try sandbox.keys.list() }
    let number = text.contains("\n") ? 4 : 3
    #expect(error?.description.hasPrefix("\(path.path): line \(number): expected NAME PUBLICKEY") == true)
    #expect(throws: HeatsweepError.self) { try sandbox.keys.makeWorkerKey(name: "lab2") }
  }

  @Test func `keys can be created concurrently`() async throws {
    let sandbox = Sandbox()
    let keys = sandbox.keys
    let names = (0..<40).map { "lab\($0)" }
    try await withThrowingTaskGroup(of: Void.self) { group in
      for name in names {
        group.addTask { _ = try keys.makeWorkerKey(name: name) }
      }
      try await group.waitForAll()
    }
    #expect(Set(try keys.list().map(\.name)) == Set(names))
    let coordinators = try names.map {
      try WorkerKey(contentsOf: keys.url.appending(path: "workers/\($0).key")).coordinatorKey
    }
    #expect(Set(coordinators).count == 1)
    withExtendedLifetime(sandbox) {}
  }
}

/// Log rate limits and handshake errors.
struct RateLimitTests {
  @Test func `repeated lines are suppressed and counted`() {
    var limiter = LogRateLimiter()
    #expect(limiter.filter("a", at: .zero) == "a")
    for second in 1..<600 {
      #expect(limiter.filter("a", at: .seconds(second)) == nil)
    }
    #expect(limiter.filter("a", at: .seconds(600)) == "a (repeated 599 times)")
    #expect(limiter.filter("a", at: .seconds(601)) == nil)
  }

  @Test func `different lines are limited to ten per minute`() {
    var limiter = LogRateLimiter()
    let first = (0..<100_000).compactMap { limiter.filter("line \($0)", at: .milliseconds($0 / 2)) }
    #expect(first == (0..<10).map { "line \($0)" })
    #expect(limiter.filter("last", at: .seconds(60)) == "last (99990 other lines suppressed)")
    #expect(limiter.filter("next", at: .seconds(60)) == "next")
  }

  @Test func `untrusted server is reported once`() {
    var monitor = HandshakeMonitor()
    let failure = SocketMonitor.Event.handshakeIncomplete(isClosedByPeer: true)
    #expect([failure, failure].compactMap { monitor.handle($0) }.isEmpty)
    #expect(monitor.handle(failure) == .untrustedServer(isPermanent: true))
    #expect((0..<100).compactMap { _ in monitor.handle(failure) }.isEmpty)
    // Slow handshakes are not an error.
    var otherMonitor = HandshakeMonitor()
    #expect((0..<100).compactMap { _ in otherMonitor.handle(.handshakeIncomplete(isClosedByPeer: false)) }.isEmpty)
    // If the coordinator was reachable before, the worker waits for it.
    #expect(otherMonitor.handle(.handshakeSucceeded) == nil)
    #expect(
      [failure, .protocolError, failure].compactMap { otherMonitor.handle($0) } == [
        .untrustedServer(isPermanent: false)
      ])
    #expect(otherMonitor.handle(.authenticationFailed) == .keyRejected)
  }
}
