import ArgumentParser
import Launchers
import Terminal

/// `heatsweep bundle`: lists the shared libraries to ship with the program, for `scripts/package`.
struct BundleCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "bundle",
    abstract: "Print the minimum glibc version, and the shared libraries to ship with the program.",
    shouldDisplay: false)

  func run() throws {
    let bundle = try ProgramBundle.current(with: ["heatsweep-dicom"])
    writeOutput("glibc \(bundle.requiredGlibcVersion)")
    for (path, file) in bundle.files.sorted(by: { $0.key < $1.key }) where path.hasPrefix("lib/") {
      writeOutput("\(path) \(file.path)")
    }
  }
}
