import Application
import ArgumentParser
import Documents
import Foundation
import StudyRuns
import Terminal
import ZeroMQ

struct DoctorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "doctor", abstract: "Check that this machine can run studies, and suggest fixes.",
    discussion: """
      Checks CPU, GPUs, memory, libraries, disk space, port and encryption keys. Exits with 1 if there are errors; \
      warnings do not affect the exit code.

      Examples: heatsweep doctor
                heatsweep doctor --output /data/results --bind 'tcp://*:5555' --json
      """)

  @Option(help: .value("directory", "Output directory to check."), completion: .directory) var output = "."

  @Option(help: .value("endpoint", "Coordinator address to check.")) var bind = "tcp://*:5555"

  @Flag(help: "Print JSON.") var json = false

  @OptionGroup var python: PythonOption

  @OptionGroup var cache: CacheOptions

  @OptionGroup var keys: KeysOption

  func run() throws {
    let results = MachineCheck.run(
      output: URL(filePath: output), endpoint: try Endpoint(bind), python: python.path ?? TrainingDevice.defaultPython,
      cache: cache.settings, keys: keys.directory)
    let errorCount = results.count { $0.status == .error }
    if json {
      try printJSON(results)
    } else {
      writeOutput(results.map(\.text).joined(separator: "\n"))
      let warningCount = results.count { $0.status == .warning }
      writeOutput("\n\(errorCount.counted("error")), \(warningCount.counted("warning"))")
    }
    if errorCount > 0 { throw ExitCode.failure }
  }
}
