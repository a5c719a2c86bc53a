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

    /// The values of measurements, and whether their center holds the 256 levels up to 255, and up to 1.
    var center: CenterValues?
    var holdsBytes = false
    var holdsFractions = false

    init(_ stack: PixelStack, classes: [String], _ settings: DatasetSettings) {
      self.classes = classes
      bitDepth = stack.storedDepth
      let part = settings.rules?.centerBox == nil ? PixelRectangle(stack.size) : stack.scanWithinBlackBars(settings)
      scan = [
        Double(part.rows.count) / Double(stack.size.rows), Double(part.columns.count) / Double(stack.size.columns),
      ]
      let hasWindow = settings.intensities == nil && stack.displayWindows(settings) != nil
      scale = hasWindow ? (stack.isCT ? .ctWindows : .windows) : bitDepth == .uint8 ? .bytes : .measurements
      guard scale == .measurements, settings.intensities == nil else { return }
      center = CenterValues(stack, in: part)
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
    let byClass = Dictionary(grouping: shuffled) { $0[0].classes.first ?? "" }.valuesInKeyOrder
    // A rare class may be missing from the sample.
    lazy var balanced =
      shuffled.count <= Self.sampleSize
      ? files : Self.files(byClass.flatMap { $0.prefix(max(Self.sampleSize / byClass.count, 4)) }, settings)
    let hasBars = 2 * files.count { $0.scan != [1, 1] } > files.count && !Self.barsRevealClass(of: balanced)
    guard var scale = Self.mostFrequent(files.map(\.scale)) else { return nil }
    let usual = files.filter { $0.scale == scale }
    // Dark scans hold bytes by chance, so nearly all files have to. Zeros and ones pass both tests, and 1 is white.
    if 10 * usual.count(where: \.holdsBytes) >= 9 * usual.count { scale = .bytes }
    if 10 * usual.count(where: \.holdsFractions) >= 9 * usual.count { scale = .fractions }
    let measured = scale == .measurements ? balanced : files
    let centers = Dictionary(grouping: measured) { $0.classes.first ?? "" }.values.map { $0.compactMap(\.center) }
    // Files of 8 bits among measurements are exports, in another unit.
    let hasExports = 20 * files.count { $0.scale == .bytes } > files.count
    self.init(
      scale: scale, bitDepth: Self.mostFrequent(usual.map(\.bitDepth)) ?? .unknown,
      commonScaling: CenterValues.scaling(of: centers, mayShareUnit: !hasExports), hasBars: hasBars)
  }

  /// Reads some files, each of which may be several slices or volumes.
  /// Damaged ones are reported later, when all are read.
  private static func files(_ sample: [[ManifestEntry]], _ settings: DatasetSettings) -> [File] {
    @Sendable func read(_ index: Int) -> [File] {
      var stacks = sample[index].flatMap { masked in
        var entry = masked
        entry.mask = nil
        return (try? StackReader.read(entry, reducingTo: PixelSize(rows: 1, columns: 1))) ?? []
      }
      if stacks.count > 1, !stacks[0].isVolume {
        stacks = [(try? PixelStack(joining: stacks, location: "")) ?? stacks[0]]
      }
      return stacks.map { File($0, classes: sample[index][0].classes, settings) }
    }

    return ImageDecoder.withReusedMemory { concurrentMap(sample.count, threads: AvailableCores.count, read) }
      .flatMap(\.self)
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
}

extension ManifestEntry {
  /// The class of the image or, in a dataset with several labels, those that it has.
  fileprivate var classes: [String] { labels.present.isEmpty ? [label] : labels.present }
}
