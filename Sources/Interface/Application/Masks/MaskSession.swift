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
  /// The patch size of the vision transformer, in pixels. The sides of its input are multiples of it.
  private static let patchSize = 14

  /// The range of the number of patches along a side.
  private static let patchCounts = 4...36

  private let study: StudySource
  private let experiment: String?
  private let subject: MaskSubject
  private let side: Int
  private let cache: CacheSettings
  private let command: String

  /// - Parameters:
  ///   - experiment: the experiment whose images are used; `nil` for the first one.
  ///   - side: the images are scaled to about `side` x `side` pixels, with their own aspect ratio.
  ///   - command: the command line that repeats the session, for messages.
  package init(
    study: StudySource, experiment: String?, subject: MaskSubject, side: Int, cache: CacheSettings, command: String
  ) {
    self.study = study
    self.experiment = experiment
    self.subject = subject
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
    let current = try study.file(usesPseudoMasks: false, datasets: datasets)
    try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
    let directory = URL(filePath: output ?? PseudoMasks.directoryPrefix + current.unresolved.name)
    let file = try withoutEarlierMasks(current, from: directory)
    let chosen = try file.resolvedImages(of: experiment, with: datasets, skippingDamagedFiles: study.skipsDamagedFiles)
    let sets = try images(of: chosen, seed: file.unresolved.imageSeed(of: chosen), datasets: datasets)

    let editor = try MaskEditor(
      features(of: sets, chosen.precision), subject: subject, directory: directory, command: command)
    if let editorAddress { try editor.edit(at: editorAddress) }
    guard subject == .object || editor.hasClicks else {
      throw HeatsweepError("--irrelevant: click on what models must ignore; run: \(command) --web 8080")
    }

    let (record, markedCount) = try write(editor.masks, of: sets, in: chosen, file, to: directory)
    try editor.writePage()
    try record.write(to: directory)
    return """
      masks of \(markedCount) of \(sets.imageCount.counted("image")): \
      \(directory.appending(path: subject.folderName).relativePath)
      Look at some of them: \(directory.appending(path: "masks.html").path)
      If they are wrong, correct them with a few clicks: \(command) --web 8080
      \(try trainingHint(for: file, using: record))
      """
  }

  /// Returns the study file as it was before it used the masks of an earlier session. Otherwise, the mask predictor
  /// would learn from its own output instead of the dataset's masks.
  private func withoutEarlierMasks(_ file: StudyFile, from directory: URL) throws -> StudyFile {
    guard let earlier = try PseudoMasks.read(in: directory), earlier.areUsed(by: file) else { return file }
    return try StudyFile(text: earlier.studyText, name: file.name, directory: file.directory)
  }

  /// Writes a file per mask, and returns the record of the files and the number of masks that are not empty.
  private func write(
    _ masks: ObjectMasks, of sets: ImageSets, in experiment: Experiment, _ file: StudyFile, to directory: URL
  ) throws -> (record: PseudoMasks, markedCount: Int) {
    let writer = MaskFiles(
      of: subject, directory: directory, sets: sets, files: try experiment.source.customDataset?.settings.imageFiles(),
      planes: experiment.source.customDataset?.fingerprint?.planes ?? SlicePlanes())
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let (files, markedCount) = try writer.write(
      region: { try masks.mask(at: sets.position($0, $1)) }, report: { progress.update($0) })
    let record = PseudoMasks(
      files: files, irrelevantValues: writer.irrelevantValues, source: URL(filePath: study.path),
      studyText: file.text, time: Date().timeIntervalSince1970)
    return (record, markedCount)
  }

  /// Returns the images. Those of files are resized to about `side` x `side`; synthetic ones keep their size.
  private func images(of experiment: Experiment, seed: UInt64, datasets: DatasetStore) throws -> ImageSets {
    switch experiment.source {
    case .generated(let stored):
      let counts = experiment.images
      return try stored.generator.generate(
        training: counts.training, validation: counts.validation, test: counts.test, seed: seed)
    case .custom(let dataset):
      let format = dataset.format
      let scale = Double(side) / Double(format.pixelsPerImage).squareRoot()
      let sides = [format.height, format.width].map { length in
        let patchCount = Int((Double(length) * scale / Double(Self.patchSize)).rounded())
        return min(max(patchCount, Self.patchCounts.lowerBound), Self.patchCounts.upperBound) * Self.patchSize
      }
      var settings = dataset.settings
      if sides != [format.height, format.width] {
        settings.size = PixelSize(rows: sides[0], columns: sides[1])
        settings.maxResolution = nil
      }
      return try datasets.dataset(settings, seed: dataset.seed, progress: datasets.report).sets
    }
  }

  private func features(of sets: ImageSets, _ precision: Precision) throws -> PatchFeatures {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let cache = cache.makeFeatureCache { Logger.console.warning("\($0)") }
    return try PatchFeatures(sets, usesBFloat16: precision.usesBFloat16, cache: cache) { progress.update($0) }
  }

  private func trainingHint(for file: StudyFile, using masks: PseudoMasks) throws -> String {
    let run = "run: heatsweep run \(study.path.shellWord)"
    // The study that is generated for a folder of images uses the latest masks in the current directory automatically.
    let latest = try PseudoMasks.latest(for: URL(filePath: study.path), in: .currentDirectory())
    if study.isFolderOfImages, latest == masks { return "To train with them, \(run)" }
    return "To train with them, set \(masks.fieldList(from: file.directory)) in `data` of \(file.name), and \(run)"
  }
}
