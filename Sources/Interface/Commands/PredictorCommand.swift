import Application
import ArgumentParser
import Files
import Foundation
import Logging
import Terminal

/// `heatsweep predictor`: runs `predict` for each line of its input, and keeps the models, for the Python package.
///
/// Messages go to standard error as usual. The answer follows there, in a line that begins with a zero byte, which
/// messages never contain.
struct PredictorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "predictor", abstract: "Answer requests for predictions.", shouldDisplay: false)

  /// The paths are no arguments, since the parser is slow for many thousands.
  private struct Request: Decodable {
    let arguments: [String]
    let images: [String]
    let mask: [String]
  }

  func run() throws {
    var loaded: PredictCommand.Loaded?
    // Parsing takes milliseconds.
    var parsed: (arguments: [String], command: any ParsableCommand)?
    while let line = readLine() {
      let request = try JSONDecoder().decode(Request.self, from: Data(line.utf8))
      do {
        if parsed?.arguments != request.arguments {
          parsed = (request.arguments, try RootCommand.parseAsRoot(["predict"] + request.arguments))
        }
        guard var command = parsed?.command as? PredictCommand else { throw ValidationError("unknown option --help") }
        (command.images, command.mask) = (request.images, request.mask)
        let table = try command.classify(reusing: &loaded)
        if let warning = table.warning { Logger.console.warning("\(warning)") }
        let rows = String(decoding: try table.json().filter { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
        answer(#"{"exit_code": 0, "row_counts": \#(table.rowCounts), "rows": \#(rows)}"#)
      } catch {
        answer(#"{"exit_code": \#(CommandLineInterface.report(error))}"#)
      }
    }
  }

  private func answer(_ json: String) {
    writeToStandardError("\0\(json)\n")
  }
}
