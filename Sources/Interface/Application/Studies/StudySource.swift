import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import Studies
import StudyRuns
import Terminal
import TrialResults

/// The path by which a user names a study: a study file, or a folder of images, for which a study file is written.
package struct StudySource {
  package let path: String

  /// Whether damaged and otherwise unusable image files are skipped, instead of causing an error.
  package let skipsDamagedFiles: Bool

  package init(path: String, skipsDamagedFiles: Bool) {
    self.path = path
    self.skipsDamagedFiles = skipsDamagedFiles
  }

  private var url: URL { URL(filePath: path) }

  package var isOutputDirectory: Bool { StudyDirectory.containsStudy(url) }

  package var isFolderOfImages: Bool { PathKind(of: path) == .directory && !isOutputDirectory }

  /// Returns the study file, which is written first if the path is a folder of images.
  /// - Parameters:
  ///   - usesPseudoMasks: whether the study of a folder uses the masks that `heatsweep masks` has predicted.
  ///   - datasets: the store for the images of a folder, which are loaded to check them for shortcuts.
  package func loadOrCreateFile(
    draft options: StudyDraft.Options = StudyDraft.Options(), usesPseudoMasks: Bool = true, datasets: DatasetStore
  ) throws -> StudyFile {
    guard isFolderOfImages else {
      if FileManager.default.fileExists(atPath: path) { try requireStudyFile(options) }
      return try StudyFile(path: path)
    }
    let masks = usesPseudoMasks ? try PseudoMaskManifest.latest(for: url, in: .currentDirectory()) : nil
    return try FolderStudy(folder: url, options: options, pseudoMasks: masks, skipsDamagedFiles: skipsDamagedFiles)
      .loadOrCreateFile(datasets: datasets)
  }

  /// Throws an error with advice if the path is something that users often mistake for a study file, or if `options`
  /// are set, which apply only to folders.
  private func requireStudyFile(_ options: StudyDraft.Options) throws {
    guard !isOutputDirectory else {
      throw HeatsweepError(
        "\(path): this is the output directory of a study; to resume it, run: heatsweep run \(path.shellWord)")
    }
    let folder = path.lastIndex(of: "/").map { path[..<$0] } ?? "."
    let runFolder = "run its folder: heatsweep run \(String(folder).shellWord)"
    let advice: [(extensions: [String], text: String)] = [
      (["csv", "tab", "tsv"], "this is a table; name it in a study file (`data: {table: \(path)}`), or \(runFolder)"),
      (["ods", "xls", "xlsx"], "this is a workbook; save the table as CSV, and \(runFolder)"),
      (["npz"], "name the file in a study file: `data: {npz: \(path)}`"),
      (["7z", "gz", "rar", "tar", "tgz", "xz", "zip"], "this is an archive; unpack it, and run its folder"),
      (Array(ImageDecoder.fileExtensions), "this is an image; \(runFolder)"),
    ]
    if let match = advice.first(where: { $0.extensions.contains(url.pathExtension.lowercased()) }) {
      throw HeatsweepError("\(path): \(match.text)")
    }
    guard options == StudyDraft.Options() else {
      throw HeatsweepError(
        "--model, --epochs and --counterexamples are for folders of images; set these fields in \(path)")
    }
  }

  /// Downloads the pretrained weights that a study file names, loads its datasets, and plans its trials.
  /// - Parameter output: the output directory; `nil` for the default one.
  package func load(_ file: StudyFile, shard: Shard?, output: String?, datasets: DatasetStore) throws -> StudyRun {
    try WeightsDownload.fetchMissing(for: file)
    let study = try file.resolved(with: datasets, skippingDamagedFiles: skipsDamagedFiles)
    try checkExternalFiles(of: study, datasets: datasets)
    // Warns of mask files beside the images that the study file does not use.
    let unmasked = study.experiments.compactMap(\.source.customDataset).filter(\.format.segments.isEmpty)
    for note in unmasked.compactMap({ LayoutProposal.note(onMasksUnusedBy: $0.settings) }).uniqued() {
      let alternative = isFolderOfImages ? ". Or delete \(file.name), so that the folder is examined again" : ""
      Logger.console.warning("\(file.name): \(note)\(alternative)")
    }
    let directory = URL(filePath: output ?? StudyDirectory.defaultName(study: study.name))
    return try StudyRun(study, file: file, directory: directory, shard: shard, datasets: datasets)
  }

  /// Reads the external test sets, so that their unusable files are found before the training, and not after it.
  private func checkExternalFiles(of study: Study, datasets: DatasetStore) throws {
    var skippedFileLists: [String] = []
    for dataset in study.external {
      defer { datasets.report(nil) }
      for experiment in study.experiments {
        do {
          let images = try ExternalImages(
            dataset, preprocessing: experiment.source.preprocessing, progress: datasets.report, warn: { _ in })
          if let listing = images.unusableFiles.listing { skippedFileLists.append("\(dataset.path): \(listing)") }
        } catch let unusable as UnusableFiles {
          throw unusable
        } catch {
          // Other errors are reported when the test runs, and do not prevent the study from completing.
        }
      }
    }
    Logger.console.log(level: .warning, lines: skippedFileLists.uniqued())
  }
}
