import Cluster
import Foundation
import Processes
import Synchronization

/// The dashboard's web server, on a thread of its own. Its methods never wait for clients, except for `close`.
package final class DashboardServer: Sendable {
  /// The address, with the port that was chosen for port 0.
  package let address: WebAddress

  private let jobs: Mailbox<ServerLoop.Job>
  private let stopped = DispatchSemaphore(value: 0)
  private let viewerCount = ViewerCount()
  private let isClosed = Mutex(false)

  /// Responds with status 503 until `open` is called. Throws `HeatsweepError` if it cannot listen at the address.
  package init(at address: WebAddress) throws {
    let listener = try ListeningSocket(at: address)
    self.address = address.with(port: listener.port)
    jobs = try Mailbox()
    let loop = try ServerLoop(listener: listener, hub: DashboardHub(viewerCount: viewerCount))
    Thread.detachNewThread { [jobs, stopped] in
      loop.run(jobs: jobs)
      stopped.signal()
    }
  }

  /// Shows a study in place of any earlier one.
  package func open(_ study: DashboardStudy, token: AccessToken, reportStyle: String = "", logs: StudyLogs? = nil) {
    let rules = AccessRules(token: token)
    post {
      $0.state = DashboardState(study: study)
      $0.rules = rules
      $0.reportStyle = reportStyle
      $0.logs = logs
    }
  }

  package func open(_ page: EditablePage, token: AccessToken) {
    let rules = AccessRules(token: token, acceptsChanges: true)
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
    let wasClosed = isClosed.withLock { exchange(&$0, with: true) }
    guard !wasClosed else { return }
    jobs.post { $0.finish() }
    stopped.wait()
  }

  /// Runs a job on the server's thread, unless the server is closed.
  private func post(_ job: @escaping ServerLoop.Job) {
    isClosed.withLock { isClosed in
      if !isClosed { jobs.post(job) }
    }
  }
}

/// The number of event streams, which the server's thread writes and other threads read.
final class ViewerCount: Sendable {
  let value = Atomic(0)
}
