import Application
import ArgumentParser
import Dashboard
import Files
import Kernels
import Processes
import Terminal

struct MasksCommand: ParsableCommand {
  private static let defaultSize = 224

  static let configuration = CommandConfiguration(
    commandName: "masks", abstract: "Make and correct masks of organs, lesions or other objects.",
    discussion: """
      Writes a mask for each image, as PNG and COCO. `heatsweep run` for the same folder then uses them.

      Masks are learned from the dataset's masks or bounding boxes, of which a few can suffice. If it has none, they \
      start as the most salient object, which suits photographs, but rarely scans. Then click on the organ, and on \
      what does not belong to it, in the web editor (--web). Each click improves the masks of all images.

      Examples: heatsweep masks scans --web 8080                 # click on the organ
                heatsweep masks scans --web 8080 --irrelevant    # click on what models must ignore, such as a ruler
                heatsweep masks photos
      """)

  @OptionGroup var study: StudyArgument

  @Flag(help: "Mark what models must ignore, such as a ruler. Requires point annotations from the editor (--web).")
  var irrelevant = false

  @Option(
    help: .value(
      "n",
      """
      Size of the images in pixels, as the side of a square, from 112 to 504. Masks of small objects need 448, which \
      takes five times as long.
      """))
  var size = Self.defaultSize

  @Option(help: .value("address", "Serve the editor for corrections: PORT or ADDRESS:PORT, such as 8080."))
  var web: String?

  @Option(help: .value("name", "Experiment whose images are used (default: the first one).")) var experiment: String?

  @Option(help: .value("directory", "Output directory (default: heatsweep-masks-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var device: DeviceOptions
  @OptionGroup var cache: CacheOptions

  func validate() throws {
    try requireOption("--size", size, in: 112...504)
  }

  func run() throws {
    Threads.setCount(AvailableCores.count)
    let session = MaskSession(
      study: study.source.original, experiment: experiment, subject: irrelevant ? .irrelevant : .object, side: size,
      cache: cache.settings, device: device.request, command: commandLine)
    writeOutput(try session.run(output: output, editorAddress: web.map { try WebAddress($0) }))
  }

  /// The command line that repeats this command, without --web.
  private var commandLine: String {
    var words = ["heatsweep", "masks", study.path] + cache.settings.arguments
    if study.skip.skipDamaged { words.append("--skip-damaged") }
    if let setting = device.setting { words += ["--device", setting.rawValue] }
    if let python = device.python.path { words += ["--python", python] }
    if irrelevant { words.append("--irrelevant") }
    if let experiment { words += ["--experiment", experiment] }
    if let output { words += ["--output", output] }
    if size != Self.defaultSize { words += ["--size", "\(size)"] }
    return words.map(\.shellWord).joined(separator: " ")
  }
}
