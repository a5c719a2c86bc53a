import Foundation

/// Workers number their requests for trials, to recognize delayed messages. A repeated request keeps its number.
public struct WorkerStatus: MessageBody, Equatable {
  /// Of the request that led to `attempt` or, if the worker is idle, of its current request.
  public var requestNumber: Int

  /// `nil` if the worker is waiting for a trial.
  public var attempt: TrialAttempt?

  private enum CodingKeys: String, CodingKey {
    case requestNumber = "request"
    case attempt
  }

  public init(requestNumber: Int, attempt: TrialAttempt?) {
    self.requestNumber = requestNumber
    self.attempt = attempt
  }

  var isValid: Bool { MessageLimits.numberRange ~= requestNumber && (attempt?.isValid ?? true) }
}

/// Assigns a trial to a worker.
public struct Assignment: PayloadBody, Equatable {
  public var attempt: TrialAttempt
  public var requestNumber: Int
  public var trialID: String

  /// To resume from, latest first.
  public var checkpoints: [TrialFile]

  /// Whether no files of other attempts may be used except `checkpoints`, because another host may be faulty.
  public var isIsolated: Bool

  /// Whether the worker asks for shared files before it computes them; see `FileSharing`.
  public var sharesFiles: Bool

  public var payload = Data()

  private enum CodingKeys: String, CodingKey {
    case attempt
    case requestNumber = "request"
    case trialID, checkpoints, isIsolated, sharesFiles
  }

  public init(
    attempt: TrialAttempt, requestNumber: Int, trialID: String, checkpoints: [TrialFile] = [],
    isIsolated: Bool = false, sharesFiles: Bool = false, payload: Data
  ) {
    self.attempt = attempt
    self.requestNumber = requestNumber
    self.trialID = trialID
    self.checkpoints = checkpoints
    self.isIsolated = isIsolated
    self.sharesFiles = sharesFiles
    self.payload = payload
  }

  var isValid: Bool {
    attempt.isValid && MessageLimits.numberRange ~= requestNumber && trialID.isSafeFileName
      && checkpoints.count <= StoredTrial.maxCheckpoints && checkpoints.allSatisfy(\.isValid)
  }
}

/// Not repeated if lost.
public struct ProgressReport: MessageBody, Equatable {
  public var attempt: TrialAttempt

  /// 0...1.
  public var fraction: Double

  /// For example `epoch 2/5, loss 0.31`.
  public var description: String

  public init(attempt: TrialAttempt, fraction: Double, description: String) {
    self.attempt = attempt
    self.fraction = fraction
    self.description = description
  }

  var isValid: Bool { attempt.isValid && (0...1).contains(fraction) && description.isPrintable() }
}

/// A line for the log of a trial. Not repeated if lost.
public struct LogLine: MessageBody, Equatable {
  public var attempt: TrialAttempt
  public var text: String

  public init(attempt: TrialAttempt, text: String) {
    self.attempt = attempt
    self.text = text
  }

  var isValid: Bool { attempt.isValid && text.isPrintable(maxLength: MessageLimits.longTextLength) }
}

/// Repeated until acknowledged. A large payload would delay other messages, so it is requested in chunks.
public struct ResultReport: PayloadBody, Equatable {
  public var attempt: TrialAttempt
  public var requestNumber: Int

  /// SHA-256 of the reproducible part of the result.
  public var digest: String

  public var isDiverged: Bool

  /// Stored by the coordinator already.
  public var artifacts: [TrialFile]

  /// Describes a large payload, which is not in this message.
  public var payloadFile: TrialFile?

  public var payload = Data()

  /// Set by the coordinator, not part of the message.
  public var rejectionReason: String?

  private enum CodingKeys: String, CodingKey {
    case attempt
    case requestNumber = "request"
    case digest, isDiverged, artifacts, payloadFile
  }

  public init(
    attempt: TrialAttempt, requestNumber: Int, digest: String, isDiverged: Bool, artifacts: [TrialFile] = [],
    payload: Data
  ) {
    self.attempt = attempt
    self.requestNumber = requestNumber
    self.digest = digest
    self.isDiverged = isDiverged
    self.artifacts = artifacts
    self.payload = payload
  }

  var isValid: Bool {
    if let payloadFile {
      guard payload.isEmpty, payloadFile.isValid, payloadFile.size <= MessageLimits.payloadSize else { return false }
    }
    return attempt.isValid && MessageLimits.numberRange ~= requestNumber && digest.isPrintable()
      && artifacts.count <= StoredTrial.maxArtifacts && artifacts.allSatisfy(\.isValid)
      && payload.count <= MessageLimits.inlinePayloadSize
  }

  /// The message to send, without a large payload. `digest` computes a BLAKE2b digest.
  public func replacingLargePayload(digest: (Data) -> String) -> ResultReport {
    guard payload.count > MessageLimits.inlinePayloadSize else { return self }
    var report = self
    report.payloadFile = TrialFile(name: "result", digest: digest(payload), size: payload.count)
    report.payload = Data()
    return report
  }
}

/// Reports that an attempt has ended without a result. Repeated until acknowledged.
public struct FailureReport: MessageBody, Equatable {
  /// Only failures caused by the trial count toward `Timing.maxFailures`.
  public enum Cause: String, Codable, Sendable {
    case trial

    /// The worker's environment, such as a full disk; the worker exits afterwards.
    case worker
  }

  public var attempt: TrialAttempt
  public var requestNumber: Int
  public var cause: Cause
  public var reason: String

  private enum CodingKeys: String, CodingKey {
    case attempt
    case requestNumber = "request"
    case cause, reason
  }

  public init(attempt: TrialAttempt, requestNumber: Int, cause: Cause, reason: String) {
    self.attempt = attempt
    self.requestNumber = requestNumber
    self.cause = cause
    self.reason = reason
  }

  var isValid: Bool {
    attempt.isValid && MessageLimits.numberRange ~= requestNumber
      && reason.isPrintable(maxLength: MessageLimits.longTextLength)
  }
}

/// The worker repeats a report until this message arrives.
public struct Acknowledgement: MessageBody, Equatable {
  public enum Status: String, Codable, Sendable {
    case accepted, duplicate

    /// A different result was accepted before, and the user is warned.
    case mismatch

    /// The worker reported a failure, or its result is invalid.
    case attemptFailed

    /// The worker has given up the attempt, or it was not assigned.
    case unknownTrial
  }

  public var attempt: TrialAttempt
  public var status: Status

  public init(attempt: TrialAttempt, status: Status) {
    self.attempt = attempt
    self.status = status
  }

  var isValid: Bool { attempt.isValid }
}

/// Tells a worker to stop an attempt, for example because the trial is finished.
public struct Cancellation: MessageBody, Equatable {
  public var attempt: TrialAttempt

  public init(attempt: TrialAttempt) {
    self.attempt = attempt
  }

  var isValid: Bool { attempt.isValid }
}

/// A worker's query, for example about the results of other trials. Repeated until answered.
public struct Query: MessageBody, Equatable {
  public var text: String

  public init(text: String) {
    self.text = text
  }

  var isValid: Bool { text.isPrintable() }
}

/// Empty for unknown queries.
public struct QueryResult: PayloadBody, Equatable {
  public var query: String
  public var payload = Data()

  private enum CodingKeys: CodingKey {
    case query
  }

  public init(query: String, payload: Data) {
    self.query = query
    self.payload = payload
  }

  var isValid: Bool { query.isPrintable() }
}
