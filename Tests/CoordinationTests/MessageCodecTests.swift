import Coordination
import Foundation
import Randomness
import Testing

struct MessageCodecTests {
  private static let attempt = TrialAttempt(trialNumber: 3, number: 2)

  private static let key = String(repeating: "a", count: 64)

  private static let hello = Hello(
    build: "b", threads: 2, name: "n", host: "h", pid: 7,
    status: WorkerStatus(requestNumber: 4, attempt: attempt))

  private static let workerMessages: [WorkerMessage] = [
    .hello(hello), .heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)),
    .heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)),
    .progress(
      ProgressReport(attempt: attempt, fraction: 0.25, description: "epoch 1/4, größe 0.3", setupFraction: 0.5)),
    .result(
      ResultReport(attempt: attempt, requestNumber: 4, digest: "d", kind: .diverged, payload: Data([0, 255, 10]))),
    .failure(FailureReport(attempt: attempt, requestNumber: 4, cause: .worker, reason: "r")),
    .bye(Reason("r")), .log(LogLine(attempt: attempt, text: "t")), .sharedFileQuery(SharedFileQuery(keys: [key])),
  ]

  private static let coordinatorMessages: [CoordinatorMessage] = [
    .welcome(Welcome(generation: 2, study: "s", fingerprint: "f", host: "h", directory: "/d")),
    .reject(Reason("r")), .resync,
    .assign(Assignment(attempt: attempt, requestNumber: 4, trialID: "size-cce-07", payload: Data())),
    .acknowledge(Acknowledgement(attempt: attempt, status: .mismatch)), .cancel(Cancellation(attempt: attempt)),
    .heartbeat, .drain(Reason("r")), .notice(Notice(text: "t")), .sharedFileAdvice(.wait),
    .sharedFileAdvice(.compute(key: key)), .sharedFileAdvice(.download(TrialFile(name: key, digest: key, size: 1))),
  ]

  @Test func `messages can be encoded and decoded`() throws {
    for message in Self.workerMessages {
      #expect(try MessageCodec.decodeWorkerMessage(MessageCodec.encode(message)) == message)
    }
    for message in Self.coordinatorMessages {
      #expect(try MessageCodec.decodeCoordinatorMessage(MessageCodec.encode(message)) == message)
    }
  }

  @Test func `message format is a header and a JSON object`() throws {
    let frames = try MessageCodec.encode(.heartbeat(WorkerStatus(requestNumber: 5, attempt: nil)))
    #expect(
      frames.map { String(decoding: $0, as: UTF8.self) } == [
        "heatsweep \(MessageCodec.protocolVersion) heartbeat", #"{"requestNumber":5}"#,
      ])
  }

  @Test func `truncated frames are errors`() throws {
    for message in Self.workerMessages {
      let frames = try MessageCodec.encode(message)
      for frame in 0..<2 {
        for length in 0..<frames[frame].count {
          var truncated = frames
          truncated[frame] = frames[frame].prefix(length)
          #expect(throws: MalformedMessage.self) { try MessageCodec.decodeWorkerMessage(truncated) }
        }
      }
      #expect(throws: MalformedMessage.self) { try MessageCodec.decodeWorkerMessage(frames.dropLast()) }
      #expect(throws: MalformedMessage.self) { try MessageCodec.decodeWorkerMessage(frames + [Data()]) }
      // Messages of one side are invalid for the other one.
      if case .heartbeat = message { continue }
      #expect(throws: MalformedMessage.self) { try MessageCodec.decodeCoordinatorMessage(frames) }
    }
  }

  @Test(arguments: [
    ("heartbeat", #"{}"#), ("heartbeat", #"{"requestNumber":"1"}"#), ("heartbeat", #"{"requestNumber":-1}"#),
    ("heartbeat", #"{"requestNumber":1e30}"#),
    ("heartbeat", #"{"requestNumber":1.5}"#), ("heartbeat", #"[]"#), ("heartbeat", #"null"#), ("heartbeat", ""),
    ("HEARTBEAT", #"{"requestNumber":1}"#),
    ("progress", #"{"attempt":{"trialNumber":1,"number":1,"token":""},"fraction":1.01,"description":""}"#),
    (
      "progress",
      #"{"attempt":{"trialNumber":1,"number":1,"token":""},"fraction":0,"description":"","setupFraction":2}"#
    ),
    ("progress", #"{"attempt":{"trialNumber":1,"number":1,"token":""},"fraction":-0.1,"description":""}"#),
    ("progress", #"{"attempt":{"trialNumber":1,"number":1,"token":""},"fraction":NaN,"description":""}"#),
    ("progress", #"{"attempt":{"trialNumber":1,"number":1,"token":""},"fraction":0.5,"description":"\u001b[2J"}"#),
    ("heartbeat", #"{"requestNumber":1,"attempt":{"trialNumber":-1,"number":1,"token":""}}"#),
    (
      "failure", #"{"attempt":{"trialNumber":1,"number":1,"token":""},"requestNumber":1,"cause":"unknown","reason":""}"#
    ),
    (
      "result", #"{"attempt":{"trialNumber":1,"number":1,"token":""},"requestNumber":1,"digest":"","kind":"done"}"#
    ),
  ])
  func `invalid values are errors`(kind: String, json: String) {
    #expect(throws: MalformedMessage.self) {
      try MessageCodec.decodeWorkerMessage([
        Data("heatsweep \(MessageCodec.protocolVersion) \(kind)".utf8), Data(json.utf8),
      ])
    }
  }

  @Test(arguments: ["../escape", "/etc/passwd", "", ".", "a/b", "a\\u0000b"])
  func `trial ID that escapes its directory is an error`(id: String) {
    func decode(_ id: String) throws -> CoordinatorMessage {
      let json =
        #"""
        {"attempt":{"trialNumber":1,"number":1,"token":""},"requestNumber":1,"trialID":"\#(id)","checkpoints":[],
        "sharesFiles":false}
        """#
      let header = Data("heatsweep \(MessageCodec.protocolVersion) assign".utf8)
      return try MessageCodec.decodeCoordinatorMessage([header, Data(json.utf8), Data()])
    }

    #expect(throws: MalformedMessage.self) { try decode(id) }
    // The same message with a valid ID.
    #expect(throws: Never.self) { try decode("a.b-c_d") }
  }

  @Test func `oversized frames are errors`() {
    let header = Data("heatsweep \(MessageCodec.protocolVersion) heartbeat".utf8)
    let body = Data(#"{"requestNumber":1}"#.utf8)
    let large = Data(count: MessageLimits.jsonSize + 1)
    for frames in [[Data(count: 65), body], [header, large], [header], [], [header, body, Data(), Data()]] {
      #expect(throws: MalformedMessage.self) { try MessageCodec.decodeWorkerMessage(frames) }
    }
    let deep = Data((String(repeating: "[", count: 100_000)).utf8)
    #expect(throws: MalformedMessage.self) { try MessageCodec.decodeWorkerMessage([header, deep]) }
  }

  @Test func `random bytes are errors`() throws {
    var random = SplitMix64(seed: 1)

    func bytes(_ count: Int) -> Data {
      Data((0..<count).map { _ in UInt8.random(in: 0...255, using: &random) })
    }

    for _ in 0..<2000 {
      let frames = (0..<Int.random(in: 0...4, using: &random)).map { _ in bytes(Int.random(in: 0...40, using: &random))
      }
      #expect(throws: MalformedMessage.self) { try MessageCodec.decodeWorkerMessage(frames) }
      #expect(throws: MalformedMessage.self) { try MessageCodec.decodeCoordinatorMessage(frames) }
    }
  }

  @Test func `changed bytes give a valid message or an error`() throws {
    var random = SplitMix64(seed: 2)
    for _ in 0..<3000 {
      var frames = try MessageCodec.encode(Self.workerMessages.randomElement(using: &random) ?? Self.workerMessages[0])
      let frame = Int.random(in: 0..<frames.count, using: &random)
      let index = Int.random(in: 0..<frames[frame].count, using: &random)
      frames[frame][index] = UInt8.random(in: 0...255, using: &random)
      do {
        // Decoded messages can be encoded again, so they are completely valid.
        let message = try MessageCodec.decodeWorkerMessage(frames)
        #expect(try MessageCodec.decodeWorkerMessage(MessageCodec.encode(message)) == message)
      } catch is MalformedMessage {}
    }
  }

  @Test func `hello of another protocol version can be decoded`() throws {
    // Another version may have other fields. The coordinator needs the version and the names to reject the worker.
    let json = """
      {"build":"b","host":"h","name":"n","process":7,"protocolVersion":5,"status":{"requestNumber":1},"threads":2}
      """
    let frames = [Data("heatsweep 5 hello".utf8), Data(json.utf8)]
    let expected = Hello(protocolVersion: 5, build: "b", threads: 1, name: "n", host: "h", pid: 0)
    #expect(try MessageCodec.decodeWorkerMessage(frames) == .hello(expected))
    let other = [Data("heatsweep 5 heartbeat".utf8), Data(#"{"requestNumber":1}"#.utf8)]
    #expect(throws: MalformedMessage.self) { try MessageCodec.decodeWorkerMessage(other) }
  }
}
