import Datasets
import Documents
import Foundation

/// A study file: YAML with the fields of `Study`, `Experiment` and `Arm`. An arm inherits the fields that it does not
/// set from its experiment, and an experiment inherits from the study.
///
/// Parsing checks the syntax, and reads no other file. `resolved(with:)` then reads the images and weights, and
/// builds the `Study` that can be run.
package struct StudyFile {
  /// The file's name in error messages.
  package let name: String

  package let text: String

  /// The directory against which relative paths are resolved.
  package let directory: URL

  package let outline: StudyOutline

  /// Whether the field `subset` stands for the options `--trials` and `--images`.
  var hasSubsetOptions = false

  /// The top-level mapping of the YAML document.
  package let root: DocumentField

  /// What is needed to resolve a study by reading the images and weights that it names.
  struct Context {
    let directory: URL
    let datasets: DatasetStore
    let skipsDamagedFiles: Bool

    /// The study that the file continues; `nil` for a new one.
    var storedStudy: Study?
  }

  /// Returns whether the Python package has written a study file for a dictionary. Its user knows no such file.
  package static func isFromPython(_ text: String) -> Bool { text.hasPrefix("# Written by the Python package") }

  /// Parses the text of a study file.
  /// - Throws: `DocumentError` with the line and the field.
  package init(text: String, name: String, directory: URL = URL(filePath: ".")) throws {
    self.name = name
    self.text = text
    // Without `directoryHint`, paths would be resolved against the parent directory.
    self.directory = URL(filePath: directory.path, directoryHint: .isDirectory)
    root = try DocumentField(document: text, file: name, expected: "a study").nestingSettingPaths()
    outline = try StudyOutline(root)
  }

  package init(path: String) throws {
    try self.init(
      text: DocumentFile.text(path: path, expected: "a study file"), name: path,
      directory: URL(fileURLWithPath: path).deletingLastPathComponent())
  }

  /// Returns the study with the metadata and digests of its images and weights, and with the defaults that depend on
  /// them. Reading images can take minutes.
  /// - Parameters:
  ///   - skippingDamagedFiles: whether unreadable image files are skipped, also in external test sets.
  ///   - storedStudy: the study in the output directory, whose experiments keep the preparation of their images.
  /// - Throws: `DocumentError` if a setting does not fit the files; `DatasetError`.
  package func resolved(
    with datasets: DatasetStore, skippingDamagedFiles: Bool = false, continuing storedStudy: Study? = nil
  ) throws -> Study {
    let context = Context(
      directory: directory, datasets: datasets, skipsDamagedFiles: skippingDamagedFiles, storedStudy: storedStudy)
    return try Study(self, context: context)
  }

  /// Returns an experiment with the metadata and digest of its images, but without its arms, which may need masks or
  /// weights that do not exist yet.
  /// - Parameter experiment: the name of the experiment; `nil` for the first one.
  /// - Throws: `DocumentError` if there is no such experiment; `DatasetError`.
  package func resolvedExperiment(
    of experiment: String?, with datasets: DatasetStore, skippingDamagedFiles skipsDamagedFiles: Bool
  ) throws -> Experiment {
    let names = outline.experiments
    let wanted = experiment ?? names[0]
    guard let index = names.firstIndex(of: wanted) else {
      let hint = SpellingSuggestion.text(for: wanted, among: names)
      throw DocumentError(file: name, "has no experiment `\(wanted)`; it has \(names.joined(separator: ", "))\(hint)")
    }
    let fields = try root.fields(known: Study.topLevelNames)
    let field = try fields.required("experiments").items(expected: "experiments")[index]
    let context = Context(directory: directory, datasets: datasets, skipsDamagedFiles: skipsDamagedFiles)
    return try Experiment(withoutArms: field, inheriting: fields, seed: outline.seed, context: context)
  }
}
