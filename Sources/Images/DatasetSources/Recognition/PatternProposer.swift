import Foundation

/// Patterns that describe a folder, derived from the names of its files and the pixels of a few of them.
package struct PatternProposal {
  package fileprivate(set) var layout: DatasetLayout

  /// Whether a path field or a table column was clearly identified as the class label.
  package let hasClearLabel: Bool

  /// Whether the paths have a level of folders that could be mistaken for the classes, such as patients.
  package let hasAmbiguousFolders: Bool
}

/// Derives a proposal from a sample of images, and from the table column that matches their paths, if there is one.
/// For example, `cat/7.png` and `masks/7.png` give the patterns `{label}/{id}.png` and `masks/{id}.png`.
///
/// A template is a pattern with unnamed placeholders (fields). The template of the masks begins with the fields of the
/// images, so that an index means the same field in both templates.
package struct PatternProposer {
  /// Where the class of an image comes from.
  private enum LabelSource {
    case tableColumn
    case classFolder(field: Int)
    case undecided(candidates: [Int])
  }

  /// The index of the field that has the values of `joinColumn`. It is always the first field of the template.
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
    let column = JoinColumn.find(for: sample.images.map(\.file.globPath), inTables: tables)
    // Images that the table does not list, such as unlabeled test images, would only make the pattern less specific.
    images = column.map { zip(sample.images, $0.matches).filter { $1 != nil }.map(\.0) } ?? sample.images
    let knownFields = column.map { [PathTemplate.Field(values: $0.matchedValues)] } ?? []
    template = PathTemplate(images.map(\.file.globPath), known: knownFields)
    // The table can be joined only if its IDs have become a placeholder, and are not inside a longer one.
    joinColumn = template.parts.contains(.field(Self.joinField)) ? column : nil
  }

  /// The proposed layout. Pairing masks by a table takes precedence over pairing by names, which may match by chance.
  package var proposal: PatternProposal { maskTableProposal() ?? maskPatternProposal() }

  /// Returns a proposal in which a table pairs the masks of one folder with the images; `nil` if no table lists both.
  private func maskTableProposal() -> PatternProposal? {
    // Pairing by file name is considered to have failed if more than a third of the masks are left over.
    let maskCount = unpairedMasks.count + images.flatMap(\.maskPaths).count
    guard let joinColumn, unpairedMasks.count > maskCount / 3 else { return nil }
    let folders = Set(unpairedMasks.map(\.parentFolder))
    guard folders.count == 1, let folder = folders.first, !folder.isEmpty else { return nil }
    var result = makeProposal(masksOfImages: [])
    let columnsByField = result.layout.table?.columns ?? [:]
    guard let field = result.layout.imageFields.first(where: { columnsByField[$0] == joinColumn.name }),
      let table = TableSource.find(among: tables, field: field, values: joinColumn.matchedValues, masks: unpairedMasks)
    else { return nil }
    let fileName: [WildcardPattern.Part] = [.field(FieldName.mask), .literal("."), .anything]
    result.layout.masks = WildcardPattern(parts: [.literal(folder + "/")] + fileName)
    result.layout.maskTable = table
    return result
  }

  /// Returns a proposal in which masks, if there are any, are paired with the images by their paths.
  private func maskPatternProposal() -> PatternProposal {
    var result = makeProposal(masksOfImages: images.map(\.maskPaths))
    // DICOM segmentations that the image patterns match name their images by UID, and need no pattern.
    let areSegmentations = images.allSatisfy { $0.maskPaths.count == $0.file.segmentations.count }
    let matchImagePatterns = result.layout.images.firstMatches(in: images.flatMap(\.maskPaths)).allSatisfy { $0 != nil }
    if areSegmentations, matchImagePatterns { result.layout.masks = nil }
    return result
  }

  /// Names the fields of the templates, which turns them into patterns. Fields that get no name become `*`.
  private func makeProposal(masksOfImages: [[String]]) -> PatternProposal {
    let roles = fieldRoles(hasMasks: !masksOfImages.joined().isEmpty)
    let masks = MaskTemplate(masksOfImages, images: template, patients: roles.patient?.values)
    var names = roles.roleByFieldIndex
    var table: TableSource?
    if let joinColumn, let joinName = names[Self.joinField] {
      table = joinColumn.tableSource(joinedOn: joinName, pathFields: Set(names.values))
    }
    var hasClearLabel = true
    switch labelSource(table: table, roles: roles, masks: masks) {
    case .tableColumn: break
    case .classFolder(let field):
      names[field] = FieldName.label
      // If folders are the classes, the table is probably unrelated to them.
      table = nil
    case .undecided(let candidates):
      // The user can choose among `field1`, `field2`, ...
      hasClearLabel = false
      for (field, number) in zip(candidates, 1...) {
        names[field] = "field\(number)"
      }
    }
    if let masks { namePairingFields(of: masks, in: &names) }

    var layout = DatasetLayout(
      root: root, images: [template.pattern(names: names)], masks: masks?.paths.pattern(names: names))
    layout.table = table
    // If there are masks, and any field could be the class, the folders of images and masks must not be taken for it.
    let areMasksAmbiguous = masks.map { $0.hasClassFolders || !roles.classCandidates.isEmpty } ?? false
    return PatternProposal(
      layout: layout, hasClearLabel: hasClearLabel, hasAmbiguousFolders: roles.hasAmbiguousFolders || areMasksAmbiguous)
  }

  /// Returns the fields that are the patient, the split and so on. The join column decides the role of its own field.
  private func fieldRoles(hasMasks: Bool) -> FieldRoles {
    let hasVolumes = images.count(where: \.file.pixels.isVolume) > images.count / 2
    var assignedRoles: [String: Int] = [:]
    if let joinColumn {
      let isInFolder = template.fields[Self.joinField].isInFolder
      let isPatient = joinColumn.identifiesPatients(isInFolder: isInFolder, hasVolumes: hasVolumes)
      assignedRoles[isPatient ? FieldName.patient : FieldName.id] = Self.joinField
    }
    return FieldRoles(template.fields, known: assignedRoles, hasVolumes: hasVolumes, hasMasks: hasMasks)
  }

  private func labelSource(table: TableSource?, roles: FieldRoles, masks: MaskTemplate?) -> LabelSource {
    if table?.columns[FieldName.label] != nil { return .tableColumn }
    // If the masks have class folders of their own, as in `masks/benign/7.png`, either could be the label.
    if let field = roles.classFolder, masks?.hasClassFolders != true { return .classFolder(field: field) }
    return .undecided(candidates: roles.classCandidates + (masks?.classCandidates ?? []))
  }

  /// Gives the unnamed fields that occur in the paths of both images and masks the names `id`, `id2`, ...
  private func namePairingFields(of masks: MaskTemplate, in names: inout [Int: String]) {
    let pairing = template.fields.indices.filter { names[$0] == nil && masks.paths.parts.contains(.field($0)) }
    let firstNumber = names.values.contains(FieldName.id) ? 2 : 1
    for (index, number) in zip(pairing, firstNumber...) {
      names[index] = number == 1 ? FieldName.id : "id\(number)"
    }
  }
}

/// The common structure of the paths of masks.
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
    var imageFields = images.fields
    for index in imageFields.indices {
      imageFields[index].values = pairs.map { images.fields[index].values[$0.image] }
    }
    paths = PathTemplate(pairs.map(\.mask), known: imageFields)
    let maskPatients = pairs.map { patients?[$0.image] ?? "\($0.image)" }
    let masksByImage = Dictionary(grouping: pairs.indices) { pairs[$0].image }.values
    let candidates = paths.fields.enumerated().dropFirst(imageFields.count).filter { _, field in
      // A field that varies among the masks of an image is an organ or an annotator, not the class of the image.
      let valueCounts = masksByImage.map { masks in Set(masks.map { field.values[$0] }).count }
      let meanValuesPerImage = Double(valueCounts.reduce(0, +)) / Double(valueCounts.count)
      return meanValuesPerImage < 2 && FieldValues(values: field.values).canBeClassLabels(patients: maskPatients)
    }
    classCandidates = candidates.map(\.offset)
  }
}
