import Application
import ArgumentParser
import Cluster
import DatasetSources
import Documents
import Foundation
import Images
import Mitigations
import Networks
import Studies

/// The argument that names a study: a study file, or a folder of images, for which a study file is written.
struct StudyArgument: ParsableArguments {
  @Argument(
    help: .value("study", "Study file (YAML), or a folder of images. For 'run', also an output directory."),
    completion: .file(extensions: ["yaml", "yml"]))
  var path: String

  @OptionGroup var skip: SkipDamagedOption

  var source: StudySource { StudySource(path: path, skipsDamagedFiles: skip.skipDamaged) }

  /// Reads the study file, which is written first for a folder, and runs or submits the study.
  func start(
    _ launch: LaunchConfiguration, subset: SubsetOptions, folder: FolderOptions, versionOption: TrainingVersionOption,
    output: String?
  ) throws {
    // Another command must not change the study between the reading of its arms and the start of this run.
    let claim = try source.previousOutput(output, draft: folder.options).flatMap { try DirectoryClaim($0, for: launch) }
    let datasets = launch.options.cache.makeDatasetStore()
    let wholeFile = try source.loadOrCreateFile(draft: folder.options, output: output, datasets: datasets)
    let file = try wholeFile.subset(trials: subset.trials, images: subset.images)
    let studyRun = try source.load(file, output: output, datasets: datasets)
    try source.requireValidTests(in: studyRun, draft: folder.options)
    let session = try StudySession(
      studyRun: source.resolvingCues(of: studyRun, file: file, launch: launch), launch: launch,
      allowsMixedTrainingVersions: versionOption.mixTrainingVersions)
    try session.start(releasing: claim)
  }
}

/// The options that go into the study file that is written for a folder of images.
struct FolderOptions: ParsableArguments {
  @Option(
    help: .value(
      "name",
      """
      The network, with pretrained weights if there are any (default: 'best', an alias of \
      dinov2_small). 'small' is resnet18, which takes a third of the time; 'compact' trains a small network from \
      random weights. Also a name on the Hugging Face Hub, such as facebook/dinov2-base, or the path of its folder.
      """))
  var model: String?

  @Option(help: .value("n", "Train all arms by gradient descent for this number of epochs.")) var epochs: Int?

  @Option(
    help: .value("folder", "Images whose spurious feature does not match the label, to retrain the last layer."),
    completion: .directory)
  var counterexamples: String?

  @Option(
    help: .value(
      "pattern",
      """
      Pattern for the end of each path, such as '{patient}_*' or '{patient}/*', or 'none' if each file is a separate \
      patient.
      """),
    transform: { try PatientRule($0) })
  var patients: PatientRule?

  @OptionGroup var headers: HeaderPatientsOption

  @Option(
    help: .value(
      "list",
      """
      Add an arm that ignores these shortcuts: numbers of the report's concepts, properties, columns or 'border', \
      such as 1,color. Name an earlier list to return to its arm, or 'none' to use none of these arms.
      """))
  var ignore: [String] = []

  private var named: [String] {
    let names = ignore.flatMap { $0.components(separatedBy: ",") }.map { $0.trimmingCharacters(in: .whitespaces) }
    return names == ["none"] ? [] : names
  }

  /// The names besides `border`, which has an arm of its own.
  private var paired: [String] { named.filter { $0 != "border" } }

  func validate() throws {
    if !paired.isEmpty, Ignored(paired) == nil || paired.contains("none") {
      throw ValidationError(
        """
        --ignore: expected concepts from 1 to \(Concept.numbers.upperBound), properties, columns or border, or only \
        none, found '\(ignore.joined(separator: ","))'
        """)
    }
    if let pattern = patients?.patterns.first, !pattern.fields.contains(FieldName.patient) {
      throw ValidationError("--patients: expected a pattern with {patient}, or 'none', found '\(pattern.text)'")
    }
    if let counterexamples, !FileManager.default.fileExists(atPath: counterexamples) {
      throw ValidationError("--counterexamples: \(counterexamples) does not exist")
    }
    if let epochs { try requireOption("--epochs", epochs, in: 1...10_000) }
    guard let model, StudyDraft.architecture(named: model) == nil, PretrainedModel(model) == nil else { return }
    let names = StudyDraft.modelAliases.keys.sorted() + Architecture.all.map(\.name)
    throw ValidationError(
      "--model: expected \(names.joined(separator: ", ")), found '\(model)'"
        + SpellingSuggestion.text(for: model, among: names))
  }

  var options: StudyDraft.Options {
    var options = StudyDraft.Options(
      model: model, epochs: epochs, counterexamples: counterexamples, patients: patients ?? .unstated)
    options.headerPatients = headers.use
    options.ignored = [Ignored(paired)].compactMap(\.self)
    options.ignoresBorder = named.count > paired.count
    options.retiredArms = ignore.isEmpty ? nil : []
    return options
  }
}

/// Options that limit a run to a subset of the study.
struct SubsetOptions: ParsableArguments {
  // Parsing is unconditional, so that `--trials -1` is reported as out of range and not as a missing value.
  @Option(parsing: .unconditional, help: .value("n", "Use only the first n trials per arm.")) var trials: Int?

  @Option(parsing: .unconditional, help: .value("n", "Use at most n images per split.")) var images: Int?

  var isEmpty: Bool { trials == nil && images == nil }

  func validate() throws {
    if let trials { try requireOption("--trials", trials, in: 1...100_000) }
    if let images { try requireOption("--images", images, in: 1...100_000) }
  }
}

/// The argument that names the output directory of a study.
struct ResultsArgument: ParsableArguments {
  @Argument(help: .value("directory", "Output directory of the study."), completion: .directory) var directory: String

  var url: URL { URL(filePath: directory) }

  func validate() throws {
    try OutputDirectory(url).check()
  }
}
