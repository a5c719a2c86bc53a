import ArgumentParser
import Cluster
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import ModelExchange
import Networks
import Report
import Studies
import StudyRuns
import Training

/// The argument that names a study: a study file, or a folder of images, for which a study file is written.
struct StudyArgument: ParsableArguments {
  @Argument(
    help: .value("study", "Study file (YAML), or a folder of images. For 'run', also an output directory."),
    completion: .file(extensions: ["yaml", "yml"]))
  var study: String

  @OptionGroup var skip: SkipOption

  var isOutputDirectory: Bool { StudyDirectory.containsStudy(URL(filePath: study)) }

  var isFolderOfImages: Bool { isFolder && !isOutputDirectory }

  private var isFolder: Bool {
    var isFolder: ObjCBool = false
    return FileManager.default.fileExists(atPath: study, isDirectory: &isFolder) && isFolder.boolValue
  }

  /// Reads and resolves the study, after downloading the pretrained weights that it names.
  /// - Parameter output: the output directory; `nil` for the default one.
  func load(
    _ subset: SubsetOptions? = nil, draft: StudyDraft.Options = StudyDraft.Options(), output: String? = nil,
    datasets: DatasetStore
  ) throws -> StudyRun {
    let file = try studyFile(draft: draft, datasets: datasets).subset(trials: subset?.trials, images: subset?.images)
    try WeightsDownload.fetchMissing(for: file)
    let study = try resolve(file, with: datasets)
    try checkExternalFiles(of: study, datasets: datasets)
    let unmasked = study.experiments.compactMap(\.source.customDataset).filter(\.format.segments.isEmpty)
    for note in unmasked.compactMap({ LayoutProposal.note(onMasksUnusedBy: $0.settings) }).uniqued() {
      let alternative = isFolderOfImages ? ". Or delete \(file.name), so that the folder is examined again" : ""
      Logger.console.warning("\(file.name): \(note)\(alternative)")
    }
    let directory = output.map { URL(filePath: $0) } ?? StudyDirectory.defaultURL(study: study.name)
    var run = try StudyRun(study, text: file.text, directory: directory, shard: subset?.shard, datasets: datasets)
    run.file = file.name
    return run
  }

  /// Reads the external test sets, so that their unusable files are found before the training, and not after it.
  private func checkExternalFiles(of study: Study, datasets: DatasetStore) throws {
    var listings: [String] = []
    for dataset in study.external {
      defer { datasets.report(nil) }
      for experiment in study.experiments {
        do {
          let images = try ExternalImages(
            dataset, preprocessing: experiment.source.preprocessing, progress: datasets.report, warn: { _ in })
          listings += [images.unusableFiles.listing].compactMap(\.self).map { "\(dataset.path): \($0)" }
        } catch let unusable as UnusableFiles {
          throw unusable
        } catch {
          // The test names other problems. The study is complete without it, and it can be repeated.
          continue
        }
      }
    }
    for listing in listings.uniqued() {
      Logger.console.warning("\(listing)")
    }
  }

  func resolve(_ file: StudyFile, with datasets: DatasetStore) throws -> Study {
    try file.resolved(with: datasets, skippingDamagedFiles: skip.skipDamaged)
  }

  /// The study file, which is written first if the argument is a folder of images.
  /// - Parameters:
  ///   - withMadeMasks: whether the study of a folder is to use the masks that `heatsweep masks` has made.
  ///   - datasets: the store for the images of a folder, if its arms depend on them.
  func studyFile(
    draft options: StudyDraft.Options = StudyDraft.Options(), withMadeMasks: Bool = true, datasets: DatasetStore
  ) throws -> StudyFile {
    try StudyFile(path: path(draft: options, withMadeMasks: withMadeMasks, datasets: datasets))
  }

  private func path(draft options: StudyDraft.Options, withMadeMasks: Bool, datasets: DatasetStore) throws -> String {
    let url = URL(filePath: study)
    guard FileManager.default.fileExists(atPath: study) else { return study }
    guard isFolder else {
      let folder = study.lastIndex(of: "/").map { study[..<$0] } ?? "."
      let advice = "run its folder: heatsweep run \(String(folder).shellWord)"
      switch url.pathExtension.lowercased() {
      case "csv", "tab", "tsv":
        throw HeatsweepError(
          "\(study): this is a table; name it in a study file (`data: {table: \(study)}`), or \(advice)")
      case "ods", "xls", "xlsx":
        throw HeatsweepError("\(study): this is a workbook; save the table as CSV, and \(advice)")
      case "npz": throw HeatsweepError("\(study): name the file in a study file: `data: {npz: \(study)}`")
      case "7z", "gz", "rar", "tar", "tgz", "xz", "zip":
        throw HeatsweepError("\(study): this is an archive; unpack it, and run its folder")
      case let name where ImageDecoder.fileExtensions.contains(name):
        throw HeatsweepError("\(study): this is an image; \(advice)")
      default:
        guard options == StudyDraft.Options() else {
          throw HeatsweepError(
            "--model, --epochs and --counterexamples are for folders of images; set these fields in \(study)")
        }
        return study
      }
    }
    guard !isOutputDirectory else {
      throw HeatsweepError(
        "\(study): this is the output directory of a study; to resume it, run: heatsweep run \(study.shellWord)")
    }
    let masks = withMadeMasks ? try MadeMasks.latest(for: url, in: .currentDirectory()) : nil
    return try path(of: url, options, masks: masks, datasets: datasets)
  }

  /// The study file for a folder of images: the one that an earlier run wrote to the current directory, or else a new
  /// one.
  private func path(
    of folder: URL, _ options: StudyDraft.Options, masks: MadeMasks?, datasets: DatasetStore
  ) throws -> String {
    let directory = URL(filePath: FileManager.default.currentDirectoryPath)
    let (name, oldText) = nameOfStudy(for: folder, options, in: directory)
    let path = "\(name).yaml"
    let lacksMasks = oldText.map { masks?.areUsed(by: $0, in: directory) == false } ?? false
    if let oldText, !StudyDraft.isUnchecked(oldText), !lacksMasks {
      Logger.console.info("study file: \(path)")
      return path
    }
    let progress = ProgressLine()
    progress.update("Looking for images")
    let result = Result { try StudyDraft(folder: folder, name: name, directory: directory, options: options) }
    progress.update(nil)
    let plain = try result.get()
    var draft = plain
    draft.madeMasks = masks
    // A file that the user has changed is never replaced.
    if let oldText, !(lacksMasks ? plain : draft).couldHaveWritten(oldText) {
      Logger.console.info("study file: \(path)")
      if let fields = masks?.fieldList(from: directory), lacksMasks {
        Logger.console.warning(
          "\(path) was edited, and does not use the masks of `heatsweep masks`; set \(fields) in `data`, or delete it")
      }
      return path
    }
    for note in draft.notes {
      Logger.console.notice("\(note)")
    }
    if draft.dependsOnSurroundings { draft.surroundings = .unchecked }
    if draft.dependsOnColumns { draft.group = .unchecked }
    if draft.dependsOnSurroundings || draft.dependsOnColumns {
      let images = try images(of: draft, path: path, datasets: datasets)
      if draft.dependsOnSurroundings { draft.surroundings = surroundings(in: images) }
      if draft.dependsOnColumns { draft.group = group(in: images) }
    }
    try DurableFile.write(Data(draft.text.utf8), to: path)
    let subject = masks == nil ? "these images" : "these images and the masks of `heatsweep masks`"
    Logger.console.info("study file: \(path), written for \(subject); it explains how to continue")
    return path
  }

  /// Returns the name of a folder's study, and the text of its file; `nil` if it has no file yet.
  private func nameOfStudy(
    for folder: URL, _ options: StudyDraft.Options, in directory: URL
  ) -> (name: String, text: String?) {
    let folderName = StudyDraft.name(of: folder)
    let heading = StudyDraft.heading(of: folder, directory, options)
    var name = folderName
    var number = 1
    while FileManager.default.fileExists(atPath: "\(name).yaml") {
      if let text = try? String(contentsOfFile: "\(name).yaml", encoding: .utf8), text.hasPrefix(heading) {
        return (name, text)
      }
      // This file is for another folder, or the user wrote it. The study gets the same name, at most 40 characters, and
      // its own output directory.
      number += 1
      name = "\(folderName.prefix(36))-\(number)"
    }
    return (name, nil)
  }

  /// Prepares the images, which the study then finds in the store. If the download fails or the user interrupts it, no
  /// file is left that the next run would take for the whole study.
  /// - Parameter path: if the images do not fit the draft, it is written here, since the remedy may be a setting.
  private func images(of draft: StudyDraft, path: String, datasets: DatasetStore) throws -> PreparedDataset? {
    func writingDraftOnError<Value>(_ work: () throws -> Value) throws -> Value {
      do {
        return try work()
      } catch {
        try DurableFile.write(Data(draft.text.utf8), to: path)
        throw error
      }
    }

    let directory = URL(filePath: FileManager.default.currentDirectoryPath, directoryHint: .isDirectory)
    let file = try writingDraftOnError { try StudyFile(text: draft.text, name: path, directory: directory) }
    try WeightsDownload.fetchMissing(for: file)
    let study = try writingDraftOnError { try resolve(file, with: datasets) }
    return try study.experiments[0].source.customDataset?.load(from: datasets)
  }

  private func group(in images: PreparedDataset?) -> StudyDraft.Group {
    guard let column = images?.summary.screening.proposedGroup else { return .none }
    let consequence =
      column.canBeAdjustedFor
      ? "the arm `adjusted` is trained against it" : "too few training images contradict it for an adjusted arm"
    Logger.console.info("the column \(quoted(column.name)) is associated with the class; \(consequence)")
    return column.canBeAdjustedFor ? .column(column.name) : .testedColumn(column.name)
  }

  private func surroundings(in images: PreparedDataset?) -> StudyDraft.Surroundings {
    // In photographs, the swap test measures what this can only guess.
    guard let sets = images?.sets, sets.training.seemsToShowBody,
      let explained = RelatedObjects(sets.all).varianceExplainedBySurroundings
    else { return .harmless }
    let percent = Int(100 * max(explained, 0))
    Logger.console.info("the surroundings of the masks explain \(percent) % of the variance of the class")
    // The patient's anatomy explains up to 22 % in public datasets, where exchanging it has not helped.
    return explained > 0.5 ? .revealing : .harmless
  }
}

struct DraftOptions: ParsableArguments {
  @Option(
    help: .value(
      "name",
      """
      The network, with pretrained weights if there are any (default: best, which is \
      dinov2_small). 'small' is resnet18, which takes a third of the time; 'compact' trains a small network from \
      random weights.
      """
    ))
  var model: String?

  @Option(help: .value("n", "The number of epochs.")) var epochs: Int?

  @Option(
    help: .value("folder", "Images in which the shortcut misleads, to retrain the last layer."), completion: .directory)
  var counterexamples: String?

  func validate() throws {
    if let counterexamples, !FileManager.default.fileExists(atPath: counterexamples) {
      throw ValidationError("--counterexamples: \(counterexamples) does not exist")
    }
    if let epochs { try requireOption("--epochs", epochs, in: 1...10_000) }
    guard let model, StudyDraft.architecture(named: model) == nil else { return }
    let names = StudyDraft.namedChoices.keys.sorted() + Architecture.all.map(\.name)
    throw ValidationError(
      "--model: expected \(names.joined(separator: ", ")), found '\(model)'"
        + SpellingSuggestion.text(for: model, among: names))
  }

  var options: StudyDraft.Options {
    StudyDraft.Options(model: model, epochs: epochs, counterexamples: counterexamples)
  }
}

/// Options that limit a run to a subset of the study.
struct SubsetOptions: ParsableArguments {
  // Parsing is unconditional, so that `--trials -1` is reported as out of range and not as a missing value.
  @Option(parsing: .unconditional, help: .value("n", "Use only the first n trials per arm.")) var trials: Int?

  @Option(parsing: .unconditional, help: .value("n", "Use at most n images per split.")) var images: Int?

  @Option(
    help: .value("k/n", "Train only every n-th replicate, from the k-th. 'heatsweep merge' combines the results."),
    transform: { text in
      guard let shard = Shard(text) else { throw ValidationError("expected k/n with k from 1 to n, such as 1/2") }
      return shard
    })
  var shard: Shard?

  var isEmpty: Bool { trials == nil && images == nil && shard == nil }

  func validate() throws {
    if let trials { try requireOption("--trials", trials, in: 1...100_000) }
    if let images { try requireOption("--images", images, in: 1...100_000) }
  }
}

/// The argument that names the results of a study.
struct ResultsArgument: ParsableArguments {
  @Argument(help: .value("directory", "Output directory of the study."), completion: .directory) var directory: String

  var url: URL { URL(filePath: directory) }

  func read() throws -> StudyDirectory {
    try ProgressLine.showing("Reading the results") { try StudyDirectory(url) }
  }
}

extension StudyDirectory {
  static func defaultURL(study name: String) -> URL {
    URL(filePath: "heatsweep-output-\(name)")
  }

  /// Calls `writeReport`, which takes minutes for thousands of trials or classes.
  func writeReportShowingProgress(
    format: StudyReport.Format = .html
  ) throws -> (report: StudyReport, file: URL, warnings: [String]) {
    try ProgressLine.showing("Writing the report") { try writeReport(format: format) }
  }

  /// - Parameter path: the output directory, or the study file or folder of images that was run.
  init(ofStudy path: String) throws {
    let url = URL(filePath: path)
    guard !Self.containsStudy(url) else {
      try self.init(url)
      return
    }
    var isFolder: ObjCBool = false
    guard FileManager.default.fileExists(atPath: url.path, isDirectory: &isFolder) else {
      throw HeatsweepError("\(path): no such file or directory")
    }
    if let advice = ImportedNetwork.exportAdvice(for: path) { throw HeatsweepError("\(path): \(advice)") }

    guard !isFolder.boolValue else {
      self = try Self.study(ofFolder: path)
      return
    }
    // The study is not resolved, since the files that it names may be missing.
    let output = Self.defaultURL(study: try StudyFile(path: path).unresolved.name)
    guard Self.containsStudy(output) else { throw Self.missingStudyError(path, in: output.relativePath) }
    try self.init(output)
  }

  /// Returns the study that was run last, of those in the current directory whose images are in a folder. A folder has
  /// several if it was run with other options, and folders with the same name have studies such as `scans` and
  /// `scans-2`.
  private static func study(ofFolder path: String) throws -> StudyDirectory {
    let folder = URL(filePath: path)
    let name = StudyDraft.name(of: folder)
    let names = (try? FileManager.default.contentsOfDirectory(atPath: ".")) ?? []
    var studies: [StudyDirectory] = []
    for output in names.sorted().map({ URL(filePath: $0) }) where containsStudy(output) {
      do {
        let results = try StudyDirectory(output)
        if results.isStudy(of: folder) { studies.append(results) }
      } catch {
        if output.relativePath == defaultURL(study: name).relativePath { throw error }
        // This may be a later study of the folder, or one of another folder.
        guard output.relativePath.hasPrefix(defaultURL(study: Self.stem(ofName: name)).relativePath) else { continue }
        Logger.console.warning("ignoring \(output.relativePath), which may be a later study of \(path): \(error)")
      }
    }
    guard let last = studies.max(by: { $0.lastRunTime ?? 0 < $1.lastRunTime ?? 0 }) else {
      throw missingStudyError(path, in: "the current directory")
    }
    return last
  }

  /// Returns the beginning that the names of all studies of a folder have in common.
  private static func stem(ofName name: String) -> String {
    String(name.prefix(30))
  }

  /// Returns whether the images or their table are in a folder. A study of a subfolder is one of the folder only if it
  /// is named after the folder.
  private func isStudy(of folder: URL) -> Bool {
    let components = folder.resolvingSymlinksInPath().pathComponents
    let isNamesake = study.name.hasPrefix(Self.stem(ofName: StudyDraft.name(of: folder)))
    return study.experiments.compactMap { $0.source.customDataset?.settings.source.path }.contains { path in
      let source = URL(filePath: path).resolvingSymlinksInPath()
      var isFolder: ObjCBool = false
      let isFile = FileManager.default.fileExists(atPath: source.path, isDirectory: &isFolder) && !isFolder.boolValue
      let root = source.pathComponents.dropLast(isFile ? 1 : 0)
      return root.starts(with: components) && (root.count == components.count || isNamesake)
    }
  }

  private static func missingStudyError(_ path: String, in place: String) -> HeatsweepError {
    HeatsweepError("\(path): has no trained model in \(place); to train some, run: heatsweep run \(path.shellWord)")
  }
}
