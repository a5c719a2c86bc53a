import CProcessor
import Cluster
import Documents
import Files
import Foundation
import Kernels
import Processes
import PyTorch
import Report
import StudyRuns
import ZeroMQ

/// Checks that this machine can run studies.
package enum MachineCheck {
  /// The disk space for the weights, checkpoints and report of a hundred small models, with a wide margin.
  private static let minFreeBytes = 500e6

  /// - Parameter endpoint: the address on which a coordinator would listen.
  package static func run(
    output: URL, endpoint: Endpoint, python: String, cache: CacheSettings, keys: KeyDirectory
  ) -> [CheckResult] {
    let machine = checkProcessor() + checkGPUs(python: python) + [checkMemory()] + checkLibraries()
    return machine + [checkOutput(output)] + checkCache(cache) + [checkPort(endpoint), checkKeys(keys)]
  }

  private static func checkProcessor() -> [CheckResult] {
    // `main` has already checked for AVX2.
    let widestInstructionSet = InstructionSet.widest.name
    let cpu: CheckResult
    if heatsweep_cpu_has_avx512() != 0, InstructionSet.widest != .avx512 {
      cpu = .warning(
        "CPU", "\(Processor.model), limited to \(widestInstructionSet) by HEATSWEEP_MAX_CPU_ISA",
        fix: "unset HEATSWEEP_MAX_CPU_ISA to use AVX-512")
    } else {
      cpu = .ok("CPU", "\(Processor.model), \(widestInstructionSet)")
    }
    let available = AvailableCores.count
    let all = ProcessInfo.processInfo.processorCount
    return [cpu, .ok("cores", available == all ? "\(all)" : "\(available) of \(all)")]
  }

  /// Checks the GPUs and PyTorch. A missing GPU is not a problem, since studies then run on the CPU.
  private static func checkGPUs(python: String) -> [CheckResult] {
    let installation: TorchInstallation
    do throws(GPUProbe.Failure) {
      installation = try GPUProbe.run(python: python)
    } catch {
      let message = "\(error); studies use the CPU"
      guard let fix = error.fix else { return [.ok("GPU", message)] }
      return [.warning("GPU", message, fix: fix)]
    }
    return installation.gpus.map { gpu in
      do {
        _ = try TorchDevice(testing: gpu, of: installation)
      } catch {
        let fix = error is HeatsweepError ? GPUProbe.installFix : GPUProbe.driverFix
        return .warning("GPU \(gpu.index)", "\(gpu.name) is not used: \(error)", fix: fix)
      }
      let free = Double(gpu.freeMemory).formattedBytes
      let total = Double(gpu.totalMemory).formattedBytes
      return .ok("GPU \(gpu.index)", "\(gpu.name), \(free) of \(total) free")
    } + [.ok("PyTorch", installation.version)]
  }

  private static func checkMemory() -> CheckResult {
    guard let available = AvailableMemory().free.map(Double.init) else {
      return .warning("memory", "/proc/meminfo cannot be read", fix: "mount /proc")
    }
    // The memory of a worker that trains the small CNN `compact`. `check` estimates that of other studies.
    let compactWorkerBytes = 200_000_000.0
    let message = "\(available.formattedBytes) available"
    if available < compactWorkerBytes {
      return .error(
        "memory", message, fix: "close other programs; a worker needs about \(compactWorkerBytes.formattedBytes)")
    }
    return .ok("memory", message)
  }

  private static func checkLibraries() -> [CheckResult] {
    let versions = SoftwareVersions.current
    // CURVE is ZeroMQ's protocol for authentication and encryption.
    let curve: CheckResult
    do {
      try Curve.require()
      curve = .ok("ZeroMQ", "\(versions.zeroMQ), with CURVE")
    } catch {
      curve = .error(
        "ZeroMQ", "\(versions.zeroMQ), built without CURVE; workers cannot connect over a network",
        fix: "install a libzmq with libsodium support, such as Debian's libzmq5")
    }
    return [
      .ok("heatsweep", versions.heatsweep), .ok("oneDNN", versions.oneDNN), curve, .ok("SQLite", versions.sqlite),
    ]
  }

  /// Checks that the output directory is writable, and the disk has enough space.
  private static func checkOutput(_ output: URL) -> CheckResult {
    let disk = DiskSpace(directory: output)
    let directory = disk.nearestExistingDirectory
    let testFile = directory.appending(path: ".heatsweep-doctor-\(UUID().uuidString)")
    do {
      try Data("x".utf8).write(to: testFile)
      try FileManager.default.removeItem(at: testFile)
    } catch {
      return .error(
        "output directory", "\(directory.path) is not writable",
        fix: "choose another directory with --output, or change its owner or mode")
    }
    guard let free = disk.freeBytes else { return .ok("output directory", directory.path) }
    let message = "\(directory.path), \(free.formattedBytes) free"
    if free >= minFreeBytes { return .ok("output directory", message) }
    return .error(
      "output directory", message,
      fix: "make at least \(minFreeBytes.formattedBytes) available; 100 VGG16 models take about 6 GB")
  }

  /// Checks that the disk has enough space for the feature cache; empty without a cache.
  private static func checkCache(_ cache: CacheSettings) -> [CheckResult] {
    guard let directory = cache.directory else { return [] }
    let limit = Double(cache.maxFeatureBytes)
    guard let free = DiskSpace(directory: directory).freeBytes, free < limit else {
      return [.ok("feature cache", "\(directory.path), up to \(limit.formattedBytes)")]
    }
    let halfOfFreeGigabytes = Int(free / 2 / 1e9)
    let message = "\(directory.path), \(free.formattedBytes) free; the cache may need \(limit.formattedBytes)"
    let fix = "set --cache-limit \(halfOfFreeGigabytes), or choose another directory with --cache"
    return [.warning("feature cache", message, fix: fix)]
  }

  private static func checkPort(_ endpoint: Endpoint) -> CheckResult {
    do {
      let socket = try Socket(.router, in: Context())
      try socket.bind(endpoint.description)
      return .ok("port", "\(endpoint) is free")
    } catch {
      return .error(
        "port", "\(error)",
        fix: "choose another port with --bind, or stop the program that uses it (see: ss --listening --processes)")
    }
  }

  private static func checkKeys(_ keys: KeyDirectory) -> CheckResult {
    do {
      let count = try keys.list().count
      if count > 0 { return .ok("keys", "\(count) in \(keys.url.path)") }
      return .ok("keys", "none in \(keys.url.path); create one for workers on tcp://: heatsweep keys make NAME")
    } catch {
      return .error("keys", "\(error)", fix: "repair the file, or create new keys: heatsweep keys make NAME")
    }
  }
}
