import Dashboard
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Logging
import Masking
import PixelProcessing
import Studies
import Terminal

/// Predicts masks for the images of a study, lets the user correct them, and writes them.
package struct MaskSession {
  private let study: StudySource
  private let experimentName: String?
  private let target: MaskSubject
  private let side: Int
  private let cache: CacheSettings
  private let command: String

  /// - Parameters:
  ///   - experiment: the experiment whose images are used; `nil` for the first one.
  ///   - target: what the masks mark.
  ///   - side: the images are scaled to about `side` x `side` pixels, with their own aspect ratio.
  ///   - command: the command line that repeats the session, for messages.
  package init(
    study: StudySource, experiment: String?, target: MaskSubject, side: Int, cache: CacheSettings, command: String
  ) {
    self.study = study
    experimentName = experiment
    self.target = target
    self.side = side
    self.cache = cache
    self.command = command
  }

  /// Writes the masks, and returns lines that say how to continue.
  /// - Parameters:
  ///   - output: the directory of the masks; `nil` for the default one.
  ///   - editorAddress: the address of the page for corrections; `nil` to apply only the stored corrections.
  package func run(output: String?, editorAddress: WebAddress?) throws -> String {
    let datasets = cache.makeDatasetStore()
    let latestFile = try study.loadOrCreateFile(usesPseudoMasks: false, datasets: datasets)
    try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
    let directory = URL(filePath: output ?? PseudoMaskManifest.directoryPrefix + latestFile.unresolved.name)
    let studyFile = try withoutEarlierMasks(latestFile, from: directory)
    let experiment = try studyFile.resolvedExperiment(
      of: experimentName, with: datasets, skippingDamagedFiles: study.skipsDamagedFiles)
    let splits = try images(of: experiment, seed: studyFile.unresolved.imageSeed(of: experiment), datasets: datasets)

    let features = try features(of: splits, precision: experiment.precision)
    let editor = try MaskEditor(features, target: target, directory: directory, command: command)
    if let editorAddress { try editor.edit(at: editorAddress) }
    guard target == .object || editor.hasClicks else {
      throw HeatsweepError("--irrelevant: click on what models must ignore; run: \(command) --web 8080")
    }

    let (manifest, nonEmptyCount) = try write(
      editor.masks, of: splits, in: experiment, studyText: studyFile.text, to: directory)
    try editor.writePage()
    try manifest.write(to: directory)
    return """
      masks of \(nonEmptyCount) of \(splits.imageCount.counted("image")): \
      \(directory.appending(path: target.folderName).relativePath)
      Look at some of them: \(directory.appending(path: "masks.html").path)
      If they are wrong, correct them with a few clicks: \(command) --web 8080
      \(try trainingHint(for: studyFile, using: manifest))
      """
  }

  /// Returns the study file as it was before it used the masks of an earlier session. Otherwise, the mask predictor
  /// would learn from its own output instead of the dataset's masks.
  private func withoutEarlierMasks(_ file: StudyFile, from directory: URL) throws -> StudyFile {
    guard let earlier = try PseudoMaskManifest.read(in: directory), earlier.isUsed(by: file) else { return file }
    return try StudyFile(text: earlier.studyText, name: file.name, directory: file.directory)
  }

  /// Writes a file per mask, and returns the manifest of the files and the number of masks that are not empty.
  private func write(
    _ masks: ObjectMasks, of splits: ImageSets, in experiment: Experiment, studyText: String, to directory: URL
  ) throws -> (manifest: PseudoMaskManifest, nonEmptyCount: Int) {
    let writer = MaskFiles(
      of: target, directory: directory, sets: splits, files: try experiment.source.customDataset?.settings.imageFiles(),
      planes: experiment.source.customDataset?.fingerprint?.planes ?? SlicePlanes())
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let (files, nonEmptyCount) = try writer.write(
      region: { try masks.mask(at: splits.position($0, $1)) }, report: { progress.update($0) })
    let manifest = PseudoMaskManifest(
      files: files, irrelevantValues: writer.irrelevantValues, source: URL(filePath: study.path),
      studyText: studyText, time: Date().timeIntervalSince1970)
    return (manifest, nonEmptyCount)
  }

  /// Returns the images. Those of files are resized to about `side` x `side`; synthetic ones keep their size.
  private func images(of experiment: Experiment, seed: UInt64, datasets: DatasetStore) throws -> ImageSets {
    switch experiment.source {
    case .generated(let stored):
      let counts = experiment.images
      return try stored.generator.generate(
        training: counts.training, validation: counts.validation, test: counts.test, seed: seed)
    case .custom(let dataset):
      var settings = dataset.settings
      let size = PatchFeatures.inputSize(for: dataset.format, side: side)
      if size != PixelSize(rows: dataset.format.height, columns: dataset.format.width) {
        settings.size = size
        settings.maxResolution = nil
      }
      return try datasets.dataset(settings, seed: dataset.seed, progress: datasets.report).sets
    }
  }

  private func features(of splits: ImageSets, precision: Precision) throws -> PatchFeatures {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let featureCache = cache.makeFeatureCache { Logger.console.warning("\($0)") }
    return try PatchFeatures(splits, usesBFloat16: precision.usesBFloat16, cache: featureCache) { progress.update($0) }
  }

  private func trainingHint(for file: StudyFile, using masks: PseudoMaskManifest) throws -> String {
    let run = "run: heatsweep run \(study.path.shellWord)"
    // The study that is generated for a folder of images uses the latest masks in the current directory automatically.
    let latest = try PseudoMaskManifest.latest(for: URL(filePath: study.path), in: .currentDirectory())
    if study.isFolderOfImages, latest == masks { return "To train with them, \(run)" }
    return "To train with them, set \(masks.fieldList(from: file.directory)) in `data` of \(file.name), and \(run)"
  }
}
