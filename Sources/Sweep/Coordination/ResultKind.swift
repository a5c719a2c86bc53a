/// The way in which a trial that has a result has ended. None of these is a failure.
package enum ResultKind: String, Codable, Sendable {
  case done

  /// The loss or the weights became infinite or NaN.
  case diverged

  /// The trial was stopped early, since others did better.
  case pruned
}
