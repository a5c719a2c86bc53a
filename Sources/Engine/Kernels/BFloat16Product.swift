import COneDNN

/// Matrix products whose operands are rounded to bfloat16, and whose sums are Float32, as in PyTorch's `autocast`.
package enum BFloat16Product {
  /// Whether the CPU has instructions for them, which are then several times as fast as those for Float32.
  package static let isFast: Bool = {
    InstructionSet.limitOneDNN()
    return heatsweep_has_bfloat16() != 0
  }()

  /// Whether oneDNN can compute them, perhaps by slow emulation.
  package static var isSupported: Bool { Primitive(rows: 1, columns: 1, inner: 1, isTransposed: false) != nil }

  /// Multiplies each of `batch` matrices in `a` (rows x inner) by the one at the same position in `b` (inner x columns,
  /// or columns x inner if transposed), or all by the same one. Each product is computed alone, so that its rounding
  /// does not depend on the rest of the batch.
  /// - Parameter bias: added to each row; one element per column.
  /// - Precondition: `isSupported`, and the buffers are in main memory.
  package static func multiply(
    _ a: Buffer, _ b: Buffer, isTransposed: Bool, batch: Int, rows: Int, columns: Int, inner: Int, bias: Buffer? = nil
  ) -> Buffer {
    let leftCount = rows * inner
    let rightCount = inner * columns
    precondition(
      a.count == batch * leftCount && [rightCount, batch * rightCount].contains(b.count),
      "matrix sizes do not match their buffers")
    let shared = b.count == rightCount ? b.cached(.bfloat16) { rounded(b.pointer, count: rightCount) } : nil
    let result = Buffer(uninitialized: batch * rows * columns)
    Threads.parallelFor(batch, flushesSubnormals: true) { matrices in
      guard let primitive = Primitive(rows: rows, columns: columns, inner: inner, isTransposed: isTransposed) else {
        preconditionFailure("oneDNN cannot multiply matrices of bfloat16 on this CPU")
      }
      for index in matrices {
        let product = result.pointer + index * rows * columns
        primitive.multiply(
          rounded(a.pointer + index * leftCount, count: leftCount),
          shared ?? rounded(b.pointer + index * rightCount, count: rightCount), into: product)
        if let bias { ElementWise.addBias(to: product, count: rows * columns, bias) }
      }
    }
    return result
  }

  /// Returns a buffer with two numbers per element, each rounded to the nearest bfloat16, with ties to even.
  /// - Parameter values: a part of a buffer that the caller keeps alive.
  private static func rounded(_ values: UnsafePointer<Float>, count: Int) -> Buffer {
    let result = Buffer(uninitialized: (count + 1) / 2)
    result.pointer.withMemoryRebound(to: UInt16.self, capacity: count) { halves in
      for index in 0..<count {
        let bits = values[index].bitPattern
        halves[index] = UInt16(truncatingIfNeeded: (bits &+ 0x7FFF &+ (bits >> 16 & 1)) >> 16)
      }
    }
    return result
  }
}

/// oneDNN's code for a product of some sizes, for use by the thread that creates it.
private final class Primitive {
  /// Safe, since oneDNN's engines are immutable. It is never destroyed, since the cache of generated code refers to it.
  nonisolated(unsafe) private static let engine: dnnl_engine_t? = {
    InstructionSet.limitOneDNN()
    var engine: dnnl_engine_t?
    dnnl_engine_create(&engine, dnnl_cpu, 0)
    return engine
  }()

  private var primitive: dnnl_primitive_t?
  private var stream: dnnl_stream_t?

  /// The left operand, the right one, and the result.
  private var arguments: [dnnl_exec_arg_t] = []

  init?(rows: Int, columns: Int, inner: Int, isTransposed: Bool) {
    // oneDNN's parallel products are not deterministic. OpenMP keeps this setting per calling thread.
    omp_set_num_threads(1)
    let description = heatsweep_bfloat16_product(
      Self.engine, dnnl_dim_t(rows), dnnl_dim_t(columns), dnnl_dim_t(inner), isTransposed ? 1 : 0)
    guard let description else { return nil }
    defer { dnnl_primitive_desc_destroy(description) }
    let roles = [
      (DNNL_ARG_SRC, dnnl_query_src_md), (DNNL_ARG_WEIGHTS, dnnl_query_weights_md), (DNNL_ARG_DST, dnnl_query_dst_md),
    ]
    for (role, query) in roles {
      var memory: dnnl_memory_t?
      dnnl_memory_create(&memory, dnnl_primitive_desc_query_md(description, query, 0), Self.engine, nil)
      arguments.append(dnnl_exec_arg_t(arg: role, memory: memory))
    }
    guard dnnl_primitive_create(&primitive, description) == dnnl_success,
      dnnl_stream_create(&stream, Self.engine, UInt32(dnnl_stream_in_order.rawValue)) == dnnl_success
    else { return nil }
  }

  deinit {
    for argument in arguments {
      dnnl_memory_destroy(argument.memory)
    }
    dnnl_stream_destroy(stream)
    dnnl_primitive_destroy(primitive)
  }

  /// - Parameter c: a part of a buffer that the caller keeps alive.
  func multiply(_ a: Buffer, _ b: Buffer, into c: UnsafeMutablePointer<Float>) {
    defer { extendLifetime((a, b)) }
    for (argument, pointer) in zip(arguments, [a.pointer, b.pointer, c]) {
      dnnl_memory_set_data_handle(argument.memory, pointer)
    }
    let status = dnnl_primitive_execute(primitive, stream, Int32(arguments.count), arguments)
    precondition(status == dnnl_success, "oneDNN rejected a matrix product whose sizes were checked")
    dnnl_stream_wait(stream)
  }
}
