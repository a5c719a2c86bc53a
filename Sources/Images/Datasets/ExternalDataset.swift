import DatasetSources
import Documents
import Foundation
import PixelProcessing

/// The location of an external test set: an item of the field `external`.
package struct ExternalDataset: Codable, Sendable, Equatable {
  /// A folder or a table.
  package var path: String

  /// The layout that the user has specified. If `nil`, the layout of the training images is tried first, and then
  /// automatically detected layouts.
  package var layout: DatasetLayout?

  /// The folder of the masks; `nil` for the masks that the layout has, or that are recognized beside the images.
  package var maskFolder: String?

  package var patients = PatientRule.unstated

  /// Whether files are classified even if they cannot be converted to match the training files: the option
  /// `--allow-mismatch`.
  package var allowsMismatch = false

  /// Whether `UnusableFiles` are left out: the option `--skip-damaged`.
  package var skipsDamagedFiles = false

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
      known: sources + ["masks", "patients", "allow_mismatch"]
        + DatasetLayout.tableFields.names.filter { !LabelPolicy.fields.names.contains($0) })
    guard sources.contains(where: { fields[$0] != nil }) else {
      throw field.error("missing field `images`, `folder` or `table`")
    }
    let source = try DatasetSource(fields, directory: directory)
    self.init(path: source.path)
    if source.layout != .table(path) { layout = source.layout }
    patients = try fields["patients"].map(PatientRule.init) ?? .unstated
    allowsMismatch = try fields["allow_mismatch"]?.bool() ?? false
    if let masks = fields["masks"], !masks.isPattern, masks.node.text != MaskSearch.automatic.rawValue {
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
    var table = ColumnDetector.isTable(path) ? ColumnDetector(path: path) : nil
    let stated = layout ?? table?.columns().map { .table(path, columns: $0) }
    let settings = try stated.map { DatasetSettings(source: .files($0)) } ?? onlyProposal().settings
    let classes = try settings.classNames(in: settings.manifest())
    return settings.source.layout?.table == nil ? ClassName.sortedByBytes(classes) : classes
  }

  private func onlyProposal() throws -> DatasetProposal {
    let survey = try DatasetSurvey(folder: path)
    guard !survey.needsChoice else { throw ambiguityError(survey.proposals.map(\.name)) }
    return survey.main
  }

  private func ambiguityError(_ readings: [String]) -> DatasetError {
    DatasetError(path, "the labels are not clear. Pass a table with the columns `image` and `label`. They could be in:")
      .adding(details: readings.uniqued().map { "  \($0)" })
  }

  /// Returns whether both datasets select the same files from the same folder or table, regardless of how they find
  /// classes and masks.
  package func hasSameImages(as other: ExternalDataset) -> Bool {
    path == other.path && selection == other.selection
  }

  /// Lists the images, using the stated layout if there is one. Otherwise, uses the first of these layouts that yields
  /// the model's classes: the layout of the training images (which a person has checked), an automatically detected
  /// layout, or one folder per class.
  func manifest(for model: Preprocessing) throws -> DatasetManifest {
    guard let kind = PathKind(of: path) else { throw DatasetError(path, "no such folder") }
    if let layout { return try manifest(layout, for: model) }
    guard kind == .directory else { return try manifest(model.layout(ofTable: path), for: model) }
    if var trained = model.settings.source.layout, !trained.isFolder {
      trained.images = trained.images.map(\.withAnyExtension)
      for layout in [trained, trained.withoutExplicitMasks].map({ $0.moved(to: path) }) {
        if let manifest = try? manifest(layout, for: model) { return manifest }
      }
    }
    let proposed = try ReadingFinder(folder: path).candidateLayouts.flatMap { layout in
      layout.isTableOnly ? (layout.table?.paths ?? []).map(model.layout(ofTable:)) : [layout]
    }
    // Layouts with a single class are never detected automatically, so class folders are tried explicitly.
    let classFolders = [try? DatasetLayout(proposingClassFoldersIn: path), .folder(path)].compactMap(\.self)
    let results = (proposed + classFolders).map { layout in Result { try manifest(layout, for: model) } }
    let fitting = results.compactMap { try? $0.get() }
    guard let first = fitting.first else { return try results[0].get() }
    func labels(_ entry: ManifestEntry) -> [String] {
      [entry.label.lowercased()] + entry.labels.present.filter(model.labels.contains)
    }
    // Two tables or columns may both have the classes of the model, above all if these are 0 and 1.
    let truth = Dictionary(first.entries.map { ($0.pixels, labels($0)) }) { first, _ in first }
    let others = fitting.dropFirst().filter { other in
      other.foundLayout?.table != nil && other.entries.contains { truth[$0.pixels] != labels($0) }
    }
    guard !others.isEmpty else { return first }
    throw ambiguityError(([first] + others).compactMap { $0.foundLayout?.summaryLines.joined(separator: "; ") })
  }

  private func manifest(_ stated: DatasetLayout, for model: Preprocessing) throws -> DatasetManifest {
    var layout = stated
    let training = model.settings
    if layout.masks != nil, !layout.hasLabelField { layout.maskClass = training.source.layout?.maskClass }
    layout.recognizesMasks = layout.recognizesMasks || (layout.masks == nil && maskFolder == nil)
    // Uncertain labels of test images are never mapped to positive or negative, whatever was done in training.
    var policy = training.labelPolicy
    policy?.uncertain = .ignore
    // The study file confirms what a blank means in its own table only, so a test table gets the usual warning.
    if policy?.values[""] == .negative { policy?.values[""] = nil }
    if let policy { layout.labelRule = .several(policy) }
    var settings = DatasetSettings(source: .files(layout))
    if training.labelPolicy == nil {
      settings.classes = model.format.classes
    } else if layout.table == nil, !layout.hasLabelField {
      let sources = try ReadingFinder(folder: layout.root).annotations
      guard sources.count <= 1 else { throw ambiguityError(sources) }
      settings.annotations = sources.first
    }
    settings.phases = training.phases
    settings.maskFolder = maskFolder
    if layout.maskClass != nil { settings.maskValues = training.maskValues }
    let listed = try settings.labeledImages(
      patientPatterns: model.patientPatterns, patientRule: patients,
      knownLabels: training.label.map { [$0] } ?? model.labels)
    var manifest = try settings.addingMaskClasses(to: listed)
    manifest.foundLayout = stated
    if let policy {
      manifest = try manifest.withMasks(of: settings)
      let wanted = training.label.map { [$0] } ?? model.labels
      guard wanted.contains(where: manifest.labels.contains) else {
        throw DatasetError(path, "no image has the label \(wanted.map(quoted).list("or"))")
      }
      manifest.noteUnknownLabels(of: wanted.filter(manifest.labels.contains))
      // The table of another hospital may follow other conventions than the study's own.
      for (cell, meaning) in policy.redefinedValues where layout.table != nil {
        let value = cell.isEmpty ? "a blank cell" : "the value \(quoted(cell))"
        manifest.notes.warn(
          "As in the study, \(value) is read as \(meaning.rawValue). If it means something else here, edit the table.")
      }
      guard let label = training.label else { return manifest }
      return manifest.selecting(label, by: policy)
    }
    let labels = Set(manifest.entries.map(\.label))
    guard labels.contains(where: { ClassName.matching($0, among: model.format.classes) != nil }) else {
      throw missingClassesError(model)
    }
    return maskFolder == nil ? manifest : try manifest.withMasks(of: settings)
  }

  private func missingClassesError(_ model: Preprocessing) -> DatasetError {
    DatasetError(
      path, "no images of the classes \(model.format.classes.prefix(20).map(quoted).joined(separator: ", "))")
  }
}

extension ClassName {
  /// Returns the only class whose name differs from a label at most in case; `nil` if there is none.
  static func matching(_ label: String, among classes: [String]) -> String? {
    let matches = classes.filter { $0.lowercased() == label.lowercased() }
    return matches.count == 1 ? matches[0] : matches.first { $0 == label }
  }
}
