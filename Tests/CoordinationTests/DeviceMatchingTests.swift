import Coordination
import Testing

/// Trials that are compared with each other are trained on the same kind of device.
struct DeviceMatchingTests {
  /// Two arms with two replicates each: trials 0 and 2 are a pair, and 1 and 3.
  private static let pairs: @Sendable (Int) -> [Int] = { [$0 % 2, $0 % 2 + 2] }

  private func lab(usedDevices: [Int: DeviceKind] = [:], requiresGPU: Bool = false) -> CoordinatorLab {
    CoordinatorLab(
      trials: 4, deviceMatching: DeviceMatching(matches: Self.pairs, usedDevices: usedDevices, requiresGPU: requiresGPU)
    )
  }

  private func trial(_ worker: String, _ lab: CoordinatorLab) -> Int? {
    lab.attempt(worker)?.trialNumber
  }

  @Test func `both trials of a pair get the same kind of device`() throws {
    var lab = lab()
    lab.join("gpu", gpu: "G")
    lab.join("cpu")
    #expect(trial("gpu", lab) == 0 && trial("cpu", lab) == 1)
    // The first pending trial belongs to a GPU.
    try lab.finish("cpu")
    #expect(trial("cpu", lab) == 3)
    try lab.finish("cpu")
    #expect(trial("cpu", lab) == nil)
    try lab.finish("gpu")
    #expect(trial("gpu", lab) == 2)
  }

  private func labWithTwoGPUs(allowsMixedPrecision: Bool) -> CoordinatorLab {
    var matching = DeviceMatching(matches: Self.pairs)
    matching.allowsMixedPrecision = allowsMixedPrecision
    var lab = CoordinatorLab(trials: 4, deviceMatching: matching)
    lab.join("new", gpu: "A100", hasBFloat16: true)
    lab.join("old", gpu: "T4")
    return lab
  }

  @Test(arguments: [true, false])
  func `GPUs with and without bfloat16 share a pair only without mixed precision`(isAllowed: Bool) throws {
    var lab = labWithTwoGPUs(allowsMixedPrecision: isAllowed)
    try lab.finish("old")
    #expect(trial("new", lab) == 0 && trial("old", lab) == (isAllowed ? 3 : 2))
  }

  /// That the study has never had a CPU does not end the wait.
  @Test func `trial resumes without bfloat16 once the GPUs that have it are gone`() throws {
    var lab = labWithTwoGPUs(allowsMixedPrecision: true)
    let timeout = Int(Timing().coordinatorTimeout.components.seconds)
    try lab.finish("old")
    try lab.finish("old")
    lab.wait(timeout, heartbeats: ["old", "new"])
    #expect(trial("old", lab) == nil)
    lab.send(.bye(Reason("it is needed elsewhere")), from: "new")
    lab.wait(timeout, heartbeats: ["old"])
    #expect(trial("old", lab) == 0)
  }

  @Test func `without matching, every worker gets the next trial`() throws {
    var lab = CoordinatorLab(trials: 4)
    lab.join("gpu", gpu: "G")
    lab.join("cpu")
    try lab.finish("cpu")
    #expect(trial("cpu", lab) == 2)
  }

  @Test func `results of an earlier run determine the device`() {
    var lab = lab(usedDevices: [0: .gpu])
    lab.join("cpu")
    #expect(trial("cpu", lab) == 1)
  }

  @Test func `trials do not wait forever for a kind of device that is gone`() throws {
    var lab = lab()
    lab.join("gpu", gpu: "G")
    lab.send(.bye(Reason("it is needed elsewhere")), from: "gpu")
    lab.join("cpu")
    try lab.finish("cpu")
    try lab.finish("cpu")
    #expect(trial("cpu", lab) == nil)
    lab.wait(Int(Timing().coordinatorTimeout.components.seconds), heartbeats: ["cpu"])
    #expect(trial("cpu", lab) == 0)
  }

  @Test func `worker without GPU is rejected if the study requires one`() {
    var lab = lab(requiresGPU: true)
    let rejection = lab.join("cpu").rejectionReason
    #expect(rejection?.contains("`device: gpu`") == true)
    lab.join("gpu", gpu: "G")
    #expect(trial("gpu", lab) == 0)
  }

  /// As if it needed more memory than the GPU has.
  @Test func `failed trial is retried on another host at once`() throws {
    var lab = CoordinatorLab(trials: 2)
    lab.join("small", keyName: "a", gpu: "S")
    lab.join("large", keyName: "b", gpu: "L")
    try lab.fail("small")
    #expect(trial("small", lab) == nil && lab.machine.trials[0].state == .pending)
    try lab.finish("large")
    #expect(trial("large", lab) == 0)
  }

  @Test func `failed trial is not retried on another kind of device than its pair`() throws {
    var lab = lab()
    lab.join("gpu", keyName: "a", gpu: "G")
    lab.join("cpu", keyName: "b")
    try lab.fail("gpu")
    for _ in 0..<2 {
      try lab.finish("cpu")
    }
    #expect(trial("cpu", lab) == nil)
    try lab.finish("gpu")
    #expect(trial("gpu", lab) == 0)
  }
}
