import CProcessor

/// Operations on each channel (the last axis) by itself: scaling, and sums over all pixels.
package enum PerChannel {
  /// Returns x * scale + offset, with one scale and offset per channel, optionally followed by ReLU; NaN stays NaN.
  /// - Parameter addend: a buffer of the size of x that is added before ReLU. The result reuses the addend's memory if
  ///   that is not shared.
  package static func affine(
    _ x: Buffer, scale: Buffer, offset: Buffer?, adding addend: consuming Buffer? = nil, appliesRelu: Bool = false
  ) -> Buffer {
    let channels = scale.count
    precondition(channels > 0 && x.count.isMultiple(of: channels), "a scale needs whole rows of channels")
    if let device = commonDevice(x, scale) {
      var result =
        if let offset {
          device.channelAffine(x, scale: scale, offset: offset)
        } else {
          device.apply(.multiply, to: x, scale)
        }
      if let addend { result = device.apply(.add, to: result, addend) }
      return appliesRelu ? device.apply(.relu, to: result) : result
    }
    var reusable = consume addend
    // `reusable` is force-unwrapped, since `if let` would add a reference, and the memory would count as shared.
    let result = reusable == nil ? Buffer(uninitialized: x.count) : Buffer.reusing(&reusable!)
    let added = reusable?.pointer
    let offset = offset ?? Buffer(repeating: 0, count: channels)
    Threads.parallelFor(x.count / channels, grainSize: 1 << 10) { rows in
      for row in rows {
        visitChannels(channels) { channel, access in
          let index = row * channels + channel
          // Each cache line of 16 floats is prefetched once.
          if channel & 15 == 0 {
            heatsweep_prefetch(x.pointer + index + prefetchDistance)
            heatsweep_prefetch_for_writing(result.pointer + index + prefetchDistance)
          }
          var value = access.load(offset.pointer + channel)
          value.addProduct(access.load(x.pointer + index), access.load(scale.pointer + channel))
          if let added { value += access.load(added + index) }
          if appliesRelu { value.replace(with: 0, where: value .< 0) }
          access.store(value, to: result.pointer + index)
        }
      }
    }
    return result
  }

  /// Returns x * scale + offset, in the memory of x if that is not shared.
  package static func affine(reusing x: consuming Buffer, scale: Buffer, offset: Buffer) -> Buffer {
    guard commonDevice(x, scale) == nil else { return affine(x, scale: scale, offset: offset) }
    let result = Buffer.reusing(&x)
    let source = x.pointer
    for start in stride(from: 0, to: result.count, by: scale.count) {
      visitChannels(scale.count) { channel, access in
        var value = access.load(offset.pointer + channel)
        value.addProduct(access.load(source + start + channel), access.load(scale.pointer + channel))
        access.store(value, to: result.pointer + start + channel)
      }
    }
    return withExtendedLifetime(x) { result }
  }
  package static func sum(_ x: Buffer, channels: Int) -> Buffer {
    if let device = x.device { return device.sum(x, from: [x.count / channels, channels], to: [channels]) }
    return Buffer(sums(x.count / channels, channels) { access, index, _ in [access.load(x.pointer + index)] })
  }

  package static func sumOfProducts(_ x: Buffer, _ y: Buffer, channels: Int) -> Buffer {
    precondition(x.count == y.count, "both factors must have the same number of elements")
    if let device = commonDevice(x, y) {
      return device.channelAffineGradient(y, x: x, scale: nil, channels: channels).scale
    }
    let totals = sums(x.count / channels, channels) { access, index, _ in
      [access.load(x.pointer + index) * access.load(y.pointer + index)]
    }
    return Buffer(totals)
  }

  /// Returns the gradients with respect to all operands of `affine` with ReLU, in one pass over memory.
  ///
  /// ReLU passes the cotangent only where the output is positive. If `passed` is the cotangent there and 0 elsewhere,
  /// the gradients are `passed * scale` for x, the sum of `passed * x` per channel for the scale, the sum of `passed`
  /// per channel for the offset, and `passed` itself for the addend.
  /// - Parameter cotangent: the gradient with respect to the output. The gradient with respect to x reuses this memory
  ///   if it is not shared.
  package static func affineReluGradient(
    _ cotangent: consuming Buffer, output: Buffer, x: Buffer, scale: Buffer, needsAddendGradient: Bool
  ) -> (x: Buffer, scale: Buffer, offset: Buffer, addend: Buffer?) {
    let channels = scale.count
    if let device = commonDevice(cotangent, output) {
      let passed = device.apply(.selectWherePositive, to: cotangent, output)
      let gradients = device.channelAffineGradient(passed, x: x, scale: scale, channels: channels)
      // `gradients.x` is not `nil`, since a scale was passed.
      return (gradients.x!, gradients.scale, gradients.offset, needsAddendGradient ? passed : nil)
    }
    let gradient = Buffer.reusing(&cotangent)
    let addendGradient = needsAddendGradient ? Buffer(uninitialized: x.count) : nil
    let from = cotangent.pointer
    let sums = sums(x.count / channels, channels) { access, index, channel in
      // Each cache line of 16 floats is prefetched once.
      if channel & 15 == 0 {
        heatsweep_prefetch(from + index + prefetchDistance)
        heatsweep_prefetch(output.pointer + index + prefetchDistance)
        heatsweep_prefetch(x.pointer + index + prefetchDistance)
      }
      let passed = Lanes.zero.replacing(
        with: access.load(from + index), where: access.load(output.pointer + index) .> 0)
      access.store(passed * access.load(scale.pointer + channel), to: gradient.pointer + index)
      if let addendGradient { access.store(passed, to: addendGradient.pointer + index) }
      return [passed * access.load(x.pointer + index), passed]
    }
    return (gradient, Buffer(Array(sums[..<channels])), Buffer(Array(sums[channels...])), addendGradient)
  }

  /// Returns a center near the mean of each channel, and the first two moments of each channel around that center.
  /// - Precondition: x is in main memory; see `Device.channelMoments`.
  package static func moments(_ x: Buffer, channels: Int) -> (center: Buffer, moments: Buffer) {
    let center = approximateMean(x, channels: channels)
    return (center, moments(x, around: center))
  }

  /// Returns the mean of each channel over the first eighth of the pixels.
  private static func approximateMean(_ x: Buffer, channels: Int) -> Buffer {
    let rows = max(1, x.count / channels / 8)
    let totals = sums(rows, channels) { access, index, _ in [access.load(x.pointer + index)] }
    return Buffer(totals.map { $0 / Float(rows) })
  }

  /// Returns the mean of x - center for each channel, followed by the mean of (x - center)^2 for each channel.
  private static func moments(_ x: Buffer, around center: Buffer) -> Buffer {
    let rows = x.count / center.count
    let channels = center.count
    let totals = sums(rows, channels) { access, index, channel in
      // Each cache line of 16 floats is prefetched once.
      if channel & 15 == 0 { heatsweep_prefetch(x.pointer + index + prefetchDistance) }
      let difference = access.load(x.pointer + index) - access.load(center.pointer + channel)
      return [difference, difference * difference]
    }
    return Buffer(totals.map { $0 / Float(rows) })
  }

  /// The distance at which data is prefetched, in floats. The hardware prefetcher alone stops at the end of each page
  /// of 4 KiB. Loops call `heatsweep_prefetch` directly, since a common function for it made them slower.
  static let prefetchDistance = 512

  /// The number of pixels that are summed in Float32. Partial sums are added in Float64, so that rounding errors do not
  /// grow with the batch.
  private static let pixelsPerPartialSum = 64

  /// The number of ranges of rows that are summed separately. It is constant, so that results do not depend on the
  /// number of threads.
  private static let partCount = 8

  /// Sums one or several terms over all rows. A row consists of the channels of one pixel.
  /// - Parameter terms: computes the terms for a group of channels of a row. The group starts at `channel`, which is at
  ///   `index` in the buffer.
  /// - Returns: the sums of the first term for all channels, then those of the second term, and so on.
  @inline(__always) private static func sums<let count: Int>(
    _ rows: Int, _ channels: Int,
    _ terms: (_ access: LaneAccess, _ index: Int, _ channel: Int) -> InlineArray<count, Lanes>
  ) -> [Float] {
    let size = count * channels
    let totals = [Double](unsafeUninitializedCapacity: partCount * size) { totals, initialized in
      initialized = partCount * size
      totals.initialize(repeating: 0)
      // The pointer is safe to share, since every part writes only its own sums.
      nonisolated(unsafe) let sums = totals
      // Small buffers are summed by a single thread.
      Threads.parallelFor(partCount, grainSize: rows * channels > 1 << 15 ? 1 : partCount) { range in
        // Rows are read in memory order, and the partial sums stay in the first-level cache.
        let partial = Buffer(uninitialized: size)
        for part in range {
          let end = rows * (part + 1) / partCount
          for first in stride(from: rows * part / partCount, to: end, by: pixelsPerPartialSum) {
            partial.pointer.update(repeating: 0, count: size)
            for row in first..<min(end, first + pixelsPerPartialSum) {
              visitChannels(channels) { channel, access in
                let values = terms(access, row * channels + channel, channel)
                for term in 0..<count {
                  let sum = partial.pointer + term * channels + channel
                  access.store(access.load(sum) + values[term], to: sum)
                }
              }
            }
            for index in 0..<size {
              sums[part * size + index] += Double(partial.pointer[index])
            }
          }
        }
      }
    }
    return (0..<size).map { index -> Float in
      var total = 0.0
      for part in 0..<partCount {
        total += totals[part * size + index]
      }
      return Float(total)
    }
  }
}
