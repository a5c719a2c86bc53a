import Cluster
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import Report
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

  /// For an output directory, the study file that was last run in it; otherwise this source.
  package var original: StudySource {
    let file = isOutputDirectory ? StudyPaths.studyFile(in: url) : nil
    return StudySource(path: file ?? path, skipsDamagedFiles: skipsDamagedFiles)
  }

  /// Whether the path is any other directory, in which images are then looked for.
  package var isFolderOfImages: Bool { PathKind(of: path) == .directory && !isOutputDirectory }

  /// Returns whether the study file is written anew each time: it is that of a folder, and the user has not edited it.
  func hasGeneratedFile(draft options: StudyDraft.Options = .init()) -> Bool {
    let folder = FolderStudy(folder: url, options: options, pseudoMasks: nil, skipsDamagedFiles: skipsDamagedFiles)
    return isFolderOfImages && !folder.isEdited
  }

  /// Returns the output directory of an earlier run, without reading any images; `nil` if there is none.
  /// - Parameter output: the output directory; `nil` for the default one.
  package func previousOutput(_ output: String?, draft options: StudyDraft.Options) -> URL? {
    guard let path = output ?? defaultOutput(draft: options) else { return nil }
    return StudyDirectory.containsStudy(URL(filePath: path)) ? URL(filePath: path) : nil
  }

  /// Returns `nil` without a valid study file. Its errors are reported when it is loaded.
  private func defaultOutput(draft options: StudyDraft.Options) -> String? {
    let folder = FolderStudy(folder: url, options: options, pseudoMasks: nil, skipsDamagedFiles: skipsDamagedFiles)
    let filePath = isFolderOfImages ? folder.filePath : path
    // A pipe can be read only once.
    guard let mode = URL(filePath: filePath).fileStatus?.st_mode, mode & S_IFMT != S_IFIFO else { return nil }
    return (try? StudyFile(path: filePath)).map { StudyDirectory.defaultName(study: $0.outline.name) }
  }

  /// Returns the study file, which is written first if the path is a folder of images.
  /// - Parameters:
  ///   - usesPseudoMasks: whether the study of a folder uses the masks that `heatsweep masks` has predicted.
  ///   - output: the output directory, whose arms the study of a folder keeps; `nil` for the default one.
  ///   - datasets: the store for the images of a folder, which are loaded to check them for shortcuts.
  package func loadOrCreateFile(
    draft options: StudyDraft.Options = StudyDraft.Options(), usesPseudoMasks: Bool = true, output: String? = nil,
    datasets: DatasetStore
  ) throws -> StudyFile {
    guard isFolderOfImages else {
      if FileManager.default.fileExists(atPath: path) { try rejectMistakes(options: options) }
      return try StudyFile(path: path)
    }
    let masks = usesPseudoMasks ? try PseudoMaskManifest.latest(for: url, in: .currentDirectory()) : nil
    return try FolderStudy(folder: url, options: options, pseudoMasks: masks, skipsDamagedFiles: skipsDamagedFiles)
      .loadOrCreateFile(output: output, datasets: datasets)
  }

  /// Throws an error with advice if the path is obviously no study file, or if options for folders are set.
  private func rejectMistakes(options: StudyDraft.Options) throws {
    if let adviceForWrongPath { throw HeatsweepError("\(path): \(adviceForWrongPath)") }
    try options.requireNothingIgnored(in: path)
    guard options == StudyDraft.Options() else {
      throw HeatsweepError(
        """
        --model, --epochs, --ignore-dicom-patients, --patients and --counterexamples are for folders of images; set \
        these fields in \(path)
        """)
    }
  }

  /// The advice for a path that users often pass in place of a study file; `nil` for any other path.
  private var adviceForWrongPath: String? {
    if isOutputDirectory {
      return "this is the output directory of a study; to resume it, run: heatsweep run \(path.shellWord)"
    }
    let parent = url.deletingLastPathComponent().relativePath
    let useFolder = "pass its folder: heatsweep run \(parent.shellWord)"
    return switch url.pathExtension.lowercased() {
    case "csv", "tab", "tsv", "xlsx":
      "this is a table; name it in a study file (`data: {table: \(path)}`), or \(useFolder)"
    case "ods", "xls": "this is a workbook; save it as .xlsx, and \(useFolder)"
    case "npz": "name the file in a study file: `data: {npz: \(path)}`"
    case "7z", "gz", "rar", "tar", "tgz", "xz", "zip": "this is an archive; unpack it, and pass its folder"
    case let other: ImageDecoder.fileExtensions.contains(other) ? "this is an image; \(useFolder)" : nil
    }
  }

  /// Downloads the pretrained weights that a study file names, loads its datasets, and plans its trials.
  /// - Parameter output: the output directory; `nil` for the default one.
  package func load(_ file: StudyFile, output: String?, datasets: DatasetStore) throws -> StudyRun {
    try WeightsDownload.fetchMissing(for: file)
    let directory = URL(filePath: output ?? StudyDirectory.defaultName(study: file.outline.name))
    let study = try file.resolved(
      with: datasets, skippingDamagedFiles: skipsDamagedFiles, continuing: StudyRun.storedStudy(in: directory))
    try validateExternalTestSets(of: study, datasets: datasets)
    return try StudyRun(study, file: file, directory: directory, datasets: datasets)
  }

  /// Returns a run with the cues that its arms name, which are found first if its output directory lacks them.
  package func resolvingCues(of run: StudyRun, file: StudyFile, launch: LaunchConfiguration) throws -> StudyRun {
    guard !run.study.ignoredCues.isEmpty else { return run }
    try OutputDirectory(run.directory).check()
    try StudyDirectory.checkForUnrelatedFiles(in: run.directory)
    // The cues of other images must not replace those of a stored study.
    func origins(_ study: Study) -> Set<String> {
      Set(study.experiments.map { "\($0.name) \(study.originOfCues(in: $0))" })
    }
    if let stored = StudyRun.storedStudy(in: run.directory), !origins(stored).isSubset(of: origins(run.study)) {
      try run.requireOnlyGrowth()
    }
    let areNew =
      run.study.namesConcepts && run.study.storedCues(in: run.directory).values.allSatisfy { $0.concepts == nil }
    let features = launch.options.cache.makeFeatureCache { Logger.console.warning("\($0)") }
    try run.study.findCuesBeforeTrials(
      in: run.directory, datasets: run.datasets, features: features,
      device: DeviceRequest(for: run.study, launch: launch))
    if areNew { Logger.console.notice("the concepts are new; check in the report that `ignore` names those you mean") }
    let study = try run.study.resolvingCues(run.study.storedCues(in: run.directory), datasets: run.datasets)
    return try StudyRun(study, file: file, directory: run.directory, datasets: run.datasets)
  }

  /// Reads the external test sets, so that their unusable files are found before the training, and not after it.
  private func validateExternalTestSets(of study: Study, datasets: DatasetStore) throws {
    // Whether a file is usable depends on the preprocessing, which experiments often share.
    var preprocessings: [Preprocessing] = []
    for preprocessing in study.experimentsByBaseName.map(\.[0].source.sharedPreprocessing)
    where !preprocessings.contains(preprocessing) {
      preprocessings.append(preprocessing)
    }
    let warnings = try study.external.flatMap { testSet in
      try preprocessings.compactMap { try testSet.skippedFileWarning(for: $0, progress: datasets.report) }
    }
    Logger.console.log(level: .warning, lines: warnings.uniqued())
  }
}

extension ExternalDataset {
  /// Reads the images, and returns a warning that lists the skipped files; `nil` if there are none.
  /// - Parameter progress: receives the text of the progress line, and at last `nil` to clear it.
  /// - Throws: `UnusableFiles` unless they may be skipped.
  fileprivate func skippedFileWarning(for preprocessing: Preprocessing, progress: (String?) -> Void) throws -> String? {
    defer { progress(nil) }
    do {
      let images = try ExternalImages(self, preprocessing: preprocessing, progress: progress, warn: { _ in })
      return images.unusableFiles.listing.map { "\(path): \($0)" }
    } catch let error where !(error is UnusableFiles) {
      // A test set that cannot be read at all does not prevent the training. The error is logged when the test runs.
      return nil
    }
  }
}
