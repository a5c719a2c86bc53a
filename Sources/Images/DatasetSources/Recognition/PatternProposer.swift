import Foundation

/// Derives patterns from a sample of images, and from the table column that matches their paths, if there is one.
/// For example, `cat/7.png` and `masks/7.png` give the patterns `{label}/{id}.png` and `masks/{id}.png`.
///
/// A template is a pattern with unnamed placeholders (fields). The template of the masks begins with the fields of the
/// images, so that an index means the same field in both templates.
package struct PatternProposer {
  /// The fields of the paths that may be the label, and so get a name.
  package enum Naming {
    /// None: a table or annotations have the labels.
    case nothing

    /// The folders that look like classes become `{label}`.
    case classFolder

    /// The first field that only the masks have becomes `{label}`.
    case labelOfMasks

    /// All fields that can be the class become `{field1}`, `{field2}` and so on.
    case candidates
  }

  /// The index of the field that has the values of `joinColumn`. It is always the first field of the template.
  private static let joinField = 0

  private let root: String
  private let tables: [String]
  private let images: [FolderSample.Image]
  private let unpairedMasks: [String]
  private let template: PathTemplate
  private let joinColumn: JoinColumn?

  /// Returns a proposer for the images alone, and then one for each way to join a table to them; none if the
  /// folder has too few images.
  /// - Parameter files: the paths below the folder.
  package static func all(in folder: String, files: [String], tables: [String]) -> [PatternProposer] {
    guard let sample = FolderSample(files, in: URL(fileURLWithPath: folder)) else { return [] }
    let paths = sample.images.map(\.file.globPath)
    let parts = tables.isEmpty ? [] : PathPart.all(in: paths)
    let joined = tables.flatMap { JoinColumn.all(for: paths, parts: parts, inTable: $0) }
      .map { PatternProposer(sample, in: folder, tables: tables, column: $0) }
    return [PatternProposer(sample, in: folder, tables: tables, column: nil)] + joined.filter { $0.joinColumn != nil }
  }

  private init(_ sample: FolderSample, in folder: String, tables: [String], column: JoinColumn?) {
    root = folder
    self.tables = tables
    unpairedMasks = sample.unpairedMasks
    // Images that the table does not list, such as unlabeled test images, would only make the pattern less specific.
    images = column.map { zip(sample.images, $0.matches).filter { $1 != nil }.map(\.0) } ?? sample.images
    let knownFields = column.map { [PathTemplate.Field(values: $0.matchedValues)] } ?? []
    template = PathTemplate(images.map(\.file.globPath), known: knownFields)
    // The table can be joined only if its IDs have become a placeholder, and are not inside a longer one.
    joinColumn = template.parts.contains(.field(Self.joinField)) ? column : nil
  }

  /// Returns the patterns. Pairing masks by a table takes precedence over pairing by names, which may match by chance.
  package func layout(naming: Naming) -> DatasetLayout {
    layoutWithMaskTable(naming) ?? layoutWithMaskPattern(naming)
  }

  /// The path of the table that is joined to the images; `nil` for the images alone.
  package var joinedTable: String? { joinColumn?.table.file }

  /// Whether the paths have a level of folders that could be mistaken for the classes, such as patients or masks.
  package var hasAmbiguousFolders: Bool {
    let roles = fieldRoles(hasMasks: images.contains { !$0.maskPaths.isEmpty })
    let masks = MaskTemplate(images.map(\.maskPaths), images: template, patients: roles.patient?.values)
    return roles.hasAmbiguousFolders || masks.map { $0.hasClassFolders || !roles.classCandidates.isEmpty } ?? false
  }

  /// Returns a layout in which a table pairs the masks of one folder with the images; `nil` if no table lists both.
  private func layoutWithMaskTable(_ naming: Naming) -> DatasetLayout? {
    // Pairing by file name is considered to have failed if more than a third of the masks are left over.
    let maskCount = unpairedMasks.count + images.flatMap(\.maskPaths).count
    guard let joinColumn, unpairedMasks.count > maskCount / 3 else { return nil }
    let folders = Set(unpairedMasks.map(\.parentFolder))
    guard folders.count == 1, let folder = folders.first, !folder.isEmpty else { return nil }
    var result = makeLayout(naming, masksOfImages: [])
    let columnsByField = result.table?.columns ?? [:]
    guard let field = result.imageFields.first(where: { columnsByField[$0] == joinColumn.name }),
      let table = TableSource.find(among: tables, field: field, values: joinColumn.matchedValues, masks: unpairedMasks)
    else { return nil }
    let fileName: [WildcardPattern.Part] = [.field(FieldName.mask), .literal("."), .anything]
    result.masks = WildcardPattern(parts: [.literal(folder + "/")] + fileName)
    result.maskTable = table
    return result
  }

  /// Returns a layout in which masks, if there are any, are paired with the images by their paths.
  private func layoutWithMaskPattern(_ naming: Naming) -> DatasetLayout {
    var result = makeLayout(naming, masksOfImages: images.map(\.maskPaths))
    // DICOM segmentations that the image patterns match name their images by UID, and need no pattern.
    let areSegmentations = images.allSatisfy { $0.maskPaths.count == $0.file.segmentations.count }
    let matchImagePatterns = result.images.firstMatches(in: images.flatMap(\.maskPaths)).allSatisfy { $0 != nil }
    if areSegmentations, matchImagePatterns { result.masks = nil }
    return result
  }

  /// Names the fields of the templates, which turns them into patterns. Fields that get no name become `*`.
  private func makeLayout(_ naming: Naming, masksOfImages: [[String]]) -> DatasetLayout {
    let roles = fieldRoles(hasMasks: !masksOfImages.joined().isEmpty)
    let masks = MaskTemplate(masksOfImages, images: template, patients: roles.patient?.values)
    var names = roles.roleByFieldIndex
    var table: TableSource?
    if let joinColumn, let joinName = names[Self.joinField] {
      table = joinColumn.tableSource(joinedOn: joinName, pathFields: Set(names.values))
    }
    switch naming {
    case .nothing: break
    case .classFolder:
      // If the masks have class folders of their own, as in `masks/benign/7.png`, either could be the label.
      if let field = roles.classFolder, masks?.hasClassFolders != true { names[field] = FieldName.label }
    case .labelOfMasks: names[template.fields.count] = FieldName.label
    case .candidates:
      for (field, number) in zip(roles.classCandidates + (masks?.classCandidates ?? []), 1...) {
        names[field] = "field\(number)"
      }
    }
    if let masks { namePairingFields(of: masks, in: &names) }

    var layout = DatasetLayout(
      root: root, images: [template.pattern(names: names)], masks: masks?.paths.pattern(names: names))
    layout.table = table
    return layout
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
