/// Asks how to get one of several shared files that the worker's trial needs. Repeated until answered.
package struct SharedFileQuery: MessageBody, Equatable {
  package static let maxKeys = 64

  package var keys: [String]

  package init(keys: [String]) {
    self.keys = keys
  }

  var isValid: Bool { (1...Self.maxKeys).contains(keys.count) && keys.allSatisfy(\.isDigest) }
}

/// The reply to `SharedFileQuery`.
package enum SharedFileAdvice: MessageBody, Equatable {
  /// No other worker computes this file. The worker offers it afterwards.
  case compute(key: String)

  /// The name of the file is its key.
  case download(TrialFile)

  /// Other workers are computing all of the files.
  case wait

  /// The files are not shared.
  case computeAlone

  /// Whether this can be the reply to a query, and is not a delayed reply to an earlier one.
  func answers(_ query: SharedFileQuery) -> Bool {
    switch self {
    case .compute(let key): query.keys.contains(key)
    case .download(let file): query.keys.contains(file.name)
    case .wait, .computeAlone: true
    }
  }

  var isValid: Bool {
    switch self {
    case .compute(let key): key.isDigest
    case .download(let file): file.isValid
    case .wait, .computeAlone: true
    }
  }
}
