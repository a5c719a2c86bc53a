import Foundation
import TestKit
import Testing

/// Compares the tables of `cluster/ARCHITECTURE.md` with the folders of `Sources` and the imports in them.
struct ArchitectureTests {
  private struct Module: Equatable {
    var group: String
    var dependencies: Set<String>
  }

  private static let sources = repositoryRoot.appending(path: "Sources")

  /// Compiled for several register sizes; part of `Kernels` in the documentation.
  private static let microkernelVariants: Set = ["MicrokernelSources", "Microkernels8", "Microkernels16"]

  private let page: String

  init() throws {
    page = try String(contentsOf: repositoryRoot.appending(path: "cluster/ARCHITECTURE.md"), encoding: .utf8)
  }

  private static func folders(in folder: URL) throws -> [String] {
    try FileManager.default.contentsOfDirectory(atPath: folder.path).filter { name in
      var isDirectory: ObjCBool = false
      _ = FileManager.default.fileExists(atPath: folder.appending(path: name).path, isDirectory: &isDirectory)
      return isDirectory.boolValue
    }
  }

  /// The modules of all groups, with their imports outside `Support`. `System` contains only C libraries.
  private static func modules() throws -> [String: Module] {
    var modules: [String: Module] = [:]
    for group in try folders(in: sources) where !group.hasPrefix("heatsweep") && group != "System" {
      let folder = sources.appending(path: group)
      for name in try self.folders(in: folder) where !microkernelVariants.contains(name) {
        modules[name] = Module(group: group, dependencies: try imports(in: folder.appending(path: name)))
      }
    }
    let names = Set(modules.filter { $0.value.group != "Support" }.keys)
    return modules.mapValues { Module(group: $0.group, dependencies: $0.dependencies.intersection(names)) }
  }

  private static func imports(in folder: URL) throws -> Set<String> {
    var imports: Set<String> = []
    for case let file as URL in FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil) ?? .init()
    where file.pathExtension == "swift" {
      let text = try String(contentsOf: file, encoding: .utf8)
      imports.formUnion(text.matches(of: /(?m)^import (\w+)$/).map { String($0.1) })
    }
    return imports
  }

  @Test func `table of modules matches the code`() throws {
    var documented: [String: Module] = [:]
    var group = ""
    for line in page.split(separator: "\n") {
      if let heading = line.wholeMatch(of: /\| \*\*(\w+)\*\* \|.*/) { group = String(heading.1) }
      guard let row = line.wholeMatch(of: /\| `(\w+)` \| [^|]+ \|([^|]*)\|/) else { continue }
      documented[String(row.1)] = Module(
        group: group, dependencies: Set(row.2.matches(of: /`(\w+)`/).map { String($0.1) }))
    }
    let modules = try Self.modules()
    #expect(Set(documented.keys) == Set(modules.keys))
    for (name, module) in modules {
      #expect(documented[name] == module, "\(name)")
    }
  }

  @Test func `tree of groups matches the folders`() throws {
    let documented = page.matches(of: /(?m)^[├└]── ([\w-]+)\/\s/).map { String($0.1) }
    #expect(documented.sorted() == (try Self.folders(in: Self.sources)).sorted())
  }

  @Test(arguments: ["Application", "Commands"])
  func `commands print only through functions that escape control characters`(module: String) throws {
    let folder = Self.sources.appending(path: "Interface/\(module)")
    for path in try FileManager.default.subpathsOfDirectory(atPath: folder.path) where path.hasSuffix(".swift") {
      let text = try String(contentsOf: folder.appending(path: path), encoding: .utf8)
      #expect(strstr(text, " print(") == nil, "\(path): use writeOutput")
    }
  }

  /// The sizes determine the progress that `scripts/run` shows during the first build.
  @Test func `build progress knows the size of every module`() throws {
    let process = Process()
    let output = Pipe()
    process.executableURL = URL(filePath: "/bin/bash")
    process.arguments = ["-euc", "source scripts/lib/setup.sh; source_sizes"]
    process.currentDirectoryURL = repositoryRoot
    process.standardOutput = output
    try process.run()
    let text = String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    process.waitUntilExit()
    let sizes = Dictionary(
      uniqueKeysWithValues: text.split(separator: "\n").map { line in
        let words = line.split(separator: " ")
        return (String(words[1]), Int(words[0]) ?? 0)
      })
    for name in try ["heatsweep"] + Self.modules().keys {
      #expect(sizes[name, default: 0] > 0, "\(name)")
    }
    // The program does not use this module of SwiftProtobuf, so that the progress would never reach 100 %.
    #expect(sizes["SwiftProtobufPluginLibrary"] == nil)
  }
}
