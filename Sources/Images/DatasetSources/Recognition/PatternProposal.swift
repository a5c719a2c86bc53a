import Foundation

/// Patterns that describe a folder, derived from the names of its files and the pixels of a few of them.
package struct PatternProposal {
  /// A folder is an outlier, such as the figures of a paper, if the dataset is more than this many times as large.
  package static let outlierSizeRatio = 50

  package fileprivate(set) var layout: DatasetLayout

  /// Whether a path field or a table column was clearly identified as the class label.
  package let hasClass: Bool

  /// Whether the paths have folders that are, or may be, something other than the classes.
  package let hasAmbiguousFolders: Bool
}

/// Derives a proposal from a sample of images, and from the table column that matches their paths, if there is one.
/// For example, `cat/7.png` and `masks/7.png` give the patterns `{label}/{id}.png` and `masks/{id}.png`.
package struct PatternProposer {
  /// The index of the field that has the values of `joinColumn`. The template is given it as its first field.
  private static let joinField = 0

  private let root: String
  private let tables: [String]
  private let images: [FolderSample.Image]
  private let unpairedMasks: [String]
  private let template: PathTemplate
  private let joinColumn: JoinColumn?

  /// Fails if the folder has too few images.
  package init?(folder: String) {
    let url = URL(fileURLWithPath: folder)
    guard let files = try? FileTree(below: url, skipsUnreadable: true).visibleFiles,
      let sample = FolderSample(files, in: url)
    else { return nil }
    root = folder
    tables = files.filter(ColumnDetector.isTable).map { "\(folder)/\($0)" }
    unpairedMasks = sample.unpairedMasks
    let column = JoinColumn.find(for: sample.images.map(\.scan.globPath), inTables: tables)
    images = column.map { zip(sample.images, $0.values).filter { $1 != nil }.map(\.0) } ?? sample.images
    template = PathTemplate(images.map(\.scan.globPath), known: column.map { [.init($0.matchedValues)] } ?? [])
    joinColumn = template.parts.contains(.field(Self.joinField)) ? column : nil
  }

  /// The proposed layout. Pairing masks by a table takes precedence over pairing by names, which may match by chance.
  package var proposal: PatternProposal { withMaskTable() ?? withMaskPattern() }

  /// Returns a proposal in which a table pairs the masks of one folder with the images; `nil` if no table lists both.
  private func withMaskTable() -> PatternProposal? {
    let folders = Set(unpairedMasks.map(\.parentFolder))
    // Names have failed to pair the masks if more than a third of them are left over.
    let areManyUnpaired = 2 * unpairedMasks.count > images.flatMap(\.maskPaths).count
    guard let joinColumn, areManyUnpaired, folders.count == 1, let folder = folders.first, !folder.isEmpty
    else { return nil }
    var result = makeProposal(masksOfImages: [])
    guard let field = result.layout.imageFields.first(where: { result.layout.table?.columns[$0] == joinColumn.name }),
      let table = TableSource.find(among: tables, field: field, values: joinColumn.matchedValues, masks: unpairedMasks)
    else { return nil }
    let fileName: [WildcardPattern.Part] = [.field(FieldName.mask), .literal("."), .anything]
    result.layout.masks = WildcardPattern(parts: [.literal(folder + "/")] + fileName)
    result.layout.maskTable = table
    return result
  }

  private func withMaskPattern() -> PatternProposal {
    var result = makeProposal(masksOfImages: images.map(\.maskPaths))
    // DICOM segmentations that the image patterns match name their images by UID, and need no pattern.
    let areSegmentations = images.allSatisfy { $0.maskPaths.count == $0.scan.segmentations.count }
    let matchImagePatterns = !result.layout.images.firstValues(in: images.flatMap(\.maskPaths)).contains(nil)
    if areSegmentations, matchImagePatterns { result.layout.masks = nil }
    return result
  }

  private func makeProposal(masksOfImages: [[String]]) -> PatternProposal {
    let roles = roles(hasMasks: !masksOfImages.joined().isEmpty)
    let masks = MaskTemplate(masksOfImages, images: template, patients: roles.patient?.values)
    var names = Dictionary(uniqueKeysWithValues: roles.indices.map { role, index in (index, role) })
    let table = names[Self.joinField].flatMap { joinColumn?.tableSource(joinedOn: $0, pathFields: Set(names.values)) }
    let hasLabelColumn = table?.columns[FieldName.label] != nil
    let masksHaveClassFolders = masks?.hasClassFolders ?? false
    let classFolder = hasLabelColumn || masksHaveClassFolders ? nil : roles.classFolder
    if let classFolder { names[classFolder] = FieldName.label }
    let hasClass = hasLabelColumn || classFolder != nil
    let candidates = hasClass ? [] : roles.classCandidates + (masks?.classCandidates ?? [])
    nameRemainingFields(in: &names, classCandidates: candidates, masks: masks)
    var layout = DatasetLayout(
      root: root, images: [template.pattern(names: names)], masks: masks?.paths.pattern(names: names))
    // If folders are the classes, the table is probably unrelated to them.
    if classFolder == nil { layout.table = table }
    let areMasksAmbiguous = masksHaveClassFolders || (masks != nil && !roles.classCandidates.isEmpty)
    return PatternProposal(
      layout: layout, hasClass: hasClass, hasAmbiguousFolders: roles.hasAmbiguousFolders || areMasksAmbiguous)
  }

  private func roles(hasMasks: Bool) -> FieldRoles {
    let hasVolumes = 2 * images.count(where: \.scan.pixels.isVolume) > images.count
    let joinRole = joinColumn?.role(isInFolder: template.fields[Self.joinField].isInFolder, hasVolumes: hasVolumes)
    let known = joinRole.map { [$0: Self.joinField] } ?? [:]
    return FieldRoles(template.fields, known: known, hasVolumes: hasVolumes, hasMasks: hasMasks)
  }

  /// Names the candidates for the label `field1`, `field2`, ..., and the fields that pair the masks `id`, `id2`, ...
  private func nameRemainingFields(in names: inout [Int: String], classCandidates: [Int], masks: MaskTemplate?) {
    for (index, number) in zip(classCandidates, 1...) {
      names[index] = "field\(number)"
    }
    let pairing = template.fields.indices.filter { names[$0] == nil && masks?.paths.parts.contains(.field($0)) == true }
    let firstNumber = names.values.contains(FieldName.id) ? 2 : 1
    for (index, number) in zip(pairing, firstNumber...) {
      names[index] = number == 1 ? FieldName.id : "id\(number)"
    }
  }
}

/// The common structure of the paths of masks. Its first fields are those of the images.
private struct MaskTemplate {
  let paths: PathTemplate

  /// The indices of the fields that only the masks have, and that can be the class.
  let classCandidates: [Int]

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
    let candidates = paths.fields.enumerated().dropFirst(known.count).filter { _, field in
      // A field that varies among the masks of an image is an organ or an annotator, not the class of the image.
      let valueCounts = masksByImage.map { masks in Set(masks.map { field.values[$0] }).count }
      let meanValuesPerImage = Double(valueCounts.reduce(0, +)) / Double(valueCounts.count)
      return meanValuesPerImage < 2 && FieldValues(values: field.values).canBeClass(patients: maskPatients)
    }
    classCandidates = candidates.map(\.offset)
  }
}
