import Foundation

/// Patterns that describe a folder, derived from the names of its files and the pixels of a few of them.
package struct PatternProposal {
  /// An outer folder with less than one in this many images is an outlier, such as the figures of a paper.
  package static let minImagesPerOutlier = 50

  package private(set) var layout: DatasetLayout

  /// Whether a field or a column is clearly the class.
  package private(set) var hasClass: Bool

  /// Whether the paths have folders that are, or may be, something other than the classes.
  package private(set) var hasAmbiguousFolders: Bool

  /// Fails if the folder has too few images.
  package init?(folder: String) {
    let url = URL(fileURLWithPath: folder)
    guard let files = try? FileTree(below: url, skipsUnreadable: true).visibleFiles,
      let sample = FolderSample(files, in: url)
    else { return nil }
    let tables = files.filter(TableSuggestion.isTable).map { "\(folder)/\($0)" }
    let column = JoinColumn.find(for: sample.images.map(\.path), in: tables)
    let images = sample.images.enumerated().filter { column == nil || column?.values[$0.offset] != nil }.map(\.element)
    // The values of the join column become the field with index 0.
    let template = PathTemplate(images.map(\.path), known: column.map { [.init(values: $0.matchedValues)] } ?? [])
    let key = template.parts.contains(.field(0)) ? column : nil
    let hasVolumes = 2 * images.count(where: \.scan.pixels.isVolume) > images.count
    let maskPaths = images.flatMap(\.maskPaths)
    // A table of masks has precedence over words that their names share with those of images, perhaps by chance.
    if let key, 2 * sample.unpairedMasks.count > maskPaths.count {
      self = Self(root: folder, template, maskPaths: [], key: key, hasVolumes: hasVolumes)
      addMaskTable(for: sample.unpairedMasks, key: key, tables: tables)
      if layout.maskTable != nil { return }
    }
    self = Self(root: folder, template, maskPaths: images.map(\.maskPaths), key: key, hasVolumes: hasVolumes)
    // DICOM segmentations that the image patterns match are paired by their references, and need no pattern.
    let areSegmentations = images.allSatisfy { $0.maskPaths.count == $0.scan.segmentations.count }
    if areSegmentations, !layout.images.firstValues(in: maskPaths).contains(nil) { layout.masks = nil }
  }

  /// Names the fields of the paths, and chooses the label.
  /// - Parameter maskPaths: the masks of each image.
  private init(root: String, _ images: PathTemplate, maskPaths: [[String]], key: JoinColumn?, hasVolumes: Bool) {
    var names: [Int: String] = [:]
    names[0] = key?.fieldName(isInFolder: images.fields[0].isInFolder, hasVolumes: hasVolumes)
    let roles = FieldRoles(images.fields, known: names, hasVolumes: hasVolumes, hasMasks: !maskPaths.joined().isEmpty)
    let masks = MaskTemplate(maskPaths, images: images, patients: roles.patients)
    names = roles.names
    var table = key?.tableSource(joinedOn: names[0, default: ""], pathFields: Set(names.values))
    // Without a label column, the table may be about anything, such as the ages of the patients.
    if table?.columns["label"] == nil, masks?.hasClassFolders != true, let classFolder = roles.classFolder {
      names[classFolder] = "label"
      table = nil
    }
    hasClass = table?.columns["label"] != nil || names.values.contains("label")
    hasAmbiguousFolders =
      roles.hasAmbiguousFolders || masks?.hasClassFolders == true || (masks != nil && !roles.classCandidates.isEmpty)
    // The user chooses the label among `field1`, `field2`, and so on. `id`, `id2` and so on pair the masks.
    for (index, number) in zip(roles.classCandidates + (masks?.classCandidates ?? []), 1...) where !hasClass {
      names[index] = "field\(number)"
    }
    for index in images.fields.indices where names[index] == nil && masks?.paths.parts.contains(.field(index)) == true {
      let count = names.values.count { $0.hasPrefix("id") }
      names[index] = count == 0 ? "id" : "id\(count + 1)"
    }
    layout = DatasetLayout(
      root: root, images: [images.pattern(names: names)], masks: masks?.paths.pattern(names: names))
    layout.table = table
  }

  /// Pairs the masks in a folder with the images, if a table lists both.
  private mutating func addMaskTable(for masks: [String], key: JoinColumn, tables: [String]) {
    let folders = Set(masks.map { NSString(string: $0).deletingLastPathComponent })
    guard folders.count == 1, let folder = folders.first, !folder.isEmpty,
      let field = layout.imageFields.first(where: { layout.table?.columns[$0] == key.name }),
      let table = TableSource.find(among: tables, field: field, values: key.matchedValues, masks: masks)
    else { return }
    layout.masks = WildcardPattern(parts: [.literal(folder + "/"), .field("mask"), .literal("."), .anything])
    layout.maskTable = table
  }
}

/// The common structure of the paths of masks. Its first fields are those of the images.
private struct MaskTemplate {
  let paths: PathTemplate

  /// The indices of the fields that only the masks have, and that can be the class.
  private(set) var classCandidates: [Int] = []

  var hasClassFolders: Bool { classCandidates.contains { paths.fields[$0].isInFolder } }

  /// Fails if there are no masks.
  init?(_ masksOfImages: [[String]], images: PathTemplate, patients: [String]?) {
    let allPairs = masksOfImages.enumerated().flatMap { image, masks in masks.map { (mask: $0, image: image) } }
    let pairs = allPairs.withMostCommonDepth(of: \.mask)
    guard !pairs.isEmpty else { return nil }
    var known = images.fields
    for index in known.indices {
      known[index].values = pairs.map { images.fields[index].values[$0.image] }
    }
    paths = PathTemplate(pairs.map(\.mask), known: known)
    let maskPatients = pairs.map { patients?[$0.image] ?? "\($0.image)" }
    let masksByImage = Dictionary(grouping: pairs.indices) { pairs[$0].image }.values
    for (index, field) in paths.fields.enumerated().dropFirst(known.count) {
      // A field that varies among the masks of an image is a structure or an annotator, not the class of the image.
      let valueCounts = masksByImage.map { masks in Set(masks.map { field.values[$0] }).count }
      let isPerImage = valueCounts.reduce(0, +) < 2 * valueCounts.count
      if isPerImage, FieldValues(values: field.values).canBeClass(patients: maskPatients) {
        classCandidates.append(index)
      }
    }
  }
}
