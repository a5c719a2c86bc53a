/// The time that has counted toward the `TimeLimits`. A requeued coordinator continues with that of its predecessor.
package struct UsedTime: Codable, Sendable, Equatable {
  /// The time of the study; `nil` until a trial is leased.
  package var study: Duration?

  /// The times of the unfinished trials that workers have held, by trial number.
  package var trials: [Int: Duration] = [:]

  package init() {}
}
