import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Logging
import Studies
import StudyRuns
import Terminal

/// The study file of a folder of images, in the current directory.
///
/// `heatsweep run FOLDER` writes the file each time, so that it describes the folder as it is now, until the user edits
/// it. The checksum in its last line identifies the command, and reveals edits.
struct FolderStudy {
  /// The characters of the folder's name that are kept before a number such as `-2`, since study names have at most 40.
  static let numberedNamePrefixLength = 36

  let folder: URL
  let options: StudyDraft.Options

  /// The masks that `heatsweep masks` has predicted for the folder; `nil` for none.
  let pseudoMasks: PseudoMaskManifest?

  let skipsDamagedFiles: Bool

  private let directory = URL.currentDirectory()

  /// The path of the study file, which may not exist yet.
  var filePath: String { "\(findFile().name).yaml" }

  var isEdited: Bool { findFile().checksum?.isEdited == true }

  /// Returns the file of an earlier command if the user has edited it. Otherwise, writes it.
  /// - Throws: `DatasetError` with an overview of the folder if the user has to describe it in the file.
  func loadOrCreateFile(output: String?, datasets: DatasetStore) throws -> StudyFile {
    let (name, checksum) = findFile()
    let path = "\(name).yaml"
    if checksum?.isEdited == true { return try editedFile(at: path) }
    let usualName = StudyDraft.name(of: folder)
    if checksum == nil, name != usualName {
      Logger.console.notice(
        "\(usualName).yaml is not used, since another command wrote it, or you did; to use it, pass it for the folder")
    }
    try WeightsDownload.fetchMissingModels([options.model].compactMap(\.self), relativeTo: directory)
    let root = folder.standardizedFileURL
    let files = try ProgressLine.showing("Looking for images") {
      try FileTree(below: root, skipsUnreadable: true).inputFiles
    }
    guard !files.isEmpty else { throw DatasetError(folder.relativePath, "the folder contains no files") }
    guard let dataset = DatasetSettings(conventionalFolder: root.path, files: files) else {
      try writeTemplate(named: name, for: nil, to: path)
      throw descriptionRequest(in: path, files: files)
    }
    if dataset.source.layout?.isFolder == true, let table = files.first(where: CSVTable.hasTableExtension) {
      Logger.console.notice(
        "the folders are the classes, and \(quoted(table)) is not read; to use it, describe the dataset in \(path)")
    }
    let stored = StudyRun.storedStudy(in: URL(filePath: output ?? StudyDirectory.defaultName(study: name)))
    let options = options.keepingArms(of: stored)
    let draft: StudyDraft
    do {
      draft = try ProgressLine.showing("Looking at some images") {
        try StudyDraft(
          folder: folder, dataset: dataset, name: name, directory: directory, options: options, pseudoMasks: pseudoMasks
        )
      }
    } catch let error as DatasetError {
      // The fix may be a setting, for which the user needs a study file.
      try writeTemplate(named: name, for: dataset, to: path)
      throw error.adding(details: ["The study file is \(path)."])
    }
    if self.options.ignoresBorder, draft.hasMasks {
      throw HeatsweepError("--ignore border: \(folder.relativePath) has masks, which say what to ignore; omit `border`")
    }
    Logger.console.log(level: .notice, lines: [self.options.note(after: stored)].compactMap(\.self))
    try write(draft, to: path, continuing: stored, datasets: datasets)
    return try StudyFile(path: path)
  }

  private func writeTemplate(named name: String, for dataset: DatasetSettings?, to path: String) throws {
    let template = try StudyTemplate(
      folder: folder, dataset: dataset, name: name, directory: directory, options: options)
    try DurableFile.write(Data(template.text.utf8), to: path)
  }

  private func editedFile(at path: String) throws -> StudyFile {
    try options.requireNothingIgnored(in: path)
    let file = try StudyFile(path: path)
    Logger.console.info("study file: \(path)")
    if let pseudoMasks, !pseudoMasks.isUsed(by: file) {
      let fields = pseudoMasks.yamlFields(from: directory)
      Logger.console.warning(
        "\(path) was edited, and does not use the masks of `heatsweep masks`; set \(fields) in `data`, or delete it")
    }
    return file
  }

  /// Returns the error that shows what the folder contains, and asks for its description in the study file.
  private func descriptionRequest(in path: String, files: [String]) -> DatasetError {
    let problem = """
      has neither a folder per class nor a \(DatasetLayout.metadataFileName) with the columns `image` and `label`. It \
      contains:
      """
    let request = [
      "", "Describe these files in `data` of \(path), and run the command again.",
      "The page \(StudyTemplate.recipePage) of the manual has recipes; `heatsweep reference data` lists the fields.",
    ]
    let overview = FolderOverview(of: folder.relativePath, files: files)
    return DatasetError(folder.relativePath, problem).adding(details: [""] + overview.lines + request)
  }

  /// Returns the name of the study, and the checksum of its file, which is `nil` if there is no file yet.
  private func findFile() -> (name: String, checksum: StudyFileChecksum?) {
    let command = StudyDraft.command(for: folder, options, in: directory)
    var unstated = options
    unstated.patients = .unstated
    unstated.headerPatients = .joined
    let unstatedCommand = StudyDraft.command(for: folder, unstated, in: directory)
    let folderName = StudyDraft.name(of: folder)
    var reusable: (name: String, checksum: StudyFileChecksum?)?
    var name = folderName
    var number = 1
    while FileManager.default.fileExists(atPath: "\(name).yaml") {
      let text = (try? String(contentsOfFile: "\(name).yaml", encoding: .utf8)) ?? ""
      if let checksum = StudyFileChecksum(in: text, command: command) { return (name, checksum) }
      // `check`, and a `run` that has asked for the patients, leave a file that lacks only these.
      if let checksum = StudyFileChecksum(in: text, command: unstatedCommand), !checksum.isEdited,
        !FileManager.default.fileExists(atPath: StudyDirectory.defaultName(study: name))
      {
        reusable = reusable ?? (name, checksum)
      }
      // This file is for another command, or the user wrote it.
      number += 1
      name = "\(folderName.prefix(Self.numberedNamePrefixLength))-\(number)"
    }
    return reusable ?? (name, nil)
  }

  private func write(_ draft: StudyDraft, to path: String, continuing stored: Study?, datasets: DatasetStore) throws {
    Logger.console.log(level: .notice, lines: draft.notes)
    // A draft that needs no check is written like one whose check has found nothing.
    var check = StudyDraft.ConfounderCheckResult.nothingFound
    if draft.needsConfounderCheck {
      // This fails fast when offline, before the preprocessing takes minutes.
      try WeightsDownload.fetchMissingModels(
        [draft.architecture.pretrainedWeights].compactMap(\.self), relativeTo: directory)
      do {
        check = .done(group: try confounder(of: draft, continuing: stored, datasets: datasets))
      } catch {
        // The file is written anyway, since the fix may be a setting in it.
        try DurableFile.write(Data(draft.fileText(after: .failed).utf8), to: path)
        throw error
      }
    }
    try DurableFile.write(Data(draft.fileText(after: check).utf8), to: path)
    let subject = pseudoMasks == nil ? "these images" : "these images and the masks of `heatsweep masks`"
    Logger.console.info("study file: \(path), written for \(subject); it explains how to continue")
  }

  /// Preprocesses and caches the images, and returns the column of their table that is associated with the class;
  /// `nil` if there is none.
  private func confounder(
    of draft: StudyDraft, continuing stored: Study?, datasets: DatasetStore
  ) throws -> ScreenedColumn? {
    var settings = draft.dataset
    settings.skipsDamagedFiles = skipsDamagedFiles
    settings.keepPatients(of: stored?.experiments.first?.source.customDataset?.settings)
    let images = try datasets.dataset(settings, seed: StudyDraft.seed, progress: datasets.report)
    guard let column = images.summary.screening.proposedGroup else { return nil }
    let consequence =
      column.canBeAdjustedFor
      ? "the arm `\(draft.adjustedArmName)` adjusts for it"
      : "the training set has too few bias-conflicting images (exceptions to this association) to adjust for it"
    Logger.console.info("the column \(quoted(column.name)) is associated with the class; \(consequence)")
    return column
  }
}
