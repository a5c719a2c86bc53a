import Application
import ArgumentParser
import CProcessor
import Cluster
import Documents
import Files
import Foundation
import Logging
import Terminal

/// The entry points of the command-line interface, for the program and for programs that embed heatsweep.
package enum CommandLineInterface {
  /// Exits with an error unless the CPU has AVX2 and FMA, without which the SIMD kernels would crash.
  package static func requireSupportedCPU() {
    guard heatsweep_cpu_has_required_instructions() == 0 else { return }
    Logger.console.error("heatsweep needs a CPU with AVX2 and FMA")
    Foundation.exit(1)
  }

  /// Whether the first argument of a program is meant for heatsweep: a command, or a request for help or the version.
  package static func handles(_ argument: String) -> Bool {
    let commands = RootCommand.configuration.subcommands.map { $0._commandName }
    return (commands + ["help", "-h", "--help", "--version"]).contains(argument)
  }

  /// Runs the command that the arguments of this process name, and exits.
  package static func main() -> Never {
    if let message = RootCommand.unknownCommandMessage(Array(CommandLine.arguments.dropFirst())) {
      Logger.console.error("\(message)")
      Foundation.exit(ExitCode.validationFailure.rawValue)
    }
    do {
      var command = try RootCommand.parseAsRoot()
      try command.run()
    } catch {
      exit(withError: error)
    }
    exit(withError: nil)
  }

  /// Runs a command that trains a study, such as `run`, in this process. It does not throw for failed or
  /// cancelled trials, which are logged.
  package static func runStudy(_ arguments: [String]) throws {
    var command: any ParsableCommand
    do {
      command = try RootCommand.parseAsRoot(arguments)
    } catch {
      throw HeatsweepError(RootCommand.message(for: error))
    }
    do {
      try command.run()
    } catch let request as ExitRequest where request.code != StudyState.stopped.exitCode {
      // The study has ended as `failed` or `incomplete`; the caller finds the affected trials in its results.
    }
  }

  /// Prints an error as the commands do, and exits with its code; with 0 for `nil`.
  package static func exit(withError error: (any Error)?) -> Never {
    Foundation.exit(error.map(report) ?? 0)
  }

  /// Prints an error, and returns its exit code.
  static func report(_ thrown: any Error) -> Int32 {
    let error = parserError(thrown)
    let code = RootCommand.exitCode(for: error)
    // The help and the scripts for shell completion are errors with the code 0.
    if code.isSuccess { RootCommand.exit(withError: error) }
    let message = RootCommand.fullMessage(for: error)
    if !message.isEmpty { writeToStandardError(message.safeForTerminal + "\n") }
    return (error as? HeatsweepError)?.kind == .newerVersion ? EX_DATAERR : code.rawValue
  }
}

/// Maps `UsageError` and `ExitRequest` to ArgumentParser's errors, with which it prints the usage or exits.
private func parserError(_ error: any Error) -> any Error {
  switch error {
  case let error as UsageError: ValidationError(error.description)
  case let request as ExitRequest: ExitCode(request.code)
  default: error
  }
}

/// Runs a check that throws `UsageError`, so that the error is printed with the usage of the command.
func withUsageErrors(_ check: () throws -> Void) throws {
  do {
    try check()
  } catch {
    throw parserError(error)
  }
}

/// Throws a `ValidationError` unless the value of an option is in its range.
func requireOption(_ option: String, _ value: Int, in range: ClosedRange<Int>) throws {
  try withUsageErrors { try UsageError.require(option, value, in: range) }
}

extension ArgumentHelp {
  /// The help for an option whose value has this name.
  static func value(_ name: String, _ text: String) -> ArgumentHelp {
    ArgumentHelp(text, valueName: name)
  }
}

func printJSON(_ value: some Encodable, keyStrategy: JSONEncoder.KeyEncodingStrategy = .useDefaultKeys) throws {
  let encoder = JSONEncoder.pretty
  encoder.keyEncodingStrategy = keyStrategy
  writeOutput(String(decoding: try encoder.encode(value), as: UTF8.self))
}
