import Foundation

/// Encodes messages as ZeroMQ frames: the header `heatsweep VERSION KIND`, a JSON object and, for some kinds, a
/// payload. In Python: `header, body, *payload = socket.recv_multipart(); json.loads(body)`.
package enum MessageCodec {
  /// The version of the protocol, which is incremented whenever the meaning of a message changes.
  package static let protocolVersion = 16

  fileprivate static let magic = "heatsweep"

  package static func encode(_ message: WorkerMessage) throws -> [Data] {
    try frames(message.parts)
  }

  package static func encode(_ message: CoordinatorMessage) throws -> [Data] {
    try frames(message.parts)
  }

  /// Decodes a message from a worker. Throws `MalformedMessage` if the frames are invalid.
  package static func decodeWorkerMessage(_ frames: [Data]) throws -> WorkerMessage {
    try decode(frames, from: "a worker", with: WorkerMessage.decoders)
  }

  package static func decodeCoordinatorMessage(_ frames: [Data]) throws -> CoordinatorMessage {
    try decode(frames, from: "a coordinator", with: CoordinatorMessage.decoders)
  }

  private static func frames(_ message: MessageParts) throws -> [Data] {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    let frames = [Data("\(magic) \(protocolVersion) \(message.kind)".utf8), try encoder.encode(message.body)]
    guard let body = message.body as? any PayloadBody else { return frames }
    return frames + [body.payload]
  }

  private static func decode<Message>(
    _ frames: [Data], from sender: String, with decoders: Decoders<Message>
  ) throws -> Message {
    let envelope = try Envelope(frames)
    guard let decoder = decoders[envelope.kind] else {
      throw MalformedMessage("\(sender) does not send '\(envelope.kind)'")
    }
    return try decoder(envelope)
  }
}

/// The error for an invalid message, which the receiver ignores.
package struct MalformedMessage: Error, Equatable, CustomStringConvertible {
  package let description: String

  init(_ description: String) {
    self.description = description
  }
}

/// The functions that decode messages, by kind.
typealias Decoders<Message> = [String: @Sendable (Envelope) throws -> Message]

typealias MessageParts = (kind: String, body: any MessageBody)

/// A JSON frame, validated after decoding.
protocol MessageBody: Codable, Sendable {
  var isValid: Bool { get }
}

/// A JSON frame that is followed by a binary frame.
protocol PayloadBody: MessageBody {
  var payload: Data { get set }
}

/// The frames of a received message, with a valid header. The JSON frame is not decoded yet.
struct Envelope {
  let kind: String
  private let json: Data
  private let payload: Data?

  init(_ frames: [Data]) throws {
    guard 2...3 ~= frames.count else { throw MalformedMessage("expected 2 or 3 frames, found \(frames.count)") }
    guard frames[0].count <= MessageLimits.headerSize, frames[1].count <= MessageLimits.jsonSize,
      frames.dropFirst(2).allSatisfy({ $0.count <= MessageLimits.payloadSize })
    else { throw MalformedMessage("a frame is too large") }
    let words = String(decoding: frames[0], as: UTF8.self).split(separator: " ", omittingEmptySubsequences: false)
    // A kind may have only lowercase letters and hyphens, because unknown kinds are quoted in error messages.
    guard words.count == 3, words[0] == MessageCodec.magic,
      words[2].utf8.allSatisfy({ (UInt8(ascii: "a")...UInt8(ascii: "z")).contains($0) || $0 == UInt8(ascii: "-") })
    else { throw MalformedMessage("invalid header") }
    kind = String(words[2])
    // `hello` and `reject` are accepted from every version, to reject workers with a reason.
    let found = String(words[1])
    let expected = "\(MessageCodec.protocolVersion)"
    guard found == expected || kind == "hello" || kind == "reject" else {
      throw MalformedMessage("expected protocol version \(expected), found '\(found.sanitized(maxLength: 8))'")
    }
    json = frames[1]
    payload = frames.count == 3 ? frames[2] : nil
  }

  func body<Body: MessageBody>() throws -> Body {
    guard payload == nil else { throw MalformedMessage("unexpected payload frame in '\(kind)'") }
    return try validated(decoded())
  }

  func bodyWithPayload<Body: PayloadBody>() throws -> Body {
    guard let payload else { throw MalformedMessage("missing payload frame in '\(kind)'") }
    var body: Body = try decoded()
    body.payload = payload
    return try validated(body)
  }

  func validateEmptyBody<M>(returning message: M) throws -> M {
    let _: EmptyBody = try body()
    return message
  }

  private func decoded<Body: MessageBody>() throws -> Body {
    guard let body = try? JSONDecoder().decode(Body.self, from: json) else {
      throw MalformedMessage("invalid JSON in '\(kind)'")
    }
    return body
  }

  private func validated<Body: MessageBody>(_ body: Body) throws -> Body {
    guard body.isValid else { throw MalformedMessage("invalid value in '\(kind)'") }
    return body
  }
}

/// The limits of valid messages. Sizes and lengths are in bytes.
package enum MessageLimits {
  package static let headerSize = 64
  package static let jsonSize = 64 * 1024

  /// The maximum size of a trial, a result or the answer to a query.
  package static let payloadSize = 16 * 1024 * 1024

  /// The maximum size of a result that is sent in one message, which takes about two seconds at 64 kbit/s. Larger
  /// results are sent in chunks.
  package static let inlinePayloadSize = 16 * 1024

  /// The maximum size of a chunk. On slow connections, `ChunkReceiver` requests smaller chunks.
  package static let chunkSize = 256 * 1024

  /// The maximum size of a frame that workers send, with space for its encryption.
  package static let workerFrameSize = 257 * 1024

  /// The maximum size of a file, which is enough for a million color images, or a checkpoint of a billion weights.
  package static let fileSize = 256 << 30

  /// The maximum number of frames in a message. It includes the sender's identity, which ZeroMQ's ROUTER socket
  /// prepends.
  package static let frameCount = 4

  package static let shortTextLength = 256
  package static let longTextLength = 8192

  /// The range of the numbers of trials, attempts, processes and so on.
  package static let numberRange = 0...1_000_000_000
}

extension String {
  /// Returns whether the text is short enough and has no control characters.
  func isPrintable(maxLength: Int = MessageLimits.shortTextLength) -> Bool {
    utf8.count <= maxLength && unicodeScalars.allSatisfy(\.isPrintable)
  }

  package var isDigest: Bool { utf8.count == 64 && utf8.allSatisfy { Character(UnicodeScalar($0)).isHexDigit } }

  /// Whether the string can name a file without escaping its directory.
  package var isSafeFileName: Bool {
    (1...128).contains(utf8.count) && first != "." && utf8.allSatisfy(Self.fileNameBytes.contains)
  }

  private static let fileNameBytes = Set("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-".utf8)

  /// Returns the text truncated, with control characters replaced by spaces.
  package func sanitized(maxLength: Int = MessageLimits.shortTextLength) -> String {
    var text = ""
    for scalar in unicodeScalars {
      let next = scalar.isPrintable ? Character(scalar) : " "
      guard text.utf8.count + next.utf8.count <= maxLength else { break }
      text.append(next)
    }
    return text
  }

  /// The first line of the text, made safe to print on a terminal.
  package var firstLine: String { String(split(whereSeparator: \.isNewline).first ?? "").sanitized(maxLength: 1000) }
}

extension Unicode.Scalar {
  /// Text from the network must not move the cursor or change the writing direction.
  fileprivate var isPrintable: Bool {
    switch properties.generalCategory {
    case .control, .format, .lineSeparator, .paragraphSeparator: false
    default: true
    }
  }
}
