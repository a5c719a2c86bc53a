import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import Studies
import Terminal
import Training

/// The study file of a folder of images, in the current directory.
///
/// The first command for a folder scans it, preprocesses the images if the choice of arms depends on them, and writes
/// the file. The same command later finds that file by the checksum in its header comment, which also reveals edits.
struct FolderStudy {
  /// The characters of the folder's name that are kept before a number such as `-2`, since study names have at most 40.
  static let numberedNamePrefixLength = 36

  /// The R² of the class, predicted from the background, above which the background is considered a shortcut.
  /// In public medical datasets, anatomy alone explains up to 22 %, and training on swapped backgrounds did not help.
  private static let shortcutThreshold = 0.5

  let folder: URL
  let options: StudyDraft.Options

  /// The masks that `heatsweep masks` has predicted for the folder; `nil` for none.
  let pseudoMasks: PseudoMaskManifest?

  let skipsDamagedFiles: Bool

  private let directory = URL.currentDirectory()

  /// Returns the file of an earlier command if the user has edited it, or if it is up to date. Otherwise, writes it.
  func loadOrCreateFile(datasets: DatasetStore) throws -> StudyFile {
    let (name, checksum) = findFile()
    let path = "\(name).yaml"
    if let checksum, let file = try reusableFile(at: path, checksum: checksum) { return file }
    try writeDraft(name: name, to: path, datasets: datasets)
    return try StudyFile(path: path)
  }

  /// Returns `nil` for an unedited file that is out of date: it was written before the images could be read, or it
  /// lacks the masks of `heatsweep masks`.
  private func reusableFile(at path: String, checksum: StudyFileChecksum) throws -> StudyFile? {
    if checksum.isProvisional, !checksum.isEdited { return nil }
    let file = try StudyFile(path: path)
    let lacksMasks = pseudoMasks?.isUsed(by: file) == false
    if lacksMasks, !checksum.isEdited { return nil }
    Logger.console.info("study file: \(path)")
    if lacksMasks, let fields = pseudoMasks?.yamlFields(from: directory) {
      Logger.console.warning(
        "\(path) was edited, and does not use the masks of `heatsweep masks`; set \(fields) in `data`, or delete it")
    }
    return file
  }

  /// Returns the name of the study, and the checksum of its file; `nil` if it has no file yet.
  private func findFile() -> (name: String, checksum: StudyFileChecksum?) {
    let command = StudyDraft.command(for: folder, options, in: directory)
    let folderName = StudyDraft.name(of: folder)
    var name = folderName
    var number = 1
    while FileManager.default.fileExists(atPath: "\(name).yaml") {
      let text = (try? String(contentsOfFile: "\(name).yaml", encoding: .utf8)) ?? ""
      if let checksum = StudyFileChecksum(in: text, command: command) { return (name, checksum) }
      // This file is for another command, or the user wrote it.
      number += 1
      name = "\(folderName.prefix(Self.numberedNamePrefixLength))-\(number)"
    }
    return (name, nil)
  }

  private func writeDraft(name: String, to path: String, datasets: DatasetStore) throws {
    let draft = try ProgressLine.showing("Looking for images") {
      try StudyDraft(folder: folder, name: name, directory: directory, options: options, pseudoMasks: pseudoMasks)
    }
    Logger.console.log(level: .notice, lines: draft.notes)
    // A draft that needs no check is written like one whose check has found nothing.
    var check = StudyDraft.ConfounderCheckResult.nothingFound
    if draft.needsConfounderCheck {
      // This fails fast when offline, before the preprocessing takes minutes.
      try WeightsDownload.fetchMissing([draft.architecture.pretrainedWeights].compactMap(\.self))
      do {
        check = try checkConfounders(for: draft, datasets: datasets)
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

  /// Preprocesses and caches the images, and checks whether their background or a table column predicts the class.
  private func checkConfounders(for draft: StudyDraft, datasets: DatasetStore) throws
    -> StudyDraft.ConfounderCheckResult
  {
    var settings = draft.dataset
    settings.skipsDamagedFiles = skipsDamagedFiles
    let images = try datasets.dataset(settings, seed: StudyDraft.seed, progress: datasets.report)
    return .done(
      backgroundPredictsClass: draft.needsBackgroundCheck && backgroundPredictsClass(in: images.sets),
      group: draft.needsColumnCheck ? confounder(in: images) : nil)
  }

  private func backgroundPredictsClass(in sets: ImageSets) -> Bool {
    // This heuristic is only for medical scans. In photographs, the background swap test measures the effect.
    guard sets.training.looksLikeMedicalImages else { return false }
    guard let explained = RelatedObjects(sets.all).varianceExplainedByBackground else { return false }
    let percent = Int(100 * max(explained, 0))
    Logger.console.info("the area outside the masks explains \(percent) % of the variance of the class")
    return explained > Self.shortcutThreshold
  }

  /// Returns the column of the image table that is associated with the class; `nil` if there is none.
  private func confounder(in images: PreparedDataset) -> ScreenedColumn? {
    guard let column = images.summary.screening.proposedGroup else { return nil }
    let consequence =
      column.canBeAdjustedFor
      ? "the arm `adjusted` adjusts for it" : "there are too few bias-conflicting training images to adjust for it"
    Logger.console.info("the column \(quoted(column.name)) is associated with the class; \(consequence)")
    return column
  }
}
