import Foundation

/// The root directory of the repository, or `TEST_REPOSITORY`, in which the archive of `scripts/gpu-check` has the
/// files that the engine's tests read.
package let repositoryRoot =
  ProcessInfo.processInfo.environment["TEST_REPOSITORY"].map { URL(filePath: $0) }
  ?? URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../..").standardizedFileURL

/// A Python interpreter with the packages that a test needs, to read heatsweep's files with other tools.
package struct Python: Sendable {
  package let path: String

  /// The first interpreter that can import all modules: that of `scripts/test --integration`, or one of the system's.
  /// - Returns: `nil` if there is none; tests are skipped in this case.
  package static func withModules(_ modules: String...) -> Python? {
    let installed = repositoryRoot.appending(path: ".build-test/bin/python").path
    let found = ProcessInfo.processInfo.environment["PATH", default: ""].split(separator: ":").map { "\($0)/python3" }
    return ([installed, "/usr/bin/python3"] + found).lazy
      .filter { FileManager.default.isExecutableFile(atPath: $0) }.map(Python.init)
      .first { (try? $0.run(["-c", importCheck] + modules))?.status == 0 }
  }

  /// Finds the modules without importing them: importing PyTorch takes seconds.
  private static let importCheck =
    "import importlib.util, sys; sys.exit(not all(map(importlib.util.find_spec, sys.argv[1:])))"

  /// The variables with which Python keeps compiled modules, outside of the source directories. Compiling PyTorch takes
  /// longer than importing it.
  package static let bytecodeEnvironment = [
    "PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": repositoryRoot.appending(path: ".build/bytecode").path,
  ]

  /// The result of a script.
  package struct Outcome {
    /// The exit code.
    package let status: Int32

    package let output: Data
    package let errors: String

    /// The output decoded from JSON.
    package func decoded<Value: Decodable>(as type: Value.Type = Value.self) throws -> Value {
      try JSONDecoder().decode(type, from: output)
    }
  }

  /// Runs Python and waits until it exits.
  /// - Parameter directory: the working directory; by default that of the tests.
  package func run(_ arguments: [String], in directory: URL? = nil) throws -> Outcome {
    let process = Process()
    process.executableURL = URL(filePath: path)
    process.arguments = arguments
    if let directory { process.currentDirectoryURL = directory }
    // Files instead of pipes: a full pipe would block the script.
    let files = FileManager.default.temporaryDirectory.appending(path: "python-\(UUID().uuidString)")
    process.environment = ProcessInfo.processInfo.environment.merging(Self.bytecodeEnvironment) { $1 }
    // PyTorch leaves caches in the temporary directory.
    process.environment?["TMPDIR"] = files.path
    process.standardInput = FileHandle.nullDevice
    try FileManager.default.createDirectory(at: files, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: files) }
    let output = files.appending(path: "output")
    let errors = files.appending(path: "errors")
    try process.run(output: output, errors: errors)
    process.waitUntilExit()
    return Outcome(
      status: process.terminationStatus, output: try Data(contentsOf: output),
      errors: String(decoding: try Data(contentsOf: errors), as: UTF8.self))
  }
}
