import Cluster
import Files
import Foundation
import NIOCore
import NIOPosix
import Synchronization

/// The dashboard's web server, on a thread of its own. Its methods never wait for clients, except for `close`.
package final class DashboardServer: Sendable {
  /// The address, with the port that was chosen for port 0.
  package let address: WebAddress

  private let group: MultiThreadedEventLoopGroup
  private let hub: NIOLoopBound<DashboardHub>
  private let listener: any Channel
  private let viewerCount = ViewerCount()
  private let isClosed = Mutex(false)

  /// Responds with status 503 until `open` is called. Throws `HeatsweepError` if it cannot listen at the address.
  package init(at address: WebAddress) throws {
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let eventLoop = group.next()
    let hub = try eventLoop.submit { [viewerCount] in
      NIOLoopBound(DashboardHub(on: eventLoop, viewerCount: viewerCount), eventLoop: eventLoop)
    }.wait()
    do {
      listener = try Self.listen(at: address, for: hub)
    } catch {
      try? group.syncShutdownGracefully()
      throw HeatsweepError("--web \(address): \(Self.reason(for: error))")
    }
    self.group = group
    self.hub = hub
    self.address = address.with(port: listener.localAddress?.port ?? address.port)
  }

  package var port: Int { address.port }

  /// Shows a study in place of any earlier one.
  package func open(_ study: DashboardStudy, token: AccessToken, reportStyle: String = "", logs: StudyLogs? = nil) {
    let rules = AccessRules(token: token, port: port)
    post {
      $0.state = DashboardState(study: study)
      $0.rules = rules
      $0.reportStyle = reportStyle
      $0.logs = logs
    }
  }

  package func open(_ page: EditablePage, token: AccessToken) {
    let rules = AccessRules(token: token, port: port, acceptsChanges: true)
    post {
      $0.page = page
      $0.rules = rules
    }
  }

  package func publish(_ update: DashboardUpdate) {
    post { $0.apply(update) }
  }

  package var hasViewers: Bool { viewerCount.value.load(ordering: .relaxed) > 0 }

  /// Sends the final state within a few seconds, then stops the server.
  package func close() {
    let wasClosed = isClosed.withLock { isClosed in
      defer { isClosed = true }
      return isClosed
    }
    guard !wasClosed else { return }
    // Errors are ignored: the study has ended, and clients notice a closed connection.
    try? listener.close().wait()
    try? hub.eventLoop.flatSubmit { [hub] in hub.value.finish() }.wait()
    try? group.syncShutdownGracefully()
  }

  /// Runs a job on the server's thread, unless the server is closed.
  private func post(_ job: @escaping @Sendable (DashboardHub) -> Void) {
    isClosed.withLock { isClosed in
      if !isClosed { hub.eventLoop.execute { [hub] in job(hub.value) } }
    }
  }

  private static func listen(at address: WebAddress, for hub: NIOLoopBound<DashboardHub>) throws -> any Channel {
    let bootstrap = ServerBootstrap(group: hub.eventLoop)
      // Allows a restarted program to use the same port at once.
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try hideFromChildProcesses(channel)
          // Pauses if the process has too many open files, instead of accepting in a busy loop.
          try channel.pipeline.syncOperations.addHandler(
            AcceptBackoffHandler(backoffProvider: { _ in .milliseconds(10) }))
        }
      }
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try hideFromChildProcesses(channel)
          try hub.value.accept(channel)
        }
      }
    return try bootstrap.bind(to: .makeAddressResolvingHost(address.host, port: address.port)).wait()
  }

  /// Closes a socket when a program is executed. Otherwise child processes such as workers would inherit the socket and
  /// keep it open.
  private static func hideFromChildProcesses(_ channel: any Channel) throws {
    // The access is safe: the descriptor is neither kept nor closed.
    _ = try channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(of: NIOBSDSocket.Handle.self) { descriptor in
      fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    }
  }

  private static func reason(for error: any Error) -> String {
    // Other errors come from resolving the name.
    let code = (error as? IOError)?.errnoCode ?? EADDRNOTAVAIL
    return switch code {
    case EADDRINUSE: "the port is in use; choose another one, or 0 for any free port"
    case EADDRNOTAVAIL: "not an address of this machine"
    case EACCES: "ports below 1024 need root privileges; choose a higher one, or 0 for any free port"
    default: "cannot listen: \(String(cString: strerror(code)))"
    }
  }
}

/// The number of event streams, which the server's thread writes and other threads read.
final class ViewerCount: Sendable {
  let value = Atomic(0)
}
