/// Tasks are scheduled like trials, and follow the last one. They are not stored, and users do not count them.
extension CoordinatorStateMachine {
  package func isTask(_ number: Int) -> Bool {
    number >= firstTaskNumber ?? .max
  }

  package func isAboutTask(_ change: DurableChange) -> Bool {
    switch change {
    case .leased(let attempt, _), .closed(let attempt), .failed(let attempt, _, _, _, _),
      .fileStored(let attempt, _, _):
      isTask(attempt.trialNumber)
    case .accepted(let report, _), .mismatched(let report, _): isTask(report.attempt.trialNumber)
    case .requeued(let number), .decided(_, let number), .epochsFinished(_, let number), .cancelled(let number, _):
      isTask(number)
    case .added, .sharedFileStored: false
    }
  }

  package func isAboutTask(_ event: Event) -> Bool {
    switch event {
    case .assigned(let attempt, _, _), .reattached(let attempt, _), .progressed(let attempt, _, _, _, _),
      .epochFinished(let attempt, _, _), .requeued(let attempt, _, _), .stopped(let attempt, _),
      .failed(let attempt, _, _, _), .cancelled(let attempt, _), .logged(let attempt, _, _),
      .finished(let attempt, _, _, _), .duplicate(let attempt, _), .resultMismatch(let attempt, _, _),
      .lost(_, let attempt?, _):
      isTask(attempt.trialNumber)
    default: false
    }
  }

  /// The token of a task is valid only for this coordinator, since the next one gives its number to another task.
  func token(of number: Int, attempt: Int, keyName: String) -> String {
    configuration.token(number, attempt, isTask(number) ? "\(keyName) \(configuration.welcome.generation)" : keyName)
  }

  mutating func add(tasks: [PlannedTrial]) {
    firstTaskNumber = firstTaskNumber ?? trials.count
    lastTaskActivity = now
    order += tasks.map(\.number)
    trials += tasks.map { ScheduledTrial(stored: StoredTrial($0)) }
  }

  /// Unlike trials, tasks wait for a worker only as long as one takes to start or reconnect.
  mutating func cancelTasksWithoutWorkers() {
    if !workers.isEmpty { lastTaskActivity = now }
    if now - lastTaskActivity > timing.leaseDuration { cancelTasks() }
  }

  mutating func cancelTasks() {
    for number in trials.indices.dropFirst(firstTaskNumber ?? .max) {
      cancel(number, because: .request)
    }
  }
}
