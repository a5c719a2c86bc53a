/// The device on which workers train: the value of `--device`, and of `device` in host files.
package enum DeviceSetting: String, Sendable, Codable, CaseIterable {
  /// A GPU if there is one that PyTorch can use, otherwise the CPU.
  case auto

  case cpu, gpu

  /// The CPU with PyTorch's operators, which are slower, to test the code for GPUs without one.
  case torchCPU = "torch-cpu"

  package var allowsGPU: Bool { self == .auto || self == .gpu }
}
