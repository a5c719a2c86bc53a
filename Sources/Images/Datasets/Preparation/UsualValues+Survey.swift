import DatasetSources
import Documents
import Foundation
import Images
import Parallelism
import PixelProcessing
import Processes
import Randomness
import Statistics

extension UsualValues {
  /// What the survey keeps of a file.
  private struct File {
    let scale: Scale
    let bitDepth: BitDepth
    let classes: [String]

    /// The fractions of the rows and of the columns that lie within black bars.
    let scan: [Double]

    /// The usual percentiles of the center, and whether it holds the 256 levels up to 255, and up to 1.
    var center = (low: 0.0, high: 0.0)
    var holdsBytes = false
    var holdsFractions = false

    /// The distance from the lowest values of the center to its upper quartile, which no small mark changes.
    var contrast = 0.0

    init(_ stack: PixelStack, classes: [String], _ settings: DatasetSettings) {
      self.classes = classes
      bitDepth = stack.storedDepth
      let part = settings.rules?.centerBox == nil ? PixelRectangle(stack.size) : stack.scan(settings)
      scan = [
        Double(part.rows.count) / Double(stack.size.rows), Double(part.columns.count) / Double(stack.size.columns),
      ]
      let hasWindow = settings.intensities == nil && stack.displayWindows(settings) != nil
      scale = hasWindow ? (stack.isCT ? .ctWindows : .windows) : bitDepth == .uint8 ? .bytes : .measurements
      guard scale == .measurements, settings.intensities == nil else { return }
      center = stack.centerBounds()
      let bulk = stack.centerBounds(.percentiles(low: 0.5, high: 75))
      contrast = bulk.high - bulk.low
      holdsBytes = stack.holdsBytes(white: 255)
      holdsFractions = stack.holdsBytes(white: 1)
    }
  }

  private static let sampleSize = 32

  /// Looks at a sample of the files, without those that are stated to be for the test. Fails if none can be read.
  init?(surveying entries: [ManifestEntry], _ settings: DatasetSettings) {
    let candidates = entries.filter { $0.split != .test }.uniqued(by: \.pixels)
    // The files that are the slices of a volume count as the one file that they could be.
    let firstIndices = candidates.map(\.position?.volume).firstIndices
    let volumes = Dictionary(grouping: candidates.indices) { candidates[$0].position == nil ? $0 : firstIndices[$0] }
      .valuesInKeyOrder
    var random = RandomGenerator(seed: 0)
    let shuffled = random.permutation(of: volumes.count).map { volumes[$0].map { candidates[$0] } }
    let files = Self.files(Array(shuffled.prefix(Self.sampleSize)), settings)
    var hasBars = 2 * files.count { $0.scan != [1, 1] } > files.count
    if hasBars {
      // A rare class may be missing from the sample.
      let byClass = Dictionary(grouping: shuffled) { $0[0].classes.first ?? "" }.valuesInKeyOrder
      hasBars = !Self.barsRevealClass(
        of: Self.files(byClass.flatMap { $0.prefix(max(Self.sampleSize / byClass.count, 4)) }, settings))
    }
    guard var scale = Self.mostFrequent(files.map(\.scale)) else { return nil }
    let usual = files.filter { $0.scale == scale }
    // Dark scans hold bytes by chance, so nearly all files have to. Zeros and ones pass both tests, and 1 is white.
    if 10 * usual.count(where: \.holdsBytes) >= 9 * usual.count { scale = .bytes }
    if 10 * usual.count(where: \.holdsFractions) >= 9 * usual.count { scale = .fractions }
    let sharesRange = settings.rules?.region == .objects && settings.intensities == nil
    self.init(
      scale: scale, bitDepth: Self.mostFrequent(usual.map(\.bitDepth)) ?? .unknown,
      commonScaling: sharesRange ? Self.range(of: files.filter { $0.scale == .measurements }) : nil,
      hasBars: hasBars)
  }

  /// Reads some files, each of which may be several slices. Damaged ones are reported later, when all are read.
  private static func files(_ sample: [[ManifestEntry]], _ settings: DatasetSettings) -> [File] {
    @Sendable func file(_ index: Int) -> File? {
      let stacks = sample[index].compactMap { masked in
        var entry = masked
        entry.mask = nil
        return (try? StackReader.read(entry, reducingTo: PixelSize(rows: 1, columns: 1)))?.first
      }
      guard let first = stacks.first else { return nil }
      let volume = stacks.count > 1 && !first.isVolume ? try? PixelStack(joining: stacks, location: "") : nil
      return File(volume ?? first, classes: sample[index][0].classes, settings)
    }

    return ImageDecoder.withReusedMemory { concurrentMap(sample.count, threads: AvailableCores.count, file) }
      .compactMap(\.self)
  }

  private static func barsRevealClass(of files: [File]) -> Bool {
    let labels = Set(files.flatMap(\.classes))
    return labels.contains { label in
      [0, 1].contains { axis in
        let fractions = [true, false].map { isOwn in
          files.filter { $0.classes.contains(label) == isOwn }.map(\.scan[axis])
        }
        let p = (try? mannWhitney(fractions[0], fractions[1]).p) ?? 1
        return p * Double(labels.count) < significanceLevel
      }
    }
  }

  private static func mostFrequent<Value: CaseIterable & Equatable>(_ values: [Value]) -> Value? {
    Value.allCases.filter(values.contains).max { first, second in
      values.count { $0 == first } < values.count { $0 == second }
    }
  }

  /// Returns a range that holds the centers of most files. It is rounded coarsely, so that no single file decides it.
  /// Returns `nil` if the files have no common unit, as in MRI, so that one range would leave many of them black.
  private static func range(of files: [File]) -> IntensityScaling? {
    func differs(_ measure: (File) -> Double) -> Bool {
      let sorted = files.map(measure).sorted()
      return sorted[files.count - 1 - files.count / 10] > 3 * sorted[files.count / 10]
    }

    // A gain changes both. A bright marker changes only the peak, and a dark background only the contrast.
    guard !files.isEmpty, !(differs(\.contrast) && differs { $0.center.high - $0.center.low }) else { return nil }
    let low = files.map(\.center.low).sorted(by: <)[files.count / 10]
    let high = files.map(\.center.high).sorted(by: >)[files.count / 10]
    let step = high > low ? (high - low).binade / 4 : 1
    return .range(low: (low / step).rounded(.down) * step, high: ((high / step).rounded(.down) + 1) * step)
  }
}

extension ManifestEntry {
  /// The class of the image or, in a dataset with several labels, those that it has.
  fileprivate var classes: [String] { labels.present.isEmpty ? [label] : labels.present }
}
