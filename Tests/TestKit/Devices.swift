import Foundation
import Kernels
import PyTorch
import Testing

/// Runs each test of a suite on the CPU and again on `TestDevice.torch()`, if PyTorch is installed.
///
/// The tests do not know the device: what they create and compute is on the default device.
/// `scripts/test` runs them only on the CPU, and `scripts/test --integration` only on PyTorch's device. As with
/// `integration(if:_:)`, the script finds the trait in the source, and only on suites.
package struct DeviceTrait: TestTrait, SuiteTrait, TestScoping {
  /// The only device to run on, which `scripts/test` sets as `TEST_DEVICE`.
  private enum Choice: String {
    case cpu
    case pytorch
  }

  private static let choice = ProcessInfo.processInfo.environment["TEST_DEVICE"].flatMap { Choice(rawValue: $0) }

  package let isRecursive = true

  package func prepare(for test: Test) async throws {
    guard Self.choice == .pytorch else { return }
    try await ConditionTrait.enabled(if: TestDevice.installation != nil, "needs PyTorch").prepare(for: test)
  }

  package func provideScope(
    for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
  ) async throws {
    if Self.choice != .pytorch { try await function() }
    guard Self.choice != .cpu, let device = try TestDevice.torch() else { return }
    let trait = IssueHandlingTrait.compactMapIssues { issue in
      var issue = issue
      issue.comments.append("on the device \(device.type.rawValue) of PyTorch")
      return issue
    }
    try await trait.provideScope(for: test, testCase: testCase) {
      try await DefaultDevice.$current.withValue(device) { try await function() }
      try device.throwPendingError()
    }
  }
}

extension Trait where Self == DeviceTrait {
  /// Runs each test on the CPU and again on a GPU, if PyTorch is installed; see `TestDevice`.
  package static var onAllDevices: Self { DeviceTrait() }
}

package enum TestDevice {
  /// The PyTorch that `scripts/test --integration` has installed, or the system's; `nil` if there is none.
  /// `scripts/test --device gpu` sets `TEST_GPU_PYTHON` to an interpreter whose PyTorch must be able to use a GPU.
  package static let installation: TorchInstallation? = {
    guard let python = ProcessInfo.processInfo.environment["TEST_GPU_PYTHON"] else { return findPyTorch() }
    do {
      return try GPUProbe.run(python: python)
    } catch {
      fatalError("no tests on a GPU: \(error)")
    }
  }()

  /// Whether the tests run on a GPU that is not simulated.
  package static var isGPU: Bool { installation?.gpus.isEmpty == false }

  /// Does not import PyTorch, which would take seconds in each test process.
  private static func findPyTorch() -> TorchInstallation? {
    let script = """
      import importlib.util, json, runpy
      directory = importlib.util.find_spec("torch").submodule_search_locations[0]
      version = runpy.run_path(directory + "/version.py")["__version__"]
      print(json.dumps({"version": version, "libraryDirectory": directory + "/lib", "preloadedLibraries": [],
                        "supportsGPUs": False, "gpus": []}))
      """
    return try? Python.withModules("torch")?.run(["-c", script]).decoded(as: TorchInstallation.self)
  }

  /// The machine's first GPU with `scripts/test --device gpu`, otherwise a simulated one, or the CPU without a C++
  /// compiler; `nil` if PyTorch is not installed. Each device has its own errors and statistics.
  package static func torch() throws -> TorchDevice? {
    guard let installation else { return nil }
    if let gpu = installation.gpus.first { return try TorchDevice(installation, gpu.type, index: gpu.index) }
    return try SimulatedGPU.directory == nil ? TorchDevice(installation, .cpu) : SimulatedGPU.reusable().device
  }
}
