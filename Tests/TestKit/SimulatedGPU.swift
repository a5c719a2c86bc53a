import Files
import Foundation
import Processes
import PyTorch
import Synchronization
import Testing

/// A GPU that exists only in this process; see `Tests/Fixtures/simulated-gpu/gpu.cpp`.
package struct SimulatedGPU: @unchecked Sendable {
  /// What has happened on a GPU so far.
  package struct Counts: Sendable {
    package let operators: Int
    package let uploads: Int
    package let downloads: Int

    /// Requests for memory that was not reserved before.
    package let allocations: Int

    /// The memory of all tensors in bytes.
    package let usedMemory: Int

    /// The maximum of `usedMemory` so far.
    package let peakMemory: Int

    /// The bytes that operators have read and written.
    package let bytes: Int

    package let uploadedBytes: Int
    package let downloadedBytes: Int

    /// Uploads that wait for the GPU, since their source is not pinned.
    package let pageableUploads: Int

    package static func - (a: Counts, b: Counts) -> Counts {
      Counts(
        operators: a.operators - b.operators, uploads: a.uploads - b.uploads, downloads: a.downloads - b.downloads,
        allocations: a.allocations - b.allocations, usedMemory: a.usedMemory - b.usedMemory,
        peakMemory: a.peakMemory - b.peakMemory, bytes: a.bytes - b.bytes,
        uploadedBytes: a.uploadedBytes - b.uploadedBytes, downloadedBytes: a.downloadedBytes - b.downloadedBytes,
        pageableUploads: a.pageableUploads - b.pageableUploads)
    }
  }

  package let device: TorchDevice

  /// `SharedState` in `gpu.cpp`.
  private let state: UnsafeMutablePointer<Int64>

  private let library: UnsafeMutableRawPointer?

  /// A library that `libtorch.so` needs, and that only `torch.py` knows how to find.
  private static let runtimePath = "nvidia/libsimulated_cudart.so"

  // `gpu.cpp` has 100 GPUs.
  private static let reusedIndices = 0..<30
  private static let exclusiveIndices = 30..<100
  private static let reusedCount = Atomic(0)
  private static let exclusiveCount = Atomic(0)

  /// Returns a GPU for a test that only computes on it. Later tests use it again.
  static func reusable() throws -> SimulatedGPU {
    try SimulatedGPU(index: reusedCount.add(1, ordering: .relaxed).oldValue % reusedIndices.count)
  }

  /// Creates a GPU that no other test uses, so that it can be counted, limited and broken.
  /// - Parameter memorySize: what heatsweep is told, in bytes. It limits nothing.
  package init(memorySize: Int = 0) throws {
    let index = Self.exclusiveIndices.lowerBound + Self.exclusiveCount.add(1, ordering: .relaxed).oldValue
    try #require(Self.exclusiveIndices.contains(index), "too many tests need a GPU of their own")
    try self.init(index: index, memorySize: memorySize)
  }

  private init(index: Int, memorySize: Int = 0) throws {
    let directory = try #require(Self.directory).get()
    let libraries = directory.appending(path: "lib").path
    let gpu = TorchInstallation.GPU(type: .cuda, index: index, id: "", name: "", totalMemory: memorySize, freeMemory: 0)
    var installation = TorchInstallation(version: "simulated", libraryDirectory: libraries, gpus: [gpu])
    installation.preloadedLibraries = [directory.appending(path: Self.runtimePath).path]
    device = try TorchDevice(installation, .cuda, index: index)
    library = dlopen("\(libraries)/libtorch.so", RTLD_NOW)
    typealias State = @convention(c) (Int32) -> UnsafeMutablePointer<Int64>
    state = unsafeBitCast(try #require(dlsym(library, "simulated_gpu")), to: State.self)(Int32(index))
  }

  package var counts: Counts {
    let values = (0..<12).map { Int(state[$0]) }
    return Counts(
      operators: values[2], uploads: values[3], downloads: values[4], allocations: values[5], usedMemory: values[6],
      peakMemory: values[7], bytes: values[8], uploadedBytes: values[9], downloadedBytes: values[10],
      pageableUploads: values[11])
  }

  /// Limits the memory that can be reserved from now on.
  package func limitMemory(to size: Int) {
    state[0] = Int64(size)
  }

  /// Sets the words in which a lack of memory is reported.
  package func setMemoryError(_ text: String) throws {
    typealias Setter = @convention(c) (Int32, UnsafePointer<CChar>) -> Void
    let set = unsafeBitCast(try #require(dlsym(library, "simulated_gpu_set_memory_error")), to: Setter.self)
    set(Int32(device.index), text)
  }

  /// All calls fail after some more operators.
  package func stopWorking(afterOperators count: Int = 0) {
    state[1] = state[2] + Int64(count)
  }

  /// Undoes `stopWorking`, so that an error is temporary, like exhausted memory.
  package func resumeWorking() {
    state[1] = 0
  }
}

extension SimulatedGPU {
  /// Creates a directory with the device files of GPUs that several processes can share.
  /// - Parameter gpus: for each GPU, its memory in bytes and the number of operators after which it stops working; 0
  ///   for no limit.
  /// - Returns: environment variables with which heatsweep finds these GPUs instead of the machine's own.
  package static func makeGPUs(
    _ gpus: [(memory: Int, operators: Int)], in directory: URL
  ) throws -> [String: String] {
    let pyTorch = try #require(Self.directory).get()
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    for name in ["lib", "torch.py"] {
      try FileManager.default.createSymbolicLink(
        at: directory.appending(path: name), withDestinationURL: pyTorch.appending(path: name))
    }
    for (index, gpu) in gpus.enumerated() {
      // The first members of `SharedState` in `gpu.cpp`.
      let state = [Int64(gpu.memory), Int64(gpu.operators)].withUnsafeBytes { Data($0) }
      try state.write(to: directory.appending(path: "nvidia\(index)"))
    }
    return ["HEATSWEEP_DEVICES": directory.path, "PYTHONPATH": directory.path]
  }

  /// Contains a PyTorch with simulated GPUs: `torch.py` and `lib/libtorch.so`. `nil` without PyTorch or a C++ compiler,
  /// and if the tests run on a GPU.
  package static let directory: Result<URL, any Error>? = {
    guard let pyTorch = TestDevice.installation, pyTorch.gpus.isEmpty, hasCompiler else { return nil }
    return Result { try build(for: pyTorch) }
  }()

  private static let hasCompiler = ProcessInfo.processInfo.environment["PATH", default: ""].split(separator: ":")
    .flatMap { ["\($0)/clang++", "\($0)/c++"] }.contains { FileManager.default.isExecutableFile(atPath: $0) }

  private static func build(for pyTorch: TorchInstallation) throws -> URL {
    let script = repositoryRoot.appending(path: "Tests/Fixtures/simulated-gpu/build").path
    let process = try PipedProcess([script, URL(filePath: pyTorch.libraryDirectory).deletingLastPathComponent().path])
    guard process.wait() == .exited(0) else { throw HeatsweepError("\(script) has failed: \(process.errorText)") }
    return URL(filePath: process.outputText.trimmingCharacters(in: .newlines))
  }
}

extension Trait where Self == ConditionTrait {
  /// Skips tests if there is no simulated GPU.
  package static var needsSimulatedGPU: Self {
    .enabled(
      if: SimulatedGPU.directory != nil,
      "GPUs are simulated if PyTorch and a C++ compiler are installed, and without --device gpu")
  }
}
