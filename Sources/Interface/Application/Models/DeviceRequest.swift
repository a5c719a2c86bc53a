import Coordination
import Logging
import PyTorch
import Studies
import StudyRuns
import Terminal

/// The device on which a user wants trained models to run.
package struct DeviceRequest: Sendable {
  let setting: DeviceSetting
  private let python: String

  /// - Parameter python: an interpreter that can import PyTorch.
  package init(_ setting: DeviceSetting = .auto, python: String = TrainingDevice.defaultPython) {
    self.setting = setting
    self.python = python
  }

  /// Creates the request for what the coordinator of a study computes itself. Its machine need not have a GPU, even if
  /// the workers must.
  init(for study: Study, launch: LaunchConfiguration) throws {
    let setting = try launch.options.device(for: study.device)
    self.init(setting == .gpu ? .auto : setting, python: launch.python)
  }

  /// Finds the device, and calls `body` with it; see `TrainingDevice.infer`.
  /// - Throws: an error if a GPU is required and there is none, and the errors of `body`.
  package func infer<Value>(_ body: () throws -> Value) throws -> Value {
    try acquire().infer(body)
  }

  package func acquire() throws -> TrainingDevice {
    let (device, fallbackReason) = try TrainingDevice.acquire(setting, python: python)
    if let name = device.gpu {
      Logger.console.info("computing on \(name)")
    } else if let fallbackReason, fallbackReason != GPUProbe.Failure.noGPU.description {
      Logger.console.info("computing on the CPU: \(fallbackReason)")
    }
    return device
  }
}
