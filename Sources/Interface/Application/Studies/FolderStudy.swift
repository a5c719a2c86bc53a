import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Logging
import Studies
import Terminal

/// The study file of a folder of images, in the current directory.
///
/// The first `heatsweep run FOLDER` scans the folder, runs a `ConfounderCheck` if the arms depend on it, and writes
/// the file. The same command later finds that file by the checksum in its header comment, which also reveals edits.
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

  /// Returns the name of the study, and the checksum of its file, which is `nil` if there is no file yet.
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
    try WeightsDownload.fetchMissingModels([options.model].compactMap(\.self), relativeTo: directory)
    let draft = try ProgressLine.showing("Looking for images") {
      try StudyDraft(folder: folder, name: name, directory: directory, options: options, pseudoMasks: pseudoMasks)
    }
    Logger.console.log(level: .notice, lines: draft.notes)
    // A draft that needs no check is written like one whose check has found nothing.
    var check = StudyDraft.ConfounderCheckResult.nothingFound
    if draft.needsConfounderCheck {
      // This fails fast when offline, before the preprocessing takes minutes.
      try WeightsDownload.fetchMissingModels(
        [draft.architecture.pretrainedWeights].compactMap(\.self), relativeTo: directory)
      do {
        check = try ConfounderCheck.run(for: draft, datasets: datasets, skipsDamagedFiles: skipsDamagedFiles)
      } catch {
        // The file is written anyway, since the fix may be a setting in it.
        let text = draft.fileText(after: .failed)
        try DurableFile.write(Data(text.utf8), to: path)
        throw error.namingGuesses(in: text, file: path)
      }
    }
    let text = draft.fileText(after: check)
    try DurableFile.write(Data(text.utf8), to: path)
    if let error = draft.choiceError(inFile: path, text: text) { throw error }
    let subject = pseudoMasks == nil ? "these images" : "these images and the masks of `heatsweep masks`"
    Logger.console.info("study file: \(path), written for \(subject); it explains how to continue")
    if let note = draft.baselineNote(after: check) { Logger.console.notice("\(note)") }
  }
}

extension Error {
  /// Returns an error about a dataset together with the guessed lines of its study file, which may be the cause.
  func namingGuesses(in text: String, file: String) -> any Error {
    let guesses = GuessedField.all(in: text).filter { $0.name != "positive" }.map(\.line)
    let ofLabels = (self as? DocumentError).flatMap {
      $0.concerns(["data", "labels"]) ? DatasetError(file, reading: $0) : nil
    }
    guard let error = self as? DatasetError ?? ofLabels, !error.hasNoLabels, !guesses.isEmpty else { return self }
    return error.adding(details: ["The cause may be one of these guesses in \(file):"] + guesses.map { "  \($0)" })
  }
}
