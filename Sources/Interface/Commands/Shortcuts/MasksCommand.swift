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
import Mitigations
import Processes
import Studies
import StudyRuns
import Training

struct MasksCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "masks", abstract: "Make masks of the objects in photographs, without annotation.",
    discussion: """
      Writes a mask for each image, as PNG and COCO, and a study that uses them: it measures whether models rely on \
      the background, and trains models that do not.

      The masks show what stands out in the images. If you mean something else, or if masks are wrong, correct some of \
      them in the page of --web. Each click teaches heatsweep to distinguish the object from its surroundings in all \
      images.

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
    let file = try study.studyFile()
    try WeightsDownload.fetchMissing([PatchFeatures.weightsRepository])
    let original = try DerivedStudy(file, experiment: experiment)
    let url = URL(filePath: output ?? "heatsweep-masks-\(original.name)")
    Threads.setCount(AvailableCores.count)
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let (sets, source) = try images(of: original)
    let files = try source.imageFiles()
    let features = try PatchFeatures(sets, cache: cache.makeFeatureCache(warn: { Logger.console.warning("\($0)") })) {
      progress.update($0)
    }
    progress.update(nil)
    let editor = try MaskEditor(sets, features, marksObjects: !irrelevant, directory: url, command: command)
    if let web { try editor.edit(at: try WebAddress(web)) }
    guard !irrelevant || editor.hasClicks else {
      throw HeatsweepError("--irrelevant: click on what models must ignore; run: \(command) --web 8080")
    }
    let masks = editor.masks
    let maskFiles = MaskFiles(
      directory: url, sets: sets, files: files, planes: source.customDataset?.fingerprint?.planes ?? SlicePlanes(),
      marksObjects: !irrelevant)
    let (data, markedCount) = try maskFiles.write(
      region: { split, index in
        let pixels = sets[split].tensor([index], channels: sets[split].format.channels).array
        return masks.mask(sets.position(split, index), pixels, sets[split].format)
      }, report: { progress.update($0) })
    try editor.writePage()
    progress.update(nil)
    let recommended = MitigationKind.recommended(
      masksMarkObjects: !irrelevant, isBackboneFrozen: original.isBackboneFrozen)
    // Masks are drawn because of a suspected shortcut, against which the exchange can win too.
    let mitigatedArms = [recommended, .backgroundExchange].uniqued().map {
      (name: $0.name, mitigation: YAMLValue.text($0.name))
    }
    let studyFile = try original.write(
      suffix: "masked", command: command,
      heading: ["The masks are in \(url.relativePath), where masks.html shows some of them."],
      arms: [(name: "baseline", mitigation: "none")] + mitigatedArms, data: data)
    print(
      """
      masks of \(markedCount) of \(sets.imageCount.counted("image")): \(url.appending(path: "masks").relativePath)
      Look at some of them: \(url.appending(path: "masks.html").path)
      If they are wrong, correct them with a few clicks: \(command) --web 8080
      To find out whether models rely on \(irrelevant ? "it" : "the background"), run: heatsweep run \
      \(studyFile.shellWord)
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

  /// The images in the size from which masks are made, and their source.
  private func images(of study: DerivedStudy) throws -> (ImageSets, ImageSource) {
    let datasets = cache.makeDatasetStore()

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
    return (try ImageSets(ImageSets.Source(of: trial), from: datasets), trial.experiment.source)
  }
}
