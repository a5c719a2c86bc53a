import Documents
import Foundation

/// Patterns that describe a folder, derived from the names of its files and the pixels of a few of them.
package struct PatternProposal {
  private typealias Pair = (mask: String, image: Int)

  /// The maximum number of images that are examined. Of more images, runs of neighbors are sampled, so that the files
  /// of a patient stay together.
  private static let maxImages = 4000

  private static let runLength = 40

  /// The minimum number of images. Fewer paths show no pattern.
  private static let minImages = 6

  /// Folders with less than one in this many images, at another depth than the rest, are no classes.
  package static let minImagesPerStray = 50

  package private(set) var layout: DatasetLayout

  /// Whether a field or a column is clearly the class.
  package private(set) var hasClass = false

  /// Whether the paths have folders that are, or may be, something else than the classes.
  package private(set) var doubtsFolders = false

  /// Fails if the folder has too few images.
  package init?(folder: String) {
    let url = URL(fileURLWithPath: folder)
    guard let files = try? FileTree(below: url, skipsUnreadable: true).visibleFiles else { return nil }
    let (scans, allMasks, unpairedMasks) = Self.imagesAndMasks(among: files, in: url)
    let candidates = Self.mainImages(scans, isPaired: { !allMasks[$0].isEmpty })
    guard candidates.count >= Self.minImages else { return nil }
    let tables = files.filter(TableSuggestion.isTable).map { "\(folder)/\($0)" }
    let key = TableKey.best(for: candidates.map { Self.path(of: scans[$0]) }, tables: tables)
    let chosen = candidates.indices.filter { key == nil || key?.values[$0] != nil }.map { candidates[$0] }
    let known = key.map { [PathTemplate.Field(values: $0.values.compactMap(\.self))] } ?? []
    let images = PathTemplate(chosen.map { Self.path(of: scans[$0]) }, known: known)
    let pairs = chosen.enumerated().flatMap { position, index in allMasks[index].map { (mask: $0, image: position) } }
    layout = DatasetLayout(root: folder, images: [images.pattern(names: [:])])
    let hasVolumes = 2 * chosen.count { scans[$0].pixels.isVolume } > chosen.count
    let pathKey = images.parts.contains(.field(0)) ? key : nil
    // A table of masks has precedence over words that their names share with those of images, perhaps by chance.
    if let pathKey, 2 * unpairedMasks.count > pairs.count {
      var listed = self
      listed.nameFields(of: images, pairs: [], key: pathKey, hasVolumes: hasVolumes)
      listed.addMaskTable(for: unpairedMasks, key: pathKey, tables: tables)
      guard listed.layout.maskTable == nil else {
        self = listed
        return
      }
    }
    nameFields(of: images, pairs: pairs, key: pathKey, hasVolumes: hasVolumes)
    // Segmentations among the images are found by their references.
    let areSegmentations = chosen.allSatisfy { allMasks[$0].count == scans[$0].segmentations.count }
    if areSegmentations, !layout.images.firstValues(in: pairs.map(\.mask)).contains(nil) { layout.masks = nil }
  }

  /// Pairs the masks in a folder with the images by a table that names both.
  private mutating func addMaskTable(for masks: [String], key: TableKey, tables: [String]) {
    let folders = Set(masks.map { NSString(string: $0).deletingLastPathComponent })
    guard folders.count == 1, let folder = folders.first, !folder.isEmpty,
      let field = layout.imageFields.first(where: { layout.table?.columns[$0] == key.table.columns[key.column] }),
      let table = TableSource(ofMasksAmong: tables, field: field, values: key.values.compactMap(\.self), masks: masks)
    else { return }
    layout.masks = WildcardPattern(
      parts: [.literal(folder + "/"), .field("mask", constraint: nil), .literal("."), .anything])
    layout.maskTable = table
  }

  private mutating func nameFields(of images: PathTemplate, pairs allPairs: [Pair], key: TableKey?, hasVolumes: Bool) {
    let keyName = key.map { Self.name(of: $0, isInFolder: images.fields[0].isInFolder, hasVolumes: hasVolumes) }
    let meanings = FieldNames(
      images.fields, known: keyName.map { [0: $0] } ?? [:], hasVolumes: hasVolumes, hasMasks: !allPairs.isEmpty)
    var names = meanings.names
    let pairs = Self.withCommonest(allPairs) { Self.depth($0.mask) }
    let pairedFields = images.fields.map { field in
      var paired = field
      paired.values = pairs.map { field.values[$0.image] }
      return paired
    }
    let masks = pairs.isEmpty ? nil : PathTemplate(pairs.map(\.mask), known: pairedFields)
    let maskFields = masks?.fields ?? []
    let maskCandidates = maskFields.indices.dropFirst(images.fields.count).filter { index in
      let values = maskFields[index].values
      // Several masks of an image differ in what they show or who drew them, not in the image's class.
      let isPerImage = Set(zip(pairs, values).map { "\($0.image) \($1)" }).count < 2 * Set(pairs.map(\.image)).count
      return isPerImage
        && FieldValues(values: values).canBeClass(patients: pairs.map { meanings.patients[$0.image] ?? "\($0.image)" })
    }
    let hasMaskFolders = maskCandidates.contains { maskFields[$0].isInFolder }
    let classFolder = hasMaskFolders ? nil : meanings.classFolder
    if let key, let keyName {
      join(key, as: keyName, pathFields: Set(names.values))
      if let column = key.classColumn { layout.table?.columns["label"] = column }
    }
    // Without a clear column, the table may be about anything, such as the ages of the patients.
    if layout.table?.columns["label"] == nil, let classFolder {
      names[classFolder] = "label"
      layout.table = nil
    }
    hasClass = layout.table?.columns["label"] != nil || names.values.contains("label")
    let folders = images.fields.indices.filter { images.fields[$0].isInFolder && names[$0] != "split" }
    doubtsFolders =
      hasMaskFolders || meanings.classCandidates.count(where: folders.contains) > 1
      || (masks != nil && !meanings.classCandidates.isEmpty) || folders.contains { names[$0] == "patient" }
    let candidates = hasClass ? [] : meanings.classCandidates + maskCandidates
    let shared = images.fields.indices.filter { masks?.parts.contains(.field($0)) == true }
    for (stem, indices) in [("field", candidates), ("id", shared)] {
      for index in indices where names[index] == nil {
        let options = (1...).lazy.map { stem == "id" && $0 == 1 ? stem : "\(stem)\($0)" }
        names[index] = options.first { [names] in !names.values.contains($0) }
      }
    }
    layout.images = [images.pattern(names: names)]
    layout.masks = masks?.pattern(names: names)
  }

  private static func name(of key: TableKey, isInFolder: Bool, hasVolumes: Bool) -> String {
    let values = key.values.compactMap(\.self)
    // The whole name of a file is never proposed as its patient.
    guard isInFolder || Set(values).count < values.count else { return "id" }
    let isPatient = TableColumns.isCommon(key.table.columns[key.column], for: "patient")
    return isPatient || hasVolumes || 2 * values.count > 3 * Set(values).count ? "patient" : "id"
  }

  /// Adds a table, with its columns for the patient and the site unless the paths have these fields.
  private mutating func join(_ key: TableKey, as name: String, pathFields: Set<String>) {
    let columns = key.table.columns
    layout.table = TableSource(.csv(key.table.file))
    layout.table?.columns[name] = columns[key.column]
    let others = [
      "patient": TableColumns.suggestion(for: "patient", among: columns),
      "site": columns.firstIndex { PatientWords.sites.contains($0.lowercased()) },
    ]
    for (field, index) in others where !pathFields.contains(field) && index != key.column {
      layout.table?.columns[field] = index.map { columns[$0] }
    }
  }

  /// The images, the paths of the masks of each, and those of the masks whose names are those of no image.
  private static func imagesAndMasks(
    among files: [String], in url: URL
  ) -> (images: [Scans.Scan], masks: [[String]], unpaired: [String]) {
    var scans = Scans(files, in: url).images
    let seriesCount = scans.count { $0.paths.count > 1 }
    // Many images beside DICOM series are the masks of single files.
    if seriesCount > 0, scans.count(where: { !$0.pixels.isVolume && !$0.pixels.isDICOM }) > 3 * seriesCount {
      scans = scans.flatMap { scan in
        zip(scan.paths, scan.pixels.files).map { path, file in
          scan.paths.count == 1 ? scan : Scans.Scan(pixels: .image(file), paths: [path], name: path)
        }
      }
    }
    let found = MaskFinder.masks(among: scans.map(\.file))
    let images = scans.filter { !found.paths.contains($0.name) }
    let maskScans = scans.filter { found.paths.contains($0.name) }
    let paths = Dictionary(maskScans.map { ($0.name, path(of: $0)) }) { first, _ in first }
    var masks = images.map { image in
      image.segmentations.map(\.path) + found.masks(of: image.pixels).compactMap { paths[$0.path] }
    }
    guard 2 * found.unpairedPaths.count > found.paths.count else {
      return (images, masks, found.unpairedPaths.sorted())
    }
    let pairing = WordPairing(images: images.map(\.name))
    for mask in maskScans where found.unpairedPaths.contains(mask.name) {
      guard let index = pairing.image(ofMask: mask.name), mask.pixels.canBeMask(of: images[index].pixels) else {
        continue
      }
      masks[index].append(path(of: mask))
    }
    return (images, masks, found.unpairedPaths.sorted())
  }

  /// The indices of the images that make up the dataset, without others such as the figures of a paper.
  private static func mainImages(_ scans: [Scans.Scan], isPaired: (Int) -> Bool) -> [Int] {
    func folder(_ index: Int) -> String {
      NSString(string: scans[index].path).deletingLastPathComponent
    }

    var indices = Array(scans.indices)
    if indices.count(where: isPaired) >= minImages {
      let folders = Set(withCommonest(indices.filter(isPaired)) { depth(scans[$0].path) }.map(folder))
      indices.removeAll { !folders.contains(folder($0)) }
    }
    // A repository has figures and examples, at any depth, beside the folder with nearly all images.
    let paths = indices.map { scans[$0].path }
    let sharedDepth = depth(paths.reduce(paths.first ?? "") { $0.commonPrefix(with: $1) })
    let byOuterFolder = Dictionary(grouping: indices) { scans[$0].path.split(separator: "/")[sharedDepth] }
    let main = byOuterFolder.values.max { $0.count < $1.count } ?? []
    let depthCounts = [main, indices].map { Set($0.map { depth(scans[$0].path) }).count }
    if (indices.count - main.count) * minImagesPerStray < indices.count, depthCounts[0] < depthCounts[1] {
      indices = main
    } else if main.count > minImagesPerStray * SplitFractions.minFolds {
      // Folders that are too small for a class would only blur the names of the others.
      indices = byOuterFolder.values.filter { $0.count >= SplitFractions.minFolds }.joined().sorted()
    }
    indices = withCommonest(indices) { depth(scans[$0].path) }
    guard indices.count > maxImages else { return indices }
    let starts = Array(stride(from: 0, to: indices.count, by: runLength)).evenSample(of: maxImages / runLength)
    return starts.flatMap { indices[$0...].prefix(runLength) }
  }

  /// The path of a file or, for a series, what the paths of its files begin with, and `*`.
  private static func path(of scan: Scans.Scan) -> String {
    guard scan.paths.count > 1 else { return scan.path }
    let common = scan.paths.reduce(scan.path) { $0.commonPrefix(with: $1) }
    return (common.lastIndex { "/_- ".contains($0) }.map { String(common[...$0]) } ?? "") + "*"
  }

  private static func depth(_ path: String) -> Int {
    path.utf8.count { $0 == UInt8(ascii: "/") }
  }

  /// The elements that have the most frequent number.
  private static func withCommonest<Element>(_ elements: [Element], by number: (Element) -> Int) -> [Element] {
    Dictionary(grouping: elements, by: number).max { ($0.value.count, $0.key) < ($1.value.count, $1.key) }?.value ?? []
  }
}

/// Pairs masks with images whose names are not theirs, such as `p7/seg.nii` with `p7/flair.nii`, by their rarest word.
private struct WordPairing {
  /// A word that more images have does not identify a patient.
  private static let maxImages = 16

  private let words: [Set<String>]
  private var imagesByWord: [String: [Int]] = [:]

  init(images: [String]) {
    words = images.map(Self.words)
    for (index, own) in words.enumerated() {
      for word in own {
        imagesByWord[word, default: []].append(index)
      }
    }
  }

  func image(ofMask path: String) -> Int? {
    let own = Self.words(path)
    guard let candidates = own.sorted().compactMap({ imagesByWord[$0] }).min(by: { $0.count < $1.count }),
      candidates.count <= min(Self.maxImages, words.count / 2)
    else { return nil }
    return candidates.max { words[$0].intersection(own).count < words[$1].intersection(own).count }
  }

  private static func words(_ path: String) -> Set<String> {
    let words = PathWords(path)
    return Set(words.name + words.folders.joined() + words.folders.map { $0.joined() })
  }
}
