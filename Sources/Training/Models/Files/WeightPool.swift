import Autodiff
import Foundation
import Kernels

/// Gives the models that are read together one buffer for weights that are equal, as those of labels with one network
/// are. They then take memory once, and an `ImageBatch` runs their layers once.
package final class WeightPool {
  private var known: [String: [Value]] = [:]

  package init() {}

  /// Returns an earlier tensor with this name and these values, or else the tensor itself.
  func shared(_ value: Value, name: String) -> Value {
    let equal = known[name]?.first { $0.shape == value.shape && $0.buffer.hasSameContents(as: value.buffer) }
    if equal == nil { known[name, default: []].append(value) }
    return equal ?? value
  }
}

extension Buffer {
  func hasSameContents(as other: Buffer) -> Bool {
    guard self !== other, count == other.count else { return self === other }
    return withBytes { own in
      other.withBytes { theirs in
        guard let first = own.baseAddress, let second = theirs.baseAddress else { return true }
        return memcmp(first, second, own.count) == 0
      }
    }
  }
}
