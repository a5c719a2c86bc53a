import DatasetSources
import Images

/// Maps the intensities of an image or a volume to levels from 0, black, to 1, white.
extension PixelStack {
  /// Returns the window of each slice; `nil` if it depends on the pixels. Without the setting `intensities`, these are
  /// the windows that DICOM files state, or else the default for the bit depth.
  func fixedWindows(_ settings: DatasetSettings) -> [DisplayWindow]? {
    if settings.intensities == nil, let stated = displayWindows(settings) { return stated }
    guard case .range(let low, let high) = settings.scaling(for: bitDepth) else { return nil }
    return slices.map { _ in .linear(black: low, white: high) }
  }

  /// Returns the intensities of black and white by a scaling that depends on the pixels. Colors count with their
  /// darkest channel for the low percentile, and their brightest for the high one, so that three equal channels give
  /// what one gives.
  /// - Parameter part: the pixels to measure; `nil` for all values of the file, as before version 5.
  func bounds(_ scaling: IntensityScaling, in part: PixelRectangle?) -> (low: Double, high: Double) {
    let measured = part.map(cropped) ?? self
    if case .relativeRange(let low, let high) = scaling {
      let bulk = Bulk(measured.values(picking: max))
      return (bulk.base + low * bulk.unit, bulk.base + high * bulk.unit)
    }
    let percents = if case .percentiles(let low, let high) = scaling { [low, high] } else { [0.0, 100] }
    let brightest = PercentileHistogram(part == nil ? slicesWithoutPadding : measured.values(picking: max))
    let darkest = part == nil || channels == 1 ? brightest : PercentileHistogram(measured.values(picking: min))
    return (darkest.percentile(percents[0]), brightest.percentile(percents[1]))
  }

  /// Returns one value for each pixel that is no padding.
  /// - Parameter pick: chooses between two channels.
  func values(picking pick: (Float, Float) -> Float) -> [[Float]] {
    guard channels == 3 else { return slicesWithoutPadding }
    return slices.map { rgb in
      stride(from: 0, to: rgb.count, by: 3).map { pick(rgb[$0], pick(rgb[$0 + 1], rgb[$0 + 2])) }
    }
  }

  /// Returns the stack with only a rectangle of each slice, to measure its values.
  func cropped(to part: PixelRectangle) -> PixelStack {
    var stack = self
    stack.slices = slices.map {
      $0.cropped(rows: part.rows, columns: part.columns, width: size.columns, channels: channels)
    }
    return stack
  }

  /// Returns the part of the slices that lies within their black bars. If the gray levels depend on the pixels, which
  /// are measured within that part, the bars have the value 0 or the lowest one.
  func scan(_ settings: DatasetSettings) -> PixelRectangle {
    PixelRectangle(scanIn: litPixels(settings), width: size.columns)
  }

  /// Returns the `scan` if it is mostly lit, and its bars are mostly black. Otherwise, they are the margins beyond the
  /// axes of a plot, and the result is the whole image.
  package func scanWithinBlackBars(_ settings: DatasetSettings) -> PixelRectangle {
    let isLit = litPixels(settings)
    let part = PixelRectangle(scanIn: isLit, width: size.columns)
    let inside = part.rows.flatMap {
      isLit.dropFirst($0 * size.columns + part.columns.lowerBound).prefix(part.columns.count)
    }
    let counts = [inside, isLit].map { $0.count(where: \.self) }
    let areBars = 2 * counts[0] > inside.count && 2 * (counts[1] - counts[0]) < isLit.count - inside.count
    return areBars ? part : PixelRectangle(size)
  }

  /// Returns whether each pixel is brighter than black in any slice.
  private func litPixels(_ settings: DatasetSettings) -> [Bool] {
    let windows = fixedWindows(settings)
    let lowest = windows == nil ? intensityBounds.lowest : 0
    var isLit: [Bool] = []
    for (index, values) in slices.enumerated() {
      var isBright =
        windows?[index].apply(to: values).vectorMap { $0 > PixelRectangle.maxBlackLevel }
        ?? values.vectorMap { $0 != 0 && $0 != lowest }
      if let padding = padding(ofSlice: index) { isBright = zip(isBright, values).map { $0 && !padding.contains($1) } }
      if channels == 3 {
        isBright = isBright.withUnsafeBytes {
          $0.bindMemory(to: (UInt8, UInt8, UInt8).self).vectorMap { $0 | $1 | $2 != 0 }
        }
      }
      isLit = index == 0 ? isBright : zip(isLit, isBright).map { $0 || $1 }
    }
    return isLit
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
    for run in slicesWithoutPadding {
      run.withUnsafeBytes { bytes in
        let vectorCount = run.count / Vector.scalarCount
        for index in 0..<vectorCount {
          let values = bytes.loadUnaligned(fromByteOffset: index * MemoryLayout<Vector>.size, as: Vector.self)
          lowest.replace(with: values, where: values .< lowest)
          highest.replace(with: values, where: values .> highest)
        }
        for value in run.dropFirst(vectorCount * Vector.scalarCount) {
          lowest[0] = min(lowest[0], value)
          highest[0] = max(highest[0], value)
        }
      }
    }
    return (lowest.min(), highest.max())
  }

  /// Returns the window of each slice of a gray DICOM file; `nil` for other files, if a slice has none, and if
  /// the values of most files are used without a window.
  package func displayWindows(_ settings: DatasetSettings) -> [DisplayWindow]? {
    guard settings.rules?.usualValues?.scale != .measurements else { return nil }
    let common = isCT ? settings.ctWindow : nil
    let windows = dicomFrames.compactMap { common ?? $0.window }
    return channels == 1 && !windows.isEmpty && windows.count == dicomFrames.count ? windows : nil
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
    let low = Self.bin(of: rank, in: bins)
    let high = Self.bin(of: min(rank + 1, count - 1), in: bins)
    let counts = lowerBins(of: low.index)
    let first = Self.value(low, lowerBins: counts)
    let second = Self.value(high, lowerBins: high.index == low.index ? counts : lowerBins(of: high.index))
    return first + (second - first) * (position - Double(rank))
  }

  /// Returns the histogram of the values within one of `bins`.
  private func lowerBins(of upper: Int) -> [Int] {
    var counts = [Int](repeating: 0, count: 1 << 16)
    for slice in slices {
      for value in slice {
        let key = Self.key(value)
        if key >> 16 == upper { counts[Int(key & 0xFFFF)] += 1 }
      }
    }
    return counts
  }

  /// Returns the value with a rank within one of `bins`.
  private static func value(_ upper: (index: Int, rank: Int), lowerBins: [Int]) -> Double {
    let key = UInt32(upper.index) << 16 | UInt32(bin(of: upper.rank, in: lowerBins).index)
    // This inverts `key(_:)`.
    return Double(Float(bitPattern: key >> 31 == 0 ? ~key : key ^ 0x8000_0000))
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
