import DatasetSources
import Documents
import Foundation
import Images
import Parallelism
import PixelProcessing
import Processes

/// A quick look at a folder of images, for suggesting a study: its files are listed, but only a few images are read.
package struct DatasetSurvey: Sendable {
  /// The images, and the masks or annotations if there are any beside them.
  package let settings: DatasetSettings

  /// The names of the classes; empty if the patterns of `settings` leave open which field is the class.
  package let classes: [String]

  package let imageCount: Int

  /// The labels of a multi-label dataset; empty for others.
  package let labels: [String]

  /// The column with the dataset's own folds, and their number; `nil` if it has none that can be used.
  package let folds: (column: String, count: Int)?

  /// Whether the files define the splits.
  package let definesSplits: Bool

  /// The median height and width of the images.
  package let size: PixelSize

  /// The median longer side for the class with the smallest images, and for that with the largest ones.
  package let sides: (smallest: Int, largest: Int)

  package let subject: ImageSubject
  package let hasMasks: Bool
  package let hasSites: Bool
  package let hasViews: Bool

  /// Whether the images have a column that could become their group, if it is associated with the class.
  package let hasColumns: Bool

  /// The patients in the paths, if `settings.patients` has their patterns.
  package let patients: PatientFinder?

  /// See `LayoutProposal.notes`.
  package let notes: [String]

  /// The size of the sample of all images.
  private static let sampleSize = 60

  /// The maximum size of a file that counts as quick to read, in bytes. Larger files take long to read, and so only
  /// `minClassSample` of them are read per class.
  private static let maxQuickBytes = 500_000

  /// The smallest sample of a class for `sides`.
  private static let minClassSample = 5

  package init(folder: String) throws {
    var proposal = try LayoutProposal(folder: folder)
    proposal.addPatients()
    let settings = proposal.settings
    let manifest = proposal.manifest
    let hasClasses = manifest.entries.contains { !$0.label.isEmpty }
    var classes: [String] = []
    do {
      if hasClasses { classes = try settings.classNames(in: manifest) }
    } catch {
      // Labels that are no classes yet need a line in the study file, which reading that file names.
      guard let layout = settings.source.layout, !layout.images.isEmpty, !layout.hasClassFolders else { throw error }
    }
    let entries = manifest.entries.filter { classes.isEmpty || classes.contains($0.label) }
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
    sides = (medians.min() ?? 0, medians.max() ?? 0)
    subject = ImageSubject(sample: sizes.map(\.2), hasVolumes: sizes.contains(where: \.3))
    hasMasks = entries.contains { $0.mask != nil }
    hasSites = entries.contains { $0.site != nil }
    hasViews = settings.labelPolicy == nil && !PatientFormat.views(among: entries.compactMap(\.view)).isEmpty
    let classIndices = Dictionary(uniqueKeysWithValues: zip(classes, classes.indices))
    hasColumns =
      !classes.isEmpty
      && ColumnCoding.all(
        of: entries, classes: entries.map { classIndices[$0.label] ?? 0 }, names: manifest.columnNames
      )
      .codings.contains { $0.kind != .number && $0.kind != .demographic }
    definesSplits = manifest.randomSplits.count < DatasetSplit.allCases.count
    self.settings = settings
    self.classes = classes
    labels = manifest.findings
    let given = manifest.columnNames.others.filter(ColumnMeaning.namesFolds).compactMap { name in
      let folds = try? ColumnFolds(
        name, of: entries, classes: entries.map(\.label), names: manifest.columnNames, location: folder)
      return folds.map { (column: name, count: Set($0.indices).count) }
    }
    folds = definesSplits ? nil : given.first
    imageCount = entries.count
    notes = proposal.notes
    patients = proposal.patients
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
