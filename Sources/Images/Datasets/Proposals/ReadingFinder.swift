import DatasetSources
import Documents
import Foundation
import Images

/// Finds all ways to read a folder as a dataset. If there are several, the user chooses one. Labels can come from a
/// table, from folder or file names, or from annotations. If a source is evidently a label, such as a column
/// `diagnosis` or the folders `benign` and `malignant`, other columns and parts of file names are treated as metadata.
/// A layout with one folder per class is always offered. Readings that give the images the same labels are merged.
final class ReadingFinder {
  private let folder: String
  private let tables: [String]

  /// The proposer for the images alone, and then one for each way to join a table to them.
  private let proposers: [PatternProposer]

  /// The reasons why tables and annotations cannot be used.
  private(set) var problems: [any Error] = []

  /// The files and folders that have annotations.
  private(set) lazy var annotations: [String] = {
    let boxes = tables.filter(CSVTable.seemsToHaveBoxes)
    let names = ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).sorted()
    let usual = names.filter { $0.lowercased().hasPrefix("annotations") && !ColumnDetector.isTable($0) }.map {
      "\(folder)/\($0)"
    }
    let found = usual.flatMap { path in attempt { try AnnotationFiles(path: path).sources } ?? [] }
    return (boxes + (found.isEmpty ? (try? AnnotationFiles(path: folder).sources) ?? [] : found)).uniqued()
  }()

  init(folder: String) throws {
    let tree = try FileTree(below: URL(filePath: folder), skipsUnreadable: true)
    self.folder = folder
    tables = tree.inputFiles.filter(ColumnDetector.isTable).prefix(ColumnDetector.maxTableCount).map {
      "\(folder)/\($0)"
    }
    proposers = PatternProposer.all(in: folder, files: tree.visibleFiles, tables: tables)
  }

  /// Returns at least one reading. If no labels are usable, it returns a reading whose study file then explains why.
  /// - Throws: `DatasetError` if no images can be listed.
  func readings() throws -> [DatasetReading] {
    let all = try labeledReadings()
    let named = all.filter { $0.kind == .named }
    let remaining = all.filter { reading in
      [.named, .classFolders].contains(reading.kind) || !named.contains { $0.covers(reading) }
    }
    let usable = remaining.filter(\.hasUsableLabels)
    let likely = usable.filter { $0.kind != .unlikely }
    if likely.isEmpty, let unusable = remaining.first(where: { $0.kind != .unlikely }) { return [unusable] }
    guard !usable.isEmpty else { return [try unlabeled()] }
    // A column whose name marks it as a label is offered even if it is unusable, since it may only need a setting such
    // as a threshold.
    let incomplete = named.contains(where: \.hasUsableLabels) ? [] : named.prefix(1)
    return incomplete
      + Self.distinct(likely.isEmpty ? usable : likely).flatMap { $0.withSplits() }.flatMap { $0.withPatients() }
      .flatMap { $0.withAnnotations { annotations } }
  }

  /// The layouts in which the folder may have labels, for a test set whose classes are known.
  var candidateLayouts: [DatasetLayout] {
    let inTables = tableSettings.compactMap(\.source.layout).flatMap { layout -> [DatasetLayout] in
      guard !layout.isTableOnly, let all = try? LabelCandidates(layout).inTable else { return [layout] }
      return all.map(\.layout) + [layout]
    }
    guard let paths = proposers.first else { return inTables }
    let inPaths = (try? LabelCandidates(paths.layout(naming: .candidates)).inPaths) ?? []
    return inTables + ((try? classFolders()) ?? []).map(\.layout) + inPaths.map(\.layout) + [
      paths.layout(naming: .nothing)
    ]
  }

  /// Merges readings that give the images the same labels. A reading with a table is never replaced by a reading
  /// without a table, since the table may also contain patients and splits.
  private static func distinct(_ readings: [DatasetReading]) -> [DatasetReading] {
    readings.reduce(into: []) { kept, reading in
      guard let index = kept.firstIndex(where: { $0.isSame(as: reading) }) else { return kept.append(reading) }
      let losesTable = reading.layout.table == nil && kept[index].layout.table != nil
      if !losesTable, reading.findsMore(than: kept[index]) { kept[index] = reading }
    }
  }

  private func attempt<Value>(_ body: () throws -> Value) -> Value? {
    do {
      return try body()
    } catch {
      problems.append(error)
      return nil
    }
  }

  private func labeledReadings() throws -> [DatasetReading] {
    let all = tableSettings.flatMap(readings)
    // If there is a table of labels, a table of bounding boxes provides only annotations, not labels.
    let ofBoxes = tables.filter(CSVTable.seemsToHaveBoxes)
    let others = all.filter { !ofBoxes.contains($0.layout.table?.path ?? "") }
    let ofTables = others.contains { $0.kind == .named } ? others : all
    let folders = Result { try classFolders() }
    if let readings = try? folders.get(), !readings.isEmpty { return ofTables + readings }
    let tableProblem = problems.first
    let ofAnnotations = ofTables.contains { $0.kind == .named } ? [] : annotationReadings()
    // Errors from reading the class folders or a table are thrown only if no other source has labels.
    if ofTables.isEmpty, ofAnnotations.isEmpty {
      _ = try folders.get()
      if let tableProblem { throw tableProblem }
    }
    return ofTables + pathReadings() + ofAnnotations
  }

  /// Returns a reading without labels, as a fallback if no usable labels were found.
  private func unlabeled() throws -> DatasetReading {
    if let layout = proposers.last?.layout(naming: .candidates), let reading = try? DatasetReading(unlabeled: layout) {
      return reading
    }
    if proposers.isEmpty, let table = tables.first(where: { ColumnDetector.wellKnownColumns(in: $0) != nil }) {
      let data = "`data: {table: \(YAMLText.scalar(table)), root: FOLDER}`"
      throw DatasetError(table, "the table is not beside its images. Name their folder in a study file: \(data)")
    }
    return try plainClassFolders()
  }
}

/// Labels in tables.
extension ReadingFinder {
  /// The settings, without labels, of each table that lists images or can be joined to their paths.
  private var tableSettings: [DatasetSettings] {
    let listing = tables.filter { $0.parentFolder == folder }.compactMap(ColumnDetector.layout(listingImagesIn:))
    let all = (listing + proposers.dropFirst().map { $0.layout(naming: .nothing) }).map {
      DatasetSettings(source: .files($0))
    }
    // Tables such as `train.csv` and `test.csv` are the splits of one dataset if they have the columns of the training
    // table.
    guard var merged = listing.first(where: { DatasetSplit(inNameOf: $0.path) == .training }),
      let training = ColumnDetector(path: merged.path)
    else { return all }
    let lists = listing.map(\.path).compactMap { path in DatasetSplit(inNameOf: path).map { ($0.rawValue, path) } }
      .filter { ColumnDetector(path: $1)?.isSplit(of: training) == true }
    guard lists.count > 1, lists.firstDuplicate(by: \.0) == nil else { return all }
    merged.table?.file = .merged(lists.map(\.1))
    var settings = DatasetSettings(source: .files(merged))
    settings.splitFiles = .lists(Dictionary(uniqueKeysWithValues: lists))
    return [settings] + all.filter { !lists.map(\.1).contains($0.source.layout?.table?.path ?? "") }
  }

  private func readings(ofTable unlabeled: DatasetSettings) -> [DatasetReading] {
    guard let layout = unlabeled.source.layout, let all = attempt({ try LabelCandidates(layout).inTable }) else {
      return []
    }
    let results = all.map { candidate in
      var settings = unlabeled
      settings.source = .files(candidate.layout)
      return Result { try DatasetReading(settings, name: candidate.name, kind: candidate.kind) }
    }
    let listed = results.compactMap { try? $0.get() }
    guard let first = listed.first else { return results.prefix(1).compactMap { attempt($0.get) } }
    // All readings of a table have the same files, and searching for masks is slow. If the first reading has no masks,
    // the others are not searched.
    let masked = first.withMaskFiles().map { [$0] + listed.dropFirst().map { $0.withMaskFiles() ?? $0 } }
    return (masked ?? listed).map(withMasksOfLabels)
  }

  /// Returns the reading in which the paths of masks name their labels, if they do.
  private func withMasksOfLabels(_ reading: DatasetReading) -> DatasetReading {
    guard reading.settings.labelPolicy != nil, reading.layout.masks != nil,
      let named = proposers.map({ $0.layout(naming: .labelOfMasks) }).first(where: {
        $0.images == reading.layout.images
      })
    else { return reading }
    return reading.changing { $1.masks = named.masks } ?? reading
  }
}

/// Labels in paths and in annotations.
extension ReadingFinder {
  private func reading(_ layout: DatasetLayout, name: String, kind: LabelCandidates.Kind = .unnamed) throws
    -> DatasetReading
  {
    let reading = try DatasetReading(DatasetSettings(source: .files(layout)), name: name, kind: kind)
    return reading.withMaskFiles() ?? reading
  }

  /// Returns the reading that finds the most images and metadata, among `reading` and the `others` that agree with it.
  /// It comes first in the result, before any readings that join the same table by another column.
  private func fullest(_ reading: DatasetReading, among others: [DatasetReading]) -> [DatasetReading] {
    let fullest = others.reduce(reading) { $1.agrees(with: $0) && $1.findsMore(than: $0) ? $1 : $0 }
    return [fullest] + others.filter { $0.agrees(with: fullest) && $0.joinsOtherRows(than: fullest) }
  }

  private func plainClassFolders() throws -> DatasetReading {
    let reading = try reading(DatasetLayout(proposingClassFoldersIn: folder), name: "")
    try reading.settings.checkClassFolders(reading.manifest)
    return reading
  }

  /// Returns the readings with a folder per class; none unless one level of folders looks like classes.
  private func classFolders() throws -> [DatasetReading] {
    let layouts = proposers.map { $0.layout(naming: .classFolder) }
    let patterns = layouts.map { $0.hasLabelField ? try? reading($0, name: "") : nil }
    let pattern = patterns.first ?? nil
    if pattern == nil, proposers.first?.hasAmbiguousFolders == true { return [] }
    var found = pattern
    do {
      let plain = try plainClassFolders()
      let main = pattern ?? layouts.first.flatMap { try? DatasetReading(unlabeled: $0) }
      // The patterns know the folders of patients, sites and masks, which the plain reading may take for classes.
      let knowsMore =
        pattern?.manifest.entries.contains { $0.mask != nil || $0.patient.isNamed || $0.site != nil } == true
      if main.map({ !plain.takesStraysForClasses(beside: $0) && (!knowsMore || plain.agrees(with: $0)) }) ?? true {
        found = plain
      }
    } catch let error as DatasetError
      where error.hasNoLabels || pattern?.layout.images[0].text.hasPrefix("{label}/") == false
    {
      // The error is ignored, since it concerns folders that the patterns do not treat as classes.
    }
    guard let found else { return [] }
    return fullest(found, among: patterns.compactMap(\.self)).map { reading in
      var reading = reading
      let classes = ClassName.sorted(Set(reading.manifest.entries.map(\.label)))
      reading.name = "the folders \(classes.shortList(maxCount: 3))"
      reading.kind = classes.contains(where: ClassName.isDiagnosis) ? .named : .classFolders
      return reading
    }
  }

  private func pathReadings() -> [DatasetReading] {
    // A table that cannot be read may have the real labels.
    let areJoined = Set(proposers.compactMap(\.joinedTable)).count == tables.count
    let isInDoubt = !problems.isEmpty || !areJoined || !UnreadableTables.hints(in: folder).isEmpty
    let all = proposers.map { proposer in
      ((try? LabelCandidates(proposer.layout(naming: .candidates)).inPaths) ?? []).compactMap {
        try? reading($0.layout, name: "the paths, \($0.name)", kind: isInDoubt ? .doubtful : $0.kind)
      }
    }
    return (all.first ?? []).flatMap { fullest($0, among: Array(all.dropFirst().joined())) }
  }

  /// Returns readings whose labels are the categories of annotated objects. The categories become classes if nearly
  /// every image has exactly one category. Otherwise, the dataset is multi-label.
  private func annotationReadings() -> [DatasetReading] {
    guard let layout = proposers.first?.layout(naming: .nothing).withoutExplicitMasks else { return [] }
    return annotations.compactMap { path in
      let both = [LabelRule.name, .several(LabelPolicy())].compactMap { rule in
        var labeled = layout
        labeled.labelRule = rule
        var settings = DatasetSettings(source: .files(labeled))
        settings.annotations = path
        return try? DatasetReading(settings, name: "the categories of the annotated objects")
      }.filter(\.hasUsableLabels)
      let minCount = (1 - ManifestNote.maxAffectedFraction) * Double(both.last?.manifest.entries.count ?? 0)
      return both.first { Double($0.manifest.entries.count) >= minCount }
    }
  }
}

extension DatasetReading {
  /// Returns whether two readings are duplicates. Readings with different annotation files never are, since one file
  /// may have boxes and the other outlines of the same objects. Nor are readings that give an image different rows of a
  /// table, or put it in different splits.
  fileprivate func isSame(as other: DatasetReading) -> Bool {
    Set([self, other].compactMap(\.settings.annotations)).count < 2 && agrees(with: other) && other.covers(self)
      && !joinsOtherRows(than: other)
      && Dictionary(grouping: manifest.entries + other.manifest.entries, by: \.pixels).values.allSatisfy {
        Set($0.compactMap(\.split)).count < 2
      }
  }

  /// Returns whether this reading mistakes stray images, such as the figures in a repository, for classes. That is
  /// assumed if it lacks most images of `other`, or if it puts all of them in one class and its remaining classes are
  /// tiny.
  fileprivate func takesStraysForClasses(beside other: DatasetReading) -> Bool {
    let names = Set(other.manifest.entries.map(\.name))
    let labels = manifest.entries.filter { names.contains($0.name) }.map(\.label)
    guard 2 * labels.count >= names.count else { return true }
    let main = Set(labels)
    guard main.count == 1 else { return false }
    let counts = Dictionary(grouping: manifest.entries.map(\.label).filter { !main.contains($0) }, by: \.self)
      .values.map(\.count)
    return counts.contains { $0 < SplitFractions.minFolds }
      || counts.reduce(0, +) * FolderSample.outlierSizeRatio < manifest.entries.count
  }
}
