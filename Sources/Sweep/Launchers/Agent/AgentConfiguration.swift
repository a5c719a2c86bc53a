import Cluster
import Coordination
import Files
import Foundation

/// The first line of a `HostAgent`'s standard input, as JSON. It contains a secret key, so it is not an argument.
struct AgentConfiguration: Codable {
  struct Worker: Codable {
    var number: Int
    var name: String

    /// The size in bytes of the part of its log that was transferred already.
    var logOffset: UInt64
  }

  /// The name of the study's directory on hosts. It has one subdirectory per host, as home directories may be shared.
  var studyDirectoryName: String

  /// The host's name in the host file.
  var host: String

  /// The coordinator's ZeroMQ endpoint; empty if there are no `workers`.
  var endpoint: String

  /// The content of the key file that all workers of the host use; may be empty if there are no `workers`.
  var key: String

  /// The workers that may run; empty if the agent should only stop workers.
  var workers: [Worker]

  var threads: Int
  var device: DeviceSetting
  var python: String
  var environment: [String: String]

  /// The `--cache-limit` of the workers in GB; `nil` for their default.
  var cacheLimit: Double?

  /// The study's folder in the host's cache, which goes with its other files; `nil` for the cache itself.
  var cacheFolderName: String?

  /// The hours in which workers may run; `nil` for always.
  var hours: WorkingHours?

  /// Whether workers run only while the host has no active user, and only on cores that other users leave free.
  var isIdleOnly = false

  var nice = 0

  /// Which of the `workers` run, for each number of usable GPUs from 0; empty if there are none.
  var plans: [WorkerPlan]

  /// The program's path, which unlike the target of `/proc/self/exe` stays valid if another host replaces the file.
  static var programPath: String { CommandLine.arguments[0] }

  /// The path of `cacheFolderName`, in the cache that the workers' environment names.
  var cacheFolder: URL? {
    let cache = UserDirectory.cache(in: ProcessInfo.processInfo.environment.merging(environment) { $1 })
    return cacheFolderName.map { cache.appending(path: $0).absoluteURL }
  }

  /// The final shell command that starts a worker: executes its command line, `"$@"`.
  var execCommand: String {
    guard nice > 0 else { return "exec \"$@\" </dev/null" }
    // If the kernel schedules Unix sessions as groups (autogroup), the nice value of a process matters only within its
    // session.
    return "{ echo \(nice) >/proc/$$/autogroup; } 2>/dev/null; exec nice -n \(nice) \"$@\" </dev/null"
  }

  /// A digest of everything that a worker is started with. Workers with another digest have to be restarted.
  func digest(of worker: Worker) throws -> String {
    var configuration = self
    configuration.workers = [worker]
    // Workers keep running if only their log has grown.
    configuration.workers[0].logOffset = 0
    // The agent applies these settings while workers are running.
    configuration.hours = nil
    configuration.isIdleOnly = false
    configuration.plans = []
    return sha256(try JSONEncoder.stable.encode(configuration) + Data(Self.programPath.utf8))
  }
}

extension AgentConfiguration {
  /// Decodes a line of JSON. Throws `HeatsweepError` if it is invalid, or a name in it could escape its directory.
  init(validating line: Data) throws {
    guard let decoded = try? JSONDecoder().decode(Self.self, from: line) else {
      throw HeatsweepError("the first line of standard input: expected the configuration of an agent of this version")
    }
    let names =
      [decoded.studyDirectoryName, decoded.host] + decoded.workers.map(\.name)
      + [decoded.cacheFolderName].compactMap(\.self)
    if let name = names.first(where: { !$0.isSafeFileName }) {
      throw HeatsweepError("agent configuration: expected a plain file name, found '\(name.sanitized())'")
    }
    self = decoded
  }
}
