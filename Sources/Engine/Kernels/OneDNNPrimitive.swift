import COneDNN

/// The code that oneDNN has generated for one operation on operands of fixed sizes.
///
/// The class is `@unchecked Sendable`, since oneDNN's primitives are immutable, and each call has temporary memory of
/// its own.
final class OneDNNPrimitive: @unchecked Sendable {
  /// oneDNN's handle for the CPU. It is safe to share, since oneDNN's engines are immutable. It is never destroyed,
  /// since the cache of generated code refers to it.
  nonisolated(unsafe) private static let engine: dnnl_engine_t? = {
    InstructionSet.limitOneDNN()
    var engine: dnnl_engine_t?
    dnnl_engine_create(&engine, dnnl_cpu, 0)
    return engine
  }()

  let description: dnnl_primitive_desc_t
  private var primitive: dnnl_primitive_t?

  /// Generates the code for an operation, or returns `nil` if the CPU cannot run it.
  /// - Parameter describe: returns a new description, which the primitive then owns.
  init?(_ describe: (dnnl_engine_t?) -> dnnl_primitive_desc_t?) {
    // oneDNN's parallel products are not deterministic. OpenMP keeps this setting per calling thread.
    omp_set_num_threads(1)
    guard let description = describe(Self.engine) else { return nil }
    self.description = description
    guard dnnl_primitive_create(&primitive, description) == dnnl_success else { return nil }
  }

  deinit {
    dnnl_primitive_destroy(primitive)
    dnnl_primitive_desc_destroy(description)
  }

  /// Returns an uninitialized buffer that is large enough for one of the operation's arguments, such as `DNNL_ARG_DST`.
  func buffer(for role: Int32) -> Buffer {
    let bytes = dnnl_memory_desc_get_size(dnnl_primitive_desc_query_md(description, dnnl_query_exec_arg_md, role))
    return Buffer(uninitialized: (bytes + 3) / 4)
  }

  /// Runs the operation on the calling thread.
  /// - Parameter operands: the address of each argument, or `nil` if the argument is unused. The addresses point into
  ///   buffers that the caller keeps alive.
  func run(_ operands: [(role: Int32, pointer: UnsafeMutablePointer<Float>?)]) {
    omp_set_num_threads(1)
    let scratchpad = buffer(for: DNNL_ARG_SCRATCHPAD)
    let all = operands + [(DNNL_ARG_SCRATCHPAD, scratchpad.count > 0 ? scratchpad.pointer : nil)]
    let arguments = all.filter { $0.pointer != nil }.map { role, pointer in
      var memory: dnnl_memory_t?
      let layout = dnnl_primitive_desc_query_md(description, dnnl_query_exec_arg_md, role)
      dnnl_memory_create(&memory, layout, Self.engine, pointer)
      return dnnl_exec_arg_t(arg: role, memory: memory)
    }
    var stream: dnnl_stream_t?
    dnnl_stream_create(&stream, Self.engine, UInt32(dnnl_stream_in_order.rawValue))
    let status = dnnl_primitive_execute(primitive, stream, Int32(arguments.count), arguments)
    precondition(status == dnnl_success, "oneDNN rejected operands whose sizes were checked")
    dnnl_stream_wait(stream)
    dnnl_stream_destroy(stream)
    for argument in arguments {
      dnnl_memory_destroy(argument.memory)
    }
    extendLifetime(scratchpad)
  }
}
