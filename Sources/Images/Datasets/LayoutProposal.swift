import DatasetSources
import Documents
import Foundation
import Images

/// A description of a folder's images, classes, masks and patients, guessed from its files.
///
/// A study file gets the result, and is then read as it is. Only `folder` and `masks: auto` recognize masks again.
package struct LayoutProposal {
  package private(set) var settings: DatasetSettings

  /// The images that the settings list. They have no labels if the patterns leave open which field is the class.
  private(set) var manifest: DatasetManifest

  /// The reasons why tables, masks or annotations beside the images cannot be used, and the choice of the class.
  private(set) var notes: [String] = []

  /// The patients in the paths, if `settings.patients` has their patterns.
  private(set) var patients: PatientFinder?

  /// - Throws: `DatasetError` if no layout fits the folder.
  package init(folder: String) throws {
    let withClasses = Result { try Self(classesIn: folder) }
    let classes = try? withClasses.get()
    let areNumbers = classes?.hasNumbersForClasses == true
    guard areNumbers || classes?.hasStatedClasses != true,
      let labeled = LabelProposal.best(in: folder, tables: Self.tables(in: folder), replacesNumbers: areNumbers)
    else {
      if classes?.manifest.entries.allSatisfy(\.label.isEmpty) != false {
        try LabelProposal.validate(tables: Self.tables(in: folder))
      }
      self = try withClasses.get()
      return
    }
    self.init(labeled.settings, labeled.manifest)
    notes = labeled.notes
  }

  /// Whether a table or the folders give each image one class.
  private var hasStatedClasses: Bool {
    let isStated = !manifest.rawLabels.isEmpty || areClassesFolders
    return isStated && (try? settings.classNames(in: manifest)) != nil
  }

  private var areClassesFolders: Bool {
    settings.source.layout?.images.contains { $0.text.contains(/\{label\}.*\//) } == true
  }

  /// Whether the classes only count files or folders, as in `crop_2.png` or `upload3/`, unlike `0/` or `grade_3/`.
  private var hasNumbersForClasses: Bool {
    let stems = Set(manifest.entries.map { $0.label.filter { !$0.isNumber } })
    guard manifest.rawLabels.isEmpty, stems.count == 1, let first = manifest.entries.first,
      first.label.contains(where: \.isNumber), !first.path.contains(/(?i)(class|label|grade|stage|type|level)[ _-]?\d/)
    else { return false }
    return stems != [""] || !first.path.split(separator: "/").contains { $0 == first.label }
  }

  private init(classesIn folder: String) throws {
    let table = Result { try Self.table(in: folder).map { try Self(addingMasksTo: $0, folder: folder) } }
    self = try Self.best(for: folder, table: table)
    // The table may have other classes than the folders, or the patients.
    if case .failure(let error) = table, settings.source.layout?.table == nil {
      notes.append("no table is used: \(error)")
    }
    takeOnlyClassCandidate()
    addAnnotations(in: folder)
    if !hasMasks { notes += Self.notes(onMasksBeside: folder) }
  }

  private init(_ settings: DatasetSettings, _ manifest: DatasetManifest) {
    self.settings = settings
    self.manifest = manifest
  }

  private init(_ layout: DatasetLayout, _ manifest: DatasetManifest) {
    self.init(DatasetSettings(source: .files(layout)), manifest)
  }

  private var hasMasks: Bool { manifest.entries.contains { $0.mask != nil } }

  /// Makes a field or a column the class if the images have none, and nothing else could be it.
  private mutating func takeOnlyClassCandidate() {
    guard manifest.entries.allSatisfy(\.label.isEmpty), let layout = settings.source.layout,
      let candidate = try? LabelCandidates(ImageListing(layout)).unambiguousChoice()
    else { return }
    // Columns such as `sex` and `scanner` are rarely what is to be learned.
    if let column = candidate.layout.table?.columns["label"], ColumnMeaning(name: column) != .unknown { return }
    var labeled = settings
    labeled.source = .files(candidate.layout)
    guard let listed = try? labeled.manifest() else { return }
    settings = labeled
    manifest = listed
    notes.append("the class is taken from \(candidate.description). Nothing else could be it")
  }

  /// Adds patterns for the patients if the layout names none, a field of all paths clearly is the patient, and a study
  /// can keep each patient in one split. Otherwise, preparing the dataset warns of such a field.
  mutating func addPatients() {
    let entries = manifest.entries
    guard !entries.contains(where: \.patient.isNamed), let finder = PatientFinder(entries),
      finder.unmatchedCount == 0, finder.evidence > .similarKinds,
      finder.dividedCount(entries.map { $0.split?.index ?? -1 }) == 0
    else { return }
    let unassigned = zip(entries, finder.patients).filter { entry, _ in entry.split == nil }
    let counts = Dictionary(grouping: unassigned, by: \.0.label).values.map { Set($0.map(\.1)).count }
    guard counts.allSatisfy({ $0 >= SplitFractions.minFolds }) else { return }
    settings.patients = .patterns(finder.patterns)
    patients = finder
  }
}

/// Chooses among a table, patterns, and a folder per class.
extension LayoutProposal {
  private static func tables(in folder: String) -> [String] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
    return names.filter(ColumnDetector.isTable).sorted().map { "\(folder)/\($0)" }
  }

  /// The table directly in the folder whose columns have common names; `nil` if there is none. It has precedence over
  /// folders of classes. Other tables are joined to patterns.
  private static func table(in folder: String) throws -> DatasetLayout? {
    let layouts = tables(in: folder).compactMap(ColumnDetector.layout(withWellKnownNamesIn:))
    guard layouts.count > 1 else { return layouts.first }
    let names = layouts.map { NSString(string: $0.path).lastPathComponent }
    throw DatasetError(
      folder,
      "several tables list images: \(names.quotedList()). Name one in a study file, such as "
        + "`data: {table: \(YAMLText.scalar(names[0]))}`")
  }

  /// Returns the patterns that are proposed for the folder, unless a table or a folder per class describes it as well.
  /// - Parameter table: what a table with common column names gives; `nil` if the folder has none.
  private static func best(for folder: String, table: Result<Self?, any Error>) throws -> Self {
    if let listed = try? table.get(), listed.settings.maskSearch == nil, listed.settings.maskFolder == nil {
      // Only a second table can list masks that have not been found.
      guard !listed.hasMasks, tables(in: folder).count > 1,
        let layout = PatternProposer(folder: folder)?.proposal.layout,
        layout.maskTable != nil, let manifest = try? ImageListing(layout).manifest()
      else { return listed }
      return Self(layout, manifest)
    }

    func classFolders() throws -> Self {
      try Self(addingMasksTo: DatasetLayout(proposingClassFoldersIn: folder), folder: folder)
    }

    guard let proposal = PatternProposer(folder: folder)?.proposal else {
      return try table.get() ?? tableWithoutImages(in: folder) ?? classFolders()
    }
    guard proposal.hasClearLabel,
      let manifest = try? DatasetSettings(source: .files(proposal.layout)).manifest()
    else {
      if let listed = try? table.get() { return listed }
      guard let unlabeled = try? ImageListing(proposal.layout).manifest() else {
        return try table.get() ?? classFolders()
      }
      // The study file gets the patterns, and reading it lists what could be the class.
      let open = Self(proposal.layout, unlabeled)
      guard !proposal.hasAmbiguousFolders, proposal.layout.table == nil else { return open }
      do {
        let other = try table.get() ?? classFolders()
        return other.takesStraysForClasses(beside: unlabeled) ? open : other
      } catch let error as DatasetError where error.hasNoLabels {
        return open
      }
    }
    let patterns = Self(proposal.layout, manifest)
    do {
      let other = try (try? table.get()) ?? classFolders()
      return !other.takesStraysForClasses(beside: manifest) && other.isBetter(than: patterns) ? other : patterns
    } catch let error as DatasetError where !error.hasNoLabels && proposal.layout.images[0].text.hasPrefix("{label}/") {
      // If the patterns also take the outermost folders for the classes, the objections to these apply to both.
      throw error
    } catch {
      return patterns
    }
  }

  /// Reads the only table with common column names in a folder without images; `nil` for other folders.
  private static func tableWithoutImages(in folder: String) throws -> Self? {
    let layouts = tables(in: folder).compactMap { path in
      ColumnDetector.wellKnownColumns(in: path).map { DatasetLayout.table(path, columns: $0) }
    }
    guard layouts.count == 1, let files = try? FileTree(below: URL(fileURLWithPath: folder)).files,
      !files.contains(where: ImageFileName.isVisibleImage)
    else { return nil }
    do {
      return try Self(addingMasksTo: layouts[0], folder: folder)
    } catch let error as DatasetError {
      let data = "`data: {table: \(YAMLText.scalar(layouts[0].path)), root: FOLDER}`"
      throw error.adding(details: ["The table is not beside its images. Name their folder in a study file: \(data)"])
    }
  }

  /// Whether this lacks most images of some patterns, or has them all in one class, while its other classes are a few
  /// other images, such as the figures in a repository.
  private func takesStraysForClasses(beside other: DatasetManifest) -> Bool {
    let names = Set(other.entries.map(\.name))
    let labels = manifest.entries.filter { names.contains($0.name) }.map(\.label)
    guard 2 * labels.count >= names.count else { return true }
    let main = Set(labels)
    guard main.count == 1 else { return false }
    let counts = Dictionary(grouping: manifest.entries.map(\.label).filter { !main.contains($0) }, by: \.self)
      .values.map(\.count)
    return counts.contains { $0 < SplitFractions.minFolds }
      || counts.reduce(0, +) * FolderSample.outlierSizeRatio < manifest.entries.count
  }

  /// Whether this has the classes of some patterns, and has more images or masks, or is as good and simpler.
  private func isBetter(than patterns: Self) -> Bool {
    let others = patterns.manifest.entries
    let isPlain = others.allSatisfy { $0.mask == nil && !$0.patient.isNamed && $0.site == nil }
    if isPlain, patterns.settings.source.layout?.table == nil { return true }
    let labels = Dictionary(manifest.entries.map { ($0.name, $0.label) }) { first, _ in first }
    guard others.allSatisfy({ labels[$0.name] == $0.label }) else { return false }
    return manifest.entries.count > others.count
      || manifest.entries.count { $0.mask != nil } > others.count { $0.mask != nil }
      || settings.maskFolder.map { FileManager.default.fileExists(atPath: "\($0)/../labelmap.txt") } == true
  }
}

/// Finds masks and annotations.
extension LayoutProposal {
  /// The names of folders and files that often have the masks of a dataset.
  private static let maskNames = [
    "masks", "SegmentationClass", "labels", "annotations", "annotations.json", "annotations.xml",
  ]

  /// Lists the images and, unless they have masks already, adds the first masks or annotations that fit them.
  private init(addingMasksTo layout: DatasetLayout, folder: String) throws {
    let settings = DatasetSettings(source: .files(layout))
    let plain = Result { try Self(listing: settings) }
    // A folder of masks is named if there is one, since it may have a file with the names of their colors.
    let hasMaskFolder = Self.maskNames.contains { FileManager.default.fileExists(atPath: "\(folder)/\($0)") }
    if let found = try? plain.get(), found.hasMasks, !(layout.recognizesMasks && hasMaskFolder) {
      self = found
      if layout.recognizesMasks, !layout.isFolder { self.settings.maskSearch = .automatic }
      return
    }
    var problems: [String] = []
    let others = Self.hasAnnotations(folder) ? [folder] : []
    for candidate in Self.settingsWithMasks(settings, folder: folder, others: others) {
      do {
        self = try Self(listing: candidate)
        notes = problems
        return
      } catch {
        if case .success = plain { problems.append("\(error)") }
      }
    }
    var searching = layout
    searching.recognizesMasks = true
    let found = layout.recognizesMasks ? nil : try? Self(listing: DatasetSettings(source: .files(searching)))
    self = try found.flatMap { $0.hasMasks ? $0 : nil } ?? plain.get()
    if hasMasks, !layout.isFolder { self.settings.maskSearch = .automatic }
    notes = problems
  }

  private init(listing settings: DatasetSettings) throws {
    let manifest = try settings.manifest().withMasks(of: settings)
    try settings.checkClassFolders(manifest)
    self.init(settings, manifest)
  }

  /// Gives the images of patterns without masks the annotations in their folder, if there are any that fit them.
  private mutating func addAnnotations(in folder: String) {
    guard let layout = settings.source.layout, !layout.images.isEmpty, !layout.recognizesMasks, !hasMasks,
      Self.hasAnnotations(folder)
    else { return }
    var annotated = settings
    annotated.annotations = folder
    do {
      manifest = try manifest.withMasks(of: annotated)
      settings = annotated
    } catch {
      notes.append("\(error)")
    }
  }

  /// Returns, for each existing folder or file that may contain masks, a copy of the settings that uses it.
  /// - Parameter others: paths to try after those with common names.
  private static func settingsWithMasks(
    _ settings: DatasetSettings, folder: String, others: [String]
  ) -> [DatasetSettings] {
    let existing = maskNames.map { "\(folder)/\($0)" }.filter { FileManager.default.fileExists(atPath: $0) }
    return (existing + others).uniqued().map { path in
      var candidate = settings
      // A folder such as `labels` contains masks or, for example, files of YOLO.
      let files = path == folder ? [] : (try? FileTree(below: URL(fileURLWithPath: path)).files) ?? []
      if files.contains(where: ImageFileName.isVisibleImage) {
        candidate.maskFolder = path
      } else {
        candidate.annotations = path
      }
      return candidate
    }
  }

  /// Names masks, annotations or boxes in the folder of a dataset that has no masks, with the way to use them; `nil`
  /// if there are none, or if the settings decline them.
  package static func note(onMasksUnusedBy settings: DatasetSettings) -> String? {
    guard settings.maskSearch == nil, let layout = settings.source.layout,
      let manifest = try? settings.manifest()
    else { return nil }
    let folder = layout.root
    let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
    let files = names.filter(AnnotationFiles.hasAnnotationExtension).sorted().prefix(maxTriedFiles).map {
      "\(folder)/\($0)"
    }
    // The folder of a table may contain much else, which is not searched without a reason.
    let searchesFolder =
      !layout.images.isEmpty || manifest.entries.evenlySpacedSample(of: 200).contains(where: hasSidecar)
    var problem: String?
    for candidate in settingsWithMasks(settings, folder: folder, others: (searchesFolder ? [folder] : []) + files) {
      guard let path = candidate.maskFolder ?? candidate.annotations else { continue }
      let annotated: DatasetManifest
      do {
        annotated = try manifest.withMasks(of: candidate)
      } catch {
        // Files with other names may be anything.
        if maskNames.contains(where: { path == "\(folder)/\($0)" }) { problem = problem ?? "\(error)" }
        continue
      }
      let field = candidate.maskFolder == nil ? "annotations" : "masks"
      let count = annotated.entries.count { $0.mask != nil }
      return """
        the \(field) of \(count.counted("image")) are not used. To use them, add `\(field): \(YAMLText.scalar(path))` \
        to `data`; otherwise, `masks: none`
        """
    }
    if let problem { return "annotations are not used: \(problem). To do without them, add `masks: none` to `data`" }
    var searching = layout
    searching.recognizesMasks = true
    if !layout.recognizesMasks, (try? Self(listing: DatasetSettings(source: .files(searching))))?.hasMasks == true {
      return "files that are named like masks are not used. To use them, add `masks: auto` to `data`"
    }
    let documents = names.filter { $0.contains(/(?i)\.(\w*json|jsonl|xml)$/) }.sorted().prefix(maxTriedFiles)
    if let path = documents.map({ "\(folder)/\($0)" }).first(where: seemsToHaveShapes) {
      return """
        \(path) seems to have annotations, which are not used. To use them, export them for these images as \
        \(AnnotationFiles.formats); otherwise, add `masks: none` to `data`
        """
    }
    return tables(in: folder).first(where: CSVTable.seemsToHaveBoxes).map { path in
      """
      \(path) seems to have boxes, which are not used. To use them, give it the columns `image`, `label`, `xmin`, \
      `ymin`, `xmax` and `ymax`, and make it the `table` in `data`; otherwise, add `masks: none`
      """
    }
  }

  /// The number of files directly in a folder that are tried as its annotations.
  private static let maxTriedFiles = 10

  /// Returns whether a JSON or XML file has fields for boxes or outlines in its first 16 KiB.
  private static func seemsToHaveShapes(_ path: String) -> Bool {
    guard let data = try? DocumentFile.data(path: path, expected: "annotations", maxBytes: 200_000_000) else {
      return false
    }
    let fields = /(?i)["<](bbox|bndbox|bounding_?box|box2d|coordinates|polygon|shape_attributes)(e?s)?[">]/
    return String(decoding: data.prefix(16_384), as: UTF8.self).contains(fields)
  }

  /// Returns whether an image has a file such as `1.xml` beside `1.jpg`.
  private static func hasSidecar(_ entry: ManifestEntry) -> Bool {
    guard let stem = entry.pixels.files.first?.deletingPathExtension().path else { return false }
    return AnnotationFiles.fileExtensions.contains { FileManager.default.fileExists(atPath: stem + $0) }
  }

  /// Names what may be the masks outside the folder. They are not read, since they may belong to another dataset.
  private static func notes(onMasksBeside folder: String) -> [String] {
    let parent = URL(filePath: folder).deletingLastPathComponent().path
    let paths = maskNames.map { "\(parent)/\($0)" } + ["_masks", "-masks", ".json"].map { folder + $0 }
    return paths.filter { FileManager.default.fileExists(atPath: $0) }.map { path in
      let field = path.contains(/(?i)(masks|class)$/) ? "masks" : "annotations"
      return """
        \(path) is outside the folder, and is not used. If it marks these images, add \
        `\(field): \(YAMLText.scalar(path))` to `data` in the study file
        """
    }
  }

  /// Whether the folder contains files such as `1.json` beside `1.jpg`, `labels/1.txt` for `images/1.jpg`, or
  /// `_annotations.coco.json`.
  private static func hasAnnotations(_ folder: String) -> Bool {
    guard let files = try? FileTree(below: URL(fileURLWithPath: folder)).files else { return false }
    let images = Set(files.filter(ImageFileName.isVisibleImage).map(ImageMatchKey.init))
    return files.contains { file in
      AnnotationFiles.hasAnnotationExtension(file)
        && (images.contains(ImageMatchKey(file)) || NSString(string: file).lastPathComponent.hasPrefix("_annotations"))
    }
  }
}
