import Coordination
import Files
import Foundation
import Processes
import ZeroMQ

/// The check of clients' keys. Only clients with a valid key on the allow-list can connect to network endpoints and
/// send messages.
final class AccessControl {
  /// Connects the sockets with their authenticator (ZeroMQ's authentication protocol, ZAP).
  private static let domain = "heatsweep"

  let security: SocketSecurity
  private let authenticator: Authenticator
  private var allowList: CachedAllowList
  private var socketMonitor: SocketMonitor?
  private var connectionMonitor = ConnectionMonitor()

  /// Creates `workerKeyFile` with a key for local workers, which is valid until this process exits.
  init(_ options: CoordinatorOptions, workerKeyFile: URL?, in context: Context) throws {
    guard let keyDirectory = options.keyDirectory else {
      let endpoint = options.endpoint?.description ?? ""
      throw HeatsweepError("\(endpoint): network endpoints require keys; create them with 'heatsweep keys make NAME'")
    }
    let coordinatorKeyPair = try keyDirectory.coordinatorKeyPair()
    let localKey = try workerKeyFile.map { file in
      let worker = WorkerKey(
        name: LocalLauncher.namePrefix, keyPair: try CurveKeyPair.make(), coordinatorKey: coordinatorKeyPair.publicKey)
      try worker.write(to: file)
      return AllowedKey(name: worker.name, publicKey: worker.keyPair.publicKey)
    }
    security = .server(coordinatorKeyPair, domain: Self.domain)
    allowList = try CachedAllowList(keyDirectory, localKey: localKey)
    authenticator = try Authenticator(in: context, domain: Self.domain)
  }

  /// Reports clients that fail before authentication. It must be called before the socket is bound.
  func monitorHandshakes(of socket: Socket, in context: Context) throws {
    socketMonitor = try SocketMonitor(socket, in: context)
  }

  func add(to poller: inout Poller) {
    poller.add(authenticator.socket)
    if let socketMonitor { poller.add(socketMonitor.socket) }
  }

  /// Authenticates clients and reloads the allow-list. Called in every iteration of the event loop. Returns warnings.
  func poll() throws -> [String] {
    var warnings: [String] = []
    do {
      try allowList.refresh()
    } catch let error as HeatsweepError {
      warnings.append("\(error); using the previous list")
    }
    try authenticator.handleRequests { key, address in
      guard let reason = allowList.rejectionReason(for: key) else { return true }
      warnings.append("rejected \(address): \(reason)")
      return false
    }
    for event in try socketMonitor?.receiveEvents() ?? [] {
      if let warning = connectionMonitor.handle(event) { warnings.append(warning) }
    }
    return warnings
  }

  /// `message.user` contains the key, because `poll` accepted the client with it.
  func rejectionReason(for message: ReceivedMessage) -> String? {
    guard let key = message.user else { return "it has no key" }
    return allowList.rejectionReason(for: key)
  }

  /// The client can reconnect only with a valid key.
  func disconnect(senderOf message: ReceivedMessage) {
    // If libzmq has closed the connection already, its descriptor may now belong to another file.
    if let descriptor = message.descriptor, connectionMonitor.isOpen(descriptor) {
      shutdown(descriptor, Int32(SHUT_RDWR))
    }
  }

  func keyName(of message: ReceivedMessage) -> String {
    message.user.flatMap { allowList.names[$0] } ?? ""
  }
}

/// The allow-list in memory, reloaded when its file changes. If the file is invalid, the previous list stays in effect.
private struct CachedAllowList {
  private let directory: KeyDirectory
  private var version: KeyDirectory.Version

  private var allowedKeys: Set<String> = []

  /// The names of all keys that are or were allowed, by public key.
  private(set) var names: [String: String] = [:]

  /// A key that is accepted although it is not in the file.
  private let localKey: AllowedKey?

  init(_ directory: KeyDirectory, localKey: AllowedKey?) throws {
    self.directory = directory
    self.localKey = localKey
    version = directory.version
    update(with: try directory.allowList()?.keys ?? [])
  }

  /// Throws `HeatsweepError` once per invalid version.
  mutating func refresh() throws {
    let current = directory.version
    guard current != version else { return }
    version = current
    guard let list = try directory.allowList() else {
      throw HeatsweepError("\(directory.allowListPath): the file is missing")
    }
    update(with: list.keys)
  }

  private mutating func update(with list: [AllowedKey]) {
    var keys = list
    if let localKey { keys.append(localKey) }
    allowedKeys = Set(keys.map(\.publicKey))
    for key in keys {
      names[key.publicKey] = key.name
    }
  }

  func rejectionReason(for key: String) -> String? {
    guard !allowedKeys.contains(key) else { return nil }
    return names[key].map { "key '\($0)' was revoked or replaced" } ?? "its key is not on the allow-list"
  }
}

/// Reports clients that fail before authentication, and limits the number of connections.
struct ConnectionMonitor {
  /// Half of the file descriptors that this process may open. The others are for files.
  private let maxConnections = raiseOpenFileLimit() / 2

  private var addresses: [Int32: String] = [:]

  /// The error of the connection that closes next; `nil` for a normal end.
  private var reason: String?

  func isOpen(_ descriptor: Int32) -> Bool {
    addresses[descriptor] != nil
  }

  /// Returns a line if the event completes a rejection.
  mutating func handle(_ event: SocketMonitor.Event) -> String? {
    switch event {
    case .accepted(let descriptor, let address):
      let address = address ?? "unknown address"
      if addresses.count >= maxConnections {
        // libzmq closes the descriptor, whose number may then be reused.
        shutdown(descriptor, Int32(SHUT_RDWR))
        return "rejected \(address): more than \(maxConnections) connections"
      }
      addresses[descriptor] = address
    // libzmq reports the error immediately before the disconnect, from the same thread.
    case .protocolError: reason = "it has no key, or the key of another coordinator"
    case .handshakeIncomplete(let isClosedByPeer):
      reason = isClosedByPeer ? "it disconnected before authentication" : "authentication timed out"
    case .disconnected(let descriptor):
      let address = addresses.removeValue(forKey: descriptor) ?? "unknown address"
      defer { reason = nil }
      return reason.map { "rejected \(address): \($0)" }
    // Clients with an invalid key are reported by `AccessControl.poll`.
    case .handshakeSucceeded, .authenticationFailed: reason = nil
    }
    return nil
  }
}
