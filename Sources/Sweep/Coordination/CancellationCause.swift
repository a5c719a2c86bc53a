/// The reason why a trial ends without a result, although it has not failed.
///
/// Its texts are part of the storage format.
package enum CancellationCause: Sendable, Equatable, CustomStringConvertible {
  case request
  case trialTimeLimit(Duration)
  case studyTimeLimit(Duration)

  /// The cause as it is stored, and compared when the study is resumed. Rewording it changes the store's format.
  package var description: String {
    switch self {
    case .request: "cancelled by the user"
    case .trialTimeLimit(let limit): "exceeded the `max_time` of a trial, \(Self.text(of: limit))"
    case .studyTimeLimit(let limit): "unfinished at the `max_time` of the study, \(Self.text(of: limit))"
    }
  }

  /// Returns a time limit in the largest unit that needs no rounding.
  private static func text(of limit: Duration) -> String {
    let seconds = limit.components.seconds
    if seconds.isMultiple(of: 3600) { return "\(seconds / 3600) h" }
    return seconds.isMultiple(of: 60) ? "\(seconds / 60) min" : "\(seconds) s"
  }
}

extension StoredTrial {
  /// Whether the user has cancelled the trial. One that a time limit has cancelled may be trained by the next run.
  package var isCancelledByUser: Bool {
    state == .cancelled && failureReason == CancellationCause.request.description
  }
}
