import COneDNN
import Synchronization

/// Matrix products whose operands are rounded to bfloat16, and whose sums are Float32, as in PyTorch's `autocast`.
///
/// Each matrix of a batch is multiplied alone, so that its rounding does not depend on the rest of the batch.
package enum BFloat16Product {
  /// Whether the CPU has instructions for bfloat16 products, which makes them several times as fast as Float32
  /// products.
  package static let isFast: Bool = {
    InstructionSet.limitOneDNN()
    return heatsweep_has_bfloat16() != 0
  }()

  /// Whether oneDNN can compute bfloat16 products on this CPU, perhaps by slow emulation.
  package static var isSupported: Bool { Plan(Settings(rows: 1, columns: 1, inner: 1, right: .plain)) != nil }

  /// Multiplies each of `batch` matrices in `a` (rows x inner) by the one at the same position in `b` (inner x columns,
  /// or columns x inner if transposed).
  /// - Precondition: `isSupported`, and the buffers are in main memory.
  package static func multiply(
    _ a: Buffer, _ b: Buffer, isTransposed: Bool, batch: Int, rows: Int, columns: Int, inner: Int
  ) -> Buffer {
    precondition(
      a.count == batch * rows * inner && b.count == batch * inner * columns, "matrix sizes do not match their buffers")
    let plan = Plan.cached(
      Settings(rows: rows, columns: columns, inner: inner, right: isTransposed ? .transposed : .plain))
    let result = Buffer(uninitialized: batch * rows * columns)
    Threads.parallelFor(batch, flushesSubnormals: true) { matrices in
      for index in matrices {
        plan.multiply(
          plan.left(a.pointer + index * rows * inner), plan.right(b.pointer + index * inner * columns), bias: nil,
          into: result.pointer + index * rows * columns)
      }
    }
    return result
  }

  /// Applies dense layers to each of `batch` matrices in `x`, with GELU between one layer and the next, as in the MLP
  /// of a transformer.
  /// - Parameter layers: at least one layer. The weights of each are a matrix of inputs x outputs.
  /// - Precondition: `isSupported`, and the buffers are in main memory.
  package static func dense(
    _ x: Buffer, batch: Int, rows: Int, layers: [(weights: Buffer, bias: Buffer?)]
  ) -> Buffer {
    var width = x.count / batch / rows
    let steps = layers.enumerated().map { index, layer in
      var settings = Settings(rows: rows, columns: layer.weights.count / width, inner: width, right: .weights)
      settings.hasBias = layer.bias != nil
      settings.appliesGELU = index < layers.count - 1
      width = settings.columns
      let plan = Plan.cached(settings)
      let weights = layer.weights.cached(.bfloat16(settings)) { plan.right(layer.weights.pointer) }
      return (plan: plan, weights: weights, bias: layer.bias)
    }
    let last = steps[steps.count - 1]
    let result = Buffer(uninitialized: batch * rows * width)
    Threads.parallelFor(batch, flushesSubnormals: true) { [width] matrices in
      for index in matrices {
        var values = steps[0].plan.left(x.pointer + index * (x.count / batch))
        for step in steps.dropLast() {
          let hidden = step.plan.product.buffer(for: DNNL_ARG_DST)
          step.plan.multiply(values, step.weights, bias: step.bias, into: hidden.pointer)
          values = hidden
        }
        last.plan.multiply(values, last.weights, bias: last.bias, into: result.pointer + index * rows * width)
      }
    }
    return result
  }

  /// The sizes and options of a product of a rows x inner matrix and an inner x columns matrix.
  struct Settings: Hashable {
    enum RightOperand {
      case plain, transposed

      /// A plain matrix that is used many times, and is therefore converted to the layout that oneDNN reads fastest.
      case weights
    }

    let rows: Int
    let columns: Int
    let inner: Int
    let right: RightOperand
    var hasBias = false

    /// Whether GELU is applied to the product. The result is then stored in bfloat16, as the next product needs it.
    var appliesGELU = false
  }

  /// oneDNN's code for a product, and for the conversions of its operands.
  private struct Plan {
    let product: OneDNNPrimitive
    private let leftConversion: OneDNNPrimitive
    private let rightConversion: OneDNNPrimitive

    /// The plans created so far. They are kept, since a network has few different products and repeats them for each
    /// image.
    private static let known = Mutex<[Settings: Plan]>([:])

    static func cached(_ settings: Settings) -> Plan {
      known.withLock { known in
        guard let plan = known[settings] ?? Plan(settings) else {
          preconditionFailure("oneDNN cannot multiply matrices of bfloat16 on this CPU")
        }
        known[settings] = plan
        return plan
      }
    }

    init?(_ settings: Settings) {
      let rows = dnnl_dim_t(settings.rows)
      let columns = dnnl_dim_t(settings.columns)
      let inner = dnnl_dim_t(settings.inner)
      let layout = settings.right == .transposed ? dnnl_ba : dnnl_ab
      let product = OneDNNPrimitive { engine in
        heatsweep_bfloat16_product(
          engine, rows, columns, inner, settings.right == .weights ? dnnl_format_tag_any : layout,
          settings.hasBias ? 1 : 0, settings.appliesGELU ? 1 : 0)
      }
      guard let product else { return nil }
      let left = OneDNNPrimitive {
        heatsweep_operand_conversion($0, product.description, DNNL_ARG_SRC, rows, inner, dnnl_ab)
      }
      let right = OneDNNPrimitive {
        heatsweep_operand_conversion($0, product.description, DNNL_ARG_WEIGHTS, inner, columns, layout)
      }
      guard let left, let right else { return nil }
      self.product = product
      leftConversion = left
      rightConversion = right
    }

    /// Converts a Float32 matrix to the left operand in bfloat16. `values` points into a buffer that the caller keeps
    /// alive.
    func left(_ values: UnsafeMutablePointer<Float>) -> Buffer {
      Self.convert(values, by: leftConversion)
    }

    /// Converts a Float32 matrix to the right operand in bfloat16. `values` points into a buffer that the caller keeps
    /// alive.
    func right(_ values: UnsafeMutablePointer<Float>) -> Buffer {
      Self.convert(values, by: rightConversion)
    }

    private static func convert(_ values: UnsafeMutablePointer<Float>, by conversion: OneDNNPrimitive) -> Buffer {
      let operand = conversion.buffer(for: DNNL_ARG_DST)
      conversion.run([(DNNL_ARG_SRC, values), (DNNL_ARG_DST, operand.pointer)])
      return operand
    }

    /// Multiplies two converted operands, and applies the bias and GELU if the settings include them.
    /// - Parameter result: a pointer into a buffer that the caller keeps alive.
    func multiply(_ left: Buffer, _ right: Buffer, bias: Buffer?, into result: UnsafeMutablePointer<Float>) {
      product.run([
        (DNNL_ARG_SRC, left.pointer), (DNNL_ARG_WEIGHTS, right.pointer), (DNNL_ARG_BIAS, bias?.pointer),
        (DNNL_ARG_DST, result),
      ])
      extendLifetime((left, right, bias))
    }
  }
}
