/// The type of each case's value documents the message.
package enum WorkerMessage: Sendable, Equatable {
  case hello(Hello)

  /// A message that is sent periodically. From a worker without a trial, the heartbeat is also a request for a trial.
  case heartbeat(WorkerStatus)

  case progress(ProgressReport)
  case epochs(EpochReport)
  case log(LogLine)
  case result(ResultReport)
  case failure(FailureReport)
  case fileOffer(FileOffer)
  case chunk(FileChunk)
  case chunkRequest(ChunkRequest)
  case dataQuery(DataQuery)
  case query(Query)
  case sharedFileQuery(SharedFileQuery)
  case bye(Reason)
}

/// The type of each case's value documents the message.
package enum CoordinatorMessage: Sendable, Equatable {
  case welcome(Welcome)
  case reject(Reason)

  /// The worker is unknown, for example after a restart, and has to register again.
  case resync

  case assign(Assignment)
  case acknowledge(Acknowledgement)
  case cancel(Cancellation)
  case heartbeat
  case chunkRequest(ChunkRequest)
  case receipt(Receipt)
  case epochReceipt(EpochReceipt)
  case chunk(FileChunk)
  case fileNotFound(FileNotFound)
  case dataInfo(DataInfo)
  case queryResult(QueryResult)
  case sharedFileAdvice(SharedFileAdvice)
  case drain(Reason)
  case notice(Notice)
}

extension WorkerMessage {
  var parts: MessageParts {
    switch self {
    case .hello(let body): ("hello", body)
    case .heartbeat(let body): ("heartbeat", body)
    case .progress(let body): ("progress", body)
    case .epochs(let body): ("epochs", body)
    case .log(let body): ("log", body)
    case .result(let body): ("result", body)
    case .failure(let body): ("failure", body)
    case .fileOffer(let body): ("file-offer", body)
    case .chunk(let body): ("chunk", body)
    case .chunkRequest(let body): ("chunk-request", body)
    case .dataQuery(let body): ("data-query", body)
    case .query(let body): ("query", body)
    case .sharedFileQuery(let body): ("shared-file-query", body)
    case .bye(let body): ("bye", body)
    }
  }

  static let decoders: Decoders<WorkerMessage> = [
    "hello": { .hello(try $0.body()) }, "heartbeat": { .heartbeat(try $0.body()) },
    "progress": { .progress(try $0.body()) }, "result": { .result(try $0.bodyWithPayload()) },
    "failure": { .failure(try $0.body()) }, "file-offer": { .fileOffer(try $0.body()) },
    "chunk": { .chunk(try $0.bodyWithPayload()) }, "chunk-request": { .chunkRequest(try $0.body()) },
    "data-query": { .dataQuery(try $0.body()) }, "query": { .query(try $0.body()) }, "bye": { .bye(try $0.body()) },
    "log": { .log(try $0.body()) }, "shared-file-query": { .sharedFileQuery(try $0.body()) },
    "epochs": { .epochs(try $0.body()) },
  ]
}

extension CoordinatorMessage {
  var parts: MessageParts {
    switch self {
    case .welcome(let body): ("welcome", body)
    case .reject(let body): ("reject", body)
    case .resync: ("resync", EmptyBody())
    case .assign(let body): ("assign", body)
    case .acknowledge(let body): ("acknowledge", body)
    case .cancel(let body): ("cancel", body)
    case .heartbeat: ("heartbeat", EmptyBody())
    case .chunkRequest(let body): ("chunk-request", body)
    case .receipt(let body): ("receipt", body)
    case .epochReceipt(let body): ("epoch-receipt", body)
    case .chunk(let body): ("chunk", body)
    case .fileNotFound(let body): ("file-not-found", body)
    case .dataInfo(let body): ("data-info", body)
    case .queryResult(let body): ("query-result", body)
    case .sharedFileAdvice(let body): ("shared-file-advice", body)
    case .drain(let body): ("drain", body)
    case .notice(let body): ("notice", body)
    }
  }

  static let decoders: Decoders<CoordinatorMessage> = [
    "welcome": { .welcome(try $0.body()) }, "reject": { .reject(try $0.body()) },
    "resync": { try $0.validateEmptyBody(returning: .resync) }, "assign": { .assign(try $0.bodyWithPayload()) },
    "acknowledge": { .acknowledge(try $0.body()) }, "cancel": { .cancel(try $0.body()) },
    "heartbeat": { try $0.validateEmptyBody(returning: .heartbeat) }, "chunk-request": { .chunkRequest(try $0.body()) },
    "receipt": { .receipt(try $0.body()) }, "chunk": { .chunk(try $0.bodyWithPayload()) },
    "file-not-found": { .fileNotFound(try $0.body()) }, "data-info": { .dataInfo(try $0.body()) },
    "query-result": { .queryResult(try $0.bodyWithPayload()) },
    "shared-file-advice": { .sharedFileAdvice(try $0.body()) }, "epoch-receipt": { .epochReceipt(try $0.body()) },
    "drain": { .drain(try $0.body()) }, "notice": { .notice(try $0.body()) },
  ]
}

/// An attempt at a trial. Its number is stored before the assignment, so that outdated messages are recognized.
package struct TrialAttempt: Codable, Sendable, Hashable {
  package var trialNumber: Int

  /// The number of the attempt, from 1.
  package var number: Int

  /// A secret that only the coordinator can compute, so that workers cannot send messages about other attempts.
  package var token: String

  package init(trialNumber: Int, number: Int, token: String = "") {
    self.trialNumber = trialNumber
    self.number = number
    self.token = token
  }

  // Ignores the token: the numbers identify the attempt.
  package static func == (left: TrialAttempt, right: TrialAttempt) -> Bool {
    left.trialNumber == right.trialNumber && left.number == right.number
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine([trialNumber, number])
  }

  var isValid: Bool {
    MessageLimits.numberRange ~= trialNumber && MessageLimits.numberRange ~= number && token.utf8.count <= 64
      && token.isPrintable()
  }
}

/// Registers a worker. The first message, and the reply to `resync`.
package struct Hello: MessageBody, Equatable {
  package var protocolVersion: Int
  package var threads: Int
  package var pid: Int
  package var build: String
  package var host: String

  /// The name of the GPU; `nil` for the CPU.
  package var gpu: String?

  /// Whether the GPU can train in mixed precision.
  package var hasBFloat16: Bool

  package var name: String

  /// An identifier of the worker's machine, which is needed because host names are not unique.
  package var machineID: String

  package var status: WorkerStatus

  /// The crash of the worker's previous process, which is repeated until the coordinator has recorded it.
  package var crash: CrashReport?

  package init(
    protocolVersion: Int = MessageCodec.protocolVersion, build: String, threads: Int, gpu: String? = nil,
    hasBFloat16: Bool = false, name: String, host: String, machineID: String = "", pid: Int,
    status: WorkerStatus = WorkerStatus(requestNumber: 1, attempt: nil), crash: CrashReport? = nil
  ) {
    self.protocolVersion = protocolVersion
    self.build = build
    self.threads = threads
    self.gpu = gpu
    self.hasBFloat16 = hasBFloat16
    self.name = name
    self.host = host
    self.machineID = machineID
    self.pid = pid
    self.status = status
    self.crash = crash
  }

  /// Decodes a `hello`. If it has another protocol version, decodes only the fields that are needed to reject the
  /// worker. These fields are the same in all versions.
  package init(from decoder: any Decoder) throws {
    let values = try decoder.container(keyedBy: CodingKeys.self)
    try self.init(
      protocolVersion: values.decode(Int.self, forKey: .protocolVersion),
      build: values.decode(String.self, forKey: .build), threads: 1, name: values.decode(String.self, forKey: .name),
      host: values.decode(String.self, forKey: .host), pid: 0)
    guard protocolVersion == MessageCodec.protocolVersion else { return }
    threads = try values.decode(Int.self, forKey: .threads)
    gpu = try values.decodeIfPresent(String.self, forKey: .gpu)
    hasBFloat16 = try values.decode(Bool.self, forKey: .hasBFloat16)
    machineID = try values.decode(String.self, forKey: .machineID)
    pid = try values.decode(Int.self, forKey: .pid)
    status = try values.decode(WorkerStatus.self, forKey: .status)
    crash = try values.decodeIfPresent(CrashReport.self, forKey: .crash)
  }

  var isValid: Bool {
    let texts = [build, name, host, machineID, gpu ?? ""]
    return texts.allSatisfy { $0.isPrintable() } && (1...4096).contains(threads) && status.isValid
      && MessageLimits.numberRange ~= pid && (crash?.isValid ?? true)
  }
}

/// A crash caused by a trial, such as a segmentation fault, reported by the next process on the same machine.
package struct CrashReport: Codable, Sendable, Equatable {
  package var attempt: TrialAttempt
  package var fingerprint: String
  package var reason: String

  /// Whether the process has ended for an unknown reason, which need not be the trial: it may have been killed.
  package var isUnexplained: Bool

  package init(attempt: TrialAttempt, fingerprint: String, reason: String, isUnexplained: Bool = false) {
    self.attempt = attempt
    self.fingerprint = fingerprint
    self.reason = reason
    self.isUnexplained = isUnexplained
  }

  var isValid: Bool {
    attempt.isValid && fingerprint.isPrintable() && reason.isPrintable(maxLength: MessageLimits.longTextLength)
  }
}

/// Confirms the registration of a worker.
package struct Welcome: MessageBody, Equatable {
  package var generation: Int
  package var study: String
  package var fingerprint: String
  package var host: String
  package var directory: String

  /// The random text by which a shared directory is recognized; see `SharedDirectory`.
  package var nonce: String

  package init(generation: Int, study: String, fingerprint: String, host: String, directory: String, nonce: String = "")
  {
    self.generation = generation
    self.study = study
    self.fingerprint = fingerprint
    self.host = host
    self.directory = directory
    self.nonce = nonce
  }

  var isValid: Bool {
    // Workers name a directory after the fingerprint.
    MessageLimits.numberRange ~= generation && study.isPrintable() && fingerprint.isSafeFileName && nonce.isPrintable()
      && host.isPrintable() && directory.isPrintable(maxLength: MessageLimits.longTextLength)
  }
}

/// The reason why a worker is rejected or asked to save its checkpoint and exit, or why it signs off.
package struct Reason: MessageBody, Equatable {
  package var reason: String

  package init(_ reason: String) {
    self.reason = reason
  }

  var isValid: Bool { reason.isPrintable(maxLength: MessageLimits.longTextLength) }
}

/// A message for the worker's log.
package struct Notice: MessageBody, Equatable {
  package var text: String

  package init(text: String) {
    self.text = text
  }

  var isValid: Bool { text.isPrintable(maxLength: MessageLimits.longTextLength) }
}

struct EmptyBody: MessageBody {
  var isValid: Bool { true }
}
