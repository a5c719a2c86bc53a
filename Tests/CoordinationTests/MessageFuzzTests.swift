import Coordination
import Foundation
import Randomness
import Testing

/// Randomly mutated messages either are errors or can be encoded again.
struct MessageFuzzTests {
  private static let attempt = TrialAttempt(trialNumber: 3, number: 2)
  private static let digest = String(repeating: "0f", count: 32)
  private static let file = TrialFile(name: "checkpoint.safetensors", digest: digest, size: 1000)

  private static let fromWorkers: [WorkerMessage] = [
    .hello(
      Hello(
        build: "b", threads: 2, name: "n", host: "h", pid: 7,
        status: WorkerStatus(requestNumber: 4, attempt: attempt))),
    .heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), .heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)),
    .progress(ProgressReport(attempt: attempt, fraction: 0.25, description: "epoch 1/4")),
    .result(
      ResultReport(attempt: attempt, requestNumber: 4, digest: digest, kind: .diverged, payload: Data([0, 255, 10]))),
    .failure(FailureReport(attempt: attempt, requestNumber: 4, cause: .worker, reason: "r")),
    .fileOffer(FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: false)),
    .chunkRequest(ChunkRequest(digest: digest, offset: 5)),
    .chunk(FileChunk(digest: digest, offset: 0, payload: Data([1]))),
    .bye(Reason("r")),
  ]

  private static let fromCoordinators: [CoordinatorMessage] = [
    .welcome(Welcome(generation: 2, study: "s", fingerprint: "f", host: "h", directory: "/d", nonce: "p")),
    .reject(Reason("r")), .resync,
    .assign(
      Assignment(attempt: attempt, requestNumber: 4, trialID: "size-cce-07", checkpoints: [file], payload: Data([7]))),
    .acknowledge(Acknowledgement(attempt: attempt, status: .mismatch)), .cancel(Cancellation(attempt: attempt)),
    .heartbeat, .receipt(Receipt(attempt: attempt, digest: digest, status: .stored)),
    .drain(Reason("r")),
  ]

  /// Fragments that are difficult for parsers.
  private static let fragments: [String] = [
    "\"", "\\", "{", "}", "[", "]", ",", ":", "null", "true", "-1", "0", "1e999", "1e-999", "9223372036854775808",
    "18446744073709551616", "-9223372036854775809", "0.1", "NaN", "\\u0000", "\\ud800", "\u{0}", "\u{1B}[2J",
    "\u{202E}",
    "\u{2028}", "../", "/", ".", "\n", String(repeating: "[", count: 5000), String(repeating: "a", count: 9000),
    #""attempt":{"trialNumber":1,"number":1,"token":""},"#, #""requestNumber":1,"#, #""requestNumber":-1,"#,
  ]

  private static func mutate(_ frames: [Data], _ random: inout SplitMix64) -> [Data] {
    var frames = frames
    for _ in 0..<Int.random(in: 1...2, using: &random) {
      // Usually the JSON frame, which always exists.
      let frame = min(Int.random(in: 0...5, using: &random), 1)
      let count = frames[frame].count
      let position = Int.random(in: 0...count, using: &random)
      switch Int.random(in: 0...6, using: &random) {
      case 0 where position < count: frames[frame][position] = UInt8.random(in: 0...255, using: &random)
      case 1 where position < count: frames[frame][position] ^= 1 << UInt8.random(in: 0...7, using: &random)
      case 2: frames[frame] = frames[frame].prefix(position)
      case 3: frames[frame].insert(contentsOf: Data((fragments.randomElement(using: &random) ?? "").utf8), at: position)
      case 4:
        let end = Int.random(in: position...count, using: &random)
        frames[frame].removeSubrange(position..<end)
      case 5:
        // Repeats a part of the message.
        let prefix = frames[frame].prefix(position)
        frames[frame].append(contentsOf: prefix)
      default:
        if Bool.random(using: &random) {
          frames.append(Data([1]))
        } else if frames.count > 2 {
          frames.removeLast()
        }
      }
      frames = frames.map { Data($0) }
    }
    return frames
  }

  /// Expects text that is safe to print.
  private static func expectPrintable(_ text: String) {
    let isPrintable = text.unicodeScalars.allSatisfy {
      ![.control, .format, .lineSeparator, .paragraphSeparator].contains($0.properties.generalCategory)
    }
    #expect(isPrintable, "\(text.debugDescription)")
  }

  @Test func `mutated worker messages are valid or errors`() throws {
    var random = SplitMix64(seed: 11)
    var decoded = 0
    var rejected = 0
    for round in 0..<20_000 {
      let original = Self.fromWorkers[round % Self.fromWorkers.count]
      let frames = Self.mutate(try MessageCodec.encode(original), &random)
      do {
        let message = try MessageCodec.decodeWorkerMessage(frames)
        #expect(try MessageCodec.decodeWorkerMessage(MessageCodec.encode(message)) == message, "round \(round)")
        if case .hello(let hello) = message {
          for text in [hello.name, hello.host, hello.build] {
            Self.expectPrintable(text)
          }
        }
        decoded += 1
      } catch let error as MalformedMessage {
        Self.expectPrintable(error.description)
        rejected += 1
      }
    }
    // Both outcomes are frequent, so the mutations are neither too harmless nor too destructive.
    #expect(decoded > 500 && rejected > 1000, "\(decoded) \(rejected)")
  }

  @Test func `mutated coordinator messages are valid or errors`() throws {
    var random = SplitMix64(seed: 12)
    var decoded = 0
    var rejected = 0
    for round in 0..<20_000 {
      let original = Self.fromCoordinators[round % Self.fromCoordinators.count]
      let frames = Self.mutate(try MessageCodec.encode(original), &random)
      do {
        let message = try MessageCodec.decodeCoordinatorMessage(frames)
        #expect(try MessageCodec.decodeCoordinatorMessage(MessageCodec.encode(message)) == message, "round \(round)")
        if case .assign(let assignment) = message {
          #expect(assignment.trialID.isSafeFileName && assignment.checkpoints.allSatisfy { $0.name.isSafeFileName })
        }
        if case .welcome(let welcome) = message { #expect(welcome.fingerprint.isSafeFileName) }
        if case .reject(let rejection) = message { Self.expectPrintable(rejection.reason) }
        decoded += 1
      } catch let error as MalformedMessage {
        Self.expectPrintable(error.description)
        rejected += 1
      }
    }
    #expect(decoded > 500 && rejected > 1000, "\(decoded) \(rejected)")
  }
}
