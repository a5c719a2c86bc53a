import Foundation
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// The README, the manual, and the pages in `cluster` and `.github`.
  @Suite struct DocumentationTests {
    private let pages: [DocumentationPage]
    private let sandbox: StudySandbox

    init() throws {
      pages = try DocumentationPage.all()
      sandbox = try StudySandbox()
    }

    private var manual: [DocumentationPage] { pages.filter { $0.path.contains(".docc/") } }

    @Test func `links lead to files and headings`() throws {
      for page in pages {
        for link in page.links where !link.hasPrefix("https://") {
          let parts = link.components(separatedBy: "#")
          let folder = link.hasPrefix("/") ? repositoryRoot : page.url.deletingLastPathComponent()
          let file = parts[0].isEmpty ? page.url : folder.appending(path: parts[0])
          guard FileManager.default.fileExists(atPath: file.path) else {
            Issue.record("\(page.path): \(link) does not exist")
            continue
          }
          guard parts.count == 2 else { continue }
          #expect(try DocumentationPage(file).anchors.contains(parts[1]), "\(page.path): \(link)")
        }
      }
    }

    @Test func `first page of the manual lists all others`() throws {
      let others = Set(manual.map(\.url.lastPathComponent)).subtracting(["README.md"])
      #expect(others.subtracting(try DocumentationPage(named: "README").links) == [])
    }

    @Test func `lines and cells are short`() throws {
      for page in pages {
        // Rows of tables cannot be wrapped, and the tables of these pages have many columns.
        let hasWideTables = ["cluster/ARCHITECTURE.md", "cluster/evidence.md"].contains(page.path)
        for line in page.text.split(separator: "\n") {
          let isRow = line.hasPrefix("|")
          #expect(line.count <= 120 || isRow && hasWideTables, "\(page.path): \(line)")
          guard isRow else { continue }
          for cell in line.split(separator: "|") {
            #expect(cell.matches(of: /\. [A-Z`]/).count < 2, "\(page.path): \(cell)")
          }
        }
      }
    }

    @Test func `reference is what the program prints`() throws {
      let topics = manual.compactMap { $0.url.lastPathComponent.wholeMatch(of: /reference-(\w+)\.md/)?.1 }
      #expect(topics.count == 8)
      for topic in topics {
        let isCurrent =
          try sandbox.run("reference", String(topic)).output == DocumentationPage(named: "reference-\(topic)").text
        #expect(isCurrent, "reference-\(topic).md is out of date; run scripts/manual")
      }
    }

    @Test func `reference has all files of a study`() throws {
      let paths = try FinishedStudy.reference.get().files.keys.filter { !$0.hasPrefix(".") }
      let names = paths.map { String($0.prefix { $0 != "/" }) }
      // SQLite has two more files beside the database while it is open.
      let unknown = Set(names).filter { name in !StudyDirectory.contents.contains { name.hasPrefix($0.name) } }
      #expect(unknown == [])
    }

    /// A command in the output of ArgumentParser's `--experimental-dump-help`.
    private struct Command: Decodable {
      struct Argument: Decodable {
        let names: [[String: String]]?
      }

      let commandName: String
      let arguments: [Argument]?
      let subcommands: [Command]?

      var options: [String] { (arguments ?? []).flatMap { $0.names ?? [] }.map { "--\($0["name"] ?? "")" } }
    }

    private func rootCommand() throws -> Command {
      struct Help: Decodable {
        let command: Command
      }

      let json = try sandbox.run("--experimental-dump-help").output
      return try JSONDecoder().decode(Help.self, from: Data(json.utf8)).command
    }

    @Test func `coordinator has all options of run for a study file`() throws {
      let commands = try rootCommand().subcommands ?? []
      let options = Dictionary(uniqueKeysWithValues: commands.map { ($0.commandName, Set($0.options)) })
      let missing = try #require(options["run"]).subtracting(options["coordinator"] ?? [])
      let launchers: Set = [
        "--hosts", "--external-workers", "--slurm", "--coordinator-option", "--prologue", "--kubernetes", "--image",
        "--patch", "--context", "--namespace", "--dry-run",
      ]
      #expect(
        missing == launchers.union(["--data", "--retry", "--retry-failed", "--queue-only", "--local", "--without"]))
    }

    @Test func `commands and their options exist`() throws {
      let root = try rootCommand()
      for page in pages {
        let inline = page.prose.flatMap { $0.matches(of: /`(heatsweep [^`]+)`/).map { String($0.1) } }
        for line in page.code(in: "sh").flatMap(\.lines) + inline where line.hasPrefix("heatsweep ") {
          var words = line.prefix { !"#|'".contains($0) }.split(separator: " ").dropFirst()
          var command = root
          while let subcommands = command.subcommands, let name = words.first, !name.hasPrefix("-") {
            command = try #require(subcommands.first { $0.commandName == name }, "\(page.path): \(line)")
            words.removeFirst()
          }
          // What follows `--` is for sbatch.
          let names = words.prefix { $0 != "--" }.map { $0.prefix { $0 != "=" } }
          let unknown = names.filter { $0.hasPrefix("--") && !command.options.contains(String($0)) }
          #expect(unknown == [], "\(page.path): \(line)")
        }
      }
    }
  }
}
