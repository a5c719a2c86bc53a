/// Eight floats, one AVX2 register: the unit in which kernels process contiguous channels.
typealias Lanes = SIMD8<Float>

extension Lanes {
  /// Loads eight consecutive floats from an address of any alignment.
  @inline(__always) init(at pointer: UnsafePointer<Float>) {
    self = UnsafeRawPointer(pointer).loadUnaligned(as: Lanes.self)
  }

  @inline(__always) func store(to pointer: UnsafeMutablePointer<Float>) {
    UnsafeMutableRawPointer(pointer).storeBytes(of: self, as: Lanes.self)
  }
}

/// Loads and stores of eight channels or a single one, so that the same code works for any number of channels.
struct LaneAccess {
  let isFull: Bool

  @inline(__always) func load(_ pointer: UnsafePointer<Float>) -> Lanes {
    isFull ? Lanes(at: pointer) : Lanes(pointer.pointee, 0, 0, 0, 0, 0, 0, 0)
  }

  @inline(__always) func store(_ values: Lanes, to pointer: UnsafeMutablePointer<Float>) {
    if isFull {
      values.store(to: pointer)
    } else {
      pointer.pointee = values[0]
    }
  }
}

/// Calls `body` for groups of eight channels, and then for each remaining channel.
@inline(__always) func visitChannels(_ count: Int, _ body: (_ channel: Int, _ access: LaneAccess) -> Void) {
  var channel = 0
  while channel + 8 <= count {
    body(channel, LaneAccess(isFull: true))
    channel += 8
  }
  while channel < count {
    body(channel, LaneAccess(isFull: false))
    channel += 1
  }
}
