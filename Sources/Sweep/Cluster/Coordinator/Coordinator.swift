import Coordination
import Files
import Foundation
import Processes
import ZeroMQ

/// A coordinator process: connects the state machine to sockets, clock, store and launchers. One instance per process.
package final class Coordinator {
  /// The number of bytes that are transferred per iteration of the event loop, so that heartbeats are not delayed.
  static let maxBytesPerRound = 4 << 20

  static let stopReason = "the study was stopped"

  let directory: URL
  private let outputDirectory: DirectoryHandle
  let options: CoordinatorOptions
  let observers: [any StudyObserver]
  private let start = ContinuousClock.now

  /// `start` in seconds since 1970. Event times are derived from it, so that they are monotonic.
  private let startTime = Date().timeIntervalSince1970

  private let lock: FileLock
  private let crash: CoordinatorCrash
  let store: StudyStore
  let files: FileTransfers

  /// The directory for a private socket, or for the key of local workers.
  private let socketDirectory: PrivateDirectory?

  let socket: Socket
  let accessControl: AccessControl?

  /// The limits on the logs of clients, by key name. All clients without a key share the empty name.
  var logLimiters: [String: LogRateLimiter] = [:]

  let localLauncher: LocalLauncher
  let launchers: [any Launcher]
  let monitor: (any WorkerMonitor)?
  var stateMachine: CoordinatorStateMachine
  var pendingActions = CoordinatorActions()

  /// The trials whose end is in `pendingActions`, and of which the workload does not know yet.
  private var endedTrials: [StoredTrial] = []

  package internal(set) var status: StudyStatus
  var isInterrupted = false

  /// Whether any trial or task has needed a worker. Until then, launchers start none.
  var needsWorkers = false

  /// Whether `pendingActions` are held back because the disk is full.
  var isWaitingForSpace = false

  /// Whether workers that were started by other processes wait for the next coordinator.
  package internal(set) var keepsExternalWorkers = false

  /// The files of control requests whose effects are in `pendingActions`.
  var pendingRequestFiles: [String] = []

  var nextControlCheck: Duration = .zero
  private var drainStart: Duration?
  var nextRefresh: Duration = .zero
  var nextStatus: Duration = .zero

  package var endpoint: String { socket.lastEndpoint }

  /// Whether the study is complete, and all of it is stored.
  private var isComplete: Bool { stateMachine.isComplete && pendingActions.changes.isEmpty }

  var now: Duration { .now - start }

  /// The current time in seconds since 1970.
  var time: Double { (startTime + now / .seconds(1)).rounded(places: 3) }

  /// Throws `HeatsweepError` or `ZeroMQError`. `launchers` are for other machines, `monitor` for a batch system.
  package init(
    sweep: Sweep, directory: URL, options: CoordinatorOptions, observers: [any StudyObserver],
    launchers: [any Launcher] = [], monitor: (any WorkerMonitor)? = nil
  ) throws {
    self.directory = directory
    self.options = options
    self.observers = observers
    self.monitor = monitor
    // Checked before anything is written.
    try options.endpoint?.requirePrivate()
    try directory.makeDirectory()
    outputDirectory = try DirectoryHandle(directory)
    lock = try StudyStore.lock(directory)
    FaultPoint.directoryLocked.hit()
    let upcomingCount: Int
    (store, upcomingCount) = try Self.openStore(of: sweep, in: directory, options)
    crash = CoordinatorCrash(recordingIn: directory)
    files = try FileTransfers(directory: directory, workload: options.workload)

    let usesNetwork = options.endpoint?.usesNetwork ?? false
    let needsSocketDirectory = options.endpoint == nil || (usesNetwork && options.localWorkers > 0)
    socketDirectory = needsSocketDirectory ? try PrivateDirectory() : nil
    let workerKeyFile = usesNetwork ? socketDirectory?.workerKeyFile : nil
    let context = try Context()
    accessControl = usesNetwork ? try AccessControl(options, workerKeyFile: workerKeyFile, in: context) : nil
    socket = try Self.openSocket(
      at: options.endpoint ?? socketDirectory?.endpoint, accessControl: accessControl, in: context)
    var configuration = try Self.configuration(for: sweep, in: directory, store, options)
    configuration.upcomingCount = upcomingCount
    let trials = try store.trials()
    configuration.durations = DurationEstimator(trials: trials, plannedWork: options.workload.plannedWork)
    stateMachine = CoordinatorStateMachine(
      trials: trials, sharedFiles: try store.sharedFiles(), configuration: configuration, timing: options.timing,
      // Workers cannot reconnect to a private socket, because each coordinator creates its own.
      reattachmentTimeout: options.endpoint == nil ? .zero : options.timing.leaseDuration)
    status = StudyStatus(
      study: sweep.name, subset: options.subset, generation: configuration.welcome.generation, trials: trials,
      incidents: try store.incidents(), durations: configuration.durations, time: startTime)
    status.add(TrialAddition(upcomingCount: upcomingCount))
    status.resumeCommand = options.resumeCommand
    let workers = LocalLauncher.Plan(
      command: options.workerCommand, count: options.localWorkers, reservation: options.reservation)
    localLauncher = try LocalLauncher(
      workers, fallback: options.fallbackWorkers, keyFile: workerKeyFile,
      maxCount: upcomingCount + stateMachine.trials.count { !$0.state.isFinal || options.followUp != nil },
      logs: OutputEntry.logs.url(in: directory))
    self.launchers = [localLauncher] + launchers
    for launcher in self.launchers {
      try launcher.start(endpoint: socket.lastEndpoint)
    }
  }

  /// Stores a study for a coordinator that starts later, and that then needs nothing but the directory. Until then,
  /// the study is stopped, however its last run has ended. The directory must be locked.
  package static func store(_ sweep: Sweep, in directory: URL, options: CoordinatorOptions) throws {
    let store = try openStore(of: sweep, in: directory, options).store
    var status = try StudyStatus(directory: directory) { _ in options.subset }
    status.end()
    try store.save(status: status.json())
  }

  /// Opens or creates the store, in which the trials that this run has to train are then pending.
  private static func openStore(
    of sweep: Sweep, in directory: URL, _ options: CoordinatorOptions
  ) throws -> (store: StudyStore, upcomingCount: Int) {
    let store = try StudyStore(directory: directory, sweep: sweep, maxPages: options.maxStorePages)
    try store.requeueFailedTrials()
    try store.requeueCancelledTrials(for: options.timeLimits)
    let addition = try options.workload.begin()
    try store.apply([.added(addition)])
    return (store, addition.upcomingCount)
  }

  private static func openSocket(
    at endpoint: Endpoint?, accessControl: AccessControl?, in context: Context
  ) throws -> Socket {
    var options = Socket.Options()
    options.maxFrameBytes = Int64(MessageLimits.workerFrameSize)
    options.maxFrames = MessageLimits.frameCount
    options.security = accessControl?.security ?? .none
    // Limits the memory for the queued messages of a peer, each of which may have the maximum size.
    options.queueLimit = 32
    let socket = try Socket(.router, in: context, options: options)
    try accessControl?.monitorHandshakes(of: socket, in: context)
    try socket.bind(endpoint?.description ?? "")
    return socket
  }

  private static func configuration(
    for sweep: Sweep, in directory: URL, _ store: StudyStore, _ options: CoordinatorOptions
  ) throws -> CoordinatorStateMachine.Configuration {
    let welcome = Welcome(
      generation: try store.beginGeneration(), study: sweep.name.prefix(64).description, fingerprint: sweep.fingerprint,
      host: ProcessInfo.processInfo.hostName, directory: directory.absoluteURL.path,
      nonce: try SharedDirectory.writeNonce(to: directory))
    var configuration = CoordinatorStateMachine.Configuration(welcome: welcome, build: options.build)
    configuration.token = try store.tokenGenerator()
    configuration.maxFileSize = { options.workload.maxFileSize($1, ofTrial: $0) }
    configuration.maxEpochCount = { options.workload.maxEpochCount(ofTrial: $0) }
    configuration.peers = { options.workload.peers(ofTrial: $0) }
    configuration.deviceMatching = options.deviceMatching
    configuration.timeLimits = options.timeLimits
    if let file = options.usedTimeFile {
      let used = try JSONDecoder().decodeIfPresent(UsedTime.self, at: file, fix: "run the study again")
      configuration.usedTime = used ?? UsedTime()
    }
    configuration.dismissesIdleWorkers = options.dismissesIdleWorkers
    configuration.expectsTasks = options.followUp != nil
    configuration.order = options.order
    configuration.formerOwners = try store.owners()
    // The workers of one machine share their files without the coordinator.
    if options.endpoint?.usesNetwork == true { configuration.fileSharing = options.fileSharing }
    return configuration
  }

  /// Returns the trials without their results, or `nil` if the study was stopped. Throws `HeatsweepError`.
  package func run() throws -> [StoredTrial]? {
    let signals = try SignalPipe([SIGINT, SIGTERM, SIGCHLD])
    // A closed pipe on standard error must not end the study.
    signal(SIGPIPE, SIG_IGN)
    defer {
      for launcher in launchers {
        launcher.kill()
      }
      files.finish(isComplete: isComplete)
      finishFollowUp(isComplete: isComplete)
    }
    do {
      try begin()
      var poller = makePoller(signals)
      while !shutDownIfDone() {
        try runStep(&poller, signals)
      }
    } catch let failure as HeatsweepError {
      let error = outputDirectory.moveError ?? failure
      // After an action has failed, no other action may be executed.
      pendingActions = CoordinatorActions()
      pendingRequestFiles = []
      try publishEnd(error)
      try drainLocalWorkers(error)
      throw error
    }
    // The file is written at once, since workers that start now would wait for a coordinator otherwise.
    if isComplete, options.endpoint != nil { try EndpointFile(directory: directory).write(.complete) }
    if !isComplete { status.state = .stopped }
    try publishEnd()
    guard isComplete else { return nil }
    files.remove(try store.removeSharedFiles())
    return stateMachine.trials.prefix(stateMachine.firstTaskNumber ?? .max).map(\.stored)
  }

  /// Does the work that follows the last trial, such as the report. The study is running until it is done, and has
  /// failed if it throws an error. Returns `nil` if the study was stopped, which the work learns from `heedStop`.
  package func conclude<Value>(_ work: (_ heedStop: () throws -> Void) throws -> Value) throws -> Value? {
    status.state = .running
    saveFinalStatus()
    defer { saveFinalStatus() }
    do {
      let value = try work(StudyControl(directory: directory).heedStop)
      status.end()
      return value
    } catch is StudyControl.Stopped {
      status.state = .stopped
      status.end()
      return nil
    } catch {
      status.end(error: "\(error)")
      throw error
    }
  }

  /// Errors are ignored, since they would hide the reason why the study has ended.
  func saveFinalStatus() {
    do {
      try store.save(status: status.json())
    } catch {
      if error.isDiskFull { markDiskAsFull() }
    }
  }

  private func begin() throws {
    pendingActions.events.append(.began)
    step(.start)
    try addFollowingTrials()
    try applyActions()
    try refreshDisplays()
    guard options.endpoint != nil else { return }
    let addresses = try Endpoint(endpoint).addresses(
      given: options.advertisedAddresses, host: ProcessInfo.processInfo.hostName, interfaces: NetworkInterface.all)
    try EndpointFile(directory: directory).write(.listening(addresses))
  }

  private func makePoller(_ signals: SignalPipe) -> Poller {
    var poller = Poller()
    poller.add(socket)
    poller.add(fileDescriptor: signals.readEnd)
    poller.add(fileDescriptor: files.events.readEnd)
    accessControl?.add(to: &poller)
    return poller
  }

  /// An iteration of the event loop.
  private func runStep(_ poller: inout Poller, _ signals: SignalPipe) throws {
    try pollLaunchers()
    // `socket` was added to the poller first.
    let hasMessages = try poller.wait(milliseconds: 100)[0]
    // The directory is checked first: without it, workers report errors that would hide this cause.
    if let error = outputDirectory.moveError { throw error }
    for line in try accessControl?.poll() ?? [] {
      warn(line)
    }
    handle(signals)
    handleControlRequests()
    if hasMessages { try receiveMessages() }
    try handleFileEvents()
    let waiting = files.peers(waitingLongerThan: options.timing.heartbeatInterval)
    step(.repliesDelayed(isWaitingForSpace ? stateMachine.workers.map(\.identity) : waiting))
    step(.tick)
    try addFollowingTrials()
    // The last running trial has finished after a request to stop.
    if stateMachine.drainReason != nil, !stateMachine.isComplete { isInterrupted = true }
    advanceFollowUp()
    try applyActions()
    try refreshDisplays()
  }

  /// Whether the study has ended and the workers have exited, or did not exit in time.
  private func shutDownIfDone() -> Bool {
    guard isComplete || isInterrupted else { return false }
    let start = drainStart ?? now
    drainStart = start
    // Workers save and hand over their last checkpoints, which may take minutes.
    let isSaving = stateMachine.workers.contains { $0.trialNumber != nil && !$0.isSuspect }
    let deadline = max(start, stateMachine.lastUploadTime) + (isSaving ? options.timing.stopTimeout : .seconds(10))
    for launcher in launchers {
      launcher.stop(isComplete: isComplete, at: now)
    }
    let haveWorkersLeft = keepsExternalWorkers || stateMachine.workers.isEmpty
    let haveAllExited = haveWorkersLeft && !launchers.contains(where: \.isRunning)
    return haveAllExited || now >= deadline
  }

  func step(_ input: CoordinatorStateMachine.Input) {
    let actions = stateMachine.step(input, at: now)
    pendingActions += actions
    endedTrials += actions.changes.compactMap(trial(endedBy:))
  }

  /// Returns the trial that a change has ended, with its result; `nil` for other changes.
  private func trial(endedBy change: DurableChange) -> StoredTrial? {
    switch change {
    case .accepted(let report, _):
      var trial = stateMachine.trials[report.attempt.trialNumber].stored
      trial.result = report.payload
      return trial
    case .failed(let attempt, _, _, _, .failed): return stateMachine.trials[attempt.trialNumber].stored
    case .cancelled(let number, _): return stateMachine.trials[number].stored
    default: return nil
    }
  }

  /// Adds the trials that follow from those that have ended. Both are then in `pendingActions`, and stored together.
  private func addFollowingTrials() throws {
    while !endedTrials.isEmpty {
      for trial in exchange(&endedTrials, with: []) {
        if stateMachine.isTask(trial.number) {
          options.followUp?.didEnd(trial)
        } else if let addition = try options.workload.didEnd(trial) {
          step(.add(addition))
        }
      }
    }
  }

  /// Gives local workers time to save their checkpoints.
  private func drainLocalWorkers(_ error: HeatsweepError) throws {
    localLauncher.stop(isComplete: false, at: now)
    // Workers are rejected instead of drained: results cannot be acknowledged any more, and stay on the workers' disks.
    let rejection = try MessageCodec.encode(.reject(Reason(error.description)))
    for identity in localWorkers {
      _ = try socket.send([identity.bytes] + rejection)
    }
    let deadline = now + .seconds(5)
    while localLauncher.isRunning, now < deadline {
      usleep(50_000)
      _ = try localLauncher.poll(at: now)
    }
  }
}
