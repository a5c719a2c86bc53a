/// How far the outputs of frozen layers have been computed for a set of images, by all workers that share the work.
package struct FeatureProgress: CustomStringConvertible {
  let activity: String

  /// The number of images before the current ones, and of all; `nil` while this worker waits for others.
  var images: (done: Int, total: Int)?

  /// The time is shown since the coordinator takes only a description that changes for progress.
  static func waiting(for duration: Duration) -> FeatureProgress {
    FeatureProgress(activity: "waiting for features that another worker computes (\(duration.components.seconds) s)")
  }

  /// The completed fraction. A worker that waits has no work of its own left.
  var fraction: Double { images.map { Double($0.done) / Double(max($0.total, 1)) } ?? 1 }

  /// A phrase such as `features of frozen layers, 240/670 images`.
  package var description: String { images.map { "\(activity), \($0.done)/\($0.total) images" } ?? activity }
}
