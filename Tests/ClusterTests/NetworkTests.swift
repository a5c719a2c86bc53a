import Cluster
import Coordination
import Foundation
import Processes
import Randomness
import TestKit
import Testing
import ZeroMQ

/// Coordinators with a tcp endpoint.
@Suite(.serialized) struct NetworkTests {
  @Test func `worker with a valid key is accepted`() throws {
    let network = try FixtureNetwork(["plain", "plain"])
    let key = try network.makeKey("lab1")
    let coordinator = try network.start()
    let worker = try network.startWorker(key: key)
    #expect(try coordinator.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    #expect(try network.sweep.stored().trials.map(\.state) == [.done, .done])
  }

  @Test func `restarted coordinator finds data by their digest, and follows no link`() throws {
    let network = try FixtureNetwork(["plain"])
    let key = try network.makeKey("lab1")

    func connect() throws -> FixtureClient {
      let client = try FixtureClient(network, key: key)
      try client.register()
      try client.send(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)))
      _ = try client.wait(for: "a trial") { if case .assign = $0 { true } else { nil } }
      return client
    }

    func download(_ digest: String, by client: FixtureClient) throws -> Data {
      try client.send(.chunkRequest(ChunkRequest(digest: digest, offset: 2, size: 4)))
      return try client.wait(for: "a reply") { message -> Data? in
        if case .chunk(let chunk) = message {
          chunk.payload
        } else if case .fileNotFound = message {
          Data()
        } else {
          nil
        }
      }
    }

    let first = try network.start()
    let client = try connect()
    try client.send(.dataQuery(DataQuery(name: "images")))
    let digest = try client.wait(for: "a digest") { if case .dataInfo(let info) = $0 { info.digest } else { nil } }
    first.signal(SIGINT)
    try client.leave()
    _ = try first.exitCode()
    let second = try network.start()
    defer { withExtendedLifetime(second) {} }
    let resumed = try connect()
    // A coordinator does not start if the links exist already.
    let forged = String(repeating: "a", count: 64)
    for name in [digest, forged] {
      try #require(symlink(key.path, "\(network.sweep.directory.path)/data/\(name)") == 0)
    }
    #expect(try download(digest, by: resumed) == Data("xels".utf8))
    #expect(try download(forged, by: resumed).isEmpty)
  }

  @Test func `local workers use a temporary key`() throws {
    let network = try FixtureNetwork(["plain", "plain"])
    let coordinator = try network.start(workers: 2)
    #expect(try coordinator.exitCode() == 0)
    #expect(try network.keys.list().isEmpty)
    let left = try FileManager.default.contentsOfDirectory(atPath: network.sweep.root.path)
    #expect(!left.contains { $0.hasPrefix("heatsweep.") })
  }

  @Test func `network endpoints require keys on both sides`() throws {
    let sweep = try FixtureSweep(["plain"])
    let coordinator = try sweep.start(workers: 0, endpoint: "tcp://127.0.0.1:*")
    #expect(try coordinator.exitCode() == 1)
    #expect(coordinator.errors.contains("network endpoints require keys; create them with 'heatsweep keys make NAME'"))
    let worker = try sweep.startWorker("tcp://127.0.0.1:5555")
    #expect(try worker.exitCode() == 1)
    #expect(worker.errors.contains("network endpoints require a key"))
  }
}

/// Clients without a valid key are rejected with a line on both sides, and the study continues.
@Suite(.serialized) struct RejectionTests {
  /// A key from another coordinator, changed to contain this coordinator's public key.
  private func unknownKey(_ network: FixtureNetwork) throws -> URL {
    let other = KeyDirectory(network.sweep.root.appending(path: "other"))
    let file = try other.makeWorkerKey(name: "unknown")
    let own = try String(contentsOf: network.makeKey("lab1"), encoding: .utf8)
    let line = try #require(own.split(separator: "\n").first { $0.hasPrefix("coordinator-key") })
    let text = try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map {
      $0.hasPrefix("coordinator-key") ? line : $0
    }
    try write(text.joined(separator: "\n"), to: file)
    return file
  }

  private func write(_ text: String, to url: URL) throws {
    let handle = try FileHandle(forWritingTo: url)
    try handle.truncate(atOffset: 0)
    try handle.write(contentsOf: Data(text.utf8))
    try handle.close()
  }

  /// Expects that the worker exits with an error that contains a fix, that the coordinator logs the reason, and that
  /// another worker can finish the study.
  private func expectRejected(
    _ network: FixtureNetwork, _ key: URL, _ reason: String, _ fix: String = "'heatsweep keys make NAME'",
    from addresses: [String] = ["127.0.0.1"], sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    let validKey = try network.makeKey("good")
    let coordinator = try network.start()
    let worker = try network.startWorker(key: key)
    #expect(try worker.exitCode() == 1, sourceLocation: sourceLocation)
    #expect(worker.errors.contains(key.path), sourceLocation: sourceLocation)
    #expect(worker.errors.contains(fix), sourceLocation: sourceLocation)
    try eventually("the coordinator logs the reason") {
      addresses.contains { coordinator.errors.contains("rejected \($0): \(reason)") }
    }
    // Reported once per reason, although the client retries.
    let rejections = coordinator.errors.split(separator: "\n").filter { $0.contains("rejected") }
    #expect(Set(rejections).count == rejections.count, "\(rejections)", sourceLocation: sourceLocation)
    let last = try network.startWorker(key: validKey)
    #expect(try coordinator.exitCode() == 0, sourceLocation: sourceLocation)
    #expect(try last.exitCode() == 0, sourceLocation: sourceLocation)
  }

  @Test func `unknown key is rejected`() throws {
    let network = try FixtureNetwork(["plain"])
    try expectRejected(network, unknownKey(network), "its key is not on the allow-list")
  }

  @Test func `key for another coordinator is rejected`() throws {
    let network = try FixtureNetwork(["plain"])
    let other = KeyDirectory(network.sweep.root.appending(path: "other"))
    let key = try other.makeWorkerKey(name: "lab1")
    // libzmq may close such a connection before the coordinator has asked for its address.
    try expectRejected(
      network, key, "it has no key, or the key of another coordinator", from: ["127.0.0.1", "unknown address"])
  }

  @Test func `replaced key is rejected`() throws {
    let network = try FixtureNetwork(["plain"])
    let key = try network.makeKey("lab1")
    let old = network.sweep.root.appending(path: "old.key")
    try FileManager.default.copyItem(at: key, to: old)
    _ = try network.makeKey("lab1")
    try expectRejected(network, old, "its key is not on the allow-list")
  }

  @Test func `client without a key is rejected`() throws {
    let network = try FixtureNetwork(["plain"])
    let validKey = try network.makeKey("good")
    let coordinator = try network.start()
    let socket = try Socket(.dealer, in: Context())
    try socket.connect(network.endpoint)
    // Which side detects the error first, and whether the address is still known, is random.
    try eventually("the coordinator logs the reason; it wrote: \(coordinator.errors)") {
      coordinator.errors.contains(
        /rejected (127\.0\.0\.1|unknown address): it (has no key|disconnected before authentication)/)
    }
    withExtendedLifetime(socket) {}
    _ = try network.startWorker(key: validKey)
    #expect(try coordinator.exitCode() == 0)
  }

  @Test func `revoking a key disconnects its worker`() throws {
    let network = try FixtureNetwork(["waits"])
    let first = try network.makeKey("lab1")
    let second = try network.makeKey("lab2")
    let coordinator = try network.start()
    let revoked = try network.startWorker(key: first)
    _ = try network.sweep.waitingProcess("t0")
    try network.keys.revoke(name: "lab1")
    // Immediately, not when the lease expires after 30 s.
    #expect(try revoked.exitCode() == 1)
    // The connection may be closed before the coordinator's message arrives. The worker then reports that its key was
    // rejected.
    #expect(revoked.errors.contains("revoked"))
    #expect(coordinator.errors.contains("lost outside (key 'lab1' was revoked or replaced)"))
    #expect(!FileManager.default.fileExists(atPath: first.path))
    _ = try network.startWorker(key: second)
    _ = try network.sweep.waitingProcess("t0")
    try network.sweep.release()
    #expect(try coordinator.exitCode() == 0)
    #expect(try network.sweep.stored().trials.map(\.attempts) == [2])
  }

  @Test func `connection of a revoked key is closed`() throws {
    let network = try FixtureNetwork(["plain"])
    let first = try network.makeKey("lab1")
    let second = try network.makeKey("lab2")
    let coordinator = try network.start()
    // A client that ignores its rejection.
    let client = try FixtureClient(network, key: first)
    try client.register()
    let monitor = try SocketMonitor(client.socket, in: client.context)
    try network.keys.revoke(name: "lab1")
    try eventually("the client cannot reconnect") {
      _ = try client.socket.send(MessageCodec.encode(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil))))
      return try monitor.receiveEvents().contains(.authenticationFailed)
    }
    _ = try network.startWorker(key: second)
    #expect(try coordinator.exitCode() == 0)
  }

  /// A typo, and what editors leave for a moment while saving: an empty file or none.
  @Test(arguments: [
    ("lab1 oops\n", "line 1: expected NAME PUBLICKEY"), ("", "expected a list of keys, found an empty file"),
    (nil, "the file is missing"),
  ])
  func `invalid allow-list disconnects no workers`(text: String?, line: String) throws {
    let network = try FixtureNetwork(["waits"])
    let key = try network.makeKey("lab1")
    let coordinator = try network.start()
    let worker = try network.startWorker(key: key)
    _ = try network.sweep.waitingProcess("t0")
    let list = network.keys.url.appending(path: "allowed")
    if let text {
      try write(text, to: list)
    } else {
      try FileManager.default.removeItem(at: list)
    }
    try eventually("the error is logged") { coordinator.errors.contains("allowed: \(line)") }
    try network.sweep.release()
    #expect(try coordinator.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
  }
}

/// Invalid data at the coordinator's port: it is dropped, the log stays short, and the study continues.
@Suite(.serialized) struct FloodTests {
  /// Sends invalid data while a trial is running, and expects the same results as without it.
  private func flooding(openFiles: Int = 4096, _ flood: (FixtureNetwork, FixtureSweep.Run) throws -> Void) throws {
    let network = try FixtureNetwork(["waits", "plain"])
    let key = try network.makeKey("lab1")
    let coordinator = try network.start(environment: ["FIXTURE_OPEN_FILES": "\(openFiles)"])
    let worker = try network.startWorker(key: key)
    _ = try network.sweep.waitingProcess("t0")
    try flood(network, coordinator)
    try network.sweep.release()
    #expect(try coordinator.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    #expect(try network.sweep.stored().trials.map(\.attempts) == [1, 1])
    let lines = coordinator.errors.split(separator: "\n")
    #expect(lines.count < 30, "\(coordinator.errors)")
    // Control characters are not printed.
    let isPrintable = coordinator.errors.unicodeScalars.allSatisfy {
      $0 == "\n" || $0.properties.generalCategory != .control
    }
    #expect(isPrintable)
  }

  @Test func `200 connections with invalid data`() throws {
    try flooding { network, coordinator in
      var random = SplitMix64(seed: 1)
      let greeting: [UInt8] =
        [0xFF, 0, 0, 0, 0, 0, 0, 0, 1, 0x7F, 3, 0] + Array("CURVE".utf8) + Array(repeating: 0, count: 47)
      let connections = try (0..<200).map { number in
        let connection = try RawHTTPClient(port: Int(network.port))
        let bytes = (0..<Int.random(in: 1...2000, using: &random)).map { _ in UInt8.random(in: 0...255, using: &random)
        }
        // Some connections start with a valid greeting, others stay incomplete.
        switch number % 4 {
        case 0: connection.send(bytes)
        case 1: connection.send(greeting + bytes)
        case 2: connection.send(Array(greeting.prefix(number % 64)))
        default: connection.send(greeting + [4, 0x80, 0, 0, 0, 0, 0, 0])
        }
        return connection
      }
      try eventually("invalid data is logged") { coordinator.errors.contains("rejected 127.0.0.1") }
      withExtendedLifetime(connections) {}
    }
  }

  @Test func `more idle connections than file descriptors`() throws {
    try flooding(openFiles: 128) { network, coordinator in
      let connections = try (0..<300).map { _ in try RawHTTPClient(port: Int(network.port)) }
      try eventually("some connections are rejected") { coordinator.errors.contains("more than 64 connections") }
      withExtendedLifetime(connections) {}
    }
  }

  @Test func `200 authenticated connections with invalid data`() throws {
    try flooding { network, coordinator in
      let key = try network.makeKey("lab2")
      var random = SplitMix64(seed: 2)
      let peers = try (0..<200).map { _ in try FixtureClient(network, key: key) }
      for (number, peer) in peers.enumerated() {
        for _ in 0..<20 {
          let frames = (0..<Int.random(in: 1...6, using: &random)).map { _ in
            Data((0..<Int.random(in: 0...300, using: &random)).map { _ in UInt8.random(in: 0...255, using: &random) })
          }
          _ = try peer.socket.send(frames)
        }
        // A header with control characters, and deeply nested JSON.
        try peer.send(["heatsweep \(MessageCodec.protocolVersion) \u{1B}[2J\u{7}\(number)", "{}"])
        try peer.send([
          "heatsweep \(MessageCodec.protocolVersion) heartbeat", String(repeating: #"{"request":"#, count: 20_000),
        ])
        try peer.send(["heatsweep \(MessageCodec.protocolVersion) bye", #"{"reason":"\u001b[31m"}"#])
      }
      try eventually("invalid data is logged") { coordinator.errors.contains("dropped a message") }
    }
  }

  @Test func `frames that are too large or too many`() throws {
    try flooding { network, coordinator in
      let key = try network.makeKey("lab2")
      let peer = try FixtureClient(network, key: key)
      _ = try peer.socket.send(Array(repeating: Data("x".utf8), count: 100_000))
      try eventually("the message is dropped") {
        coordinator.errors.contains("at most \(MessageLimits.frameCount) are allowed")
      }
      _ = try peer.socket.send([Data(count: MessageLimits.payloadSize + 1)])
      // Closes the connection, which is then restored.
      try peer.register()
      try peer.send(.bye(Reason("done")))
    }
  }

  /// Large results are sent in chunks that the coordinator requests, so that it never has to read and check many of
  /// them at once.
  @Test func `results of 15 MB in one message are not received`() throws {
    try flooding { network, _ in
      let key = try network.makeKey("lab2")
      let peers = try (0..<12).map { _ in try FixtureClient(network, key: key) }
      for peer in peers {
        let report = ResultReport(
          attempt: TrialAttempt(trialNumber: 0, number: 1), requestNumber: 1, digest: "d", kind: .done,
          payload: Data(count: 15_000_000))
        try peer.send(.result(report))
      }
      for peer in peers {
        try peer.send(.hello(FixtureClient.hello(name: "peer", status: WorkerStatus(requestNumber: 1, attempt: nil))))
        // The reply to the result would come first.
        let isWelcome = try peer.wait(for: "a reply") {
          if case .welcome = $0 { true } else { false }
        }
        #expect(isWelcome)
        try peer.send(.bye(Reason("done")))
      }
    }
  }
}
