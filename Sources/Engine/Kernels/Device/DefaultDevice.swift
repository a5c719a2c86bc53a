/// The device on which new tensors are stored.
package enum DefaultDevice {
  /// The default device of the current task; `nil` for the CPU.
  @TaskLocal package static var current: (any Device)?
}

extension Device {
  /// Calls `body` with this device as the default: new tensors are stored on it, and operations on them run on it.
  package func run<Result>(_ body: () throws -> Result) rethrows -> Result {
    try DefaultDevice.$current.withValue(self, operation: body)
  }
}

/// Calls `body` without a default device, so that new tensors are in main memory.
package func onCPU<Result>(_ body: () throws -> Result) rethrows -> Result {
  try DefaultDevice.$current.withValue(nil, operation: body)
}

/// Returns a value that may be kept, or throws the error of the device, after which the value would be undefined.
package func checkingDevice<Value>(_ compute: () throws -> Value) throws -> Value {
  let value = try compute()
  try DefaultDevice.current?.throwPendingError()
  return value
}
