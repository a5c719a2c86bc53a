import Cluster
import Coordination
import Documents

/// A display for logs and pipes, which writes a line per important event.
///
/// Preparing images and features can take minutes without any event. The display then reports their progress now and
/// then, at intervals that double, so that a long preparation does not fill the log. Long trials get such a line at the
/// longest interval.
package final class PlainDisplay: StudyObserver {
  /// The longest time without a line while workers run trials, in seconds.
  private static let maxSilence = ProgressLine.maxSilence / .seconds(1)

  private let write: (String) -> Void
  private var latestOutput = 0.0

  /// The time without a line after which the progress of a preparation is reported, in seconds.
  private var silence = 10.0

  /// - Parameter write: receives each line; by default, writes it to standard error.
  package init(write: @escaping (String) -> Void = { writeToStandardError($0.safeForTerminal + "\n") }) {
    self.write = write
  }

  package func handle(_ event: Event, status: StudyStatus) {
    guard let line = status.line(for: event) else { return }
    write(line)
    latestOutput = status.time
  }

  package func refresh(_ status: StudyStatus) {
    let workers = status.workers.filter { $0.trial != nil }
    // Workers that share a step count the images before their own, so that the lowest count is certainly reached.
    let inSetup = workers.filter { $0.setup.fraction != nil }.min { $0.setup.fraction ?? 0 < $1.setup.fraction ?? 0 }
    let isPreparing = inSetup != nil || workers.allSatisfy { ($0.fraction ?? 0) == 0 }
    guard status.time - latestOutput >= (isPreparing ? silence : Self.maxSilence),
      let worker = inSetup ?? workers.first(where: { $0.description != nil }), let activity = worker.description
    else { return }
    let timeLeft =
      inSetup == nil
      ? status.secondsLeft.map { " (\($0.formattedDuration) left)" }
      : worker.setup.secondsLeft.flatMap { $0 > 0 ? " (\($0.formattedDuration) left in this step)" : nil }
    write("\(status.trials.summary), \(workers.count) running: \(activity)\(timeLeft ?? "")")
    if isPreparing { silence = min(2 * silence, Self.maxSilence) }
    latestOutput = status.time
  }
}
