import Foundation

/// Workers number their requests for trials, to recognize delayed messages. A repeated request keeps its number.
package struct WorkerStatus: MessageBody, Equatable {
  /// The number of the request that led to `attempt` or, if the worker is idle, of its current request.
  package var requestNumber: Int

  /// The attempt that the worker is running; `nil` if the worker is waiting for a trial.
  package var attempt: TrialAttempt?

  package init(requestNumber: Int, attempt: TrialAttempt?) {
    self.requestNumber = requestNumber
    self.attempt = attempt
  }

  var isValid: Bool { MessageLimits.numberRange ~= requestNumber && (attempt?.isValid ?? true) }
}

/// Assigns a trial to a worker.
package struct Assignment: PayloadBody, Equatable {
  package var attempt: TrialAttempt
  package var requestNumber: Int
  package var trialID: String

  /// The checkpoints to resume from, latest first.
  package var checkpoints: [TrialFile]

  /// Whether the worker asks for shared files before it computes them; see `FileSharing`.
  package var sharesFiles: Bool

  package var payload = Data()

  private enum CodingKeys: CodingKey {
    case attempt, requestNumber, trialID, checkpoints, sharesFiles
  }

  package init(
    attempt: TrialAttempt, requestNumber: Int, trialID: String, checkpoints: [TrialFile] = [],
    sharesFiles: Bool = false, payload: Data
  ) {
    self.attempt = attempt
    self.requestNumber = requestNumber
    self.trialID = trialID
    self.checkpoints = checkpoints
    self.sharesFiles = sharesFiles
    self.payload = payload
  }

  var isValid: Bool {
    attempt.isValid && MessageLimits.numberRange ~= requestNumber && trialID.isSafeFileName
      && checkpoints.count <= StoredTrial.maxCheckpoints && checkpoints.allSatisfy(\.isValid)
  }
}

/// The progress of an attempt. The message is not repeated if it is lost.
package struct ProgressReport: MessageBody, Equatable {
  package var attempt: TrialAttempt

  /// The completed fraction, from 0 to 1.
  package var fraction: Double

  /// The worker's current activity, for example `epoch 2/5, loss 0.31`.
  package var description: String

  /// The completed fraction of a step whose result further trials reuse, such as the features of frozen layers; `nil`
  /// outside of such a step. Its time says nothing about how long other trials take.
  package var setupFraction: Double?

  package init(attempt: TrialAttempt, fraction: Double, description: String, setupFraction: Double? = nil) {
    self.attempt = attempt
    self.fraction = fraction
    self.description = description
    self.setupFraction = setupFraction
  }

  var isValid: Bool {
    attempt.isValid && (0...1).contains(fraction) && (0...1).contains(setupFraction ?? 0) && description.isPrintable()
  }
}

/// A line for the log of a trial. Not repeated if lost.
package struct LogLine: MessageBody, Equatable {
  package var attempt: TrialAttempt
  package var text: String

  /// Whether it is a warning about the worker's machine, which the log of the study gets, too.
  package var isAboutMachine: Bool

  package init(attempt: TrialAttempt, text: String, isAboutMachine: Bool = false) {
    self.attempt = attempt
    self.text = text
    self.isAboutMachine = isAboutMachine
  }

  var isValid: Bool { attempt.isValid && text.isPrintable(maxLength: MessageLimits.longTextLength) }
}

/// The report of a result, which the worker repeats until it is acknowledged. A large payload would delay other
/// messages, so it is requested in chunks.
package struct ResultReport: PayloadBody, Equatable {
  package var attempt: TrialAttempt
  package var requestNumber: Int

  /// SHA-256 of the reproducible part of the result.
  package var digest: String

  package var kind: ResultKind

  /// The files of the result, which the coordinator has already stored.
  package var outputFiles: [TrialFile]

  /// Describes a large payload, which is not in this message.
  package var payloadFile: TrialFile?

  package var payload = Data()

  /// The reason why the result is rejected. The coordinator sets it, and it is not part of the message.
  package var rejectionReason: String?

  private enum CodingKeys: CodingKey {
    case attempt, requestNumber, digest, kind, outputFiles, payloadFile
  }

  package init(
    attempt: TrialAttempt, requestNumber: Int, digest: String, kind: ResultKind, outputFiles: [TrialFile] = [],
    payload: Data
  ) {
    self.attempt = attempt
    self.requestNumber = requestNumber
    self.digest = digest
    self.kind = kind
    self.outputFiles = outputFiles
    self.payload = payload
  }

  var isValid: Bool {
    if let payloadFile {
      guard payload.isEmpty, payloadFile.isValid, payloadFile.size <= MessageLimits.payloadSize else { return false }
    }
    return attempt.isValid && MessageLimits.numberRange ~= requestNumber && digest.isPrintable()
      && outputFiles.count <= StoredTrial.maxOutputFiles && outputFiles.allSatisfy(\.isValid)
      && payload.count <= MessageLimits.inlinePayloadSize
  }

  /// The message to send, without a large payload. `digest` computes a BLAKE2b digest.
  package func replacingLargePayload(digest: (Data) -> String) -> ResultReport {
    guard payload.count > MessageLimits.inlinePayloadSize else { return self }
    var report = self
    report.payloadFile = TrialFile(name: "result", digest: digest(payload), size: payload.count)
    report.payload = Data()
    return report
  }
}

/// Reports that an attempt has ended without a result. Repeated until acknowledged.
package struct FailureReport: MessageBody, Equatable {
  /// The cause of a failure. Only failures caused by the trial count toward `Timing.maxFailures`.
  package enum Cause: String, Codable, Sendable {
    case trial

    /// The worker's environment, such as a full disk; the worker exits afterwards.
    case worker
  }

  package var attempt: TrialAttempt
  package var requestNumber: Int
  package var cause: Cause
  package var reason: String

  package init(attempt: TrialAttempt, requestNumber: Int, cause: Cause, reason: String) {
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
package struct Acknowledgement: MessageBody, Equatable {
  package enum Status: String, Codable, Sendable {
    case accepted, duplicate

    /// A different result was accepted before, and the user is warned.
    case mismatch

    /// The worker reported a failure, or its result is invalid.
    case attemptFailed

    /// The worker has abandoned the attempt, or it was not assigned.
    case unknownTrial
  }

  package var attempt: TrialAttempt
  package var status: Status

  package init(attempt: TrialAttempt, status: Status) {
    self.attempt = attempt
    self.status = status
  }

  var isValid: Bool { attempt.isValid }
}

/// Tells a worker to stop an attempt, for example because the trial is finished.
package struct Cancellation: MessageBody, Equatable {
  package var attempt: TrialAttempt

  package init(attempt: TrialAttempt) {
    self.attempt = attempt
  }

  var isValid: Bool { attempt.isValid }
}

/// A worker's query, for example about the results of other trials. Repeated until answered.
package struct Query: MessageBody, Equatable {
  package var text: String

  package init(text: String) {
    self.text = text
  }

  var isValid: Bool { text.isPrintable() }
}

/// The answer to a query, which is empty for unknown queries.
package struct QueryResult: PayloadBody, Equatable {
  package var query: String
  package var payload = Data()

  private enum CodingKeys: CodingKey {
    case query
  }

  package init(query: String, payload: Data) {
    self.query = query
    self.payload = payload
  }

  var isValid: Bool { query.isPrintable() }
}
