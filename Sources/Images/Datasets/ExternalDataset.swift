import DatasetSources
import Documents
import Foundation
import PixelProcessing

/// The location of an external test set: an item of the field `external`.
package struct ExternalDataset: Codable, Sendable, Equatable {
  /// A folder or a table.
  package var path: String

  /// The layout that the user has specified; `nil` for that of the training images, or a conventional one.
  package var layout: DatasetLayout?

  /// The folder of the masks; `nil` for the masks that the layout has.
  package var maskFolder: String?

  package var patients = PatientRule.unstated

  /// `nil` in tests from before version 6. These are repeated as they were: with the patients of the headers only if
  /// nothing else states any, and despite an `ImageList.obstacle`.
  package var headerPatients: HeaderPatients? = .joined

  /// What its labels mean, where that differs from the study: the field `label_rules`; `nil` if nothing does.
  package var labelRules: LabelPolicy?

  /// Whether files are classified even if they cannot be converted to match the training files: the option
  /// `--allow-mismatch`.
  package var allowsMismatch = false

  /// Whether `UnusableFiles` are left out: the option `--skip-damaged`.
  package var skipsDamagedFiles = false

  /// Whether the paths in the table at `path` may lead outside its folder. The command line has no `root` for that.
  package var followsLinks: Bool?

  package init(path: String) {
    self.path = path
  }

  /// Reads a path, or the fields of `data` that say where images, classes, patients and masks are.
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  package init(_ field: DocumentField, directory: URL?) throws {
    guard field.node.fields != nil else {
      self.init(path: try field.path(directory, expected: "a folder of images", kind: nil))
      return
    }
    let sources = ["images", "folder", "table"]
    let fields = try field.fields(
      known: sources + ["masks", "patients", HeaderPatients.field, "label_rules", "allow_mismatch"]
        + DatasetLayout.tableFields.names.filter { !LabelPolicy.fields.names.contains($0) })
    let layoutFields = sources + DatasetLayout.tableFields.names.filter { $0 != "root" }
    if let root = fields["root"], layoutFields.allSatisfy({ fields[$0] == nil }), fields["masks"]?.isPattern != true {
      self.init(path: try root.path(directory, expected: "a folder of images", kind: nil))
    } else {
      guard sources.contains(where: { fields[$0] != nil }) else {
        throw field.error("missing field `images`, `folder` or `table`")
      }
      let source = try DatasetSource(fields, directory: directory)
      self.init(path: source.path)
      if source.layout != .table(path) { layout = source.layout }
    }
    labelRules = try fields["label_rules"].map(LabelPolicy.init(rules:))
    patients = try fields["patients"].map(PatientRule.init) ?? .unstated
    headerPatients = try HeaderPatients(fields)
    allowsMismatch = try fields["allow_mismatch"]?.bool() ?? false
    if let masks = fields["masks"], !masks.isPattern {
      guard masks.maskSearch == nil else { throw masks.error(expected: "a folder of masks, or a pattern") }
      maskFolder = try masks.path(directory, expected: "a folder of masks", kind: .directory)
    }
  }

  /// The same dataset, independent of the current directory.
  package var withAbsolutePath: ExternalDataset {
    var dataset = self
    dataset.path = URL(fileURLWithPath: path).standardizedFileURL.path
    if layout?.root == path { dataset.layout?.root = dataset.path }
    return dataset
  }

  /// The patterns that select the images, or an empty array if all images in the folder or table are used.
  package var selection: [WildcardPattern] { layout.flatMap { $0.isFolder ? nil : $0.images } ?? [] }

  /// Returns the class names that the dataset itself defines, for use with a network that has no class names. Class
  /// folders are sorted as torchvision sorts them.
  package func classes() throws -> [String] {
    let isTable = PathKind(of: path) == .file
    let found = layout ?? (isTable ? .table(path) : .metadataTable(in: path) ?? .folder(path))
    let settings = DatasetSettings(source: .files(found))
    let classes = try DatasetClasses(in: DatasetLister(settings).manifest(), settings).names
    return settings.source.layout?.table == nil ? ClassName.sortedByBytes(classes) : classes
  }

  /// Returns whether both datasets select the same files from the same folder or table, regardless of how they find
  /// classes and masks.
  package func hasSameImages(as other: ExternalDataset) -> Bool {
    path == other.path && selection == other.selection
  }

  /// Lists the images by the stated layout. Without one, a folder is read by the first of these that fits: its
  /// `metadata.csv`, the description of the training images, its class folders. A description with a table comes first.
  func manifest(for model: Preprocessing) throws -> DatasetManifest {
    guard let kind = PathKind(of: path) else { throw DatasetError(path, "no such folder") }
    if let layout { return try manifest(layout, for: model) }
    guard kind == .directory else {
      var listed = model.layout(ofTable: path)
      listed.followsLinks = followsLinks ?? false
      return try manifest(listed, for: model)
    }
    let metadata = model.layout(ofMetadataIn: path)
    // The description of the training images would ignore that table, unless it has one of its own.
    if var trained = model.settings.source.layout, !trained.isFolder, metadata == nil || trained.table != nil {
      trained.images = trained.images.map(\.withAnyExtension)
      // The user cannot edit the model's patterns, so these give way to the patients that are stated for this dataset.
      if patients.statesPatients { trained = trained.withoutPatientField }
      for layout in [trained, trained.withoutExplicitMasks].map({ $0.moved(to: path) }) {
        // The patients are left aside here, so that an error in their rule does not lead to another layout.
        var plain = self
        plain.patients = .unstated
        guard let listed = try? plain.manifest(layout, for: model) else { continue }
        return try patients == .unstated ? listed : manifest(layout, for: model)
      }
    }
    if let metadata { return try manifest(metadata, for: model) }
    do {
      return try manifest(.folder(path), for: model)
    } catch let error as DatasetError {
      let files = try FileTree(below: URL(filePath: path), skipsUnreadable: true).inputFiles
      let advice =
        "For another layout, pass a table with the columns `image` and `label`, or set --images. The folder has:"
      throw error.adding(details: [advice] + FolderOverview(of: path, files: files).lines)
    }
  }

  private func manifest(_ stated: DatasetLayout, for model: Preprocessing) throws -> DatasetManifest {
    var layout = stated
    let training = model.settings
    if layout.masks != nil, !layout.hasLabelField { layout.maskClass = training.source.layout?.maskClass }
    if layout.masks == nil { layout.hasMaskFolder = true }
    // Uncertain labels of test images are never mapped to positive or negative, whatever was done in training.
    var policy = training.labelPolicy
    policy?.uncertain = .ignore
    // The study file confirms what a blank means in its own table only, so a test table must leave no doubt.
    if policy?.values[""] == .negative { policy?.values[""] = nil }
    if let labelRules { policy?.adopt(labelRules) }
    if let policy { layout.labelRule = .several(policy) }
    var settings = DatasetSettings(source: .files(layout))
    if training.labelPolicy == nil {
      settings.classes = model.format.classes
    }
    if layout.table == nil, !layout.hasLabelField, layout.maskClass == nil, let annotations = training.annotations {
      settings.annotations = training.source.layout?.path(of: annotations, movedTo: layout.root)
    }
    settings.patients = patients
    settings.phases = training.phases
    settings.maskFolder = maskFolder
    if layout.maskClass != nil { settings.maskValues = training.maskValues }
    let wanted = training.label.map { [$0] } ?? model.labels
    let listed = try DatasetLister(settings).labeledImages(
      defaultPatterns: model.patientPatterns, knownLabels: wanted, countsUnlisted: PathKind(of: path) == .directory)
    var manifest = try MaskLabeler(settings)?.labeled(listed) ?? listed
    manifest.foundLayout = stated
    if let policy {
      manifest = try MaskAssignment(to: manifest, settings).manifest
      guard wanted.contains(where: manifest.labels.contains) else {
        throw DatasetError(path, "no image has the label \(wanted.map(quoted).list("or"))")
      }
      manifest.noteUnknownLabels(of: wanted.filter(manifest.labels.contains))
      // The table of another hospital may follow other conventions than the study's own.
      for (cell, meaning) in policy.redefinedValues where layout.table != nil && labelRules?.values[cell] == nil {
        let value = cell.isEmpty ? "a blank cell" : "the value \(quoted(cell))"
        manifest.notes.warn(
          "As in the study, \(value) is read as \(meaning.rawValue). If it means something else here, edit the table.")
      }
      guard let label = training.label else { return manifest }
      return manifest.selecting(label, by: policy)
    }
    let labels = Set(manifest.entries.map(\.label))
    guard labels.contains(where: { ClassName.matching($0, among: model.format.classes) != nil }) else {
      let found = labels.allSatisfy(\.isEmpty) ? "" : "; found \(ClassName.sorted(labels).quotedList())"
      throw DatasetError(path, "no images of the classes \(model.format.classes.quotedList())\(found)")
    }
    return maskFolder == nil ? manifest : try MaskAssignment(to: manifest, settings).manifest
  }
}

extension ClassName {
  /// Returns the only class whose name differs from a label at most in case; `nil` if there is none.
  package static func matching(_ label: String, among classes: [String]) -> String? {
    let matches = classes.filter { $0.lowercased() == label.lowercased() }
    return matches.count == 1 ? matches[0] : matches.first { $0 == label }
  }
}
