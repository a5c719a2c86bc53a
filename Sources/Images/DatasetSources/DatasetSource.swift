import Documents
import Foundation

/// The location and layout of a custom dataset.
package enum DatasetSource: Codable, Sendable, Equatable {
  case files(DatasetLayout)

  /// A NumPy archive, and the names of its arrays if they differ from the default names.
  case archive(path: String, names: ArrayLocations)

  /// Separate `.npy` files, with the path of each array.
  case arrays(ArrayLocations)

  /// The layout of the files; `nil` for arrays.
  package var layout: DatasetLayout? { if case .files(let layout) = self { layout } else { nil } }

  /// The path in the study file, for errors.
  package var path: String {
    switch self {
    case .files(let layout): layout.path
    case .archive(let path, _): path
    case .arrays(let names): names.images ?? "images"
    }
  }

  /// The last path component, without the extension of a file.
  package var name: String {
    let url = URL(fileURLWithPath: path)
    return path == layout?.root ? url.lastPathComponent : url.deletingPathExtension().lastPathComponent
  }

  /// The field of `data` that locates the images. A dataset has exactly one.
  private enum Field: String, CaseIterable {
    case images, folder, table, npz, npy, acdc

    var description: String {
      switch self {
      case .images:
        """
        A [pattern](datasets.md#patterns) of the paths of the images, such as `"scans/{label}/{patient}_*.png"`, or a \
        list of patterns. Set one of `images`, `folder`, `table`, `npz`, `npy` and `acdc`, or both \
        `images` and `table`.
        """
      case .folder: "A [folder](datasets.md#two-layouts-need-no-description) with a folder per class."
      case .table:
        """
        A [table](datasets.md#tables) with the columns `image` and `label`, and optionally others such as `mask` and \
        `patient`. With `images`, a table with additional columns, such as a row per patient. Or a \
        list of tables, which are [merged](datasets.md#several-tables).
        """
      case .npz:
        """
        A NumPy archive with the arrays `images` (n x rows x columns, x 3 for color) and `labels`, and optionally \
        `masks`, `patients`, `split` and `groups`. Files of MedMNIST are read as they are.
        """
      case .npy: "The arrays of `npz`, each in its own file: `{images: a.npy, labels: b.npy, masks: c.npy}`."
      case .acdc:
        """
        A folder in the layout of the ACDC challenge: `patientNNN/Info.cfg`, `patientNNN_frameFF.nii.gz` and \
        `patientNNN_frameFF_gt.nii.gz`. If there are folders `training` and `testing`, the latter is the test set. The \
        views are end-diastole (`ED`) and end-systole (`ES`).
        """
      }
    }

    /// - Throws: `DocumentError` unless exactly one of the fields is set.
    init(in fields: DocumentFields) throws {
      var found = Self.allCases.filter { fields[$0.rawValue] != nil }
      // Together with `images`, a table only adds columns.
      if found.contains(.images) { found.removeAll { $0 == .table } }
      guard found.count == 1 else {
        throw fields.mapping.error(
          expected: "one of \(Self.allCases.map { "`\($0)`" }.list("and"))",
          found: found.isEmpty ? "none" : found.map { "`\($0)`" }.joined(separator: " and "))
      }
      self = found[0]
    }

    /// Rejects the fields that describe other kinds of sources.
    func rejectInapplicable(_ fields: DocumentFields) throws {
      if self != .npz { try fields["arrays"]?.reject("only `npz` has array names") }
      guard self != .images else { return }
      if let masks = fields["masks"], masks.isPattern {
        try masks.reject("a `masks` pattern requires an `images` pattern with the same placeholders")
      }
      try fields.reject(DatasetLayout.maskFields.names, "it needs patterns in `images` and `masks`")
      let ofArrays = self == .npz || self == .npy ? LabelPolicy.fields.names : []
      let ofTables = DatasetLayout.tableFields.names.filter { !ofArrays.contains($0) }
      if self != .table { try fields.reject(ofTables, "it describes a `table`") }
    }
  }

  static let fields =
    Field.allCases.map { FieldDefinition($0.rawValue, $0.description) }
    + [FieldDefinition("arrays", "Other names of the arrays in `npz`: `{images: x, labels: y}`.")]
    + DatasetLayout.tableFields + DatasetLayout.maskFields

  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  package init(_ fields: DocumentFields, directory: URL?) throws {
    let kind = try Field(in: fields)
    try kind.rejectInapplicable(fields)
    let field = try fields.required(kind.rawValue)
    switch kind {
    case .images, .table:
      self = .files(try DatasetLayout(fields, directory: directory))
    case .folder:
      self = .files(.folder(try field.path(directory, expected: "a directory", kind: .directory)))
    case .acdc:
      self = .files(.acdc(try field.path(directory, expected: "a directory", kind: .directory)))
    case .npz:
      let path = try field.path(directory, expected: "a NumPy archive (.npz)")
      let names = try fields["arrays"].map { try ArrayLocations($0) { try $0.nonEmptyText(expected: "an array name") } }
      var arrays = names ?? ArrayLocations()
      arrays.labelPolicy = try LabelPolicy(fields)
      self = .archive(path: path, names: arrays)
    case .npy:
      var paths = try ArrayLocations(field) { try $0.path(directory, expected: "a NumPy array (.npy)") }
      guard paths.images != nil else { throw field.error("missing field `images`") }
      guard paths.labels != nil else { throw field.error("missing field `labels`") }
      paths.labelPolicy = try LabelPolicy(fields)
      self = .arrays(paths)
    }
  }
}
