/// The devices that round alike, in the order in which they get trials.
package enum DeviceKind: Sendable, CaseIterable {
  case mixedPrecisionGPU, gpu, cpu
}

/// The sets of trials that are trained on the same kind of device, so that comparisons of their results are fair.
package struct DeviceMatching: Sendable {
  /// The trials that are compared with each other, this one included; empty if it may be trained on any device.
  package var matches: @Sendable (_ trialNumber: Int) -> [Int]

  /// The devices on which the trials with a result were trained, by number.
  package var usedDevices: [Int: DeviceKind]

  package var requiresGPU: Bool

  /// Whether GPUs with bfloat16 train in mixed precision, and so are a kind of their own.
  package var allowsMixedPrecision = false

  package init(
    matches: @escaping @Sendable (_ trialNumber: Int) -> [Int] = { _ in [] }, usedDevices: [Int: DeviceKind] = [:],
    requiresGPU: Bool = false
  ) {
    self.matches = matches
    self.usedDevices = usedDevices
    self.requiresGPU = requiresGPU
  }

  package func kind(ofGPU gpu: String?, hasBFloat16: Bool) -> DeviceKind {
    gpu == nil ? .cpu : allowsMixedPrecision && hasBFloat16 ? .mixedPrecisionGPU : .gpu
  }
}
