import Foundation

/// A checkpoint of a trial, or an artifact of its result, such as the weights.
public struct TrialFile: Codable, Sendable, Hashable {
  public var name: String

  /// BLAKE2b, 64 hexadecimal digits.
  public var digest: String

  public var size: Int

  public init(name: String, digest: String, size: Int) {
    self.name = name
    self.digest = digest
    self.size = size
  }

  /// An artifact of a result that is not accepted yet. Its name contains the digest, since attempts share a directory.
  public static func artifact(_ name: String, digest: String, size: Int) -> TrialFile {
    TrialFile(name: "\(name).\(digest)", digest: digest, size: size)
  }

  /// The name once the result is accepted.
  public var publishedName: String { name.hasSuffix(".\(digest)") ? String(name.dropLast(digest.count + 1)) : name }

  var isValid: Bool { name.isSafeFileName && digest.isDigest && (1...MessageLimits.fileSize).contains(size) }
}

/// Offers a file to the coordinator. Repeated until there is a receipt.
public struct FileOffer: MessageBody, Equatable {
  public enum Kind: String, Codable, Sendable {
    /// Allows any worker to resume the trial.
    case checkpoint

    /// The result is reported once all its artifacts are stored.
    case artifact

    /// Needed by other trials, too; see `FileSharing`.
    case shared
  }

  public var attempt: TrialAttempt
  public var file: TrialFile
  public var kind: Kind

  /// Whether worker and coordinator share the trial's directory, so that the file need not be sent.
  public var isInSharedDirectory: Bool

  public init(attempt: TrialAttempt, file: TrialFile, kind: Kind, isInSharedDirectory: Bool) {
    self.attempt = attempt
    self.file = file
    self.kind = kind
    self.isInSharedDirectory = isInSharedDirectory
  }

  /// Names of artifacts end in the digest, names of checkpoints do not. Shared files are named by their keys.
  var hasValidName: Bool {
    guard kind != .shared else { return file.name.isDigest && !isInSharedDirectory }
    let endsInDigest = file.publishedName != file.name
    return endsInDigest == (kind == .artifact)
  }

  var isValid: Bool { attempt.isValid && file.isValid }
}

/// Confirms an offered file.
public struct Receipt: MessageBody, Equatable {
  /// A file is not needed if the trial is finished or has a later attempt, or if the offer is invalid.
  public enum Status: String, Codable, Sendable {
    case stored, notNeeded
  }

  public var attempt: TrialAttempt
  public var digest: String
  public var status: Status

  public init(attempt: TrialAttempt, digest: String, status: Status) {
    self.attempt = attempt
    self.digest = digest
    self.status = status
  }

  var isValid: Bool { attempt.isValid && digest.isDigest }
}

/// Each request gets one reply, so that large files delay heartbeats by one chunk at most.
public struct ChunkRequest: MessageBody, Equatable {
  public var digest: String
  public var offset: Int
  public var size: Int

  public init(digest: String, offset: Int, size: Int = MessageLimits.chunkSize) {
    self.digest = digest
    self.offset = offset
    self.size = size
  }

  var isValid: Bool {
    digest.isDigest && (0..<MessageLimits.fileSize).contains(offset) && (1...MessageLimits.chunkSize).contains(size)
  }

  func isForSameChunk(as other: ChunkRequest) -> Bool {
    digest == other.digest && offset == other.offset
  }
}

/// The reply to `ChunkRequest`.
public struct FileChunk: PayloadBody, Equatable {
  public var digest: String
  public var offset: Int
  public var payload = Data()

  private enum CodingKeys: CodingKey {
    case digest, offset
  }

  public init(digest: String, offset: Int, payload: Data) {
    self.digest = digest
    self.offset = offset
    self.payload = payload
  }

  var isValid: Bool {
    digest.isDigest && (0..<MessageLimits.fileSize).contains(offset)
      && (1...MessageLimits.chunkSize).contains(payload.count)
  }
}

/// The coordinator does not have the requested file.
public struct FileNotFound: MessageBody, Equatable {
  public var digest: String

  public init(digest: String) {
    self.digest = digest
  }

  var isValid: Bool { digest.isDigest }
}

/// Requests digest and size of the training data with this name.
public struct DataQuery: MessageBody, Equatable {
  public var name: String

  public init(name: String) {
    self.name = name
  }

  var isValid: Bool { name.isPrintable() }
}

/// Digest and size of training data; `nil` if the name is unknown.
public struct DataInfo: MessageBody, Equatable {
  public var name: String
  public var digest: String?
  public var size: Int?

  public init(name: String, digest: String?, size: Int?) {
    self.name = name
    self.digest = digest
    self.size = size
  }

  var isValid: Bool {
    name.isPrintable() && (digest?.isDigest ?? true) && (0...MessageLimits.fileSize).contains(size ?? 0)
  }
}
