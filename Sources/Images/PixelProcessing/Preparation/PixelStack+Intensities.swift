import DatasetSources
import Images

/// Maps the intensities of an image or a volume to levels from 0, black, to 1, white.
extension PixelStack {
  /// Chooses the window of each slice. Without the setting `intensities`, it uses the windows that DICOM files state,
  /// or else the default for the bit depth.
  func intensityWindows(_ settings: DatasetSettings) -> [DisplayWindow] {
    if settings.intensities == nil, let stated = displayWindows(settings) { return stated }
    let window: DisplayWindow
    switch IntensityScaling.resolved(settings.intensities, for: bitDepth) {
    case .full:
      let bounds = intensityBounds
      window = .linear(black: Double(bounds.lowest), white: Double(bounds.highest))
    case .percentiles(let low, let high):
      let histogram = PercentileHistogram(slicesWithoutPadding)
      window = .linear(black: histogram.percentile(low), white: histogram.percentile(high))
    case .range(let low, let high): window = .linear(black: low, white: high)
    }
    return slices.map { _ in window }
  }

  /// Returns the intensities that the DICOM file of a slice states as padding; `nil` for none.
  package func padding(ofSlice index: Int) -> ClosedRange<Float>? {
    channels == 1 && !dicomFrames.isEmpty ? dicomFrames[index].padding : nil
  }

  /// The values of each slice that are no padding; all values if there is nothing else.
  var slicesWithoutPadding: [[Float]] {
    let values = slices.enumerated().map { index, slice in
      padding(ofSlice: index).map { padding in slice.filter { !padding.contains($0) } } ?? slice
    }
    return values.allSatisfy(\.isEmpty) ? slices : values
  }

  var intensityBounds: (lowest: Float, highest: Float) {
    typealias Vector = SIMD16<Float>
    var lowest = Vector(repeating: .infinity)
    var highest = Vector(repeating: -.infinity)
    for slice in slicesWithoutPadding {
      slice.withUnsafeBytes { bytes in
        let vectorCount = slice.count / Vector.scalarCount
        for index in 0..<vectorCount {
          let values = bytes.loadUnaligned(fromByteOffset: index * MemoryLayout<Vector>.size, as: Vector.self)
          lowest.replace(with: values, where: values .< lowest)
          highest.replace(with: values, where: values .> highest)
        }
        for value in slice[(vectorCount * Vector.scalarCount)...] {
          lowest[0] = min(lowest[0], value)
          highest[0] = max(highest[0], value)
        }
      }
    }
    return (lowest.min(), highest.max())
  }

  /// Returns the window of each slice of a gray DICOM file; `nil` for other files, and if a slice has none.
  package func displayWindows(_ settings: DatasetSettings) -> [DisplayWindow]? {
    let common = isCT ? settings.ctWindow : nil
    let windows = dicomFrames.compactMap { common ?? $0.window }
    return channels == 1 && !windows.isEmpty && windows.count == dicomFrames.count ? windows : nil
  }
}

extension IntensityScaling {
  /// Replaces `nil` by the default for the bit depth, and `full` by the range of the bit depth if it is known.
  package static func resolved(_ scaling: IntensityScaling?, for bitDepth: PixelStack.BitDepth) -> IntensityScaling {
    let defaultScaling: IntensityScaling = bitDepth == .uint8 ? .full : .percentiles(low: 0.5, high: 99.5)
    return switch (scaling ?? defaultScaling, bitDepth) {
    case (.full, .uint8): .range(low: 0, high: 255)
    case (.full, .uint16): .range(low: 0, high: 65_535)
    case (let scaling, _): scaling
    }
  }
}

/// Finds percentiles without sorting, which would take long for volumes: a histogram counts the upper 16 bits of an
/// order-preserving integer key, another one the lower 16 bits within one bin.
package struct PercentileHistogram {
  private let slices: [[Float]]
  private let count: Int
  private let bins: [Int]

  /// - Parameter slices: finite numbers, at least one.
  package init(_ slices: [[Float]]) {
    self.slices = slices
    count = slices.reduce(0) { $0 + $1.count }
    var bins = [Int](repeating: 0, count: 1 << 16)
    for slice in slices {
      for value in slice {
        bins[Int(Self.key(value) >> 16)] += 1
      }
    }
    self.bins = bins
  }

  /// Returns a percentile, interpolated linearly as in `numpy.percentile`.
  package func percentile(_ percent: Double) -> Double {
    let position = percent / 100 * Double(count - 1)
    let rank = min(Int(position), count - 1)
    let low = Double(value(rank))
    let high = Double(value(min(rank + 1, count - 1)))
    return low + (high - low) * (position - Double(rank))
  }

  /// The value at this index in sorted order.
  private func value(_ rank: Int) -> Float {
    let (upper, remainder) = Self.bin(of: rank, in: bins)
    var lowerBins = [Int](repeating: 0, count: 1 << 16)
    for slice in slices {
      for value in slice {
        let key = Self.key(value)
        if key >> 16 == upper { lowerBins[Int(key & 0xFFFF)] += 1 }
      }
    }
    let key = UInt32(upper) << 16 | UInt32(Self.bin(of: remainder, in: lowerBins).index)
    // This inverts `key(_:)`.
    return Float(bitPattern: key >> 31 == 0 ? ~key : key ^ 0x8000_0000)
  }

  /// The bin that contains a rank, and the rank within it.
  private static func bin(of rank: Int, in bins: [Int]) -> (index: Int, rank: Int) {
    var remainder = rank
    for (index, count) in bins.enumerated() {
      if remainder < count { return (index, remainder) }
      remainder -= count
    }
    preconditionFailure("the rank is out of range")
  }

  /// An integer with the same order as the value.
  private static func key(_ value: Float) -> UInt32 {
    let bits = value.bitPattern
    return bits >> 31 == 0 ? bits ^ 0x8000_0000 : ~bits
  }
}
