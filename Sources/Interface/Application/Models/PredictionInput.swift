import Cluster
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import Models
import PixelProcessing
import Terminal

/// The image files that a user wants to classify.
package struct PredictionInput {
  /// The target number of files in memory at a time. A patient's files are never split, so a chunk may have more.
  private static let chunkSize = 200

  private static let maxFileWarnings = 10

  /// The paths of image files, folders and tables.
  package let images: [String]

  /// The paths of the masks of the images, in the same order.
  package let masks: [String]

  /// How patient IDs are read from the paths; by default, as for the training images.
  package var patients = PatientRule.unstated

  /// Whether files are accepted whose orientation, colors or intensities do not match those of the training files.
  package var allowsMismatch = false

  /// Whether damaged and otherwise unusable files are skipped with a warning, instead of causing an error.
  package var skipsDamagedFiles = false

  package init(images: [String], masks: [String]) {
    self.images = images
    self.masks = masks
  }

  /// Finds the files, without reading their pixels.
  func list(for preprocessing: Preprocessing) throws -> ImageList {
    let list = try ImageList(paths: images, masks: masks, patients: patients, for: preprocessing)
    guard list.count > 0 || !list.unusableFiles.isEmpty else {
      throw HeatsweepError("\(images.joined(separator: ", ")): contains no images")
    }
    if list.patientCount > 0, list.patientCount < list.count {
      Logger.console.info("\(list.count.counted("file")) of \(list.patientCount.counted("patient"))")
      Logger.console.log(level: .info, lines: list.patientExamples.map { "  \($0)" })
    }
    return list
  }

  /// Reads the files in chunks, and then logs the skipped files and the warnings about the others.
  /// - Parameter classify: receives the images of each chunk, and a function to which it reports the finished fraction.
  /// - Throws: `UnusableFiles` after all files have been read, unless they may be skipped.
  func forEachChunk(
    of list: ImageList, for pipeline: Pipeline, classify: (NewImages, _ progress: (Double) -> Void) throws -> Void
  ) throws {
    var unusable = UnusableFiles(list.unusableFiles)
    var headerRemarks: [FileRemark] = []
    var sizeAndMaskWarnings: [String] = []
    // The patients without any imaging view, such as frontal, that the models were trained on.
    var patientsWithUnknownView = 0
    var doneCount = 0
    let progress = ProgressLine()
    defer { progress.update(nil) }
    for chunk in list.chunks(ofSize: pipeline.preprocessing.format.limited(Self.chunkSize)) {
      progress.update("Reading images: \(doneCount) of \(list.count)")
      let read = try pipeline.preprocessing.read(chunk, allowsMismatch: allowsMismatch)
      unusable.append(read.unusableFiles)
      // Once the command is going to fail, the remaining files are only read, and the error names all unusable ones.
      if !unusable.areFatal(skipping: skipsDamagedFiles) {
        headerRemarks += read.remarks
        sizeAndMaskWarnings += read.warnings
        patientsWithUnknownView += pipeline.models.countPatientsWithUnknownView(in: read.images)
        try classify(read) { fraction in
          let count = doneCount + Int((fraction * Double(chunk.count)).rounded())
          progress.update("Classifying images: \(count) of \(list.count)")
        }
      }
      doneCount += chunk.count
    }
    progress.update(nil)
    try unusable.check(skipping: skipsDamagedFiles)
    if let skippedFiles = unusable.listing { Logger.console.warning("\(skippedFiles)") }
    // These say which files of a folder or table were not listed, and why.
    Logger.console.log(level: .warning, lines: list.omissions.map(\.text))
    Logger.console.log(level: .warning, lines: headerRemarks.lines + Self.truncated(sizeAndMaskWarnings))
    if let warning = [TrainedModel].unknownViewWarning(patientCount: patientsWithUnknownView) {
      Logger.console.warning("\(warning)")
    }
  }

  /// Returns the first warnings about sizes and masks of files, and a line with the number of the others.
  private static func truncated(_ warnings: [String]) -> [String] {
    let omittedCount = warnings.count - maxFileWarnings
    guard omittedCount > 0 else { return warnings }
    return warnings.prefix(maxFileWarnings) + ["and \(omittedCount.counted("more warning")) about sizes or masks"]
  }
}
