import Files
import Kernels
import Synchronization

/// A processor on which PyTorch's operators compute: a GPU, to whose queue calls only add work, or the CPU for tests.
package final class TorchDevice: Device {
  package let type: DeviceType

  /// The index among the devices of the same type.
  package let index: Int

  package var memorySize: Int { state.withLock(\.memorySize) }

  let library: TorchLibrary
  private let state = Mutex(State())

  private struct State {
    var statistics = Statistics()
    var error: DeviceError?
    var memorySize = 0

    /// Scalars and channels of equal values that operators need, so that they are created once.
    var constants: [Constant: TorchTensor] = [:]
  }

  private struct Constant: Hashable {
    let value: Float
    let sizes: [Int]
  }

  package struct Statistics: Sendable, Equatable {
    /// Calls of PyTorch's operators. Views and allocations, which compute nothing, do not count.
    package var operators = 0

    /// The number of copies from main memory to the device.
    package var uploads = 0

    /// Copies to main memory, which wait until all earlier operators have finished.
    package var synchronizations = 0

    package static func - (a: Statistics, b: Statistics) -> Statistics {
      var difference = a
      difference.operators -= b.operators
      difference.uploads -= b.uploads
      difference.synchronizations -= b.synchronizations
      return difference
    }
  }

  package var statistics: Statistics { state.withLock(\.statistics) }

  /// - Throws: the reason why PyTorch, of which a process can use only one installation, or the device cannot be used.
  package init(_ installation: TorchInstallation, _ type: DeviceType, index: Int = 0) throws {
    library = try TorchLibrary(installation)
    self.type = type
    self.index = index
    let gpu = installation.gpus.first { $0.type == type && $0.index == index }
    state.withLock { $0.memorySize = gpu?.totalMemory ?? 0 }
    try check()
  }

  /// Throws if the driver does not work, if another process has reserved the GPU, or after an error for which CUDA
  /// rejects all further calls of a process.
  package func check() throws {
    _ = buffer(repeating: 0, count: 1).array
    try throwPendingError()
  }

  package func throwPendingError() throws {
    let error = state.withLock { state in
      defer { state.error = nil }
      return state.error
    }
    if let error { throw error }
  }

  /// Makes batches as small as on the CPU from now on, since other processes may hold most of the memory.
  /// - Returns: whether they may have been larger.
  package func forgetMemorySize() -> Bool {
    state.withLock { exchange(&$0.memorySize, with: 0) } > 0
  }

  func count(_ statistic: WritableKeyPath<Statistics, Int>) {
    state.withLock { $0.statistics[keyPath: statistic] += 1 }
  }

  /// A tensor of equal values, which is created once.
  func constant(_ value: Float, _ sizes: [Int] = []) -> TorchTensor {
    let key = Constant(value: value, sizes: sizes)
    if let known = state.withLock({ $0.constants[key] }) { return known }
    let tensor = filled(value, sizes)
    guard tensor.handle != nil else { return tensor }
    state.withLock { $0.constants[key] = tensor }
    return tensor
  }
}

/// An error of a device, which is reported after the call that caused it.
package enum DeviceError: Error, Equatable, CustomStringConvertible {
  case outOfMemory(String)
  case failed(String)

  /// The C interface gives only a text, in which each library reports a lack of memory in its own words. cuDNN finds
  /// no algorithm whose workspace fits, and cuBLAS and cuDNN cannot initialize themselves for another thread.
  private static let memoryPhrases = [
    "out of memory", "can't allocate memory", "_ALLOC_FAILED", "_ALLOCATION_FAILED", "miopenStatusAllocFailed",
    "OUT_OF_DEVICE_MEMORY", "unable to find an engine", "Unable to find a valid cuDNN", "_STATUS_NOT_INITIALIZED",
  ]

  init(_ message: String) {
    self = Self.memoryPhrases.contains(where: message.contains) ? .outOfMemory(message) : .failed(message)
  }

  package var description: String {
    switch self {
    case .outOfMemory(let message): "the GPU does not have enough free memory: \(message)"
    case .failed(let message): "PyTorch: \(message)"
    }
  }
}

extension TorchDevice {
  enum Argument {
    case tensor(TorchTensor)
    case tensors([TorchTensor])
    case integer(Int)
    case integers([Int])
    case double(Double)
    case bool(Bool)
    case bools([Bool])
    case string(StaticString)
    case elementType(ElementType)

    /// An optional argument without a value.
    case none

    indirect case some(Argument)

    fileprivate var isValid: Bool {
      switch self {
      case .tensor(let tensor): tensor.handle != nil
      case .tensors(let tensors): tensors.allSatisfy { $0.handle != nil }
      case .some(let argument): argument.isValid
      default: true
      }
    }
  }

  /// Calls an operator by the name of its schema, such as `aten::relu`, and the overload after the dot, if any.
  /// - Returns: handles that the caller must delete; `nil` after an error.
  func call(
    _ name: StaticString, overload: StaticString = "", _ arguments: Argument..., results: Int
  ) -> [TensorHandle?] {
    attempt(name, overload: overload, arguments, results: results) ?? Array(repeating: nil, count: results)
  }

  /// Calls an operator whose only result is a tensor of the given sizes.
  func call(_ name: StaticString, overload: StaticString = "", _ arguments: Argument..., sizes: [Int]) -> TorchTensor {
    tensor(attempt(name, overload: overload, arguments, results: 1)?[0], sizes)
  }

  /// Calls an operator that changes its arguments and has no results, and returns whether it succeeded.
  func callInPlace(_ name: StaticString, overload: StaticString = "", _ arguments: Argument...) -> Bool {
    attempt(name, overload: overload, arguments, results: 0) != nil
  }

  private func attempt(
    _ name: StaticString, overload: StaticString, _ arguments: [Argument], results: Int
  ) -> [TensorHandle?]? {
    guard arguments.allSatisfy(\.isValid) else {
      record(Self.invalidTensorMessage)
      return nil
    }
    return withUnsafeTemporaryAllocation(of: TorchLibrary.StackValue.self, capacity: max(arguments.count, results)) {
      stack in
      stack.initialize(repeating: 0)
      for (index, argument) in arguments.enumerated() {
        stack[index] = encode(argument)
      }
      // Static strings end with a zero, and a temporary allocation has an address.
      let hasSucceeded = run {
        library.callOperator(
          UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self),
          UnsafeRawPointer(overload.utf8Start).assumingMemoryBound(to: CChar.self), stack.baseAddress!,
          TorchLibrary.interfaceVersion)
      }
      return hasSucceeded ? stack.prefix(results).map { TensorHandle(bitPattern: UInt($0)) } : nil
    }
  }

  /// Converts an argument to a value on the stack, whose memory the call deletes.
  private func encode(_ argument: Argument) -> TorchLibrary.StackValue {
    func list(_ elements: some Collection<Argument>) -> TorchLibrary.StackValue {
      var list: OpaquePointer?
      precondition(library.newList(elements.count, &list) == 0, "PyTorch cannot allocate a list")
      for element in elements {
        _ = library.append(list!, encode(element))
      }
      return UInt64(UInt(bitPattern: list))
    }

    switch argument {
    case .tensor(let tensor):
      var copy: TensorHandle?
      _ = library.copyHandle(tensor.handle!, &copy)
      return UInt64(UInt(bitPattern: copy))
    case .tensors(let tensors): return list(tensors.map(Argument.tensor))
    case .integer(let value): return UInt64(bitPattern: Int64(value))
    case .integers(let values): return list(values.map(Argument.integer))
    case .double(let value): return value.bitPattern
    case .bool(let value): return value ? 1 : 0
    case .bools(let values): return list(values.map(Argument.bool))
    case .string(let text):
      var string: OpaquePointer?
      // Static strings end with a zero.
      let characters = UnsafeRawPointer(text.utf8Start).assumingMemoryBound(to: CChar.self)
      precondition(
        library.newString(characters, text.utf8CodeUnitCount, &string) == 0, "PyTorch cannot allocate a string")
      return UInt64(UInt(bitPattern: string))
    case .elementType(let type): return UInt64(library.elementTypes[type]!)
    case .none: return 0
    case .some(let argument):
      let memory = library.allocate(8)
      memory.storeBytes(of: encode(argument), as: TorchLibrary.StackValue.self)
      return UInt64(UInt(bitPattern: memory))
    }
  }

  /// Calls a function of PyTorch that computes, records its error, if any, and returns whether it succeeded.
  func run(_ function: () -> TorchLibrary.Status) -> Bool {
    library.limitThreads()
    state.withLock { $0.statistics.operators += 1 }
    guard function() != 0 else { return true }
    record(library.errorMessage)
    return false
  }

  private static let invalidTensorMessage = "a tensor is invalid because of an earlier error"

  /// Returns the handle of an operand. If it has none, an error is recorded, since the original error may have been
  /// thrown already.
  func requireHandle(of tensor: TorchTensor) -> TensorHandle? {
    if tensor.handle == nil { record(Self.invalidTensorMessage) }
    return tensor.handle
  }

  /// Records an error unless one is pending, since the first error is the cause of the others.
  func record(_ message: String) {
    state.withLock { state in
      guard state.error == nil else { return }
      state.error = DeviceError(message)
    }
  }
}
