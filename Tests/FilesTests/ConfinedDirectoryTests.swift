import Files
import Foundation
import Testing

final class ConfinedDirectoryTests {
  private let parent = URL.temporaryDirectory.appending(path: "confined-\(UUID().uuidString)")
  private var root: URL { parent.appending(path: "root") }

  init() throws {
    for folder in ["root/a/b", "root/c", "outside"] {
      try parent.appending(path: folder).makeDirectory()
      try Data().write(to: parent.appending(path: "\(folder)/file"))
    }
  }

  deinit {
    try? FileManager.default.removeItem(at: parent)
  }

  private func link(_ path: String, to target: String) throws {
    try #require(symlink(target.replacing("PARENT", with: parent.path), "\(root.path)/\(path)") == 0)
  }

  @Test(arguments: ["file", "../../c/file", "..", "../..", "missing", "PARENT/root/c"])
  func `link that stays inside is accepted, also if the directory itself is one`(target: String) throws {
    try link("a/b/link", to: target)
    try link("../alias", to: "root")
    try ConfinedDirectory(parent.appending(path: "alias")).check("a")
  }

  @Test(arguments: [
    "../../../outside/file", "../../../missing", "PARENT/outside", "PARENT/root/../outside", "PARENT/root2", "link",
    "../../c", "../../c/exit/file", "../../up/../outside", "/\u{301}", "../../../\u{301}",
  ])
  func `link that leads out is refused, below a path and on the way to it`(target: String) throws {
    try link("c/exit", to: "../../outside")
    try link("up", to: ".")
    try link("a/b/link", to: target)
    for path in ["a", "a/b/link", "a/b/link/exit"] {
      #expect(throws: HeatsweepError.self) { try ConfinedDirectory(root).check(path) }
    }
    try ConfinedDirectory(root).check("a/b/file")
  }

  @Test func `sibling may be a link only into the folder of its linked file, as in the cache of Hugging Face`() throws {
    try Data().write(to: root.appending(path: "c/blob"))
    try link("a/model", to: "../c/file")
    try link("a/weights", to: "../c/blob")
    try link("a/secret", to: "../../outside/file")
    try #require(mkfifo("\(root.path)/a/pipe", 0o600) == 0)
    let model = root.appending(path: "a/model")
    #expect(try model.sibling(named: "weights").path == "\(root.path)/a/weights")
    for name in ["secret", "pipe", "b", "b/file"] {
      #expect(throws: HeatsweepError.self) { try model.sibling(named: name) }
    }
  }
}
