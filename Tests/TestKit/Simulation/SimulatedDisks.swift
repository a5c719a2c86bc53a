import Coordination
import Foundation
import Randomness

/// The coordinator's disk, which outlives its process. Applies changes without checking them, which is the task of
/// `HistoryChecker`.
struct SimulatedStore: Sendable {
  /// As a starting coordinator loads them.
  private(set) var trials: [StoredTrial]

  /// For each trial, the files in its directory, by name.
  private(set) var files: [[String: Data]]

  /// For each trial, the received parts of interrupted uploads, by the digest of the complete file.
  private var partialFiles: [[String: Data]]

  /// By key.
  private(set) var sharedFiles: [String: SharedFile] = [:]

  /// The contents of shared files, by digest.
  var sharedData: [String: Data] = [:]

  /// By trial number, the worker of the latest lease.
  private(set) var owners: [Int: String] = [:]

  var usedTime = UsedTime()
  var generation = 0
  var fullUntil: Duration = .zero

  init(trials count: Int) {
    trials = (0..<count).map { number in
      StoredTrial(
        PlannedTrial(number: number, id: "trial-\(number)", payload: Data([UInt8(truncatingIfNeeded: number)])))
    }
    files = Array(repeating: [:], count: count)
    partialFiles = files
  }

  mutating func apply(_ change: DurableChange) {
    switch change {
    case .leased(let attempt, let worker):
      owners[attempt.trialNumber] = worker
      trials[attempt.trialNumber].attempts = max(trials[attempt.trialNumber].attempts, attempt.number)
      trials[attempt.trialNumber].state = .leased
      if !trials[attempt.trialNumber].openAttempts.contains(attempt.number) {
        trials[attempt.trialNumber].openAttempts.append(attempt.number)
      }
    case .closed(let attempt): trials[attempt.trialNumber].openAttempts.removeAll { $0 == attempt.number }
    case .epochsFinished(let epochs, let trial): trials[trial].epochs += epochs
    case .added, .decided: preconditionFailure("simulated sweeps have no searches")
    case .requeued(let trial): trials[trial].state = .pending
    case .failed(let attempt, let failures, _, let domains, let state):
      trials[attempt.trialNumber].domainsWithFailures = domains
      trials[attempt.trialNumber].failures = failures
      trials[attempt.trialNumber].lastFailedAttempt = attempt.number
      trials[attempt.trialNumber].state = state
    case .accepted(let report, _):
      trials[report.attempt.trialNumber].resultDigest = report.digest
      trials[report.attempt.trialNumber].acceptedAttempt = report.attempt.number
      trials[report.attempt.trialNumber].state = .done
      trials[report.attempt.trialNumber].checkpoints = []
      trials[report.attempt.trialNumber].outputFiles = report.outputFiles
    case .fileStored(let attempt, let file, .checkpoint):
      trials[attempt.trialNumber].checkpoints = Array(([file] + trials[attempt.trialNumber].checkpoints).prefix(2))
    case .fileStored(let attempt, let file, .outputFile): trials[attempt.trialNumber].outputFiles.insert(file, at: 0)
    case .fileStored(_, _, .shared): break
    case .sharedFileStored(let shared): sharedFiles[shared.file.name] = shared
    case .cancelled(let trial, let reason): trials[trial].cancel(reason: reason)
    case .mismatched(let report, _): trials[report.attempt.trialNumber].hasResultMismatch = true
    }
  }

  mutating func write(_ bytes: Data, _ name: String, of trial: Int) {
    files[trial][name] = bytes
  }

  mutating func keepPartialFile(_ upload: SimulatedUpload) {
    partialFiles[upload.trial][upload.digest] = upload.bytes
  }

  /// Removes and returns the received part of a file; empty if there is none.
  mutating func takePartialFile(_ digest: String, of trial: Int) -> Data {
    partialFiles[trial].removeValue(forKey: digest) ?? Data()
  }

  /// Renames the output files of a result to their published names and removes those of other results.
  /// - Returns: the renamed files.
  mutating func publish(_ outputFiles: [TrialFile], of trial: Int) -> [TrialFile] {
    var published: [TrialFile] = []
    for file in outputFiles {
      guard let bytes = files[trial].removeValue(forKey: file.name) else { continue }
      files[trial][file.publishedName] = bytes
      published.append(TrialFile(file.publishedName, bytes))
    }
    files[trial] = files[trial].filter { !$0.key.hasPrefix("\(TrialFile.weights).") }
    return published
  }

  /// - Returns: whether the file existed.
  mutating func remove(_ name: String, of trial: Int) -> Bool {
    files[trial].removeValue(forKey: name) != nil
  }
}

/// A file that the coordinator is receiving.
struct SimulatedUpload: Sendable {
  let trial: Int

  /// Digest of the complete file.
  let digest: String

  var bytes: Data
}

/// The state of a training: its number of steps, and a value that depends on all of them. The result is correct only if
/// every step continued from the previous one, on whichever machine.
struct SimulatedState: Equatable {
  private(set) var step = 0
  private var value: UInt64

  init(trial: Int) {
    value = UInt64(trial)
  }

  mutating func advance() {
    var mixer = SplitMix64(seed: value)
    value = mixer.next()
    step += 1
  }

  /// Digest of the result of this state.
  var digest: String { String(value, radix: 16) }

  /// The content of a checkpoint.
  var bytes: Data { Data("\(step) \(value) of a simulated trial".utf8) }

  /// Decodes a checkpoint; `nil` for other data.
  init?(bytes: Data) {
    // The rest is padding.
    let words = String(decoding: bytes.prefix(64), as: UTF8.self).split(separator: " ")
    guard words.count > 2, let step = Int(words[0]), let value = UInt64(words[1]) else { return nil }
    self.step = step
    self.value = value
  }
}

extension TrialFile {
  /// The size of chunks of files that would otherwise consist of one.
  static let smallChunkSize = 16

  static let weights = "weights"

  /// The content of the weights file that belongs to a result.
  package static func weights(of result: String, size: Int = 0) -> Data {
    Data("weights of \(result)".utf8).padded(to: size)
  }

  static func checkpoint(_ state: SimulatedState, _ bytes: Data) -> TrialFile {
    TrialFile("checkpoint-\(String(format: "%04d", state.step))", bytes)
  }

  init(_ name: String, _ bytes: Data) {
    self.init(name: name, digest: Self.digest(bytes), size: bytes.count)
  }

  /// As long as a BLAKE2b digest, and sufficient to detect damaged files.
  package static func digest(_ bytes: Data) -> String {
    // Eight bytes at a time, because simulated files may be large.
    let hash = bytes.padded(to: (bytes.count + 7) / 8 * 8).withUnsafeBytes { buffer in
      stride(from: 0, to: buffer.count, by: 8).reduce(UInt64(14_695_981_039_346_656_037)) { hash, offset in
        (hash ^ buffer.loadUnaligned(fromByteOffset: offset, as: UInt64.self)) &* 1_099_511_628_211
      }
    }
    var mixer = SplitMix64(seed: hash &+ UInt64(bytes.count))
    return (0..<4).map { _ in
      let word = String(mixer.next(), radix: 16)
      return String(repeating: "0", count: 16 - word.count) + word
    }.joined()
  }

  /// The number of steps of a checkpoint; `nil` for other files.
  static func step(_ name: String) -> Int? {
    name.hasPrefix("checkpoint-") ? Int(name.dropFirst("checkpoint-".count)) : nil
  }
}

extension FileChunk {
  /// The requested chunk of a file.
  init(_ request: ChunkRequest, of bytes: Data) {
    let size = bytes.count > 1000 ? request.size : TrialFile.smallChunkSize
    self.init(
      digest: request.digest, offset: request.offset, payload: Data(bytes.dropFirst(request.offset).prefix(size)))
  }
}

extension Data {
  /// The data, followed by spaces if it is shorter than `size`.
  func padded(to size: Int) -> Data {
    self + Data(repeating: 0x20, count: Swift.max(0, size - count))
  }
}

extension WorkerMessage {
  /// The size of the binary frame in bytes.
  var payloadSize: Int {
    switch self {
    case .result(let report): report.payload.count
    case .chunk(let chunk): chunk.payload.count
    default: 0
    }
  }
}

extension CoordinatorMessage {
  /// The size of the binary frame in bytes.
  var payloadSize: Int {
    if case .chunk(let chunk) = self {
      chunk.payload.count
    } else {
      0
    }
  }
}
