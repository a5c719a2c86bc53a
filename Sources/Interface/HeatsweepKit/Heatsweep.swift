import Commands
import Foundation

/// The entry point of a program that is a complete heatsweep, with extensions of its own.
///
/// Workers are copies of the running program, on this machine and on the hosts of `run --hosts`. The program must
/// therefore call `main` with the same extensions whenever it starts, and before it does anything else. <doc:library>
/// is an introduction.
public struct Heatsweep {
  /// Creates an instance. Only `main` calls this, so that no study runs in a program that cannot be its worker.
  private init() {}

  /// Runs the command that the program's arguments name, such as `run study.yaml`, and exits.
  ///
  /// Exits with an error of one line if an extension has an invalid name or reference.
  public static func main(_ extensions: Extensions = Extensions()) -> Never {
    prepare(extensions)
    CommandLineInterface.main()
  }

  /// Runs a function that runs studies and reads their results, and exits.
  ///
  /// If the program's first argument is a command of heatsweep, `--help` or `--version`, that runs instead, which is
  /// how workers start. An error of the function is printed, and the exit code is 1, or 130 if a study was stopped.
  public static func main(_ extensions: Extensions = Extensions(), program: (Heatsweep) throws -> Void) -> Never {
    prepare(extensions)
    if let argument = CommandLine.arguments.dropFirst().first, CommandLineInterface.handles(argument) {
      CommandLineInterface.main()
    }
    do {
      try program(Heatsweep())
      CommandLineInterface.exit(withError: nil)
    } catch {
      CommandLineInterface.exit(withError: error)
    }
  }

  /// Runs or resumes a study on this machine, and writes its report, like `heatsweep run`.
  /// - Parameters:
  ///   - study: the path of a study file, or of a folder of images.
  ///   - output: the path of the output directory.
  ///   - options: further options of the command, such as `["--workers", "2"]`.
  /// - Returns: the results, even if some trials have failed. With `--slurm`, it returns once the jobs are submitted.
  /// - Throws: an error of one line if the options, the study file or its images are invalid, and an error that
  ///   `main` turns into the exit code 130 if the study is stopped.
  public func run(_ study: String, output: String, options: [String] = []) throws -> StudyResults {
    try CommandLineInterface.runStudy(["run", Self.argument(study), "--output=\(output)"] + options)
    return try StudyResults(directory: output)
  }

  /// Copies this program to the hosts of a host file, and runs or resumes a study there, like `heatsweep run --hosts`.
  /// - Parameters:
  ///   - study: the path of a study file, or of a folder of images.
  ///   - hosts: the path of the host file (<doc:reference-hosts>).
  ///   - output: the path of the output directory.
  ///   - options: further options of the command.
  /// - Throws: the same as ``run(_:output:options:)``.
  public func launch(_ study: String, hosts: String, output: String, options: [String] = []) throws -> StudyResults {
    try CommandLineInterface.runStudy(
      ["run", Self.argument(study), "--hosts=\(hosts)", "--output=\(output)"] + options)
    return try StudyResults(directory: output)
  }

  /// Returns a path in a form that is not mistaken for an option. What follows `--` would go to `sbatch`.
  private static func argument(_ path: String) -> String {
    path.hasPrefix("-") ? "./\(path)" : path
  }

  private static func prepare(_ extensions: Extensions) {
    CommandLineInterface.requireSupportedCPU()
    do {
      try extensions.register()
    } catch {
      CommandLineInterface.exit(withError: error)
    }
  }
}
