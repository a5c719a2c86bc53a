import Coordination
import Files
import Foundation
import Logging
import Processes
import ZeroMQ

package struct WorkerOptions: Sendable {
  /// The coordinator's endpoint, or the study's directory on a shared file system.
  package var endpoint: String

  package var keyFile: URL?

  /// The name of the worker; by default, the host name and the process ID.
  package var name: String?

  /// The identity by which a launcher recognizes the workers that it started; random by default.
  package var identity: String?

  /// The directory for checkpoints. By default, the coordinator's directory if it is shared, otherwise
  /// `stateDirectory`.
  package var directory: URL?

  /// The cache for the coordinator's data, such as pretrained weights; `nil` for none.
  package var cache: CacheDirectory?

  package var threads = 1
  package var gpu: String?
  package var hasBFloat16 = false

  /// Whether a coordinator on this machine started the worker, which then exits when its standard input is closed.
  package var isSupervised = false

  /// A file that the agent of the worker's host keeps locked; `nil` without an agent. The agent enforces the rules of
  /// the host, so the worker does not train without one.
  package var agentLock: String?

  /// A file that the worker creates when it gets a trial, for a script that restarts it; `nil` for none.
  package var trialMarker: URL?

  /// Identifies the executable, which must be the same as the coordinator's.
  package var build: String

  package var timing = Timing()

  package init(endpoint: String, build: String) {
    self.endpoint = endpoint
    self.build = build
  }

  var stateDirectory: URL { directory ?? UserDirectory.state }

  /// A worker may serve several studies, whose trials can have the same IDs.
  func modelsDirectory(of study: Welcome) -> URL {
    stateDirectory.appending(path: String(study.fingerprint.prefix(16)))
  }
}

/// A worker process: owns the connection to the coordinator, and runs trials. One instance per process.
package final class Worker {
  /// The signal by which a launcher calls `WorkerStateMachine.yield(at:)`. A process that is still starting ignores it.
  package static let yieldSignal = SIGURG

  /// The time that a worker waits for a new agent.
  package static let agentTimeout = Duration.seconds(10)

  /// The exit of a worker that has found a `HostPause`.
  package static let pausedExit = WorkerExit.drained(reason: "paused")

  private var pauses = HostPause.Monitor()
  private let options: WorkerOptions
  private let runner: any TrialRunner
  private let log: Logger

  /// The output directory in which the endpoint is looked up; `nil` if the endpoint was given.
  private let studyDirectory: URL?

  /// The addresses of the coordinator; `nil` until they are found in the study's directory.
  private var addresses: EndpointRotation?

  private var endpoint: Endpoint? { addresses?.current }

  private var nextLookup: Duration = .zero
  private let socket: Socket
  private let monitor: SocketMonitor?
  private var handshakes = HandshakeMonitor()

  /// Whether a coordinator has answered, or the worker has said that none does.
  private var hasExplainedSilence = false

  private var logLimiter = LogRateLimiter()
  private var stateMachine: WorkerStateMachine
  private let stateMachineCalls: Mailbox<TrialSession.StateMachineCall>
  private var session: TrialSession?

  /// Stays open, because newer checkpoints may replace the file before a slow upload is complete.
  private var uploadedFile: (offer: FileOffer, handle: FileHandle)?

  /// The file that records a crash; `nil` if a launcher reports the crashes of this process, or if no file can be
  /// created.
  private let crashLog: CrashLog?

  /// The signal that has asked the worker to exit, if any.
  package private(set) var stopSignal: Int32?

  /// Whether the latest trial has ended because a disk is full.
  package var isDiskFull: Bool { session?.isDiskFull == true }

  private var agentLastSeen: Duration = .zero

  /// Whether any coordinator has answered.
  package var hasJoined: Bool { stateMachine.welcome != nil }

  private var exit: WorkerExit?
  private let start = ContinuousClock.now

  private var now: Duration { .now - start }

  package init(options: WorkerOptions, runner: any TrialRunner, log: Logger) throws {
    self.options = options
    self.runner = runner
    self.log = log
    let endpoint = options.endpoint.contains("://") ? try Endpoint(options.endpoint) : nil
    studyDirectory = endpoint == nil ? URL(filePath: options.endpoint) : nil
    var isDirectory: ObjCBool = false
    let exists = FileManager.default.fileExists(atPath: options.endpoint, isDirectory: &isDirectory)
    // The coordinator may create the directory later. `HOST:PORT` is an endpoint without its transport.
    let mayBeDirectory = exists ? isDirectory.boolValue : options.endpoint.wholeMatch(of: /(?:[^\/]*:\d+)?/) == nil
    guard endpoint != nil || mayBeDirectory else {
      throw HeatsweepError("'\(options.endpoint)': expected tcp://HOST:PORT, ipc://PATH or the directory of a study")
    }
    var socketOptions = Socket.Options()
    socketOptions.identity = Data((options.identity ?? UUID().uuidString).utf8)
    socketOptions.maxFrameBytes = Int64(MessageLimits.payloadSize)
    socketOptions.maxFrames = MessageLimits.frameCount
    // An endpoint in the study's directory is not known yet. In that case, a key file implies a network.
    let usesNetwork = endpoint?.usesNetwork ?? (options.keyFile != nil)
    if usesNetwork { socketOptions.security = try WorkerKey(file: options.keyFile, for: options.endpoint).security }
    let context = try Context()
    socket = try Socket(.dealer, in: context, options: socketOptions)
    monitor = usesNetwork ? try SocketMonitor(socket, in: context) : nil
    stateMachineCalls = try Mailbox()
    crashLog = options.identity == nil ? CrashLog.acquire(in: options.stateDirectory.appending(path: "crashes")) : nil
    let host = ProcessInfo.processInfo.hostName
    let process = Int(getpid())
    let profile = Hello(
      build: options.build, threads: options.threads, gpu: options.gpu, hasBFloat16: options.hasBFloat16,
      name: options.name ?? "\(host)-\(process)",
      host: host, machineID: machineID, pid: process, crash: crashLog?.previousCrash)
    stateMachine = WorkerStateMachine(
      profile: profile, timing: options.timing, seed: UInt64.random(in: 0...UInt64.max), now: .zero)
    if let endpoint { try connect(to: [endpoint]) }
  }

  package func run() throws -> WorkerExit {
    defer { crashLog?.remove() }
    let signals = try SignalPipe([SIGINT, SIGTERM, Self.yieldSignal])
    var poller = makePoller(signals)
    log.info("started", metadata: ["endpoint": "\(options.endpoint)", "process": "\(getpid())"])
    while true {
      try runStep(&poller, signals)
      guard let exit else { continue }
      // Trials that other workers have finished leave their checkpoints and example images here.
      if exit == .complete, let study = stateMachine.welcome {
        try? FileManager.default.removeItem(at: options.modelsDirectory(of: study))
      }
      return exit
    }
  }

  private func makePoller(_ signals: SignalPipe) -> Poller {
    var poller = Poller()
    poller.add(socket)
    // Standard input is closed when the local coordinator exits.
    if options.isSupervised { poller.add(fileDescriptor: STDIN_FILENO) }
    poller.add(fileDescriptor: stateMachineCalls.readEnd)
    poller.add(fileDescriptor: signals.readEnd)
    if let monitor { poller.add(monitor.socket) }
    return poller
  }

  /// An iteration of the event loop.
  private func runStep(_ poller: inout Poller, _ signals: SignalPipe) throws {
    do {
      try updateEndpoint()
    } catch {
      try perform(stateMachine.leave(.fault(reason: "\(error)"), at: now))
    }
    // The flags are in the order in which the items were added to the poller.
    let isReady = try poller.wait(milliseconds: 200)
    if options.isSupervised, isReady[1] {
      log.notice("the coordinator has exited")
      if let endpoint { PrivateDirectory.removeStale(endpoint, keyFile: options.keyFile) }
      // The worker can exit immediately, since checkpoints are always complete.
      _exit(EX_TEMPFAIL)
    }
    try checkHandshakes()
    try reconnectIfSilent()
    if isReady[0] { try socket.receiveMessages(atMost: 100, bytes: .max, warn: { line, _ in warn(line) }, receive) }
    for call in stateMachineCalls.receiveAll() {
      try perform(call(&stateMachine, now))
    }
    try handle(signals)
    try checkAgent()
    if pauses.poll(at: now) != nil { try perform(stateMachine.leave(Self.pausedExit, at: now)) }
    if endpoint != nil {
      try perform(stateMachine.tick(at: now))
    } else if now >= options.timing.coordinatorTimeout {
      exit = exit ?? .coordinatorLost
    }
  }

  private func handle(_ signals: SignalPipe) throws {
    for number in signals.receiveSignals() {
      guard number != Self.yieldSignal else {
        stateMachine.yield(at: now)
        continue
      }
      log.notice("stopping after signal \(number)")
      try perform(stateMachine.leave(.drained(reason: "signal \(number)"), at: now))
      if stopSignal != SIGTERM { stopSignal = number }
      // A second Ctrl-C exits immediately. A second SIGTERM does not, because Slurm may send several.
      if number == SIGINT { signals.restore(number) }
    }
  }

  private func checkAgent() throws {
    guard let path = options.agentLock, now - agentLastSeen >= Self.agentTimeout / 4 else { return }
    if FileLock.holder(path) != nil { agentLastSeen = now }
    guard now - agentLastSeen >= Self.agentTimeout else { return }
    log.notice("stopping, since the agent of this host has ended")
    agentLastSeen = now
    try perform(stateMachine.leave(.drained(reason: "no agent"), at: now))
  }

  private func updateEndpoint() throws {
    guard let studyDirectory, now >= nextLookup else { return }
    nextLookup = now + .seconds(1)
    switch try EndpointFile(directory: studyDirectory).read() {
    case .listening(let new):
      guard new != addresses?.endpoints else { return }
      try connect(to: new)
      log.info("connecting to \(new.map(\.description).joined(separator: " or "))")
      try perform(stateMachine.didChangeAddress(at: now))
    case .complete: exit = exit ?? .complete
    case nil: break
    }
  }

  private func connect(to endpoints: [Endpoint]) throws {
    for new in endpoints {
      try new.requirePrivate()
      // Without a key file, throws an error that explains how to create one.
      if new.usesNetwork { _ = try WorkerKey(file: options.keyFile, for: options.endpoint) }
      guard new.usesNetwork == (monitor != nil) else {
        throw HeatsweepError("\(new): local endpoints need no key; remove --key")
      }
    }
    let rotation = EndpointRotation(endpoints, maxPatience: options.timing.leaseDuration / 2, at: now)
    if let endpoint { try socket.disconnect(endpoint.description) }
    try socket.connect(rotation.current.description)
    addresses = rotation
    handshakes = HandshakeMonitor()
  }

  /// Exits immediately if the coordinator rejects the key.
  private func checkHandshakes() throws {
    for event in try monitor?.receiveEvents() ?? [] {
      guard let problem = handshakes.handle(event) else { continue }
      let reason = problem.message(keyFile: options.keyFile)
      // An endpoint in the study's directory may be outdated, and its port in use by another program.
      if problem == .keyRejected || (problem == .untrustedServer(isPermanent: true) && studyDirectory == nil) {
        try perform(stateMachine.leave(.rejected(reason: reason), at: now))
      } else {
        log.error("\(reason)")
      }
    }
  }

  private func reconnectIfSilent() throws {
    if !hasExplainedSilence, now >= .seconds(3) {
      hasExplainedSilence = true
      guard let endpoint else {
        log.warning("\(options.endpoint): no coordinator is running yet; waiting")
        return
      }
      // The check has a thread of its own, since `connectionError` may take several seconds.
      Thread.detachNewThread { [log] in
        guard let error = endpoint.connectionError else { return }
        log.warning(
          "cannot reach \(endpoint): \(error); retrying. Check that the coordinator is running, and the host and port")
      }
    }
    guard let silent = endpoint, addresses?.advance(at: now) == true, let next = endpoint else { return }
    // Even a single address is connected again, since libzmq does not reconnect after some errors.
    try socket.disconnect(silent.description)
    try socket.connect(next.description)
    guard next != silent else { return }
    warn("no answer from \(silent); trying \(next)")
    handshakes = HandshakeMonitor()
    try perform(stateMachine.didChangeAddress(at: now))
  }

  private func receive(_ message: ReceivedMessage) throws {
    // While the coordinator responds, its endpoint need not be looked up.
    nextLookup = now + options.timing.suspectTimeout
    hasExplainedSilence = true
    addresses?.didAnswer(at: now)
    try perform(stateMachine.receive(try MessageCodec.decodeCoordinatorMessage(message.frames), at: now))
  }

  private func warn(_ line: String) {
    if let line = logLimiter.filter(line, at: now) { log.warning("\(line)") }
  }

  private func perform(_ actions: [WorkerAction]) throws {
    for action in actions {
      switch action {
      case .send(let message): try send(message)
      case .start(let assignment): startTrial(assignment)
      case .cancel: session?.cancel()
      case .deleteResult: session?.deleteResult()
      case .sendChunk(let request, let offer): try sendChunk(for: request, of: offer)
      case .sendPayloadChunk(let request):
        if let payload = session?.resultPayload { try send(.chunk(ChunkReader.read(request, from: payload))) }
      case .receivedChunk, .downloaded, .fileNotFound, .dataInfo, .queryResult, .sharedFileAdvice, .sharedFileDelivered:
        session?.deliver(action)
      case .clearCrashReport: crashLog?.storeReport(nil)
      case .log(let line): log.info("\(line)")
      case .exit(let reason): exit = reason
      }
    }
  }

  private func send(_ message: WorkerMessage) throws {
    guard endpoint != nil else { return }
    // Messages that cannot be sent are repeated by the protocol.
    if try socket.send(MessageCodec.encode(message)) != .sent { warn("cannot send a message: the queue is full") }
    if case .result = message { FaultPoint.resultSent.hit() }
  }

  private func startTrial(_ assignment: Assignment) {
    guard let welcome = stateMachine.welcome else { return }
    FaultPoint.trialAssigned.hit()
    log.info("starting \(assignment.trialID)", metadata: ["attempt": "\(assignment.attempt.number)"])
    if let marker = options.trialMarker { try? Data().write(to: marker) }
    uploadedFile = nil
    session = TrialSession(assignment, of: welcome, options: options, stateMachineCalls: stateMachineCalls, log: log)
    session?.start(runner, crashLog: crashLog)
  }

  private func sendChunk(for request: ChunkRequest, of offer: FileOffer) throws {
    guard let path = session?.path(of: offer) else { return }
    if uploadedFile?.offer != offer { uploadedFile = FileHandle(forReadingAtPath: path).map { (offer, $0) } }
    if let chunk = uploadedFile.flatMap({ ChunkReader.read(request, from: $0.handle) }) {
      try send(.chunk(chunk))
    } else {
      try perform(stateMachine.withdraw(offer, at: now))
    }
  }
}
