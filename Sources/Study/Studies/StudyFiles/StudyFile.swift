import Datasets
import Documents
import Foundation
import Kernels

/// A study as it is written: YAML with the fields of `Study`, `Experiment` and `Arm`. Arms inherit fields that they do
/// not set from their experiment or the study, and experiments from the study.
///
/// This is the first of a study's four steps. Parsing reads no other file. `resolved(with:)` reads the images and
/// weights, and returns the `Study` that can be run.
package struct StudyFile {
  /// Ten times the size of a study with a hundred arms.
  package static let maxBytes = 65_536

  /// The file's name in error messages.
  package let name: String

  package let text: String

  /// The directory against which relative paths are resolved.
  package let directory: URL

  /// The settings without what other files contain: datasets have no classes, and digests are empty.
  package let unresolved: Study

  package let root: DocumentField

  /// The context for reading the files that a study names.
  struct Context {
    let directory: URL
    let datasets: DatasetStore
    let skipsDamagedFiles: Bool
  }

  /// Parses and validates the text of a study file.
  /// - Throws: `DocumentError` with the line and the field.
  package init(text: String, name: String, directory: URL = URL(filePath: ".")) throws {
    guard text.utf8.count <= Self.maxBytes else {
      throw DocumentError(
        file: name, "the file is too large (\(text.utf8.count) bytes); the limit is \(Self.maxBytes)")
    }
    self.name = name
    self.text = text
    // Without the hint, paths would be resolved against the parent.
    self.directory = URL(filePath: directory.path, directoryHint: .isDirectory)
    root = try DocumentField(document: text, file: name, expected: "a study")
    unresolved = try Study(root, files: nil)
  }

  /// Reads and parses a study file.
  package init(path: String) throws {
    try self.init(
      text: DocumentFile.text(path: path, expected: "a study file", maxBytes: Self.maxBytes), name: path,
      directory: URL(fileURLWithPath: path).deletingLastPathComponent())
  }

  /// Returns the study with the formats and digests of its images and weights, and with the defaults that depend on
  /// them. Reading images can take minutes.
  /// - Parameter skipsDamagedFiles: whether `UnusableFiles` are left out, also of external test sets.
  /// - Throws: `DocumentError` if a setting does not fit the files; `DatasetError`.
  package func resolved(with datasets: DatasetStore, skippingDamagedFiles skipsDamagedFiles: Bool = false) throws
    -> Study
  {
    try Study(root, files: Context(directory: directory, datasets: datasets, skipsDamagedFiles: skipsDamagedFiles))
  }

  /// Returns an experiment with the format and digest of its images, but without its arms, which may need masks or
  /// weights that do not exist yet.
  /// - Parameter experiment: the name of the experiment; `nil` for the first one.
  /// - Throws: `DocumentError` if there is no such experiment; `DatasetError`.
  package func resolvedImages(
    of experiment: String?, with datasets: DatasetStore, skippingDamagedFiles skipsDamagedFiles: Bool
  ) throws -> Experiment {
    let names = unresolved.experiments.map(\.name)
    let wanted = experiment ?? names[0]
    guard let index = names.firstIndex(of: wanted) else {
      let hint = SpellingSuggestion.text(for: wanted, among: names)
      throw DocumentError(file: name, "has no experiment `\(wanted)`; it has \(names.joined(separator: ", "))\(hint)")
    }
    let fields = try root.fields(known: Study.topLevelNames)
    let field = try fields.required("experiments").items(expected: "experiments")[index]
    let context = Context(directory: directory, datasets: datasets, skipsDamagedFiles: skipsDamagedFiles)
    return try Experiment(
      withoutArms: Experiment.ownFields(of: field), in: fields, seed: unresolved.seed, files: context)
  }
}

extension Study {
  static let maxTrials = 100_000

  /// The fields that only the top level of a study file has.
  package static let fields = [
    FieldDefinition("name", "The name of the study. The output directory is `heatsweep-output-NAME` by default."),
    FieldDefinition("question", "The research question, in one line. The report shows it at the top."),
    FieldDefinition("seed", "Determines all randomness; 1 by default."),
    FieldDefinition("experiments", "A list of experiments, each with a `name`, and with `data` or a `scenario`."),
    FieldDefinition(
      "comparisons",
      """
      The planned comparisons, a list of `{reference: ARM, arms: [...], metrics: [...], experiment: NAME}`. Without \
      `experiment`, one applies to every experiment that has the arms. p-values are corrected over all of them. By \
      default, the first arm is compared with all others by `test_accuracy`, \
      or `balanced_accuracy` if a class is rare, and with masks by `robust_accuracy` and \
      `hirescam_inside`.
      """),
    FieldDefinition(
      "equivalence_margin",
      "Arms are equivalent if their difference is shown to be smaller; 0.03, three percentage points, by default."),
    FieldDefinition(
      "published",
      """
      Published results that the report [shows beside the study's own](study-files.md#replicating-published-results).
      """),
    FieldDefinition(
      "external",
      """
      A folder or table of images from another source, or a list of them. All models are [tested on \
      them](testing.md#external-test-sets) after the training.
      """),
    FieldDefinition("subset", "The same as `--trials` and `--images`: `{trials_per_arm: 2, images_per_split: 400}`."),
    FieldDefinition(
      "instruction_set",
      "`native` (default), `avx2` or `avx512`. With one of the latter two, different CPUs give identical results."),
    FieldDefinition(
      "device",
      """
      `auto` (default) is a GPU or the CPU, but the same for models that are compared in pairs. Or `cpu`, `gpu` or \
      `any`.
      """),
    FieldDefinition(
      "max_time",
      "`{trial: 30 min, study: 8 h}` or one of them, in `s`, `min`, `h` or `d`. Unfinished trials are cancelled then."),
  ]

  fileprivate static let topLevelNames = fields.names + Experiment.fieldNames + Experiment.sourceFields.names

  init(_ field: DocumentField, files: StudyFile.Context?) throws {
    let fields = try field.fields(known: Self.topLevelNames)
    for name in Experiment.sourceFields.names {
      guard let field = fields[name] else { continue }
      throw field.error("this is a field of experiments: `experiments: [{name: NAME, \(name): ...}]`")
    }
    let name = try fields.required("name").name()
    let seed = try fields["seed"]?.seed() ?? 1
    try Experiment.check(fields)
    let experimentsField = try fields.required("experiments")
    let items = try experimentsField.items(expected: "experiments")
    self.init(name: name, seed: seed, experiments: [])
    // `native` means the widest set of each worker's CPU.
    let setName = try fields["instruction_set"]?.choice(among: ["native"] + InstructionSet.allCases.map(\.rawValue))
    instructionSet = setName.flatMap(InstructionSet.init(rawValue:))
    device = try fields["device"]?.choice(StudyDevice.self) ?? .auto
    maxTime = try fields["max_time"].map { try MaxTime($0) }
    question = try fields["question"]?.text(expected: "a line of at most 400 characters") { text in
      (1...400).contains(text.count) && text.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
    }

    var trialCount = 0
    var takenIDs: Set<String> = []
    for item in items {
      let experiment = try Experiment(item, in: fields, seed: seed, files: files)
      trialCount += experiment.trialsPerArm * experiment.arms.count
      guard trialCount <= Self.maxTrials else {
        throw experimentsField.error("too many trials; the limit is \(Self.maxTrials) per study")
      }
      guard !experiments.contains(where: { $0.name.lowercased() == experiment.name.lowercased() }) else {
        throw item.error("duplicate experiment \(DocumentField.quoted(experiment.name))")
      }
      // Trial IDs join the names of experiment and arm: `a-b` with arm `c` would clash with `a` and arm `b-c`.
      let ids = experiment.arms.map { "\(experiment.name)-\($0.name)".lowercased() }
      if let id = ids.first(where: takenIDs.contains) {
        throw item.error(
          "trials of another experiment are named \(DocumentField.quoted(id)) too; rename the experiment or arm")
      }
      takenIDs.formUnion(ids)
      experiments.append(experiment)
    }
    comparisons = try fields["comparisons"].map { try PlannedComparison.list($0, in: experiments) } ?? []
    equivalenceMargin = try fields["equivalence_margin"]?.number(in: 0.001...0.5) ?? equivalenceMargin
    let publishedItems = try fields["published"]?.items(expected: "published comparisons") ?? []
    published = try publishedItems.map { try PublishedComparison($0, in: experiments) }
    if let field = fields["external"] {
      let items = field.node.list == nil ? [field] : try field.items(expected: "folders of images")
      external = try items.map { item in
        var dataset = try ExternalDataset(item, directory: files?.directory)
        dataset.skipsDamagedFiles = files?.skipsDamagedFiles == true
        return dataset
      }
    }
    if let subset = fields["subset"] { try applySubset(subset) }
  }
}

/// The ranges of numbers in study files, and in trials received from another machine.
enum StudyLimits {
  static let epochs = 1...10_000
  static let batchSize = 1...1024
  static let mitigationWeight = 0...1_000_000.0

  /// The learning rates with which training in single precision makes progress.
  static let learningRate = 1e-12...10.0

  /// The allowed range of shifts, as fractions of an image's side.
  static let shift = 0...0.5

  /// The range of the maximum rotation, in degrees.
  static let rotation = 0...180.0

  static let fraction = 0...1.0
  static let weightDecay = 0...1000.0
  static let gradientNorm = 0...1e6
}
