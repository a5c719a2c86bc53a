import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Shell completions, and what scripts need to know about the program.
  @Suite struct CompletionTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    /// Runs a bash script and returns its output. Expects exit code 0.
    private func bash(_ script: String) throws -> String {
      let process = Process()
      let output = Pipe()
      process.executableURL = URL(filePath: "/bin/bash")
      process.arguments = ["-euc", script]
      process.currentDirectoryURL = sandbox.root
      process.standardOutput = output
      try process.run()
      let text = try output.fileHandleForReading.readToEnd() ?? Data()
      process.waitUntilExit()
      #expect(process.terminationStatus == 0)
      return String(decoding: text, as: UTF8.self)
    }

    private func commands() throws -> [String] {
      let help = try sandbox.run("--help").output
      return help.split(separator: "\n").drop { !$0.hasSuffix("SUBCOMMANDS:") }.dropFirst()
        .compactMap {
          $0.hasPrefix("  ") && !$0.hasPrefix("   ") ? $0.split(separator: " ").first.map(String.init) : nil
        }
        .filter { $0 != "See" }
    }

    @Test func `help groups the commands by task`() throws {
      let sections = try sandbox.run("--help").output.components(separatedBy: "\n\n")
      let running = try #require(sections.first { $0.hasPrefix("STUDY MANAGEMENT SUBCOMMANDS:") })
      #expect(running.matches(of: /\n  (\w+)/).map(\.1) == ["list", "status", "logs", "cancel", "stop", "remove"])
      #expect(!sections.contains { $0.hasPrefix("SUBCOMMANDS:") })
    }

    @Test func `version includes the build ID`() throws {
      let run = try sandbox.run("--version")
      #expect(try run.waitForExit() == 0)
      #expect(
        run.output.wholeMatch(of: /heatsweep \d+\.\d+\.\d+(\.dev0)?, build [0-9a-f]{12}\n/) != nil, "\(run.output)")
    }

    /// The bundle must not contain libraries of glibc.
    @Test func `bundle lists the shared libraries`() throws {
      let lines = try sandbox.run("bundle").output.split(separator: "\n")
      #expect(lines.first?.wholeMatch(of: /glibc 2\.\d+/) != nil)
      let libraries = lines.dropFirst().map { $0.split(separator: " ") }
      #expect(libraries.contains { $0[0] == "lib/libzmq.so.5" })
      #expect(!libraries.contains { $0[0].hasPrefix("lib/libc.so") })
      for library in libraries {
        #expect(FileManager.default.fileExists(atPath: String(library[1])), "\(library)")
      }
    }

    /// A package has its libraries in a directory that is relative to the program, and the system may have none.
    @Test func `bundle has the libraries beside the program`() throws {
      let files = FileManager.default
      let systemLibrary = try #require(try sandbox.run("bundle").output.firstMatch(of: /lib\/libzmq.so.5 (.+)/)).1
      let library = sandbox.root.appending(path: "libzmq.so.5").resolvingSymlinksInPath()
      try files.createSymbolicLink(atPath: library.path, withDestinationPath: String(systemLibrary))
      for name in ["heatsweep", "heatsweep-dicom"] {
        let built = ProgramRun.program.deletingLastPathComponent().appending(path: name)
        try files.copyItem(at: built, to: sandbox.root.appending(path: name))
      }
      let run = try ProgramRun(["bundle"], in: sandbox.root, program: sandbox.root.appending(path: "heatsweep"))
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.output.contains("lib/libzmq.so.5 \(library.path)\n"), "\(run.output)")
    }

    @Test func `bash completes commands, options and study files`() throws {
      try sandbox.write(try sandbox.run("--generate-completion-script", "bash").output, to: "completion.bash")

      func completions(_ words: String) throws -> Set<String> {
        let script = """
          source completion.bash
          COMP_WORDS=(\(words)); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); COMP_LINE="${COMP_WORDS[*]}"; \
          COMP_POINT=${#COMP_LINE}
          COMP_TYPE=9
          function=$(complete -p heatsweep | sed -E 's/.*-F ([^ ]+).*/\\1/')
          set +eu
          "$function" heatsweep "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD-1]}"
          printf '%s\\n' "${COMPREPLY[@]}"
          """
        return Set(try bash(script).split(separator: "\n").map { $0.trimmingCharacters(in: .whitespaces) })
      }

      #expect(try completions("heatsweep re") == ["remove", "report", "reference"])
      #expect(try completions("heatsweep run --work").contains("--workers"))
      #expect(try completions("heatsweep run ti").contains("tiny.yaml"))
    }

    @Test(arguments: ["zsh", "fish"]) func `completion scripts of other shells contain all commands`(shell: String)
      throws
    {
      let script = try sandbox.run("--generate-completion-script", shell).output
      for command in try commands() {
        #expect(script.contains(command), "\(command)")
      }
    }
  }
}
