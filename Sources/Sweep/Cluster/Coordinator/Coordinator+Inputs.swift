import Coordination
import Files
import Foundation
import Processes
import ZeroMQ

/// Handles messages, file operations, launchers, signals and requests of the user.
extension Coordinator {
  func receiveMessages() throws {
    try socket.receiveMessages(
      atMost: 1000, bytes: Self.maxBytesPerRound,
      warn: { line, message in warn(line, from: message.map(keyName) ?? "") }, receive)
  }

  private func receive(_ received: ReceivedMessage) throws {
    guard let sender = received.frames.first, !sender.isEmpty else { return }
    let identity = PeerIdentity(bytes: sender)
    guard admit(received, from: identity) else { return }
    let keyName = keyName(of: received)
    let message = try MessageCodec.decodeWorkerMessage(Array(received.frames.dropFirst()))
    guard case .result(let report) = message, report.payloadFile == nil,
      stateMachine.needsContent(of: report, from: identity)
    else {
      step(.message(message, from: identity, keyName: keyName))
      return
    }
    let trial = stateMachine.trials[report.attempt.trialNumber].stored
    if report.outputFiles.isEmpty {
      step(.message(.result(files.checked(report, of: trial)), from: identity, keyName: keyName))
    } else {
      // A result with output files is checked on another thread, since reading files may take long.
      files.check(report, of: trial, from: identity)
    }
  }

  /// Returns `false` if the client's key was revoked since it connected, or if it uses the identity of another worker.
  private func admit(_ message: ReceivedMessage, from identity: PeerIdentity) -> Bool {
    guard let accessControl else { return true }
    let keyName = keyName(of: message)
    let identityRejection = stateMachine.rejectionReason(for: identity, keyName: keyName)
    guard let reason = identityRejection ?? accessControl.rejectionReason(for: message) else { return true }
    // If a client uses the identity of another worker, only its message is dropped: the worker keeps its access.
    if identityRejection == nil {
      // A registered worker stays connected for now, so that it receives the reason.
      if stateMachine.workers[identity] == nil { accessControl.disconnect(senderOf: message) }
      step(.accessRevoked(identity, reason: reason))
    }
    warn("dropped a message from \(message.address ?? "an unknown address"): \(reason)", from: keyName)
    return false
  }

  func keyName(of message: ReceivedMessage) -> String {
    accessControl?.keyName(of: message) ?? ""
  }

  func handleFileEvents() throws {
    for event in files.dequeueEvents() {
      switch event {
      case .input(let input): step(input)
      case .decided(let changes): pendingActions.changes += changes
      case .reply(let message): pendingActions.messages.append(message)
      // If the disk is full, workers repeat their requests.
      case .failed(let error): _ = try waitingForSpace { () -> Void in throw error }
      }
    }
  }

  func pollLaunchers() throws {
    needsWorkers = needsWorkers || !stateMachine.areTrialsFinished
    guard needsWorkers else { return }
    let lacksResults = !stateMachine.areTrialsFinished && stateMachine.firstTaskNumber == nil
    let monitors: [any WorkerMonitor] = launchers.filter(\.hasWorkers) + [monitor].compactMap(\.self)
    // Failures are checked before polling, so that the events that led to a failure are published first.
    if lacksResults, !isInterrupted, stateMachine.workers.isEmpty, !launchers.contains(where: \.isRunning) {
      // The study fails only if no launcher can start workers any more.
      let failures = monitors.map(\.failure)
      if !failures.contains(nil), let failure = failures.first ?? nil { throw HeatsweepError(failure) }
    }
    for monitor in monitors {
      for event in try monitor.poll(at: now) {
        switch event {
        case .workerExited(let identity, let description, let crash):
          step(.workerExited(identity, description: description, crash: crash))
        case .previousRunWorkerExited(let name): step(.previousRunWorkerExited(name: name))
        case .excludedKeysChanged(let names): step(.exclude(keyNames: names))
        case .notification(let event): pendingActions.events.append(event)
        }
      }
    }
  }

  var localWorkers: [PeerIdentity] { stateMachine.workers.map(\.identity).filter(localLauncher.owns) }

  func handle(_ signals: SignalPipe) {
    // SIGCHLD only wakes up the event loop, which then polls the launchers.
    for number in signals.receiveSignals() where number != SIGCHLD {
      isInterrupted = true
      // A second Ctrl-C exits immediately. A second SIGTERM does not, because Slurm may send several.
      signals.restore(SIGINT)
      let hint = number == SIGINT ? " (press Ctrl-C again to exit immediately)" : ""
      notice("stopping; workers are saving checkpoints\(hint)")
      let reason = Self.stopReason
      if number == SIGTERM, options.endpoint != nil, launchers.allSatisfy({ $0 === localLauncher }) {
        // A system such as Slurm may restart this process elsewhere, so workers that it has not started keep running.
        keepsExternalWorkers = true
        for identity in localWorkers {
          pendingActions.messages.append(OutgoingMessage(.drain(Reason(reason)), to: identity))
        }
      } else {
        step(.drain(reason: reason))
      }
    }
  }

  func handleControlRequests() {
    guard now >= nextControlCheck, pendingRequestFiles.isEmpty else { return }
    nextControlCheck = now + .milliseconds(200)
    for (path, request) in StudyControl(directory: directory).receive() {
      pendingRequestFiles.append(path)
      switch request {
      case .stop:
        notice("stopping on request; workers are saving checkpoints")
        step(.drain(reason: Self.stopReason))
      case .stopAfterRunningTrials:
        notice("stopping on request, once the running trials are finished")
        step(.drainWhenIdle(reason: Self.stopReason))
      case .cancel(let trialIDs):
        let ids = Set(trialIDs)
        // Waiting trials are cancelled first. Otherwise, they would be assigned to the workers that become idle.
        let trials = stateMachine.trials.filter { ids.contains($0.id) }.sorted { $0.leases.count < $1.leases.count }
        for trial in trials {
          step(.cancel(trial: trial.number))
        }
      }
    }
  }
}
