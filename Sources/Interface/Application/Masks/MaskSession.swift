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
import StudyRuns
import Terminal

/// Predicts masks for the images of a study, lets the user correct them, and writes them.
package struct MaskSession {
  /// The images to mask, the study that they come from, and the directory for their masks.
  private struct Job {
    let studyFile: StudyFile
    let experiment: Experiment
    let images: ImageSets
    let directory: URL
  }

  private let source: StudySource
  private let experimentName: String?
  private let subject: MaskSubject
  private let side: Int
  private let cache: CacheSettings
  private let device: DeviceRequest
  private let command: String

  /// - Parameters:
  ///   - experiment: the experiment whose images are used; `nil` for the first one.
  ///   - subject: what the masks mark.
  ///   - side: the images are scaled to about `side` x `side` pixels, with their own aspect ratio.
  ///   - command: the command line that repeats the session, for messages.
  package init(
    study: StudySource, experiment: String?, subject: MaskSubject, side: Int, cache: CacheSettings,
    device: DeviceRequest, command: String
  ) {
    source = study
    experimentName = experiment
    self.subject = subject
    self.side = side
    self.cache = cache
    self.device = device
    self.command = command
  }

  private var commandWithEditor: String { "\(command) --web 8080" }

  /// Writes the masks, and returns lines that say how to continue.
  /// - Parameters:
  ///   - output: the directory of the masks; `nil` for the default one.
  ///   - editorAddress: the address of the page for corrections; `nil` to apply only the stored corrections.
  package func run(output: String?, editorAddress: WebAddress?) throws -> String {
    let job = try loadJob(output: output)
    // Writing checks this too, but only after all clicks.
    try WrittenMasks(of: subject, in: job.directory).requireUnchanged()
    let editor = try MaskEditor(features(of: job), subject: subject, directory: job.directory, command: command)
    if let editorAddress { try editor.edit(at: editorAddress) }
    // Objects are found without help, but only the user knows which regions are irrelevant.
    guard subject == .object || editor.hasClicks else {
      throw HeatsweepError("--irrelevant: click on what models must ignore; run: \(commandWithEditor)")
    }
    let (manifest, nonEmptyCount) = try write(editor.masks, of: job)
    try editor.writePage()
    try manifest.write(to: job.directory)
    let isGuess = editor.masks.startsFromAttention && !editor.hasClicks
    return try summary(of: job, manifest: manifest, nonEmptyCount: nonEmptyCount, isGuess: isGuess)
  }

  /// Reads the study file and its images, and downloads the weights of the network that finds the masks.
  private func loadJob(output: String?) throws -> Job {
    let datasets = cache.makeDatasetStore()
    let currentFile = try source.loadOrCreateFile(usesPseudoMasks: false, datasets: datasets)
    try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
    let directory = URL(filePath: output ?? PseudoMaskManifest.directoryPrefix + currentFile.outline.name)
    let file = try withoutEarlierMasks(currentFile, from: directory)
    let experiment = try file.resolvedExperiment(
      of: experimentName, with: datasets, skippingDamagedFiles: source.skipsDamagedFiles)
    let images = try images(
      of: experiment, seed: experiment.imageSeed(inStudyWith: file.outline.seed), datasets: datasets)
    return Job(studyFile: file, experiment: experiment, images: images, directory: directory)
  }

  /// Returns the study file as it was before it used the masks of an earlier session. Otherwise, the mask predictor
  /// would learn from its own output instead of the dataset's masks.
  private func withoutEarlierMasks(_ file: StudyFile, from directory: URL) throws -> StudyFile {
    guard let earlier = try PseudoMaskManifest.read(in: directory), earlier.isUsed(by: file) else { return file }
    return try StudyFile(text: earlier.studyText, name: file.name, directory: file.directory)
  }

  /// Returns the images. Images read from files are resized to about `side` x `side`; synthetic ones keep their size.
  private func images(of experiment: Experiment, seed: UInt64, datasets: DatasetStore) throws -> ImageSets {
    switch experiment.source {
    case .generated(let stored):
      let counts = experiment.images
      return try stored.generator().generate(
        training: counts.training, validation: counts.validation, test: counts.test, seed: seed)
    case .custom(let dataset):
      var settings = dataset.settings
      // Masks cover whole files, with their black bars.
      settings.rules?.region = .objects
      let size = PatchFeatures.inputSize(for: dataset.format, side: side)
      if size != PixelSize(rows: dataset.format.height, columns: dataset.format.width) {
        settings.size = size
        settings.maxResolution = nil
      }
      return try datasets.dataset(settings, seed: dataset.seed, progress: datasets.report).sets
    }
  }

  private func features(of job: Job) throws -> PatchFeatures {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let featureCache = cache.makeFeatureCache { Logger.console.warning("\($0)") }
    return try device.infer {
      try PatchFeatures(job.images, format: job.experiment.usedPrecision, cache: featureCache) { progress.update($0) }
    }
  }

  /// Writes a file per mask, and returns the manifest of the files and the number of masks that are not empty.
  private func write(_ masks: ObjectMasks, of job: Job) throws -> (manifest: PseudoMaskManifest, nonEmptyCount: Int) {
    let dataset = job.experiment.source.customDataset
    let writer = MaskFiles(
      of: subject, directory: job.directory, sets: job.images,
      files: try dataset.flatMap { try MaskableFiles(of: $0.settings) }?.byName,
      planes: dataset?.fingerprint?.planes ?? SlicePlanes())
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let (files, nonEmptyCount) = try writer.write(
      examples: masks.examplePositions, regions: masks.masks(at:), report: { progress.update($0) })
    let manifest = PseudoMaskManifest(
      files: files, irrelevantValues: writer.irrelevantValues, source: URL(filePath: source.path),
      studyText: job.studyFile.text, time: Date().timeIntervalSince1970)
    return (manifest, nonEmptyCount)
  }

  private func summary(of job: Job, manifest: PseudoMaskManifest, nonEmptyCount: Int, isGuess: Bool) throws -> String {
    // The study that is generated for a folder of images uses the latest masks in the current directory automatically.
    let latest = try PseudoMaskManifest.latest(for: URL(filePath: source.path), in: .currentDirectory())
    let needsEdit = !source.hasGeneratedFile() || latest != manifest
    let replaced =
      if case .table = manifest.files { " in place of the fields that find, crop and split the images" } else { "" }
    let fields = manifest.yamlFields(from: job.studyFile.directory)
    // With masks, the region is no longer the center, so that a stated one is an error, and an arm's name misleads.
    let region = job.experiment.source.customDataset?.statedRegion == nil ? "" : "remove `region`, "
    let renaming = job.experiment.arms.contains { $0.name == "center" } ? "rename the arm `center`, " : ""
    let isFromPython = StudyFile.isFromPython(job.studyFile.text)
    let study = isFromPython ? "your dictionary" : job.studyFile.name
    let edit = "set \(fields) in `data` of \(study)\(replaced), \(region)\(renaming)and "
    // The results without these masks stay in their directory.
    let output = StudyDirectory.defaultName(study: "\(job.studyFile.outline.name)-masks")
    let run =
      isFromPython
      ? "heatsweep.run(STUDY, output=\"\(output)\")" : "heatsweep run \(source.path.shellWord) --output \(output)"
    let doubt = isGuess ? "They show the most salient object, which in scans is rarely the organ. " : ""
    return """
      masks of \(nonEmptyCount) of \(job.images.imageCount.counted("image")): \
      \(job.directory.appending(path: subject.folderName).relativePath)
      Look at some of them: \(job.directory.appending(path: "masks.html").path)
      \(doubt)If they are wrong, correct them with a few clicks: \(commandWithEditor)
      To train with them, \(needsEdit ? edit : "")run: \(run)
      """
  }
}
