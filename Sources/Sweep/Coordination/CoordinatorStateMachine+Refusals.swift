/// A file or result that the coordinator has rejected, although the study could have used it.
struct Refusal: Hashable, Sendable {
  enum Subject: Hashable, Sendable {
    case file(FileOffer.Kind)
    case result
  }

  let subject: Subject

  /// The trial; `nil` for shared files, which belong to all trials.
  let trialNumber: Int?

  init(_ subject: Subject, of attempt: TrialAttempt) {
    self.subject = subject
    trialNumber = subject == .file(.shared) ? nil : attempt.trialNumber
  }
}

extension CoordinatorStateMachine {
  /// Warns the user of a refusal, and tells the worker. A trial may offer thousands of checkpoints, so that the user
  /// gets one warning per trial and subject.
  mutating func warn(of refusal: Refusal, from identity: PeerIdentity, because reason: String) {
    guard let worker = workers[identity] else { return }
    let noun =
      switch refusal.subject {
      case .file(.checkpoint): "a checkpoint"
      case .file(.outputFile): "an output file"
      case .file(.shared): "shared features"
      case .result: "a result"
      }
    let trial = refusal.trialNumber.map { " of \(trials[$0].id)" } ?? ""
    let text = "refused \(noun)\(trial) from \(worker.hello.name): \(reason)"
    send(.notice(Notice(text: text.sanitized(maxLength: MessageLimits.longTextLength))), to: identity)
    if refusals.insert(refusal).inserted { emit(.notice("warning: \(text)")) }
  }
}
