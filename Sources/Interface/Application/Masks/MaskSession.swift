import Dashboard
import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Kernels
import Logging
import Masking
import PixelProcessing
import Processes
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
  ///   - editorAddress: the address of the page for corrections; `nil` to apply only the stored ones.
  package func run(output: String?, editorAddress: WebAddress?) throws -> String {
    let datasets = cache.makeDatasetStore()
    var file = try study.file(usesPseudoMasks: false, datasets: datasets)
    try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
    let directory = URL(filePath: output ?? PseudoMasks.directoryPrefix + file.unresolved.name)
    if let earlier = try PseudoMasks.read(in: directory), earlier.areUsed(by: file) {
      file = try StudyFile(text: earlier.studyText, name: file.name, directory: file.directory)
    }
    let experiment = try file.resolvedImages(
      of: experiment, with: datasets, skippingDamagedFiles: study.skipsDamagedFiles)
    Threads.setCount(AvailableCores.count)
    let sets = try images(of: experiment, seed: file.unresolved.imageSeed(of: experiment), datasets: datasets)
    let maskFiles = MaskFiles(
      of: subject, directory: directory, sets: sets, files: try experiment.source.imageFiles(),
      planes: experiment.source.customDataset?.fingerprint?.planes ?? SlicePlanes())
    let editor = try MaskEditor(
      features(of: sets, experiment.precision), subject: subject, directory: directory, command: command)
    if let editorAddress { try editor.edit(at: editorAddress) }
    guard subject == .object || editor.hasClicks else {
      throw HeatsweepError("--irrelevant: click on what models must ignore; run: \(command) --web 8080")
    }
    let masks = editor.masks
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let (files, markedCount) = try maskFiles.write(
      region: { try masks.mask(at: sets.position($0, $1)) }, report: { progress.update($0) })
    try editor.writePage()
    let record = PseudoMasks(
      files: files, irrelevantValues: maskFiles.irrelevantValues, source: URL(filePath: study.path),
      studyText: file.text, time: Date().timeIntervalSince1970)
    try record.write(to: directory)
    return """
      masks of \(markedCount) of \(sets.imageCount.counted("image")): \
      \(directory.appending(path: subject.folderName).relativePath)
      Look at some of them: \(directory.appending(path: "masks.html").path)
      If they are wrong, correct them with a few clicks: \(command) --web 8080
      To train with them, \(try instruction(for: file, using: record))run: heatsweep run \(study.path.shellWord)
      """
  }

  /// Returns the images at the input size of the vision transformer.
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

  /// Returns a clause that says how to make a study use the masks; empty if `run` finds them by itself.
  private func instruction(for file: StudyFile, using masks: PseudoMasks) throws -> String {
    let isFound = try PseudoMasks.latest(for: URL(filePath: study.path), in: .currentDirectory()) == masks
    guard !isFound || !study.isFolderOfImages else { return "" }
    return "set \(masks.fieldList(from: file.directory)) in `data` of \(file.name), and "
  }
}
