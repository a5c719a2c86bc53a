import CMicroHTTPD
import Files
import Foundation
import Processes

/// The server's event loop. It runs libmicrohttpd, which parses requests and writes responses.
///
/// The library's own loop would not do: its time limits restart with every byte, and it does not notice that the client
/// of an idle stream has left. The class is `@unchecked Sendable` since only the thread of `run` uses it after `init`.
final class ServerLoop: @unchecked Sendable {
  typealias Job = @Sendable (DashboardHub) -> Void

  /// The memory for a request, a copy of its cookies, and the head of the response. Browsers send about 1,000 bytes.
  private static let maxBytesPerConnection = 32 << 10

  private let hub: DashboardHub
  private let daemon: OpaquePointer
  private var listener: ListeningSocket?

  init(listener: ListeningSocket, hub: DashboardHub) throws {
    // The hub outlives the daemon. The context of a socket retains its `ClientConnection` until the last callback.
    let daemon = heatsweep_mhd_start(
      Self.maxBytesPerConnection, Unmanaged.passUnretained(hub).toOpaque(),
      { hub, handle, context, event in
        guard let hub, let handle, let context else { return }
        if event == .CONNECTION_NOTIFY_STARTED {
          let connection = Unmanaged<DashboardHub>.fromOpaque(hub).takeUnretainedValue().accept(handle)
          context.pointee = Unmanaged.passRetained(connection).toOpaque()
        } else if let connection = context.pointee {
          Unmanaged<ClientConnection>.fromOpaque(connection).takeRetainedValue().linger()
        }
      },
      { _, target, handle in
        // Only this callback gets the target before it is decoded.
        if let target { ClientConnection.owner(of: handle).request.target = String(cString: target) }
        return nil
      },
      { _, handle, _, method, _, _, _, _ in
        guard let method else { return .NO }
        return ClientConnection.owner(of: handle).handleRequest(method: String(cString: method))
      })
    guard let daemon else { throw HeatsweepError("cannot start the web server: \(String(cString: strerror(errno)))") }
    self.daemon = daemon
    self.listener = listener
    self.hub = hub
  }

  /// Serves clients until the hub has finished, then closes all sockets.
  func run(jobs: Mailbox<Job>) {
    while !hub.isFinished {
      wait(for: [jobs.readEnd, heatsweep_mhd_epoll_descriptor(daemon), listener?.descriptor])
      if let socket = listener?.accept() {
        // The library requires the client's address, but nothing here uses it. It closes the socket if it fails.
        var address = sockaddr()
        MHD_add_connection(daemon, socket, &address, socklen_t(MemoryLayout<sockaddr>.size))
      }
      for job in jobs.receiveAll() {
        job(hub)
      }
      if hub.finishDeadline != nil { listener = nil }
      hub.advance()
      MHD_run(daemon)
    }
    for connection in hub.connections {
      connection.close()
    }
    MHD_stop_daemon(daemon)
  }

  /// Waits until one of the descriptors or a client has input, a deadline passes, or the library has work left.
  private func wait(for descriptors: [Int32?]) {
    var milliseconds = UInt64(Int32.max)
    MHD_get_timeout(daemon, &milliseconds)
    if let deadline = hub.nextDeadline {
      milliseconds = min(milliseconds, UInt64(max(0, (deadline - .now) / .milliseconds(1) + 1)))
    }
    // The system ignores negative descriptors.
    var entries = (descriptors + hub.connections.map(\.watchedSocket)).map {
      pollfd(fd: $0 ?? -1, events: Int16(POLLIN), revents: 0)
    }
    poll(&entries, nfds_t(entries.count), Int32(clamping: milliseconds))
  }
}
