import DatasetSources
import Foundation
import Images

/// The values in the center of a file, from some of which the scaling of a dataset's measurements is derived.
package struct CenterValues: Sendable {
  /// The distance from the `Bulk`, in its widths, beyond which a saturated area is clipped: burned-in text, or a code
  /// for missing data, must not leave the rest without contrast.
  private static let maxDistance = 4.0

  // Files of one unit differ by at most this factor in their contrast, and by this multiple of it in their level.
  private static let maxGain = 3.0
  private static let maxOffset = 16.0

  /// The factor between the gains of classes beyond which one range would leave the darkest class black.
  package static let maxClassGain = 16.0

  // White makes room for lesions up to this many spans above the usual values, and up to this many units above the
  // base. Beyond either, the tissue would be too faint or too dark.
  private static let maxPeakSpans = 6.0
  private static let maxPeakUnits = 3.0

  private let base: Double
  private let unit: Double

  /// The minimum, the usual percentiles, the maximum, the peak without hot pixels, and the limit of `maxPeakUnits`.
  private var values: [Double]

  private var span: Double { values[2] - values[1] }

  /// Fails for a blank center.
  /// - Parameter scan: the part of the slices within their black bars.
  package init?(_ stack: PixelStack, in scan: PixelRectangle) {
    let part = CenterBox.standard.pixels(in: scan)
    let center = stack.cropped(to: part)
    let bulk = Bulk(center.values(picking: max))
    (base, unit) = (bulk.base, bulk.unit)
    let extremes = center.intensityBounds
    var (low, high) = stack.bounds(.usualPercentiles, in: part)
    let reach = Self.maxDistance * (bulk.high - bulk.low)
    if low == Double(extremes.lowest) { low = max(low, bulk.low - reach) }
    if high == Double(extremes.highest) { high = min(high, bulk.high + reach) }
    // An object may be too small for the high percentile.
    high = max(high, base + unit)
    let peak = min(center.peakOfBlocks(width: part.columns.count), extremes.highest)
    values = [
      Double(extremes.lowest), low, high, Double(extremes.highest), Double(peak), base + Self.maxPeakUnits * unit,
    ]
    guard unit > 0, span > 0 else { return nil }
  }

  /// Returns one range for all files if they have one unit, and otherwise a range in the unit of each; `nil` if there
  /// are no files, if they differ by offsets that neither range could hold, or if their units are unreliable.
  /// - Parameters:
  ///   - classes: the files of each class. What differs only between classes is evidence, up to `maxClassGain`.
  ///   - mayShareUnit: `false` if other files are known to have another unit.
  package static func scaling(of classes: [[CenterValues]], mayShareUnit: Bool) -> IntensityScaling? {
    var files = Array(classes.joined())
    guard !files.isEmpty else { return nil }
    let groups = classes.filter { $0.count > 2 } + [classes.filter { $0.count <= 2 }.flatMap(\.self)]

    /// Returns how far a measure varies within the classes, without the most unusual twentieth at each end.
    func spread(of measure: (CenterValues) -> Double) -> Double {
      let deviations = groups.flatMap { group in
        let sorted = group.map(measure).sorted()
        return sorted.map { $0 - sorted[sorted.count / 2] }
      }.sorted()
      return deviations[files.count - 1 - files.count / 20] - deviations[files.count / 20]
    }

    func spreadOfClasses(_ measure: (CenterValues) -> Double) -> Double {
      let medians = classes.filter { !$0.isEmpty }.map { $0.map(measure).sorted()[$0.count / 2] }.sorted()
      return medians[medians.count - 1] / medians[0]
    }

    // A gain changes both. A lesion changes only the span, and an offset only the unit.
    let shareUnit =
      mayShareUnit && min(spread { log($0.unit) }, spread { log($0.span) }) <= log(maxGain)
      && (min(spreadOfClasses(\.unit), spreadOfClasses(\.span)) <= maxClassGain || !unitsAreGains(files))
    guard shareUnit || unitsAreGains(files) else { return nil }
    let usualSpan = files.map(\.span).sorted()[files.count / 2]
    if shareUnit, spread(of: { $0.base + $0.unit }) > maxOffset * usualSpan { return nil }
    for (index, file) in files.enumerated() where !shareUnit {
      files[index].values = file.values.map { ($0 - file.base) / file.unit }
    }
    let (low, high) = range(of: files)
    return shareUnit ? .range(low: low, high: high) : .relativeRange(low: low, high: high)
  }

  /// Returns `false` if some files have the unit of their background, since their objects are too small. Marks also
  /// make the spans large for the units, but they scatter the spans, and not the units.
  private static func unitsAreGains(_ files: [CenterValues]) -> Bool {
    func scatter(_ measure: (CenterValues) -> Double) -> Double {
      let logs = files.map { log(measure($0)) }
      let mean = logs.reduce(0, +) / Double(logs.count)
      return logs.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
    }

    let ratios = files.map { $0.span / $0.unit }.sorted()
    return ratios[files.count - 1 - files.count / 20] <= maxGain * ratios[files.count / 20]
      || scatter(\.unit) <= scatter(\.span)
  }

  /// Returns a range that holds the usual percentiles of nearly all files, with room for small things beyond them, such
  /// as calcifications. It is rounded coarsely, so that it states no value of a single file.
  private static func range(of files: [CenterValues]) -> (low: Double, high: Double) {
    let sorted = files[0].values.indices.map { index in files.map { $0.values[index] }.sorted() }
    let (low, high) = (sorted[1][files.count / 20], sorted[2][files.count - 1 - files.count / 20])
    let span = high - low
    let black = max(sorted[0][0], low - span / 2)
    // There is always some room above, since the sample may lack a rare lesion.
    var white = min(max(sorted[3][files.count - 1], high + span / 4), high + span)
    // What is out of reach, such as metal, is white anyway, and so must not cost contrast. It stays the brightest.
    let peaks = sorted[4].filter { $0 <= min(high + maxPeakSpans * span, sorted[5][files.count / 2]) }
    if let peak = peaks.dropLast(peaks.count / 10).last { white = max(white, peak + (peak - high) / 4) }
    let step = span.binade / 16
    return ((black / step).rounded(.down) * step, (white / step).rounded(.up) * step)
  }
}

extension PixelStack {
  /// Returns the highest value that a block of 2 x 2 pixels reaches throughout.
  fileprivate func peakOfBlocks(width: Int) -> Float {
    let (right, down) = (channels, width * channels)
    var peak = -Float.greatestFiniteMagnitude
    for slice in slices {
      for index in 0..<max(slice.count - down - right, 0) where slice[index] > peak {
        peak = max(peak, min(slice[index], slice[index + right], slice[index + down], slice[index + down + right]))
      }
    }
    return peak
  }
}
