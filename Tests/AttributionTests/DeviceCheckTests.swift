import Attribution
import Foundation
import Kernels
import PyTorch
import TestKit
import Testing

@Suite struct DeviceCheckTests {
  @Test func `every function of a device has a check`() throws {
    let file = repositoryRoot.appending(path: "Sources/Engine/Kernels/Device/Device.swift")
    let source = try String(contentsOf: file, encoding: .utf8).replacing(#/ *//.*/#, with: "")

    func body(of declaration: String) throws -> String {
      try #require(source.components(separatedBy: "\n}").first { $0.contains("package \(declaration):") })
    }

    // The name, and the label or else the type of the first parameter. Only `throwPendingError` has no parameter.
    let functions = try body(of: "protocol Device").matches(of: #/func (\w+)[^(]*\(\s*(?:_ \w+: )?(\w*)/#)
    var expected: [String] = []
    for (_, name, parameter) in functions.map(\.output) where name != "throwPendingError" {
      if parameter.hasSuffix("Function") {
        let cases = try body(of: "enum \(parameter)").replacing(#/\(.*?\)/#, with: "")
        expected += cases.matches(of: #/(?:case|,)\s+([a-z]\w*)/#).map { "\(name)(\($0.1))" }
      } else {
        let isOverloaded = functions.count { $0.1 == name } > 1
        expected.append(isOverloaded ? "\(name)(\(parameter))" : String(name))
      }
    }
    #expect(DeviceCheck.functions.map(\.name).sorted() == expected.sorted())
  }

  @Test func `rounding is tolerated`() throws {
    try DeviceCheck.compare(["conv1/kernel": [1.001, 2]], with: ["conv1/kernel": [1, 2]], of: "a step")
  }

  @Test(arguments: [[1, -2], [.nan, 2], [1e30, 2], [0, 0], [1]] as [[Float]])
  func `wrong gradients are an error`(found: [Float]) throws {
    let error = #expect(throws: DeviceCheck.Failure.self) {
      try DeviceCheck.compare(["conv1/kernel": found], with: ["conv1/kernel": [1, 2]], of: "a step")
    }
    #expect(error?.description.contains("conv1/kernel") == true)
  }
}

@Suite(.integration(if: TestDevice.installation != nil, "needs PyTorch")) struct PyTorchCheckTests {
  @Test func `PyTorch agrees with the CPU`() throws {
    let device = try #require(try TestDevice.torch())
    try DeviceCheck.run(on: device)
    try DeviceCheck.runStep(on: device, usesMixedPrecision: true)
  }

  /// It has other operators for attention than a GPU.
  @Test func `PyTorch's CPU agrees too`() throws {
    let device = try TorchDevice(#require(TestDevice.installation), .cpu)
    try DeviceCheck.run(on: device)
    try DeviceCheck.runStep(on: device, usesMixedPrecision: true)
  }

  @Test func `every check computes on the device`() throws {
    let device = try #require(try TestDevice.torch())
    for function in DeviceCheck.functions {
      #expect(device.run(function.compute).allSatisfy { $0?.device != nil }, "\(function.name)")
    }
  }

  @Test(arguments: [(1, "the result of `faulty`"), (1 << 50, "`faulty` fails")])
  func `function with a wrong result or an error is named`(allocatedCount: Int, message: String) throws {
    let device = try #require(try TestDevice.torch())
    let faulty = DeviceCheck.Function("faulty") {
      let memory = DefaultDevice.current?.buffer(repeating: 0, count: allocatedCount)
      return [Buffer([memory == nil ? 1 : 2])]
    }
    let error = #expect(throws: DeviceCheck.Failure.self) { try DeviceCheck.run(on: device, functions: [faulty]) }
    #expect(error?.description.contains(message) == true)
  }
}
