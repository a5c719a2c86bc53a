import Coordination

extension StudyStatus {
  /// A connected worker. Only the properties up to `isSilent` are published.
  package struct Worker: Codable, Sendable, Equatable {
    package var name: String
    package var host: String
    package var pid: Int
    package var threads: Int
    package var gpu: String?

    /// The ID of the worker's trial; `nil` if the worker is waiting for a trial.
    package var trial: String?

    /// The completed fraction of the trial, from 0 to 1; `nil` before the first report.
    package var fraction: Double?

    package var description: String?

    /// The metrics of the trial's latest finished epoch, as text; `nil` before the first one.
    package var latestEpoch: String?

    /// The number of trials that the worker has finished since it registered or the coordinator started.
    package var finished = 0

    /// The speed of the workers of its host that have the same device and threads, in full trials without setup.
    package var trialsPerHour: Double?

    /// The duration of the worker's silence, which is 0 while heartbeats arrive on time.
    package var secondsSinceLastSeen = 0.0

    /// Whether the worker was silent for too long to get a new trial.
    package var isSilent = false

    /// Tells the processes of a worker apart, which have the same name. A secret, so it is not published.
    package var identity: PeerIdentity?

    /// The time at which the worker was last seen, in seconds since 1970. It is valid only while the worker is silent.
    var lastSeen = 0.0

    package var setup = TrialSetup()

    private enum CodingKeys: CodingKey {
      case name, host, pid, threads, gpu, trial, fraction, description, finished, trialsPerHour, secondsSinceLastSeen
      case isSilent, latestEpoch
    }

    package init(name: String, host: String, pid: Int, threads: Int, gpu: String? = nil) {
      self.name = name
      self.host = host
      self.pid = pid
      self.threads = threads
      self.gpu = gpu
    }
  }
}
