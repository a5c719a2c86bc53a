import Attribution
import TestKit
import Testing

@Suite struct DeviceCheckTests {
  @Test func `rounding is tolerated`() throws {
    try DeviceCheck.compare(["conv1/kernel": [1.001, 2]], with: ["conv1/kernel": [1, 2]])
  }

  @Test(arguments: [[1, -2], [.nan, 2], [0, 0], [1]] as [[Float]])
  func `wrong gradients are an error`(found: [Float]) throws {
    let error = #expect(throws: DeviceCheck.Failure.self) {
      try DeviceCheck.compare(["conv1/kernel": found], with: ["conv1/kernel": [1, 2]])
    }
    #expect(error?.description.contains("conv1/kernel") == true)
  }
}

@Suite(.integration(if: TestDevice.installation != nil, "needs PyTorch")) struct PyTorchCheckTests {
  @Test func `PyTorch agrees with the CPU`() throws {
    try DeviceCheck.run(on: #require(try TestDevice.torch()))
  }
}
