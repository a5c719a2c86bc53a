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

  package let classes: [String]
  package let imageCount: Int

  /// Whether the files define the splits.
  package let definesSplits: Bool

  /// The median height and width of the images.
  package let size: PixelSize

  /// The median longer side for the class with the smallest images, and for that with the largest ones.
  package let sides: (smallest: Int, largest: Int)

  package let hasMasks: Bool

  /// Why masks or annotations beside the images cannot be used.
  package let notes: [String]

  /// The size of the sample of all images.
  private static let sampleSize = 60

  /// The smallest sample of a class for `sides`.
  private static let minClassSample = 5

  /// Looks at the images that a table in the folder lists or, without such a table, at those in a folder per class.
  /// - Parameters:
  ///   - filePattern: see `DatasetSettings.filePattern`.
  ///   - labelPattern: see `DatasetSettings.labelPattern`. Tables are then ignored.
  package init(folder: String, filePattern: PathPattern? = nil, labelPattern: PathPattern? = nil) throws {
    var plain = DatasetSettings(source: .folder(path: folder))
    plain.filePattern = filePattern
    plain.labelPattern = labelPattern
    let (settings, manifest, notes) = try Self.layout(of: folder, plain)
    let classes = try settings.classNames(manifest)
    let entries = manifest.entries.filter { classes.contains($0.label) }
    let sample = stride(from: 0, to: entries.count, by: max(1, entries.count / Self.sampleSize)).map { entries[$0] }
    let results = concurrentMap(sample.count, threads: AvailableCores.count) { index in
      var entry = sample[index]
      entry.mask = nil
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
    definesSplits = manifest.randomSplits.count < DatasetSplit.allCases.count
    self.settings = settings
    self.classes = classes
    imageCount = entries.count
    self.notes = notes
  }

  /// Settings that describe a folder, the images that they list, and why other masks cannot be used.
  private typealias Layout = (settings: DatasetSettings, manifest: DatasetManifest, notes: [String])

  /// Tries a table with common column names, folders of classes, and any other table that names images.
  /// - Parameter plain: the settings for folders of classes.
  private static func layout(of folder: String, _ plain: DatasetSettings) throws -> Layout {
    guard plain.labelPattern == nil else { return try addingMasks(to: plain, folder: folder) }
    var settings = plain
    if let table = try DatasetTables.withCommonNames(in: folder) {
      settings.source = table
      return try addingMasks(to: settings, folder: folder)
    }
    do {
      return try addingMasks(to: plain, folder: folder)
    } catch {
      guard let table = try DatasetTables.namingImages(in: folder) else { throw error }
      settings.source = table
      return try addingMasks(to: settings, folder: folder)
    }
  }

  /// Lists the images and, unless they have masks already, adds the first masks or annotations that fit them.
  private static func addingMasks(to settings: DatasetSettings, folder: String) throws -> Layout {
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
        // Not `candidateSettings`, to which `applyAnnotations` has added mask values that a study file does not need.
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

  /// For each existing folder or file that may contain masks, a copy of the settings that uses it.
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
