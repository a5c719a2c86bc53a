import Files
import Foundation
import ZeroMQ

/// The file `endpoint` in a study's directory, through which workers on a shared file system find the coordinator.
package struct EndpointFile {
  package enum State: Equatable {
    /// At least one address, the preferred one first. The file has a line for each.
    case listening([Endpoint])

    /// All trials are finished and the coordinator has stopped.
    case complete
  }

  private static let complete = "complete"
  private let directory: OutputDirectory
  private let path: String

  package init(directory: URL) {
    self.directory = OutputDirectory(directory)
    path = OutputEntry.endpoint.url(in: directory).path
  }

  package func write(_ state: State) throws {
    let text =
      if case .listening(let endpoints) = state {
        endpoints.map(\.description).joined(separator: "\n")
      } else {
        Self.complete
      }
    try DurableFile.write(Data("\(text)\n".utf8), to: path)
  }

  package func remove() {
    unlink(path)
  }

  /// Returns the contents of the file; `nil` if the file is missing or temporarily unreadable. Throws `HeatsweepError`
  /// for invalid content.
  package func read() throws -> State? {
    try directory.check([.endpoint])
    guard let bytes = FileManager.default.contents(atPath: path) else { return nil }
    let text = String(decoding: bytes.prefix(65_536), as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines)
    if text == Self.complete { return .complete }
    do {
      return .listening(try text.components(separatedBy: "\n").map { try Endpoint(String($0.prefix(512))) })
    } catch {
      throw HeatsweepError("\(path): \(error)")
    }
  }
}

extension Endpoint {
  /// Replaces a wildcard address such as `0.0.0.0` by the host name.
  package func advertised(host: String) -> Endpoint {
    guard case .tcp(let bound, let port) = transport, ["0.0.0.0", "[::]", "*"].contains(bound) else { return self }
    return Endpoint(.tcp(host: host, port: port))
  }
}

/// Detects whether a worker can read the random nonce that the coordinator has written into its directory.
package enum SharedDirectory {
  package static func writeNonce(to directory: URL) throws -> String {
    let nonce = UUID().uuidString
    try DurableFile.write(Data(nonce.utf8), to: OutputEntry.nonce.url(in: directory).path)
    return nonce
  }

  package static func isShared(path: String, nonce: String) -> Bool {
    guard !nonce.isEmpty, path.hasPrefix("/") else { return false }
    let file = OutputEntry.nonce.url(in: URL(filePath: path))
    return FileManager.default.contents(atPath: file.path) == Data(nonce.utf8)
  }
}

/// A directory for the socket and the key of local workers. Paths of sockets must be short.
package final class PrivateDirectory {
  private static let prefix = "heatsweep."
  package let path: String

  package init() throws {
    let parent = ProcessInfo.processInfo.environment["TMPDIR"] ?? "/tmp"
    // The names of the directory and the socket take up to 40 bytes.
    let base = parent.utf8.count + 40 <= Endpoint.maxPathLength ? parent : "/tmp"
    let path = "\(base)/\(Self.prefix)\(String(UInt64.random(in: 0...UInt64.max), radix: 36))"
    guard mkdir(path, 0o700) == 0 else {
      throw HeatsweepError("\(base): cannot create a temporary directory: \(String(cString: strerror(errno)))")
    }
    self.path = path
  }

  package var endpoint: Endpoint { Endpoint(.ipc(path: "\(path)/coordinator")) }

  package var workerKeyFile: URL { URL(filePath: "\(path)/worker.key") }

  /// Removes the directory of a killed coordinator, which contains its local socket or the worker's key.
  static func removeStale(_ endpoint: Endpoint, keyFile: URL?) {
    var file = keyFile
    if case .ipc(let path) = endpoint.transport { file = URL(filePath: path) }
    guard let file, file.deletingLastPathComponent().lastPathComponent.hasPrefix(prefix) else { return }
    unlink(file.path)
    rmdir(file.deletingLastPathComponent().path)
  }

  deinit {
    try? FileManager.default.removeItem(atPath: path)
  }
}

extension Endpoint {
  /// The reason why no connection can be made; `nil` if the endpoint is reachable. Finding it out may take ten
  /// seconds.
  package var connectionError: String? {
    switch transport {
    case .ipc(let path): return FileManager.default.fileExists(atPath: path) ? nil : "no such file"
    case .tcp(let host, let port):
      var hints = addrinfo()
      // ZeroMQ sockets use IPv4 by default.
      hints.ai_family = AF_INET
      hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
      var found: UnsafeMutablePointer<addrinfo>?
      let code = getaddrinfo(host, "\(port)", &hints, &found)
      defer { freeaddrinfo(found) }
      guard code == 0, let address = found?.pointee else { return String(cString: gai_strerror(code)) }
      let descriptor = socket(address.ai_family, address.ai_socktype | Int32(SOCK_CLOEXEC.rawValue), 0)
      guard descriptor >= 0 else { return nil }
      defer { close(descriptor) }
      var timeout = timeval(tv_sec: 5, tv_usec: 0)
      setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
      setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
      guard connect(descriptor, address.ai_addr, address.ai_addrlen) == 0 else {
        // The timeout is reported as EINPROGRESS.
        return errno == EINPROGRESS ? "no answer" : String(cString: strerror(errno))
      }
      // A tunnel accepts connections even if its other end is gone. ZeroMQ greets at once, beginning with this byte.
      var byte: UInt8 = 0
      return recv(descriptor, &byte, 1, 0) == 1 && byte == 0xFF ? nil : "no answer"
    }
  }
}
