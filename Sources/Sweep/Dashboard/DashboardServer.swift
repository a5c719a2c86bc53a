import Files
import Foundation
import Processes
import Synchronization

/// The dashboard's web server, on a thread of its own. Its methods never wait for clients, except for `close`.
package final class DashboardServer: Sendable {
  package let port: Int
  private let address: WebAddress

  /// Called on the server's thread.
  private let jobs: Mailbox<@Sendable (DashboardHub) -> Void>

  private let viewerCount = Atomic(0)
  private let isClosed = Atomic(false)
  private let exitSemaphore = DispatchSemaphore(value: 0)

  /// Responds with status 503 until `open` is called. Throws `HeatsweepError` if it cannot listen at the address.
  package init(at address: WebAddress) throws {
    let listener = try Listener(at: address)
    jobs = try Mailbox()
    self.address = address
    port = listener.port
    let thread = Thread {
      self.serve(listener)
      self.exitSemaphore.signal()
    }
    thread.name = "dashboard"
    thread.start()
  }

  /// - Parameter token: required from clients; `nil` if no token is needed, which is allowed for loopback addresses
  ///   only.
  package func open(_ study: DashboardStudy, token: AccessToken?, reportStyle: String = "") {
    let rules = AccessRules(token: token, port: port)
    jobs.post {
      $0.state = DashboardState(study: study)
      $0.rules = rules
      $0.reportStyle = reportStyle
    }
  }

  package func open(_ page: EditablePage, token: AccessToken?) {
    let rules = AccessRules(token: token, port: port, acceptsChanges: true)
    jobs.post {
      $0.page = page
      $0.rules = rules
    }
  }

  package func publish(_ update: DashboardUpdate) { jobs.post { $0.apply(update) } }

  package var hasViewers: Bool { viewerCount.load(ordering: .relaxed) > 0 }

  /// Sends the final state within a few seconds, then stops the server.
  package func close() {
    guard !isClosed.exchange(true, ordering: .relaxed) else { return }
    jobs.post { $0.finish() }
    exitSemaphore.wait()
  }

  /// The URL to open. Contains the host's name if the server listens on all interfaces.
  package func url(token: AccessToken?, hostName: String = ProcessInfo.processInfo.hostName) -> String {
    let host = address.host == "0.0.0.0" ? hostName : address.host
    return "http://\(host):\(port)/" + (token.map { "?token=\($0.text)" } ?? "")
  }

  private func serve(_ listener: Listener) {
    let hub = DashboardHub { self.viewerCount.store($0, ordering: .relaxed) }
    while !hub.isFinished {
      let ownDescriptors = [jobs.readEnd, listener.descriptor].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
      var descriptors = ownDescriptors + hub.connections.map(\.pollDescriptor)
      // Rounds up, since nothing is due yet before the deadline.
      let timeout = hub.deadline.map { max(0, min(ContinuousClock.now.duration(to: $0) / .milliseconds(1), 60_000)) }
      poll(&descriptors, nfds_t(descriptors.count), timeout.map { Int32($0.rounded(.up)) } ?? -1)
      for (connection, descriptor) in zip(hub.connections, descriptors.dropFirst(2)) where descriptor.revents != 0 {
        connection.socketReady()
      }
      if descriptors[1].revents != 0, let connection = listener.accept() { hub.accept(connection) }
      for job in jobs.receiveAll() { job(hub) }
      hub.tick(.now)
    }
    listener.close()
  }
}

private struct Listener {
  let port: Int
  let descriptor: Int32

  init(at address: WebAddress) throws {
    var hints = addrinfo()
    hints.ai_flags = AI_NUMERICSERV | AI_PASSIVE
    hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
    var found: UnsafeMutablePointer<addrinfo>?
    guard getaddrinfo(address.host, "\(address.port)", &hints, &found) == 0, let info = found?.pointee else {
      throw HeatsweepError("--web \(address): not an address of this machine")
    }
    defer { freeaddrinfo(found) }
    let kind = SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
    descriptor = socket(info.ai_family, Int32(kind), 0)
    // Allows a restarted program to use the same port at once.
    var isEnabled: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isEnabled, socklen_t(MemoryLayout<Int32>.size))
    guard bind(descriptor, info.ai_addr, info.ai_addrlen) == 0, listen(descriptor, 64) == 0 else {
      let code = errno
      Glibc.close(descriptor)
      throw HeatsweepError("--web \(address): \(Self.reason(code))")
    }
    port = Self.port(of: descriptor)
  }

  func close() { Glibc.close(descriptor) }

  func accept() -> Int32? {
    let connection = Glibc.accept(descriptor, nil, nil)
    guard connection >= 0 else {
      // The process may have too many open files. Waits briefly, instead of polling in a busy loop.
      if errno != EAGAIN { usleep(10_000) }
      return nil
    }
    // Otherwise child processes such as workers would inherit the connection and keep it open.
    _ = fcntl(connection, F_SETFD, FD_CLOEXEC)
    return connection
  }

  private static func port(of descriptor: Int32) -> Int {
    // The port has the same offset in IPv4 and IPv6 addresses.
    var address = sockaddr_in6()
    var size = socklen_t(MemoryLayout<sockaddr_in6>.size)
    withUnsafeMutablePointer(to: &address) {
      _ = $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &size) }
    }
    return Int(UInt16(bigEndian: address.sin6_port))
  }

  private static func reason(_ code: Int32) -> String {
    switch code {
    case EADDRINUSE: "the port is in use; choose another one, or 0 for any free port"
    case EADDRNOTAVAIL: "not an address of this machine"
    case EACCES: "ports below 1024 need root privileges; choose a higher one, or 0 for any free port"
    default: "cannot listen: \(String(cString: strerror(code)))"
    }
  }
}
