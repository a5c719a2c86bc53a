import CZeroMQ
import Foundation

/// A long-term Curve25519 key pair (CurveZMQ, ZeroMQ RFC 26). Both keys are encoded as 40 characters of Z85.
package struct CurveKeyPair: Sendable, Equatable, CustomStringConvertible {
  package let publicKey: String
  package let secretKey: String

  package static func make() throws -> CurveKeyPair {
    try Curve.require()
    var publicKey = [CChar](repeating: 0, count: Curve.textLength + 1)
    var secretKey = publicKey
    guard zmq_curve_keypair(&publicKey, &secretKey) == 0 else { throw ZeroMQError.last("cannot create a key pair") }
    return CurveKeyPair(publicKey: text(of: publicKey), secretKey: text(of: secretKey))
  }

  /// Derives the public key; `nil` if the text is not a key.
  package init?(secretKey: String) throws {
    try Curve.require()
    guard Curve.isKey(secretKey) else { return nil }
    var publicKey = [CChar](repeating: 0, count: Curve.textLength + 1)
    guard zmq_curve_public(&publicKey, secretKey) == 0 else { return nil }
    self.init(publicKey: text(of: publicKey), secretKey: secretKey)
  }

  /// Omits the secret key, so that it does not appear in logs.
  package var description: String { "key pair of \(publicKey)" }

  private init(publicKey: String, secretKey: String) {
    self.publicKey = publicKey
    self.secretKey = secretKey
  }
}

/// Support for the CURVE security mechanism and its keys.
package enum Curve {
  /// A key of 32 bytes in Z85 (ZeroMQ RFC 32).
  static let textLength = 40

  static let byteLength = 32

  /// Throws `ZeroMQError` if libzmq was built without CURVE, since network connections would not be secure.
  package static func require() throws {
    guard zmq_has("curve") == 1 else {
      throw ZeroMQError(
        .other,
        """
        the ZeroMQ library on this machine does not support CURVE, which tcp:// requires; install a version with \
        libsodium
        """
      )
    }
  }

  package static func isKey(_ text: String) -> Bool {
    guard text.utf8.count == textLength else { return false }
    var bytes = [UInt8](repeating: 0, count: byteLength)
    return text.utf8.allSatisfy { alphabet.contains($0) } && zmq_z85_decode(&bytes, text) != nil
  }

  /// Returns a key as a text; `nil` for data that does not have 32 bytes.
  static func key(_ bytes: Data) -> String? {
    guard bytes.count == byteLength else { return nil }
    var text = [CChar](repeating: 0, count: textLength + 1)
    guard bytes.withUnsafeBytes({ zmq_z85_encode(&text, $0.baseAddress, $0.count) }) != nil else { return nil }
    return ZeroMQ.text(of: text)
  }

  /// The characters of Z85. Texts are checked against them before decoding, since `zmq_z85_decode` reads beyond its
  /// table for non-ASCII characters.
  private static let alphabet = Set(
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#".utf8)
}

/// Decides which clients may connect to the server sockets of a context (ZAP, ZeroMQ RFC 27). libzmq sends a request
/// for each new connection.
///
/// Must be created before the server sockets, and used on their thread when `socket` is ready.
package final class Authenticator {
  private static let endpoint = "inproc://zeromq.zap.01"
  private static let version = Data("1.0".utf8)

  /// The socket that becomes readable when there are requests.
  package let socket: Socket

  private let domain: Data

  /// - Parameter domain: the authentication domain of the server sockets. Clients of other sockets are rejected.
  /// - Throws: `ZeroMQError`; of kind `.portInUse` if the context already has an authenticator.
  package init(in context: Context, domain: String) throws {
    var options = Socket.Options()
    options.maxFrameBytes = 64 * 1024
    socket = try Socket(.reply, in: context, options: options)
    self.domain = Data(domain.utf8)
    try socket.bind(Self.endpoint)
  }

  /// Answers pending requests, at most a hundred per call. `isAccepted` gets the client's key in Z85, which becomes the
  /// user name of its messages, and its address without the port.
  package func handleRequests(_ isAccepted: (_ key: String, _ address: String) -> Bool) throws {
    for _ in 0..<100 {
      guard let request = try socket.receive() else { return }
      // A reply socket receives the next request only after this request was answered.
      _ = try socket.send(reply(to: request, isAccepted))
    }
  }

  /// A request has the frames version, request ID, domain, address, identity, mechanism, credentials.
  private func reply(to request: [Data], _ isAccepted: (_ key: String, _ address: String) -> Bool) -> [Data] {
    let identifier = request.count > 1 ? request[1] : Data()

    func answer(_ code: String, _ text: String, user: String = "") -> [Data] {
      [Self.version, identifier, Data(code.utf8), Data(text.utf8), Data(user.utf8), Data()]
    }

    guard request.count == 7, request[0] == Self.version, request[2] == domain, request[5] == Data("CURVE".utf8),
      let key = Curve.key(request[6]), isAccepted(key, String(decoding: request[3], as: UTF8.self))
    else { return answer("400", "rejected") }
    return answer("200", "OK", user: key)
  }
}
