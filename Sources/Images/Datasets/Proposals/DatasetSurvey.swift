import DatasetSources
import Documents
import Foundation
import Images
import Parallelism
import PixelProcessing
import Processes

/// A quick look at a folder of images, for suggesting a study: its files are listed, but only a few images are read.
@dynamicMemberLookup
package struct DatasetSurvey: Sendable {
  /// The readings that fit the folder; at least one.
  package let proposals: [DatasetProposal]

  /// Whether the user has to choose among the proposals, or to confirm the only one.
  package let needsChoice: Bool

  /// The median height and width of the images.
  package let size: PixelSize

  /// The smallest and the largest of the per-class medians of the images' longer side, in pixels.
  package let sides: (smallest: Int, largest: Int)

  package let subject: ImageSubject

  /// Whether the images have masks in all proposals.
  package let hasMasks: Bool

  package let hasSites: Bool
  package let hasViews: Bool

  /// Whether the images have a column that could become their group, if it is associated with the class.
  package let hasColumns: Bool

  /// The reasons why tables, masks or annotations in or beside the folder are not used.
  package let notes: [String]

  /// The approximate number of images that are read as a sample of the dataset.
  private static let sampleSize = 60

  /// The maximum size of a file that counts as quick to read, in bytes. Larger files take long to read, and so only
  /// `minClassSample` of them are read per class.
  private static let maxQuickBytes = 500_000

  /// The median image size of a class counts in `sides` only if at least this many of its images were sampled.
  private static let minClassSample = 5

  package init(folder: String) throws {
    let finder = try ReadingFinder(folder: folder)
    let readings = try finder.readings()
    proposals = readings.map { DatasetProposal($0, among: readings) }
    needsChoice = readings.count > 1 || [.doubtful, .unlikely].contains(readings[0].kind)
    let used = readings.flatMap { $0.layout.table?.paths ?? [] }
    let problems = finder.problems.map { "\($0)" }.filter { !used.contains(where: $0.hasPrefix) }.uniqued()
    hasMasks = readings.allSatisfy(\.manifest.entries.hasMasks)
    notes = problems.map { "not used: \($0)" } + (hasMasks ? [] : Self.notes(onMasksBeside: folder))
    let classes = proposals[0].classes
    let manifest = readings[0].manifest
    let entries = manifest.entries
    guard !entries.isEmpty else {
      try UnusableFiles(manifest.unusableFiles).check(skipping: false)
      throw DatasetError(folder, "no image has a label").adding(details: manifest.notes.map(\.text))
    }
    let sample = Self.sample(of: entries)
    let results = concurrentMap(sample.count, threads: AvailableCores.count) { index in
      var entry = sample[index]
      entry.mask = nil
      if case .series(let files) = entry.pixels { entry.pixels = .image(files[0]) }
      return Result {
        // Photographs are decoded as small as possible, since only their size and their colors matter.
        let stack = try StackReader.read(entry, reducingTo: PixelSize(rows: 1, columns: 1))
        return (entry.label, stack.fullSize, stack.colors, stack.isVolume)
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
    sides = needsChoice ? (0, 0) : (medians.min() ?? 0, medians.max() ?? 0)
    subject = ImageSubject(sample: sizes.map(\.2), hasVolumes: sizes.contains(where: \.3))
    hasSites = entries.contains { $0.site != nil }
    hasViews =
      !needsChoice && readings[0].settings.labelPolicy == nil
      && !PatientFormat.views(among: entries.compactMap(\.view)).isEmpty
    let classIndices = Dictionary(uniqueKeysWithValues: zip(classes, classes.indices))
    hasColumns =
      !classes.isEmpty
      && ColumnCoding.all(
        of: entries, classes: entries.map { classIndices[$0.label] ?? 0 }, names: manifest.columnNames
      )
      .codings.contains { $0.kind != .number && $0.kind != .demographic }
  }

  /// The first multi-label proposal, since arms that suit it also suit all other proposals. If there is none, the first
  /// proposal.
  package var main: DatasetProposal { proposals.first { !$0.labels.isEmpty } ?? proposals[0] }

  package subscript<Value>(dynamicMember path: KeyPath<DatasetProposal, Value>) -> Value { main[keyPath: path] }

  /// Returns a note for each folder or file next to `folder` whose name suggests that it contains the masks.
  private static func notes(onMasksBeside folder: String) -> [String] {
    let siblings = DatasetReading.maskFolders.map { "\(folder.parentFolder)/\($0)" }
    let paths = siblings + ["_masks", "-masks", ".json"].map { folder + $0 }
    return paths.filter { $0 != folder && PathKind(of: $0) != nil }.map { path in
      let field = path.contains(/(?i)(masks|class)$/) ? "masks" : "annotations"
      return """
        \(path) is outside the folder, and is not used. If it marks these images, add \
        `\(field): \(YAMLText.scalar(path))` to `data` in the study file
        """
    }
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
