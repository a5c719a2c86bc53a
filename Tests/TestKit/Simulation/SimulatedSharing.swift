import Coordination
import Foundation

/// A file that trials need before they train, such as a part of the features of a frozen network.
struct SimulatedPart {
  static let computingTime = Duration.seconds(2)

  let key: String

  let bytes: Data

  init(_ number: Int) {
    key = TrialFile.digest(Data("key \(number)".utf8))
    bytes = Data("the features of part \(number)".utf8)
  }
}

/// How workers get shared files, like `FeatureParts` does.
extension SimulatedCluster {
  private func parts(of attempt: TrialAttempt) -> [SimulatedPart] {
    (0..<trials[attempt.trialNumber].sharedFileCount).map(SimulatedPart.init)
  }

  private func content(of part: SimulatedPart, _ slot: Int) -> Data? {
    let sharesFiles = workers[slot].training?.sharesFiles == true
    return workers[slot].ownParts[part.key] ?? (sharesFiles ? workers[slot].receivedParts[part.key] : nil)
  }

  /// Takes the next step to get the missing parts of a trial. Returns `false` if none is missing.
  mutating func getNextPart(_ attempt: TrialAttempt, _ slot: Int) throws -> Bool {
    let missing = parts(of: attempt).filter { content(of: $0, slot) == nil }.map(\.key)
    guard let first = missing.first, let training = workers[slot].training else { return false }
    if training.sharesFiles, !training.computesAlone {
      let time = workers[slot].clock(now)
      try perform(
        workers[slot].machine?.request(.sharedFileQuery(SharedFileQuery(keys: missing)), at: time) ?? [], slot)
    } else {
      beginComputing(first, attempt, slot)
    }
    return true
  }

  mutating func follow(_ advice: SharedFileAdvice, _ slot: Int) throws {
    guard let attempt = workers[slot].training?.attempt else { return }
    switch advice {
    case .compute(let key): beginComputing(key, attempt, slot)
    case .download(let file):
      workers[slot].training?.downloadedPart = file
      let time = workers[slot].clock(now)
      try perform(workers[slot].machine?.request(.file(digest: file.digest, size: file.size), at: time) ?? [], slot)
    case .wait: continuePreparation(slot, after: Self.tick)
    case .computeAlone:
      workers[slot].training?.computesAlone = true
      continuePreparation(slot)
    }
  }

  private mutating func beginComputing(_ key: String, _ attempt: TrialAttempt, _ slot: Int) {
    schedule.add(.computesPart(key: key, attempt, workers[slot].process), at: now + SimulatedPart.computingTime)
  }

  mutating func finishComputing(_ key: String, _ attempt: TrialAttempt, _ slot: Int) throws {
    guard let training = workers[slot].training, let part = parts(of: attempt).first(where: { $0.key == key }) else {
      return
    }
    workers[slot].ownParts[key] = part.bytes
    workers[slot].receivedParts[key] = nil
    record(.sharedFileComputed(key: key, workers[slot].process))
    let time = workers[slot].clock(now)
    var actions = workers[slot].machine?.didProgress(attempt, fraction: 0, description: key, at: time) ?? []
    if training.sharesFiles, !training.computesAlone {
      let offer = FileOffer(
        attempt: attempt, file: TrialFile(key, part.bytes), kind: .shared, isInSharedDirectory: false)
      actions += workers[slot].machine?.didSaveFile(offer, at: time) ?? []
    } else {
      continuePreparation(slot)
    }
    try perform(actions, slot)
  }

  mutating func finishDownload(of file: TrialFile, _ slot: Int) {
    if let bytes = workers[slot].training?.fetched, TrialFile.digest(bytes) == file.digest {
      workers[slot].receivedParts[file.name] = bytes
    }
    workers[slot].training?.fetched = Data()
    workers[slot].training?.downloadedPart = nil
    continuePreparation(slot)
  }

  mutating func continuePreparation(_ slot: Int, after delay: Duration = .zero) {
    guard let attempt = workers[slot].training?.attempt else { return }
    schedule.add(.preparesTraining(attempt, workers[slot].process), at: now + delay)
  }
}
