/// Lets the workers of a study divide the computation of files that many trials need, such as the features of a frozen
/// network. A file is identified by a key, which workers derive from everything that determines its bytes.
package struct FileSharing: Sendable {
  /// Whether a trial uses such files.
  package var isUsed: @Sendable (_ trialNumber: Int) -> Bool

  /// The total size of the files that the coordinator stores. Each host computes further files for itself.
  package var maxBytes: Int

  /// Selects the files that a second host computes again, in addition to the first file. If `nil`, none is.
  package var selectsForVerification: (@Sendable (_ key: String) -> Bool)?

  package init(
    isUsed: @escaping @Sendable (_ trialNumber: Int) -> Bool, maxBytes: Int,
    selectsForVerification: (@Sendable (_ key: String) -> Bool)? = nil
  ) {
    self.isUsed = isUsed
    self.maxBytes = maxBytes
    self.selectsForVerification = selectsForVerification
  }
}

/// A file that a worker has computed for all trials, as the coordinator stores it.
package struct SharedFile: Codable, Sendable, Equatable {
  package enum State: String, Codable, Sendable {
    case trusted

    /// Another host has to compute it again.
    case awaitingVerification

    /// Another host has computed other bytes, or its own host has returned a wrong result.
    case disputed
  }

  /// The file, whose name is the key.
  package let file: TrialFile

  /// The host that has computed it.
  package let domain: FailureDomain

  package var state: State

  package init(file: TrialFile, domain: FailureDomain, state: State) {
    self.file = file
    self.domain = domain
    self.state = state
  }
}
