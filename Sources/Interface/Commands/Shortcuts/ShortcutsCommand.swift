import ArgumentParser
import Cluster
import Cues
import Dashboard
import Datasets
import Documents
import Files
import Foundation
import Images
import Kernels
import Logging
import Patches
import Processes
import Studies
import StudyRuns
import Training

struct ShortcutsCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "shortcuts", abstract: "Find out what predictions depend on, without masks, and remove shortcuts.",
    discussion: """
      Needs a folder of images, or a study. Finds the things that images have in common, such as grass, a hand or a \
      timestamp, exchanges them between images of different classes, and counts the predictions that change. Shows a \
      few cues: the things that predictions depend on.

      You decide which of them are irrelevant: in the page of --web, or with --irrelevant. Then, heatsweep writes \
      masks of them for all images, and a study that trains models which do not depend on them.

      Examples: heatsweep shortcuts photos
                heatsweep shortcuts photos --web 8080
                heatsweep shortcuts photos --irrelevant 1
      """)

  @OptionGroup var study: StudyArgument

  @Option(parsing: .upToNextOption, help: .value("n", "Numbers of cues that predictions must not depend on."))
  var irrelevant: [Int] = []

  @Option(
    help: .value(
      "directory",
      """
      Output directory of a study with trained models (default: heatsweep-output-NAME; without trained models, some \
      are trained).
      """
    ), completion: .directory)
  var models: String?

  @Option(
    help: .value("name", "Arm whose models are examined (default: the first one without a mitigation)."))
  var arm: String?

  @Option(help: .value("name", "Experiment whose images are used (default: the first one).")) var experiment: String?

  @Option(help: .value("directory", "Output directory (default: heatsweep-shortcuts-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var workers: WorkersOption

  @OptionGroup var options: SweepOptions

  func run() throws {
    let file = try study.studyFile()
    try WeightsDownload.fetchMissing(for: file)
    try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
    let original = try DerivedStudy(file, experiment: experiment)
    let directory = CueDirectory(url: URL(filePath: output ?? "heatsweep-shortcuts-\(original.name)"), command: command)
    let examined = try examinedModels(of: original, arm: arm ?? original.plainArm, training: directory.url)
    Threads.setCount(AvailableCores.count)
    var cues: CueFile
    if let stored = try directory.read(models: examined.trialIDs) {
      cues = stored
    } else {
      cues = try search(examined, study: original.name)
      try directory.write(cues, examined.sets)
    }
    try decide(&cues)
    if let web = options.web, cues.remark == nil {
      cues = try CueEditor(cues, examined.sets, directory).edit(at: try WebAddress(web))
    }
    try directory.write(cues, examined.sets)
    guard cues.cues.contains(where: { $0.isIrrelevant }) else {
      printSummary(cues, directory)
      return
    }
    try ShortcutCure(study: original, examined: examined, directory: directory).write(cues)
  }

  /// The command without decisions, to be run again.
  private var command: String {
    var words = ["heatsweep", "shortcuts", study.study]
    if let models { words += ["--models", models] }
    if let arm { words += ["--arm", arm] }
    if let experiment { words += ["--experiment", experiment] }
    if let output { words += ["--output", output] }
    return words.map(\.shellWord).joined(separator: " ")
  }

  private func search(_ examined: ExaminedModels, study: String) throws -> CueFile {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let features = try PatchFeatures(
      examined.sets, cache: options.cache.makeFeatureCache(warn: { Logger.console.warning("\($0)") }),
      withAttention: false
    ) { progress.update($0) }
    let groups = PatchGroups(features, seed: examined.seed)
    let search = try CueSearch(examined.sets, examined.models, groups, seed: examined.seed) { progress.update($0) }
    return CueFile(
      study: study, models: examined.trialIDs, classes: examined.sets.training.format.classes,
      learnedFraction: search.learnedFraction, cues: try search.run(), groups: groups)
  }

  private func decide(_ file: inout CueFile) throws {
    let known = file.remark == nil ? file.cues.map(\.number) : []
    for number in irrelevant {
      guard known.contains(number), let index = file.cues.firstIndex(where: { $0.number == number }) else {
        let list = known.map { "\($0)" }.joined(separator: ", ")
        throw HeatsweepError(
          "--irrelevant \(number): expected the number of a cue: \(list.isEmpty ? "none was found" : list)")
      }
      file.cues[index].isIrrelevant = true
    }
  }

  private func printSummary(_ file: CueFile, _ directory: CueDirectory) {
    if let remark = file.remark {
      print(remark)
      return
    }
    print("Cues that the predictions of \(file.models.count.counted("model")) depend on:\n")
    let rows = file.cues.compactMap { cue in
      cue.effect.mostAffectedClass.map { index, exchanged, elsewhere in
        [
          "\(cue.number)", "\(CueEffect.percent(exchanged)) of \(file.classes[index])", CueEffect.interval(exchanged),
          "\(CueEffect.percent(elsewhere)) elsewhere",
        ]
      }
    }
    print(TextTable([["cue", "change if it is replaced", "", ""]] + rows, textColumns: 4))
    let number = file.cues[0].number
    print(
      """

      pictures: \(directory.page.path)
      If predictions must not depend on a cue, such as cue \(number), run: \(command) --irrelevant \(number)
      """)
  }

  private static let modelCount = 3

  /// Loads the models of a study, or trains some in the folder.
  private func examinedModels(of study: DerivedStudy, arm: String, training folder: URL) throws -> ExaminedModels {
    let datasets = options.cache.makeDatasetStore()

    func trainedModels(in directory: URL) throws -> [TrialRecord] {
      try records(of: study, arm: arm, in: directory)
    }

    func models(in directory: URL) throws -> ExaminedModels {
      try ExaminedModels(trainedModels(in: directory), from: directory, datasets: datasets)
    }

    if let directory = self.models { return try models(in: URL(filePath: directory)) }
    let finished = StudyDirectory.defaultURL(study: study.name)
    if StudyDirectory.containsStudy(finished), (try? trainedModels(in: finished)) != nil {
      Logger.console.info("using the models in \(finished.relativePath)")
      return try models(in: finished)
    }
    // Only models without a mitigation are trained here. This throws an error that names the directory.
    guard arm == study.plainArm else { return try models(in: finished) }
    let trained = folder.appending(path: "models")
    if (try? trainedModels(in: trained)) == nil { try train(study, arm: arm, output: trained, datasets) }
    return try models(in: trained)
  }

  /// Returns the first trained models of the arm. In a cross-validation, they must have the same fold, since the others
  /// were trained on its test images.
  /// - Throws: `HeatsweepError` if there are none.
  private func records(of study: DerivedStudy, arm: String, in directory: URL) throws -> [TrialRecord] {
    let results = try StudyDirectory(directory)
    let records = results.records.filter {
      $0.trial.experiment.name == study.experiment && $0.trial.arm.name == arm && $0.result?.test != nil
    }
    guard let first = records.first else {
      let arms = results.study.experiments.flatMap { experiment in
        experiment.arms.map { "\(experiment.name), \($0.name)" }
      }
      throw HeatsweepError(
        "\(directory.relativePath): has no trained model of the experiment \(study.experiment) and the arm \(arm); "
          + "it has the arms " + Set(arms).sorted().joined(separator: "; "))
    }
    return Array(records.filter { $0.trial.fold == first.trial.fold }.prefix(Self.modelCount))
  }

  /// Trains models without a mitigation, as `heatsweep run` does, so that an interrupted training is resumed.
  private func train(_ study: DerivedStudy, arm: String, output: URL, _ datasets: DatasetStore) throws {
    let name = String(study.name.prefix(33)) + "-models"
    let text = study.text(
      name: name, heading: ["The models that `heatsweep shortcuts` examines."], arms: [(name: arm, mitigation: "none")],
      data: .original, trials: study.isCrossValidation ? 1 : Self.modelCount)
    let resolved = try self.study.resolve(StudyFile(text: text, name: name, directory: study.directory), with: datasets)
    try output.makeDirectory()
    let session = SweepSession(
      studyRun: try StudyRun(resolved, text: text, directory: output, datasets: datasets), workers: workers.count,
      options: options, printsConclusion: false)
    try session.run()
  }
}

/// Trained models, and the images that they were trained on.
private struct ExaminedModels {
  let sets: ImageSets
  let models: [TrainedModel]
  let trialIDs: [String]

  /// The file of each image, by its name; `nil` if masks cannot be written for the images; see
  /// `DatasetSettings.imageFiles`.
  let files: [String: URL]?

  let seed: UInt64

  init(_ records: [TrialRecord], from directory: URL, datasets: DatasetStore) throws {
    let results = try StudyDirectory(directory)
    let trial = records[0].trial
    models = try records.map(results.model(of:))
    sets = try ImageSets(ImageSets.Source(of: trial), from: datasets)
    seed = trial.imageSeed
    trialIDs = records.map(\.trial.id)
    files = try trial.experiment.source.imageFiles()
  }
}

/// Writes masks of the irrelevant cues for all images, and a study with a mitigation.
private struct ShortcutCure {
  /// The number of trials that each arm needs, so that a difference between the three arms can be significant.
  private static let minTrials = 8

  let study: DerivedStudy
  let examined: ExaminedModels
  let directory: CueDirectory

  func write(_ file: CueFile) throws {
    let cues = file.cues.filter { $0.isIrrelevant }
    let sets = examined.sets
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let (data, imageCounts) = try MaskFiles(
      directory: directory.url, sets: sets, files: examined.files, categories: cues.map(MaskFiles.Category.init)
    ).write(
      regions: { split, index in
        cues.map { file.groups.pixels(of: $0.group, image: sets.position(split, index), sets.training.format) }
      }, report: { progress.update($0) })
    progress.update(nil)
    let list = "cue\(cues.count == 1 ? "" : "s") " + cues.map { "\($0.number)" }.joined(separator: ", ")
    let studyFile = try study.write(
      suffix: "cured", command: directory.command,
      heading: [
        "The masks mark \(list) as irrelevant. \(directory.page.relativePath) shows examples.",
        "To find out what the new models depend on, run this study, then:",
        "heatsweep shortcuts \(study.file(suffix: "cured", command: directory.command).path.shellWord) --arm mitigated",
      ], question: "Do models still depend on \(list)?",
      arms: [
        (name: "plain", mitigation: "none"), (name: "mitigated", mitigation: "background_exchange"),
        // The control is the same method with the masks in the wrong position. It has no effect if the masks are what
        // matters.
        (name: "control", mitigation: ["type": "background_exchange", "mask": "shifted"]),
      ], data: data, trials: max(study.trialsPerArm ?? 0, Self.minTrials),
      comparison: [
        "reference": "plain", "arms": ["mitigated", "control"], "metrics": ["robust_accuracy", "test_accuracy"],
      ])
    for (cue, count) in zip(cues, imageCounts) {
      print("cue \(cue.number): marked in \(count) of \(sets.imageCount.counted("image"))")
    }
    print(
      """
      masks: \(directory.url.appending(path: "masks").relativePath)
      study: \(studyFile)
      To train models that do not depend on \(list), run: heatsweep run \(studyFile.shellWord)
      """)
  }
}
