import ArgumentParser
import Cluster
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
import Processes
import Studies
import StudyRuns
import Training

struct MasksCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "masks", abstract: "Make and correct masks of the objects in photographs.",
    discussion: """
      Writes a mask for each image, as PNG and COCO. `heatsweep run` for the same folder then uses them.

      The masks show what the dataset's own masks or boxes mark or, without any, what stands out in the images. If you \
      mean something else, or if masks are wrong, correct some of them in the page of --web. Each click teaches \
      heatsweep to distinguish the object from its surroundings in all images.

      Examples: heatsweep masks photos
                heatsweep masks photos --web 8080
                heatsweep masks scans --web 8080 --irrelevant    # click on what models must ignore, such as a ruler
      """)

  @OptionGroup var study: StudyArgument

  @Flag(help: "The masks mark what models must ignore, such as a ruler. Needs clicks: --web.") var irrelevant = false

  @Option(
    help: .value(
      "n",
      """
      Size of the images in pixels, as the side of a square. Masks of small objects need 448, which takes five times \
      as long.
      """
    ))
  var size = 224

  @Option(help: .value("address", "Serve the page for corrections: PORT or ADDRESS:PORT, such as 8080.")) var web:
    String?

  @Option(help: .value("name", "Experiment whose images are used (default: the first one).")) var experiment: String?

  @Option(help: .value("directory", "Output directory (default: heatsweep-masks-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var cache: CacheOptions

  func validate() throws {
    try requireOption("--size", size, in: 112...504)
  }

  func run() throws {
    let datasets = cache.makeDatasetStore()
    var file = try study.studyFile(withMadeMasks: false, datasets: datasets)
    try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
    let name = try DerivedStudy(file, experiment: experiment).name
    let url = URL(filePath: output ?? MadeMasks.directoryPrefix + name)
    let studyDirectory = URL(filePath: file.name).deletingLastPathComponent()
    if let earlier = try MadeMasks.read(in: url), earlier.areUsed(by: file.text, in: studyDirectory) {
      file = try StudyFile(text: earlier.studyText, name: file.name, directory: studyDirectory)
    }
    Threads.setCount(AvailableCores.count)
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let (sets, experiment) = try images(of: try DerivedStudy(file, experiment: experiment), datasets: datasets)
    let source = experiment.source
    let maskFiles = MaskFiles(
      directory: url, sets: sets, files: try source.imageFiles(),
      planes: source.customDataset?.fingerprint?.planes ?? SlicePlanes(), marksObjects: !irrelevant)
    let featureCache = cache.makeFeatureCache(warn: { Logger.console.warning("\($0)") })
    let features = try PatchFeatures(sets, usesBFloat16: experiment.usesBFloat16, cache: featureCache) {
      progress.update($0)
    }
    progress.update(nil)
    let editor = try MaskEditor(features, marksObjects: !irrelevant, directory: url, command: command)
    if let web { try editor.edit(at: try WebAddress(web)) }
    guard !irrelevant || editor.hasClicks else {
      throw HeatsweepError("--irrelevant: click on what models must ignore; run: \(command) --web 8080")
    }
    let masks = editor.masks
    let (files, markedCount) = try maskFiles.write(
      region: { try masks.mask(at: sets.position($0, $1)) }, report: { progress.update($0) })
    try editor.writePage()
    progress.update(nil)
    let record = MadeMasks(
      files: files, irrelevantValues: maskFiles.irrelevantValues, source: URL(filePath: study.study),
      studyText: file.text, time: Date().timeIntervalSince1970)
    try record.write(to: url)
    let isFound = try MadeMasks.latest(for: URL(filePath: study.study), in: .currentDirectory()) == record
    let edit = "set \(record.fieldList(from: studyDirectory)) in `data` of \(file.name), and "
    let folder = url.appending(path: maskFiles.folder).relativePath
    print(
      """
      masks of \(markedCount) of \(sets.imageCount.counted("image")): \(folder)
      Look at some of them: \(url.appending(path: "masks.html").path)
      If they are wrong, correct them with a few clicks: \(command) --web 8080
      To train with them, \(isFound && study.isFolderOfImages ? "" : edit)run: heatsweep run \(study.study.shellWord)
      """)
  }

  private var command: String {
    var words = ["heatsweep", "masks", study.study]
    if irrelevant { words.append("--irrelevant") }
    if let experiment { words += ["--experiment", experiment] }
    if let output { words += ["--output", output] }
    if size != 224 { words += ["--size", "\(size)"] }
    return words.map(\.shellWord).joined(separator: " ")
  }

  /// The images in the size from which masks are made, and their experiment.
  private func images(of study: DerivedStudy, datasets: DatasetStore) throws -> (ImageSets, Experiment) {
    func read(_ data: DerivedStudy.Data) throws -> Trial {
      let text = study.text(name: "masks", heading: [], arms: [(name: "baseline", mitigation: "none")], data: data)
      let file = try StudyFile(text: text, name: "masks", directory: study.directory)
      return try self.study.resolve(file, with: datasets).trials()[0]
    }

    var trial = try read(.original)
    let format = trial.experiment.source.format
    let scale = Double(size) / Double(format.pixelsPerImage).squareRoot()
    // The sides are multiples of the patch size, 14 pixels.
    let sides = [format.height, format.width].map { side -> Int in
      let patchCount = Int((Double(side) * scale / 14).rounded())
      return min(max(patchCount, 4) * 14, 504)
    }
    if case .custom = trial.experiment.source, sides != [format.height, format.width] {
      trial = try read(.resized(PixelSize(rows: sides[0], columns: sides[1])))
    }
    return (try ImageSets(ImageSets.Source(of: trial), from: datasets).original, trial.experiment)
  }
}
