import ArgumentParser
import Files
import Foundation
import Processes

/// `heatsweep bench`: replaces this process with the program `heatsweep-bench`.
struct BenchCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "bench", abstract: "Run benchmarks.",
    discussion: "See 'heatsweep bench --help' for the benchmarks.")

  @Argument(parsing: .captureForPassthrough, help: .value("benchmark", "Benchmark and its options."))
  var arguments: [String] = []

  func run() throws {
    let program = CurrentExecutable.siblingPath("heatsweep-bench")
    let argumentVector = ([program] + arguments).map { strdup($0) } + [nil]
    execv(program, argumentVector)
    // `execv` returns only if it fails.
    throw HeatsweepError(
      "\(program): cannot start the program: \(String(cString: strerror(errno))); build it with scripts/bench")
  }
}
