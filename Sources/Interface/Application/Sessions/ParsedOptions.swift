import Cluster
import Coordination
import Files
import Foundation
import Studies

/// The launch options that are not plain strings, parsed and validated.
package struct ParsedOptions: Sendable {
  /// The number of workers on this machine; `nil` for the default. Its range depends on the backend, and is checked by
  /// `LaunchSettings.validateCombination(in:)`.
  let workers: Int?

  /// The number of worker jobs on Slurm or Kubernetes; 0 for other backends.
  let workerJobCount: Int

  let workersPerGPU: Int
  let threads: Int?
  let keyDirectory: KeyDirectory
  package let cache: CacheSettings
  private let requestedDevice: DeviceSetting

  /// - Throws: `UsageError` if a value is malformed or out of range.
  init(_ settings: LaunchSettings) throws {
    func parsed<Value>(_ name: LaunchSettings.Name, by parse: (String) -> Value?) throws -> [Value] {
      try settings.values(name).map { text in
        if let value = parse(text) { return value }
        throw UsageError("\(name.flag): the value '\(text.sanitized(maxLength: 100))' is invalid")
      }
    }

    func integer(_ name: LaunchSettings.Name, in range: ClosedRange<Int>) throws -> Int? {
      let numbers = try parsed(name, by: Int.init)
      for number in numbers { try UsageError.require(name.flag, number, in: range) }
      return numbers.last
    }

    // `LaunchSettings.validateCombination(in:)` rejects the two options together.
    workerJobCount = try integer(.slurm, in: 1...10_000) ?? integer(.kubernetes, in: 1...1000) ?? 0
    workers = try parsed(.workers, by: Int.init).last
    workersPerGPU = try integer(.workersPerGPU, in: 1...32) ?? 1
    threads = try integer(.threads, in: 1...1024)
    requestedDevice = try parsed(.device, by: DeviceSetting.init).last ?? .auto
    keyDirectory = settings.value(.keys).map { KeyDirectory(URL(filePath: $0)) } ?? .standard
    cache = CacheSettings(path: settings.value(.cache), limit: try parsed(.cacheLimit, by: Double.init).last)
    try cache.validate()
  }

  /// Returns the device of the workers, given the one that the study file sets.
  /// - Throws: `HeatsweepError` if `--device` contradicts the study file.
  func device(for study: StudyDevice) throws -> DeviceSetting {
    // PyTorch on the CPU stands in for a GPU in tests.
    switch (study, requestedDevice) {
    case (.auto, _), (.any, _), (.cpu, .cpu), (.gpu, .gpu), (.gpu, .torchCPU): return requestedDevice
    case (.cpu, .auto): return .cpu
    case (.gpu, .auto): return .gpu
    case (.cpu, .gpu), (.cpu, .torchCPU), (.gpu, .cpu):
      throw HeatsweepError("--device \(requestedDevice.rawValue): the study file sets `device: \(study.rawValue)`")
    }
  }
}
