/// An event in the course of a study. Displays derive the state of the study from its events; see `StudyStatus`.
package enum Event: Sendable, Equatable {
  // MARK: The study

  case began

  /// Every trial is finished.
  case complete

  /// The coordinator stopped after `seconds`, because of `error` if there is one. This is the last event.
  case ended(seconds: Double, error: String?)

  /// A message for the user.
  case notice(String)

  // MARK: Workers

  case joined(Worker)

  case rejected(Worker, reason: String)

  /// A worker has been silent for a while and may be lost.
  case suspect(Worker, silentSeconds: Double)

  /// A suspect worker responds again.
  case recovered(Worker)

  /// A worker was removed, since it was silent for too long, exited or lost its access.
  case lost(Worker, holding: Attempt?, reason: String)

  /// A worker signed off.
  case left(Worker)

  /// A worker had to stop because of its environment, such as a full disk.
  case workerFault(Worker, reason: String)

  // MARK: Trials

  /// The study has gained trials, or expects another number of them.
  case added(TrialAddition)

  /// A trial was assigned to a worker. With a `backupReason` if another worker holds it, too.
  case assigned(Attempt, Worker, backupReason: String?)

  /// A worker reconnected and continues its trial.
  case reattached(Attempt, Worker)

  /// A worker reported its progress. Frequent reports may be dropped.
  case progressed(Attempt, Worker, fraction: Double, description: String, setupFraction: Double? = nil)

  /// A trial has finished an epoch that none of its attempts has reported before.
  case epochFinished(Attempt, Worker, ReportedEpoch)

  /// A trial was requeued without counting a failure. The worker is `nil` if none held the trial.
  case requeued(Attempt, Worker?, reason: String?)

  /// A worker stopped a trial that another worker also runs, or that is finished.
  case stopped(Attempt, Worker)

  case failed(Attempt, Worker, reason: String, willRetry: Bool)

  /// A trial ended without a result. The attempt is its latest one, or has the number 0.
  case cancelled(Attempt, CancellationCause)

  /// A line for the log of a trial.
  case logged(Attempt, Worker, text: String)

  // MARK: Results

  /// A result was accepted, `seconds` after its trial was assigned.
  case finished(Attempt, Worker, seconds: Double, kind: ResultKind)

  /// Another attempt than the accepted one has delivered the same result.
  case duplicate(Attempt, Worker)

  /// A later result, with this digest, differs from the accepted one.
  case resultMismatch(Attempt, Worker, digest: String)

  // MARK: Hosts

  /// A host gets no trials for a while, since several failed there.
  case quarantined(host: String, lastFailure: String)

  /// The state of a host on which workers are launched has changed.
  case hostChanged(Host)

  /// A host on which workers were launched no longer takes part.
  case hostRemoved(name: String)
}

extension Event {
  package struct Worker: Sendable, Equatable {
    package var identity: PeerIdentity
    package var name: String
    package var host: String
    package var pid: Int
    package var threads: Int
    package var gpu: String?

    package init(identity: PeerIdentity, name: String, host: String, pid: Int, threads: Int, gpu: String? = nil) {
      self.identity = identity
      self.name = name
      self.host = host
      self.pid = pid
      self.threads = threads
      self.gpu = gpu
    }

    init(identity: PeerIdentity, hello: Hello) {
      self.init(
        identity: identity, name: hello.name, host: hello.host, pid: hello.pid, threads: hello.threads, gpu: hello.gpu)
    }

    init(_ entry: WorkerEntry) {
      self.init(identity: entry.identity, hello: entry.hello)
    }
  }

  /// The attempt that an event is about. Unlike `TrialAttempt`, it names its trial and contains no secret.
  package struct Attempt: Sendable, Equatable {
    package var trialID: String
    package var trialNumber: Int
    package var number: Int

    package init(trialID: String, trialNumber: Int, number: Int) {
      self.trialID = trialID
      self.trialNumber = trialNumber
      self.number = number
    }
  }

  /// A host on which workers are launched.
  package struct Host: Sendable, Equatable {
    package var name: String

    /// The state of the host, for example `running 4 workers`.
    package var state: String

    package var isRunning: Bool

    /// The time until the next attempt to start its workers, or `nil` if none is planned.
    package var secondsUntilRetry: Double?

    package init(name: String, state: String, isRunning: Bool, secondsUntilRetry: Double?) {
      self.name = name
      self.state = state
      self.isRunning = isRunning
      self.secondsUntilRetry = secondsUntilRetry
    }
  }
}
