import ArgumentParser
import Files
import Foundation
import Logging
import Studies
import StudyRuns
import Terminal

/// `heatsweep ignoring-arms`: prints as JSON what the Python package adds to a dictionary, so that `ignore` works as it
/// does for a folder.
struct IgnoringArmsCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "ignoring-arms", abstract: "Print the arms of this and earlier --ignore.", shouldDisplay: false)

  private struct Answer: Encodable {
    let arms: [Arm]
    let border: Bool
    let retired: [String]

    /// Whether `data` gets `region: center`, so that a new study is refused if its images turn out to have masks.
    let center: Bool
  }

  private struct Arm: Encodable {
    let name: String
    let ignore: [String]
  }

  @Argument var output: String

  @OptionGroup var folder: FolderOptions

  func run() throws {
    let stored = StudyRun.storedStudy(in: URL(filePath: output))
    let options = folder.options.keepingArms(of: stored)
    let source = stored?.experiments.first?.source
    if options.ignoresBorder, source?.hasMasks == true {
      throw HeatsweepError("--ignore border: the dataset has masks, which say what to ignore; omit `border`")
    }
    let answer = Answer(
      arms: options.ignored.map { Arm(name: $0.armName, ignore: $0.names) }, border: options.ignoresBorder,
      retired: options.retiredArms ?? [],
      center: options.ignoresBorder && (source == nil || source?.customDataset?.statedRegion != nil))
    if let note = folder.options.note(after: stored) { Logger.console.notice("\(note)") }
    writeOutput(String(decoding: try JSONEncoder.stable.encode(answer), as: UTF8.self))
  }
}
