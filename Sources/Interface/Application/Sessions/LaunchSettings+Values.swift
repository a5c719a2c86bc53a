import Cluster
import Coordination
import Files
import Foundation
import Studies

/// The values of the options. Parsing them cannot fail once `validateValues()` has accepted them.
extension LaunchSettings {
  /// Returns the value of an option that takes one; `nil` if it is not given.
  package func value(_ name: Name) -> String? {
    self[name]?.values.last
  }

  package func values(_ name: Name) -> [String] {
    self[name]?.values ?? []
  }

  func number(_ name: Name) -> Int? {
    value(name).flatMap { Int($0) }
  }

  /// Returns the paths of an option as the user would type them in the current directory, for messages.
  func paths(_ name: Name) -> [String] {
    values(name).map(URL.currentDirectory().abbreviating)
  }

  /// The number of worker jobs on Slurm or Kubernetes; 0 for other backends.
  var workerJobCount: Int { number(.slurm) ?? number(.kubernetes) ?? 0 }

  package var cache: CacheSettings {
    CacheSettings(path: value(.cache), limit: value(.cacheLimit).flatMap { Double($0) })
  }

  package var keys: KeyDirectory { value(.keys).map { KeyDirectory(URL(filePath: $0)) } ?? .standard }

  /// Returns the device of the workers.
  /// - Throws: `HeatsweepError` if the option contradicts the study file.
  package func device(for study: StudyDevice) throws -> DeviceSetting {
    let requested = value(.device).flatMap(DeviceSetting.init) ?? .auto
    switch (study, requested) {
    case (.cpu, .auto), (.cpu, .cpu): return .cpu
    case (.gpu, .auto): return .gpu
    case (.cpu, _), (.gpu, .cpu):
      throw HeatsweepError("--device \(requested.rawValue): the study file sets `device: \(study.rawValue)`")
    case (.auto, _), (.any, _), (.gpu, _): return requested
    }
  }
}
