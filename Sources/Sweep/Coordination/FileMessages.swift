import Foundation

/// A checkpoint of a trial, or an output file of its result, such as the weights.
package struct TrialFile: Codable, Sendable, Hashable {
  package static let checkpointPrefix = "checkpoint"

  package var name: String

  /// The BLAKE2b digest of the file, as 64 hexadecimal digits.
  package var digest: String

  package var size: Int

  package init(name: String, digest: String, size: Int) {
    self.name = name
    self.digest = digest
    self.size = size
  }

  /// An output file of a result that is not accepted yet. Its name contains the digest, since attempts share a
  /// directory.
  package static func outputFile(_ name: String, digest: String, size: Int) -> TrialFile {
    TrialFile(name: "\(name).\(digest)", digest: digest, size: size)
  }

  /// The name once the result is accepted.
  package var publishedName: String { name.hasSuffix(".\(digest)") ? String(name.dropLast(digest.count + 1)) : name }

  package var isValid: Bool { name.isSafeFileName && digest.isDigest && (1...MessageLimits.fileSize).contains(size) }
}

/// Offers a file to the coordinator. Repeated until there is a receipt.
package struct FileOffer: MessageBody, Equatable {
  package enum Kind: String, Codable, Sendable {
    /// Allows any worker to resume the trial.
    case checkpoint

    /// The result is reported once all its output files are stored.
    case outputFile

    /// A file that other trials need too; see `FileSharing`.
    case shared
  }

  package var attempt: TrialAttempt
  package var file: TrialFile
  package var kind: Kind

  /// Whether worker and coordinator share the trial's directory, so that the file need not be sent.
  package var isInSharedDirectory: Bool

  package init(attempt: TrialAttempt, file: TrialFile, kind: Kind, isInSharedDirectory: Bool) {
    self.attempt = attempt
    self.file = file
    self.kind = kind
    self.isInSharedDirectory = isInSharedDirectory
  }

  /// Names of output files end in the digest. Those of checkpoints begin with `checkpoint` instead, so that they cannot
  /// replace other files in the trial's directory. Shared files are named by their keys.
  var hasValidName: Bool {
    guard kind != .shared else { return file.name.isDigest && !isInSharedDirectory }
    let endsInDigest = file.publishedName != file.name
    return kind == .outputFile ? endsInDigest : !endsInDigest && file.name.hasPrefix(TrialFile.checkpointPrefix)
  }

  var isValid: Bool { attempt.isValid && file.isValid }
}

/// The reply to an offered file, which says that the file is stored or is not needed.
package struct Receipt: MessageBody, Equatable {
  /// A file is not needed if the trial is finished or has a later attempt, or if the offer is invalid.
  package enum Status: String, Codable, Sendable {
    case stored, notNeeded
  }

  package var attempt: TrialAttempt
  package var digest: String
  package var status: Status

  package init(attempt: TrialAttempt, digest: String, status: Status) {
    self.attempt = attempt
    self.digest = digest
    self.status = status
  }

  var isValid: Bool { attempt.isValid && digest.isDigest }
}

/// A request for one chunk of a file. Each request gets one reply, so that large files delay heartbeats by one chunk at
/// most.
package struct ChunkRequest: MessageBody, Equatable {
  package var digest: String
  package var offset: Int
  package var size: Int

  package init(digest: String, offset: Int, size: Int = MessageLimits.chunkSize) {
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
package struct FileChunk: PayloadBody, Equatable {
  package var digest: String
  package var offset: Int
  package var payload = Data()

  private enum CodingKeys: CodingKey {
    case digest, offset
  }

  package init(digest: String, offset: Int, payload: Data) {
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
package struct FileNotFound: MessageBody, Equatable {
  package var digest: String

  package init(digest: String) {
    self.digest = digest
  }

  var isValid: Bool { digest.isDigest }
}

/// Requests digest and size of the training data with this name.
package struct DataQuery: MessageBody, Equatable {
  package var name: String

  package init(name: String) {
    self.name = name
  }

  var isValid: Bool { name.isPrintable() }
}

/// Digest and size of training data; `nil` if the name is unknown.
package struct DataInfo: MessageBody, Equatable {
  package var name: String
  package var digest: String?
  package var size: Int?

  package init(name: String, digest: String?, size: Int?) {
    self.name = name
    self.digest = digest
    self.size = size
  }

  var isValid: Bool {
    name.isPrintable() && (digest?.isDigest ?? true) && (0...MessageLimits.fileSize).contains(size ?? 0)
  }
}
