/// Lets the workers of a study divide the computation of files that many trials need, such as the features of a frozen
/// network. A file is identified by a key, which workers derive from everything that determines its bytes.
package struct FileSharing: Sendable {
  /// Whether a trial uses such files.
  package var isUsed: @Sendable (_ trialNumber: Int) -> Bool

  /// The total size of the files that the coordinator stores. Each host computes further files for itself.
  package var maxBytes: Int

  package init(isUsed: @escaping @Sendable (_ trialNumber: Int) -> Bool, maxBytes: Int) {
    self.isUsed = isUsed
    self.maxBytes = maxBytes
  }
}

/// A file that a worker has computed for all trials, as the coordinator stores it.
package struct SharedFile: Codable, Sendable, Equatable {
  /// The file, whose name is the key.
  package let file: TrialFile

  /// The host that has computed it.
  package let domain: FailureDomain

  package init(file: TrialFile, domain: FailureDomain) {
    self.file = file
    self.domain = domain
  }
}
