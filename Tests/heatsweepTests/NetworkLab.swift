import Documents
import Foundation
import TestKit
import Testing

/// Simulated machines: network namespaces with their own addresses, host names and sshd, created by
/// `Tests/Fixtures/network-lab`. They are removed with all their processes when the instance is released.
final class NetworkLab {
  struct Machine {
    /// 1, 2, ... for the host names `lab1`, `lab2`, ...
    let number: Int

    let address: String

    /// The address of the test machine on the connecting network interface.
    let localAddress: String
  }

  /// The direction of blocked traffic.
  enum Cut: String {
    /// Outgoing traffic of the machine.
    case out

    /// Incoming traffic of the machine.
    case `in`

    case both

    /// Outgoing connections of the machine, whereas logins to it still work.
    case firewall
  }

  let machines: [Machine]

  /// For programs that run `ssh`, so that it knows the keys of the machines.
  let environment: [String: String]

  private let directory: URL

  /// Kept until the machines are removed, since their processes write into it.
  private let sandbox: StudySandbox

  /// Whether network namespaces can be created, which requires root.
  static let isSupported = (try? NetworkLab(machines: 1, in: StudySandbox())) != nil

  /// Keeps keys and home directories in the folder `network` of the sandbox.
  init(machines count: Int, in sandbox: StudySandbox) throws {
    let directory = sandbox.root.appending(path: "network")
    self.directory = directory
    self.sandbox = sandbox
    let programs = directory.appending(path: "programs").path
    environment = ["PATH": "\(programs):\(ProcessInfo.processInfo.environment["PATH"] ?? "")"]
    var made: [Machine] = []
    do {
      for line in try Self.script(["up", directory.path, "\(count)"]).split(separator: "\n") {
        let words = line.split(separator: " ").map(String.init)
        made.append(Machine(number: try #require(Int(words[0])), address: words[1], localAddress: words[2]))
      }
      guard made.count == count else { throw CocoaError(.featureUnsupported) }
      try FileManager.default.createDirectory(atPath: programs, withIntermediateDirectories: true)
      let script = "#!/bin/sh\nexec /usr/bin/ssh -o GlobalKnownHostsFile=\(directory.path)/known_hosts \"$@\"\n"
      try Data(script.utf8).write(to: URL(filePath: "\(programs)/ssh"))
      try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: "\(programs)/ssh")
    } catch {
      _ = try? Self.script(["down", directory.path])
      throw error
    }
    machines = made
  }

  deinit {
    _ = try? Self.script(["down", directory.path])
  }

  /// Copies of the program are no longer compressed, which takes seconds per machine.
  func disableCompression() throws {
    let gzip = directory.appending(path: "programs/gzip")
    try Data("#!/bin/sh\nexec cat\n".utf8).write(to: gzip)
    try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: gzip.path)
  }

  func cut(_ machine: Machine, _ way: Cut) throws {
    _ = try Self.script(["cut", directory.path, "\(machine.number)", way.rawValue])
  }

  func heal(_ machine: Machine) throws {
    _ = try Self.script(["heal", directory.path, "\(machine.number)"])
  }

  /// Changes the address of the test machine on its connection to a machine.
  func changeLocalAddress(for machine: Machine) throws {
    _ = try Self.script(["move", directory.path, "\(machine.number)"])
  }

  /// Starts a program on a machine.
  /// - Parameter log: the file for its output and errors.
  func start(_ command: [String], on machine: Machine, environment: [String: String] = [:], log: URL) throws -> Process
  {
    let process = Self.process(["run", directory.path, "\(machine.number)"] + command)
    process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
    try process.run(output: log)
    return process
  }

  /// The command lines of all heatsweep processes on a machine.
  func heatsweepProcesses(on machine: Machine) throws -> [String] {
    let prefix = try String(contentsOf: directory.appending(path: "prefix"), encoding: .utf8)
    let name = "\(prefix.trimmingCharacters(in: .whitespacesAndNewlines))-\(machine.number)"
    let processes = try Self.output("/usr/bin/env", ["ip", "netns", "pids", name]).split(separator: "\n")
    return processes.compactMap { process in
      let text = try? String(contentsOfFile: "/proc/\(process)/cmdline", encoding: .utf8)
      return text?.replacingOccurrences(of: "\0", with: " ")
    }.filter { $0.contains("heatsweep worker ") || $0.contains("heatsweep agent") }
  }

  /// A host file with the first machines.
  /// - Parameters:
  ///   - base: the parent of the directories that the machines use.
  ///   - count: the number of machines; by default all.
  ///   - tunnelled: the numbers of machines whose workers connect through an SSH tunnel.
  func hostFile(base: URL, count: Int = .max, tunnelled: Set<Int> = []) -> String {
    let hosts = machines.prefix(count).map { machine in
      "  - {name: lab\(machine.number), host: \(machine.address), directory: \(base.path)/lab\(machine.number), "
        + "tunnel: \(tunnelled.contains(machine.number))}\n"
    }
    return """
      user: root
      identity: \(directory.path)/user_key
      workers: 1
      hosts:
      \(hosts.joined())
      """
  }

  private static let path = repositoryRoot.appending(path: "Tests/Fixtures/network-lab").path

  private static func process(_ arguments: [String]) -> Process {
    let process = Process()
    process.executableURL = URL(filePath: path)
    process.arguments = arguments
    process.standardInput = FileHandle.nullDevice
    return process
  }

  private static func script(_ arguments: [String]) throws -> String {
    try output(path, arguments)
  }

  private static func output(_ program: String, _ arguments: [String]) throws -> String {
    let process = Process()
    process.executableURL = URL(filePath: program)
    process.arguments = arguments
    process.standardInput = FileHandle.nullDevice
    let output = Pipe()
    process.standardOutput = output
    process.standardError = FileHandle.nullDevice
    try process.run()
    let bytes = output.fileHandleForReading.readDataToEndOfFile()
    process.waitUntilExit()
    guard process.terminationStatus == 0 else { throw CocoaError(.featureUnsupported) }
    return String(decoding: bytes, as: UTF8.self)
  }
}

/// A study that lasts until several hosts have joined it, with the results of an uninterrupted run.
enum LabStudy {
  static let text = TinyStudy.text.replacingOccurrences(of: "training: 16", with: "training: 32")

  /// Expects the results of the uninterrupted run, and weights of all trials.
  static func expectMatchesReference(_ sandbox: StudySandbox, sourceLocation: SourceLocation = #_sourceLocation) throws
  {
    let table = try CSVTable(path: sandbox.file("results.csv").path)
    #expect(try reproducible(table) == FinishedStudy.of(text).results, sourceLocation: sourceLocation)
    for key in TinyStudy.keys {
      #expect(sandbox.exists("models/\(key)/weights.safetensors"), "\(key)", sourceLocation: sourceLocation)
    }
  }
}

extension StudySandbox {
  /// The log of a worker in the output directory.
  func log(_ worker: String) -> String {
    (try? String(contentsOf: file("logs/\(worker).log"), encoding: .utf8)) ?? ""
  }

  /// Pauses workers during `body`, so that the study cannot finish in the meantime. They keep their leases for 30
  /// seconds.
  func pausing(_ workers: [String], _ body: () throws -> Void) throws {
    var processes: [pid_t] = []
    defer {
      for process in processes {
        kill(process, SIGCONT)
      }
    }
    for worker in workers {
      try eventually("\(worker) is running: \(log(worker))") {
        guard let process = log(worker).matches(of: /process=(\d+)/).last.flatMap({ pid_t($0.1) }),
          !WorkerProcess.hasEnded(process)
        else { return false }
        processes.append(process)
        return kill(process, SIGSTOP) == 0
      }
    }
    try body()
  }
}
