import DatasetSources
import Documents
import Foundation

/// One way to read a folder as a dataset: the settings for a study file, and the images that they list.
struct DatasetReading {
  /// The names of folders that often have masks.
  static let maskFolders = ["masks", "SegmentationClass", "labels", "annotations"]

  /// Where the labels come from, such as ``column `grade`: 1 (20), 2 (22)``.
  var name: String

  /// Descriptions of the choices made besides the labels, such as ``the patient in column `ID` ``.
  private(set) var choices: [String] = []

  var kind = LabelCandidates.Kind.unnamed
  private(set) var settings: DatasetSettings
  private(set) var manifest: DatasetManifest

  /// Creates a reading by listing the images that the settings describe.
  /// - Throws: `DatasetError` if the settings do not fit the files.
  init(_ settings: DatasetSettings, name: String, kind: LabelCandidates.Kind = .unnamed) throws {
    self.name = name
    self.kind = kind
    self.settings = settings
    if let layout = settings.source.layout, let table = layout.table {
      let files = table.paths.map { quoted(String($0.trimmingPrefix(layout.root + "/"))) }
      let keys = (["image"] + layout.imageFields).uniqued().compactMap { table.columns[$0] }
      choices = files.map { "the table \($0)" } + keys.map { "the rows matched by column \(quoted($0))" }
    }
    do {
      manifest = try settings.manifest().withMasks(of: settings)
    } catch let error as DatasetError where settings.source.layout?.table != nil {
      let lines = settings.source.layout?.summaryLines ?? []
      throw error.adding(details: ["The folder was read with this guess: \(lines.joined(separator: "; "))"])
    }
  }

  /// Lists images that have no labels.
  init(unlabeled layout: DatasetLayout) throws {
    name = ""
    settings = DatasetSettings(source: .files(layout))
    manifest = try ImageListing(layout).manifest()
  }

  /// The layout of the files, which the settings for a folder always have.
  var layout: DatasetLayout { settings.source.layout ?? .folder("") }

  /// Returns a copy of the reading with changed settings, or `nil` if the new settings do not fit the files.
  /// - Parameter choice: a description of the change, to distinguish this reading from its alternatives.
  func changing(to choice: String? = nil, _ change: (inout DatasetSettings, inout DatasetLayout) -> Void)
    -> DatasetReading?
  {
    var reading = self
    reading.choices += [choice].compactMap(\.self)
    var layout = layout
    change(&reading.settings, &layout)
    reading.settings.source = .files(layout)
    guard let manifest = try? reading.settings.manifest().withMasks(of: reading.settings) else { return nil }
    reading.manifest = manifest
    return reading
  }

  /// Whether two classes, or some label, have enough images for an experiment.
  var hasUsableLabels: Bool {
    guard settings.labelPolicy == nil else { return hasEnough(patients: manifest.entries.map(\.name)) }
    let classes = Dictionary(grouping: manifest.entries, by: \.label).values
    return (try? settings.classNames(in: manifest)) != nil && classes.count { $0.count >= SplitFractions.minFolds } > 1
  }

  /// Returns whether every class, or both classes of some label, have enough patients for a study.
  /// - Parameter patients: the patient of each image.
  func hasEnough(patients: [String]) -> Bool {
    func counts(by key: (ManifestEntry) -> (some Hashable)?) -> [Int] {
      let groups = Dictionary(grouping: zip(manifest.entries, patients)) { key($0.0) }
      return groups.filter { $0.key != nil }.map { Set($1.map(\.1)).count }
    }
    guard settings.labelPolicy != nil else {
      return counts { $0.split == nil ? $0.label : nil }.allSatisfy { $0 >= SplitFractions.minFolds }
    }
    return manifest.findings.contains { label in
      counts { $0.labels[label].classIndex }.count { $0 >= MultiLabel.minPatientCount } == 2
    }
  }

  /// Returns `[label in this reading, label in other]` for each image that both readings contain.
  func commonLabels(with other: DatasetReading) -> [[String]] {
    let labels = Dictionary(manifest.entries.map { ($0.pixels, $0.label + $0.labels.key) }) { first, _ in first }
    return other.manifest.entries.compactMap { entry in
      labels[entry.pixels].map { [$0, entry.label + entry.labels.key] }
    }
  }

  /// Returns whether this reading contains more than half of the images of `other`.
  func covers(_ other: DatasetReading) -> Bool {
    2 * commonLabels(with: other).count > other.manifest.entries.count
  }

  /// Returns whether this reading contains most images of `other` and divides them into the same classes, whatever the
  /// classes are called.
  func agrees(with other: DatasetReading) -> Bool {
    let pairs = Set(commonLabels(with: other))
    return covers(other) && [0, 1].allSatisfy { side in Set(pairs.map { $0[side] }).count == pairs.count }
  }

  /// Returns whether two readings join the same table to the paths, but by different columns.
  func joinsOtherRows(than other: DatasetReading) -> Bool {
    let keys = [layout, other.layout].map { layout in Set(layout.imageFields.compactMap { layout.table?.columns[$0] }) }
    return layout.table?.path == other.layout.table?.path && !keys.contains([]) && keys[0] != keys[1]
  }

  /// Returns whether this reading finds more images than `other` or, if both find equally many, more masks, splits or
  /// other metadata.
  func findsMore(than other: DatasetReading) -> Bool {
    other.counts.lexicographicallyPrecedes(counts)
  }

  private var counts: [Int] {
    let entries = manifest.entries
    return [
      entries.count, entries.count { $0.mask != nil }, hasNamedMasks ? 1 : 0, layout.table == nil ? 0 : 1,
      entries.count { $0.split != nil }, entries.count { $0.patient.isNamed || $0.site != nil },
    ]
  }

  private var hasNamedMasks: Bool {
    layout.hasMasksOfLabels || settings.maskFolder.flatMap { PathKind(of: "\($0)/../labelmap.txt") } != nil
  }

  /// Returns the reading with masks from a folder with a common name (see `maskFolders`), or else with masks that are
  /// recognized by their pixels. Returns `nil` if no masks are found, or if the settings already specify masks.
  func withMaskFiles() -> DatasetReading? {
    guard !manifest.entries.hasMasks || layout.recognizesMasks, settings.annotations == nil else { return nil }
    for path in Self.maskFolders.map({ "\(layout.root)/\($0)" }) where PathKind(of: path) == .directory {
      if let masked = changing({ settings, _ in settings.maskFolder = path }) { return masked }
    }
    guard !layout.isFolder else { return nil }
    return changing { settings, layout in
      settings.maskSearch = .automatic
      layout.recognizesMasks = true
    }
  }
}
