import CZeroMQ
import Glibc

/// A valid ZeroMQ endpoint. libzmq's own checks are incomplete: it interprets port 70000 as 4464, and truncates long
/// paths.
package struct Endpoint: Sendable, Hashable, CustomStringConvertible {
  package enum Transport: Sendable, Hashable {
    case ipc(path: String)

    /// `host` is a name, an address, an interface, or `*` for all interfaces. Port 0 stands for any free port.
    case tcp(host: String, port: Int)
  }

  /// The maximum length of a socket's path in bytes.
  package static let maxPathLength = 107

  package let transport: Transport

  package init(_ transport: Transport) {
    self.transport = transport
  }

  package init(_ text: String) throws {
    func invalid(_ expected: String) -> ZeroMQError {
      ZeroMQError(.invalidEndpoint, "endpoint '\(text)': expected \(expected)")
    }

    if text.hasPrefix("ipc://") {
      let path = String(text.dropFirst("ipc://".count))
      guard (1...Self.maxPathLength).contains(path.utf8.count) else {
        throw invalid("a path of at most \(Self.maxPathLength) bytes after ipc://")
      }
      transport = .ipc(path: path)
    } else if text.hasPrefix("tcp://") {
      let address = text.dropFirst("tcp://".count)
      guard let colon = address.lastIndex(of: ":"), colon != address.startIndex else {
        throw invalid("tcp://HOST:PORT")
      }
      let digits = address[address.index(after: colon)...]
      guard let port = digits == "*" ? 0 : Int(digits), (0...65535).contains(port) else {
        throw invalid("a port between 1 and 65535, or *")
      }
      transport = .tcp(host: String(address[..<colon]), port: port)
    } else {
      throw invalid("tcp://HOST:PORT or ipc://PATH")
    }
  }

  package var description: String {
    switch transport {
    case .ipc(let path): "ipc://\(path)"
    case .tcp(let host, let port): "tcp://\(host):\(port == 0 ? "*" : "\(port)")"
    }
  }

  /// Whether messages may leave this machine.
  package var usesNetwork: Bool {
    if case .tcp = transport { true } else { false }
  }
}

/// An error of libzmq with a description in one line.
package struct ZeroMQError: Error, Equatable, CustomStringConvertible {
  package enum Kind: Sendable, Equatable {
    case portInUse

    /// The endpoint has a syntax error, or its host is not an interface of this machine.
    case invalidEndpoint

    case oversizedMessage, other
  }

  package let kind: Kind
  package let description: String

  init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }

  /// - Parameter subject: the start of the description, such as the endpoint.
  static func last(_ subject: String) -> ZeroMQError {
    let code = zmq_errno()
    let text = String(cString: zmq_strerror(code))
    return switch code {
    case EADDRINUSE: ZeroMQError(.portInUse, "\(subject): address in use; another coordinator may be running there")
    case EINVAL, EPROTONOSUPPORT, ENODEV, EADDRNOTAVAIL, incompatibleProtocol:
      ZeroMQError(.invalidEndpoint, "\(subject): \(text); expected for example tcp://127.0.0.1:5555 or ipc:///tmp/file")
    default: ZeroMQError(.other, "\(subject): \(text)")
    }
  }
}

/// ENOCOMPATPROTO, a macro in `zmq.h` that Swift does not import.
private let incompatibleProtocol: Int32 = 156_384_712 + 52

func text(of buffer: [CChar]) -> String {
  String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
}
