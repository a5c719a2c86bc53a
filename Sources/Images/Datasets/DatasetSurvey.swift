import DatasetSources
import Documents
import Foundation
import Images
import Parallelism
import Processes

/// A quick look at a folder of images, for suggesting a study: its files are listed, but only a few images are read.
package struct DatasetSurvey: Sendable {
  /// The images, and the masks or annotations if there are any beside them.
  package let settings: DatasetSettings

  /// The names of the classes; empty if the patterns of `settings` leave open which field is the class.
  package let classes: [String]

  package let imageCount: Int

  /// Whether the files define the splits.
  package let definesSplits: Bool

  /// The median height and width of the images.
  package let size: PixelSize

  /// The median longer side for the class with the smallest images, and for that with the largest ones.
  package let sides: (smallest: Int, largest: Int)

  package let hasMasks: Bool
  package let hasSites: Bool

  /// The reasons why tables, masks or annotations beside the images cannot be used.
  package let notes: [String]

  /// The size of the sample of all images.
  private static let sampleSize = 60

  /// The maximum size of a file that counts as quick to read, in bytes. Larger files take long to read, and so only
  /// `minClassSample` of them are read per class.
  private static let maxQuickBytes = 500_000

  /// The smallest sample of a class for `sides`.
  private static let minClassSample = 5

  package init(folder: String) throws {
    let (settings, manifest, notes) = try Self.addingAnnotations(to: Self.layout(of: folder), folder: folder)
    let hasClasses = manifest.entries.contains { !$0.label.isEmpty }
    var classes: [String] = []
    do {
      if hasClasses { classes = try settings.classNames(manifest) }
    } catch {
      // Labels that are no classes yet need a line in the study file, which reading that file names.
      guard case .patterns = settings.source else { throw error }
    }
    let entries = manifest.entries.filter { classes.isEmpty || classes.contains($0.label) }
    let sample = Self.sample(of: entries)
    let results = concurrentMap(sample.count, threads: AvailableCores.count) { index in
      var entry = sample[index]
      entry.mask = nil
      if case .series(let files) = entry.pixels { entry.pixels = .image(files[0]) }
      // Photographs are decoded as small as possible, since only their size matters.
      return Result { (entry.label, try StackReader.read(entry, reducingTo: PixelSize(rows: 1, columns: 1)).fullSize) }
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
    hasMasks = entries.contains { $0.mask != nil }
    hasSites = entries.contains { $0.site != nil }
    definesSplits = manifest.randomSplits.count < DatasetSplit.allCases.count
    self.settings = settings
    self.classes = classes
    imageCount = entries.count
    self.notes = notes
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

  /// Settings that describe a folder, the images that they list, and why other tables or masks cannot be used.
  private typealias Layout = (settings: DatasetSettings, manifest: DatasetManifest, notes: [String])

  /// The patterns that describe a folder with its classes; `nil` if there are none, or if it needs none.
  static func patterns(for folder: String) -> PatternSource? {
    guard let layout = try? layout(of: folder), case .patterns(let source) = layout.settings.source else { return nil }
    return layout.manifest.entries.contains { !$0.label.isEmpty } ? source : nil
  }

  /// The patterns that are proposed for the folder, unless a table or a folder per class describes it as well.
  private static func layout(of folder: String) throws -> Layout {
    let table = Result { try DatasetTables.withCommonNames(in: folder).map { try addingMasks(to: $0, folder: folder) } }
    var chosen = try layout(of: folder, table: table)
    if case .patterns(let source) = chosen.settings.source, source.table != nil { return chosen }
    // The table may have other classes than the folders, or the patients.
    if case .failure(let error) = table { chosen.notes.append("no table is used: \(error)") }
    return chosen
  }

  /// - Parameter table: the layout that a table with common column names gives; `nil` if the folder has none.
  private static func layout(of folder: String, table: Result<Layout?, any Error>) throws -> Layout {
    if let layout = try? table.get(), layout.settings.maskSearch == nil, layout.settings.maskFolder == nil {
      // Only a second table can list masks that have not been found.
      let lacksMasks = layout.settings.annotations == nil && layout.manifest.entries.allSatisfy { $0.mask == nil }
      guard lacksMasks, DatasetTables.names(in: folder).count > 1, let source = PatternProposal(folder: folder)?.source,
        source.maskTable != nil, let manifest = try? source.manifestWithOptionalClasses()
      else { return layout }
      return (DatasetSettings(source: .patterns(source)), manifest, [])
    }

    func withoutPatterns() throws -> Layout {
      try table.get() ?? addingMasks(to: .folder(path: folder), folder: folder)
    }

    guard let proposal = PatternProposal(folder: folder) else {
      guard let source = DatasetTables.withoutImages(in: folder) else { return try withoutPatterns() }
      do {
        return try addingMasks(to: source, folder: folder)
      } catch let error as DatasetError {
        let data = "`data: {table: \(YAMLText.scalar(source.path)), root: FOLDER}`"
        throw error.adding(details: ["The table is not beside its images. Name their folder in a study file: \(data)"])
      }
    }
    let proposed = DatasetSettings(source: .patterns(proposal.source))
    guard proposal.hasClass, let manifest = try? proposed.manifest() else {
      if let layout = try? table.get() { return layout }
      guard let unlabeled = try? proposal.source.manifestWithOptionalClasses() else { return try withoutPatterns() }
      // The study file gets the patterns, and reading it lists what could be the class.
      let open: Layout = (proposed, unlabeled, [])
      guard !proposal.doubtsFolders, proposal.source.table == nil else { return open }
      do {
        let layout = try withoutPatterns()
        return takesStraysForClasses(layout.manifest, beside: unlabeled) ? open : layout
      } catch let error as DatasetError where error.lacksClasses {
        return open
      }
    }
    let patterns: Layout = (proposed, manifest, [])
    do {
      let other = try (try? table.get()) ?? addingMasks(to: .folder(path: folder), folder: folder)
      guard !takesStraysForClasses(other.manifest, beside: manifest) else { return patterns }
      return isBetter(other, than: manifest, of: proposal.source) ? other : patterns
    } catch {
      // If the patterns also take the outermost folders for the classes, the objections to these apply to both.
      let lacksClasses = (error as? DatasetError)?.lacksClasses == true
      guard !lacksClasses, proposal.source.images.text.hasPrefix("{label}/") else { return patterns }
      throw error
    }
  }

  /// Whether a manifest lacks most images of some patterns, or has them all in one class, while its other classes are a
  /// few other pictures, such as the figures in a repository.
  private static func takesStraysForClasses(_ other: DatasetManifest, beside manifest: DatasetManifest) -> Bool {
    let names = Set(manifest.entries.map(\.name))
    let labels = other.entries.filter { names.contains($0.name) }.map(\.label)
    guard 2 * labels.count >= names.count else { return true }
    let main = Set(labels)
    guard main.count == 1 else { return false }
    let counts = Dictionary(grouping: other.entries.map(\.label).filter { !main.contains($0) }, by: \.self)
      .values.map(\.count)
    return counts.contains { $0 < SplitFractions.minFolds }
      || counts.reduce(0, +) * PatternProposal.minImagesPerStray < other.entries.count
  }

  /// Whether another layout has the classes of some patterns, and has more images or masks, or is as good and simpler.
  private static func isBetter(_ other: Layout, than manifest: DatasetManifest, of source: PatternSource) -> Bool {
    let entries = other.manifest.entries
    let isPlain = manifest.entries.allSatisfy { $0.mask == nil && !$0.patient.isNamed && $0.site == nil }
    if isPlain, source.table == nil { return true }
    let labels = Dictionary(entries.map { ($0.name, $0.label) }) { first, _ in first }
    guard manifest.entries.allSatisfy({ labels[$0.name] == $0.label }) else { return false }
    return entries.count > manifest.entries.count
      || entries.count { $0.mask != nil } > manifest.entries.count { $0.mask != nil }
      || other.settings.maskFolder.map { FileManager.default.fileExists(atPath: "\($0)/../labelmap.txt") } == true
  }

  /// Gives the images of patterns without masks the annotations in their folder, if there are any that fit them.
  private static func addingAnnotations(to layout: Layout, folder: String) -> Layout {
    guard case .patterns = layout.settings.source, layout.manifest.entries.allSatisfy({ $0.mask == nil }),
      hasAnnotations(folder)
    else { return layout }
    var annotated = layout
    annotated.settings.annotations = folder
    var applied = annotated.settings
    do {
      try applied.applyAnnotations(to: &annotated.manifest)
      return annotated
    } catch {
      return (layout.settings, layout.manifest, layout.notes + ["\(error)"])
    }
  }

  /// Lists the images and, unless they have masks already, adds the first masks or annotations that fit them.
  private static func addingMasks(to source: DatasetSource, folder: String) throws -> Layout {
    let settings = DatasetSettings(source: source)
    let plain = Result { try settings.manifest() }
    let found = try? plain.get()
    if let found, found.entries.contains(where: { $0.mask != nil }) { return (settings, found, []) }
    var notes: [String] = []
    for candidate in settingsWithMasks(settings, folder: folder) {
      do {
        // Without folders of classes, as in datasets for object detection, annotations define the classes.
        var candidateSettings = candidate
        var candidateManifest = try candidate.manifest()
        try candidateSettings.applyAnnotations(to: &candidateManifest)
        // `candidateSettings` is not returned, since `applyAnnotations` has added mask values to it that a study file
        // does not need.
        return (candidate, candidateManifest, notes)
      } catch {
        if found != nil { notes.append("\(error)") }
      }
    }
    var manifest = try plain.get()
    guard try settings.addRecognizedMasks(to: &manifest) else { return (settings, manifest, notes) }
    var searching = settings
    searching.maskSearch = .automatic
    return (searching, manifest, notes)
  }

  /// Returns, for each existing folder or file that may contain masks, a copy of the settings that uses it.
  private static func settingsWithMasks(_ settings: DatasetSettings, folder: String) -> [DatasetSettings] {
    let parent = URL(fileURLWithPath: folder).standardizedFileURL.deletingLastPathComponent().path
    let names = ["masks", "SegmentationClass", "labels", "annotations", "annotations.json", "annotations.xml"]
    let paths =
      names.flatMap { ["\(folder)/\($0)", "\(parent)/\($0)"] }
      + ["\(folder)_masks", "\(folder)-masks", "\(folder).json"]
    let existing = paths.filter { FileManager.default.fileExists(atPath: $0) }
    let candidatePaths = hasAnnotations(folder) ? existing + [folder] : existing
    return candidatePaths.map { path in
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

  /// Whether the folder contains files such as `1.json` beside `1.jpg`, `labels/1.txt` for `images/1.jpg`, or
  /// `_annotations.coco.json`.
  private static func hasAnnotations(_ folder: String) -> Bool {
    guard let files = try? FileTree(below: URL(fileURLWithPath: folder)).files else { return false }
    let images = Set(files.filter(ImageFileName.isVisibleImage).map(ImagePath.init))
    return files.contains { file in
      AnnotationFiles.hasExtension(file)
        && (images.contains(ImagePath(file)) || NSString(string: file).lastPathComponent.hasPrefix("_annotations"))
    }
  }
}
