import Columns
import DatasetSources
import Foundation
import Images
import Parallelism
import PixelProcessing
import Processes

/// A quick look at a dataset, for choosing the settings of its study: its files are listed, but only a few are read.
package struct DatasetSurvey: Sendable {
  package let settings: DatasetSettings
  package let classes: [String]
  package let imageCount: Int

  package let definesSplits: Bool

  /// The median height and width of the images.
  package let size: PixelSize

  /// The smallest and the largest of the per-class medians of the images' longer side, in pixels.
  package let sides: (smallest: Int, largest: Int)

  package let hasMasks: Bool
  package let hasSites: Bool
  package let hasViews: Bool

  /// Whether the images have a column that could become their group, if it is associated with the class.
  package let hasColumns: Bool

  /// The approximate number of images that are read as a sample of the dataset.
  private static let sampleSize = 60

  /// The maximum size of a file that counts as quick to read, in bytes. Larger files take long to read, and so only
  /// `minClassSample` of them are read per class.
  private static let maxQuickBytes = 500_000

  /// The median image size of a class counts in `sides` only if at least this many of its images were sampled.
  private static let minClassSample = 5

  /// - Throws: `DatasetError` if the settings do not fit the files.
  package init(_ settings: DatasetSettings) throws {
    self.settings = settings
    let manifest = try MaskAssignment(to: DatasetLister(settings).manifest(), settings).manifest
    let entries = manifest.entries
    if entries.isEmpty { try UnusableFiles(manifest.unusableFiles).check(skipping: false) }
    classes = try DatasetClasses(in: manifest, settings).names
    imageCount = entries.count
    definesSplits = entries.contains { $0.split != nil }
    let sample = Self.sample(of: entries)
    let results = concurrentMap(sample.count, threads: AvailableCores.count) { index in
      var entry = sample[index]
      entry.mask = nil
      if case .series(let files) = entry.pixels { entry.pixels = .image(files[0]) }
      return Result {
        // Photographs are decoded as small as possible, since only their size matters.
        let stack = try StackReader.read(entry, reducingTo: PixelSize(rows: 1, columns: 1))[0]
        return (entry.label, stack.fullSize)
      }
    }
    // All damaged files are reported together when the study reads the images.
    let sizes = results.compactMap { try? $0.get() }
    if sizes.isEmpty { _ = try results[0].get() }

    func median(_ sides: [Int]) -> Int {
      sides.sorted()[sides.count / 2]
    }

    size = PixelSize(rows: median(sizes.map(\.1.rows)), columns: median(sizes.map(\.1.columns)))
    let medians = Dictionary(grouping: sizes, by: \.0).values.filter { $0.count >= Self.minClassSample }
      .map { median($0.map { max($0.1.rows, $0.1.columns) }) }
    sides = (medians.min() ?? 0, medians.max() ?? 0)
    hasMasks = entries.hasMasks
    hasSites = entries.contains { $0.site != nil }
    hasViews = !PatientFormat.views(of: entries).isEmpty
    let classIndices = Dictionary(uniqueKeysWithValues: zip(classes, classes.indices))
    let columns = ColumnCoding.all(
      of: entries, classes: entries.map { classIndices[$0.label] ?? 0 }, names: manifest.columnNames)
    hasColumns = columns.codings.contains { $0.kind != .number && $0.kind != .demographic }
  }

  private static func sample(of entries: [ManifestEntry]) -> [ManifestEntry] {
    var largeCounts: [String: Int] = [:]
    return stride(from: 0, to: entries.count, by: max(1, entries.count / sampleSize)).map { entries[$0] }.filter {
      let byteCount = (try? $0.pixels.files.first?.resourceValues(forKeys: [.fileSizeKey]))?.fileSize ?? 0
      guard byteCount > maxQuickBytes else { return true }
      largeCounts[$0.label, default: 0] += 1
      return largeCounts[$0.label, default: 0] <= minClassSample
    }
  }
}
