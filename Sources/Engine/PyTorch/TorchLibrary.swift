import CTorchCalls
import Files
import Glibc
import Kernels

/// A tensor that PyTorch owns. Each handle must be deleted once.
typealias TensorHandle = OpaquePointer

/// The functions of PyTorch's stable C interface (`torch/csrc/stable/c/shim.h` and
/// `torch/csrc/inductor/aoti_torch/c/shim.h`, see `minVersion`) that heatsweep needs, found at run time: no
/// header, and nothing to link. They return 0 if they succeeded.
///
/// It is `@unchecked Sendable`, since its properties are constants, and PyTorch allows these calls on any thread.
final class TorchLibrary: @unchecked Sendable {
  typealias Status = Int32
  typealias NewTensor = UnsafeMutablePointer<TensorHandle?>

  /// A value on the stack of `callOperator`: a number, or a pointer to a tensor, a list or an optional value.
  typealias StackValue = UInt64

  /// The first version whose C interface passes lists and strings.
  static let minVersion = "2.10"

  /// The version for whose schemas the calls are written. Later versions adapt the arguments if a schema changes.
  static let interfaceVersion: UInt64 = 0x020a_0000_0000_0000

  /// Calls an operator by the name and overload name of its schema. The arguments on the stack are replaced by the
  /// results. The call deletes the arguments, and the caller must delete the results.
  let callOperator:
    @convention(c) (UnsafePointer<CChar>, UnsafePointer<CChar>, UnsafeMutablePointer<StackValue>, UInt64) -> Status

  let newList: @convention(c) (Int, UnsafeMutablePointer<OpaquePointer?>) -> Status
  let append: @convention(c) (OpaquePointer, StackValue) -> Status
  let newString: @convention(c) (UnsafePointer<CChar>, Int, UnsafeMutablePointer<OpaquePointer?>) -> Status

  /// C++'s `operator new`, for memory that PyTorch deletes.
  let allocate: @convention(c) (Int) -> UnsafeMutableRawPointer

  let copyHandle: @convention(c) (TensorHandle, NewTensor) -> Status
  let undefinedTensor: @convention(c) (NewTensor) -> Status

  /// Creates a tensor without axes in main memory.
  let scalar: @convention(c) (Float, NewTensor) -> Status

  let elementType: @convention(c) (TensorHandle, UnsafeMutablePointer<Int32>) -> Status
  let deleteTensor: @convention(c) (TensorHandle) -> Status
  let strides: @convention(c) (TensorHandle, UnsafeMutablePointer<UnsafePointer<Int64>?>) -> Status

  /// Creates an uninitialized tensor: number of axes, sizes, strides, element type, device type, device index.
  let emptyStrided:
    @convention(c) (Int64, UnsafePointer<Int64>, UnsafePointer<Int64>, Int32, Int32, Int32, NewTensor) -> Status

  /// Creates a tensor that shares another one's memory: number of axes, sizes, strides, offset in elements.
  let view: @convention(c) (TensorHandle, Int64, UnsafePointer<Int64>, UnsafePointer<Int64>, Int64, NewTensor) -> Status

  /// Creates a tensor on the caller's memory: as `emptyStrided`, with an offset after the strides.
  let fromMemory:
    @convention(c) (
      UnsafeMutableRawPointer, Int64, UnsafePointer<Int64>, UnsafePointer<Int64>, Int64, Int32, Int32, Int32, NewTensor
    ) -> Status

  /// Copies the second tensor to the first one. With a third argument of 1, the call may return before.
  let copy: @convention(c) (TensorHandle, TensorHandle, Int32) -> Status

  /// Computes a - factor * b.
  let subtract: @convention(c) (TensorHandle, TensorHandle, Double, NewTensor) -> Status

  let fill: @convention(c) (TensorHandle, Double) -> Status

  /// Pads with a constant: pairs of sizes before and after, starting with the last axis; their number; the mode
  /// `constant`; the value.
  let pad:
    @convention(c) (
      TensorHandle, UnsafePointer<Int64>, Int64, UnsafePointer<CChar>, UnsafePointer<Double>, NewTensor
    ) -> Status

  /// The C++ function of the gradient of ReLU, for `heatsweep_torch_call_with_zero`.
  let thresholdGradient: UnsafeMutableRawPointer

  /// The last error of this thread; `nil` before PyTorch 2.13.
  private let lastError: (@convention(c) () -> UnsafePointer<CChar>?)?

  /// Sets the number of threads for the calling thread; `nil` if PyTorch was built without OpenMP.
  private let setThreadCount: (@convention(c) (Int32) -> Void)?

  let elementTypes: [ElementType: Int32]
  let deviceTypes: [DeviceType: Int32]

  init(_ installation: TorchInstallation) throws {
    // Python's attempts may have failed too. What matters is whether `libtorch.so` can be loaded after them.
    for path in installation.preloadedLibraries {
      dlopen(path, RTLD_NOW | RTLD_LOCAL)
    }
    let path = "\(installation.libraryDirectory)/libtorch.so"
    // `libtorch.so` has no code. It loads PyTorch's libraries for the CPU and, if there is one, for the GPU.
    guard let library = dlopen(path, RTLD_NOW | RTLD_LOCAL) else {
      throw HeatsweepError("cannot load PyTorch: \(String(cString: dlerror()))")
    }

    func optional<Function>(_ name: String, as _: Function.Type = Function.self) -> Function? {
      dlsym(library, name).map { unsafeBitCast($0, to: Function.self) }
    }

    func function<Function>(_ name: String, as _: Function.Type = Function.self) throws -> Function {
      guard let function = optional(name, as: Function.self) else {
        throw HeatsweepError(
          "\(path): the function \(name) is missing; PyTorch \(Self.minVersion) or newer is required")
      }
      return function
    }

    callOperator = try function("torch_call_dispatcher")
    newList = try function("torch_new_list_reserve_size")
    append = try function("torch_list_push_back")
    newString = try function("torch_new_string_handle")
    copyHandle = try function("aoti_torch_new_tensor_handle")
    undefinedTensor = try function("aoti_torch_new_uninitialized_tensor")
    scalar = try function("aoti_torch_scalar_to_tensor_float32")
    elementType = try function("aoti_torch_get_dtype")
    deleteTensor = try function("aoti_torch_delete_tensor_object")
    strides = try function("aoti_torch_get_strides")
    emptyStrided = try function("aoti_torch_empty_strided")
    view = try function("aoti_torch__reinterpret_tensor")
    fromMemory = try function("aoti_torch_create_tensor_from_blob")
    copy = try function("aoti_torch_copy_")
    subtract = try function("aoti_torch_aten_subtract_Tensor")
    fill = try function("aoti_torch_aten_fill__Scalar")
    pad = try function("aoti_torch_aten_pad")
    thresholdGradient = try function("_ZN2at4_ops18threshold_backward4callERKNS_6TensorES4_RKN3c106ScalarE")
    lastError = optional("torch_exception_get_what_without_backtrace")
    if lastError == nil { heatsweep_torch_capture_errors() }
    setThreadCount = optional("omp_set_num_threads")
    allocate = try function("_Znwm")

    func constants<Key: CaseIterable & RawRepresentable & Hashable>(_ prefix: String) throws -> [Key: Int32]
    where Key.RawValue == String {
      Dictionary(
        uniqueKeysWithValues: try Key.allCases.map { key in
          (key, try function("\(prefix)_\(key.rawValue)", as: (@convention(c) () -> Int32).self)())
        })
    }

    // Lets cuDNN compute convolutions in a fixed order. Forbids TF32, which has 10 bits of mantissa, and which NVIDIA's
    // images switch on for cuBLAS too. These are not part of the C interface, so they may be missing later.
    let switches = [
      "_ZN2at7Context21setDeterministicCuDNNEb": true, "_ZN2at7Context17setAllowTF32CuDNNEb": false,
      "_ZN2at7Context18setAllowTF32CuBLASEb": false,
    ]
    if let context = optional("_ZN2at13globalContextEv", as: (@convention(c) () -> UnsafeMutableRawPointer).self) {
      for (name, isOn) in switches {
        optional(name, as: (@convention(c) (UnsafeMutableRawPointer, Bool) -> Void).self)?(context(), isOn)
      }
      // cuBLAS may still split a sum of bfloat16 products, but must add the parts in Float32.
      let name = "_ZN2at7Context27setAllowBF16ReductionCuBLASEbb"
      optional(name, as: (@convention(c) (UnsafeMutableRawPointer, Bool, Bool) -> Void).self)?(context(), false, true)
    }
    elementTypes = try constants("aoti_torch_dtype")
    deviceTypes = try constants("aoti_torch_device_type")
  }

  var errorMessage: String {
    guard let message = heatsweep_torch_take_error() ?? lastError?() else { return "PyTorch reported an error" }
    let lines = String(cString: message).split(whereSeparator: \.isNewline)
    return String(lines.first ?? "")
  }

  /// Lets PyTorch use as many CPU threads as heatsweep's own kernels.
  func limitThreads() {
    setThreadCount?(Int32(Threads.count))
  }
}

/// The element types that heatsweep uses, with PyTorch's names.
enum ElementType: String, CaseIterable {
  case float32, bfloat16, int64, uint8

  init(_ format: FloatFormat) {
    self = format == .bfloat16 ? .bfloat16 : .float32
  }
}

/// The kinds of processors that PyTorch supports and heatsweep uses, with PyTorch's names.
package enum DeviceType: String, CaseIterable, Codable, Sendable {
  case cpu

  /// NVIDIA and AMD GPUs.
  case cuda

  /// Intel GPUs.
  case xpu
}
