import Foundation
import StudyRuns
import TestKit
import Testing

extension StudySandbox {
  /// Runs the commands that only show the finished study in `output`, and returns the paths in it that they have
  /// created, written or removed. Its summary is outdated meanwhile, as it is after an upgrade.
  /// - Parameter withModels: whether the directory has its models.
  func filesChangedByShowing(withModels: Bool = true) throws -> [String] {
    let summary = try Data(contentsOf: file("summary.json"))
    try write("{}", to: "output/summary.json")
    defer { try? summary.write(to: file("summary.json")) }
    let experiment = try StudyDirectory(output).study.experiments[0].name
    let before = try versionsOfFiles()
    for command in ["status output", "status output --json", "status output --watch", "list"] {
      try succeed(command.components(separatedBy: " "))
    }
    // These may refuse a study, for example if all its models have diverged.
    let choice = "output --experiment \(experiment)"
    let ofModels = ["logs output", "predict \(choice)", "export \(choice) --output exported.shown.heatsweep"]
    for command in ["compare output --value test_accuracy"] + (withModels ? ofModels : []) {
      try start(command.components(separatedBy: " ")).waitForExit()
    }
    let server = try start(["status", "output", "--web", "0"])
    let link = try PrintedLink(of: server)
    try eventually("the page has the report") { try link.get("/api/state").body.contains("<html") }
    server.signal(SIGKILL)
    try server.waitForExit()
    let after = try versionsOfFiles()
    return Set(before.keys).union(after.keys).filter { before[$0] != after[$0] }.sorted()
  }

  /// Returns the size and the time of the last change of each file and folder in `output`, and of that itself.
  private func versionsOfFiles() throws -> [String: [Int]] {
    try (FileManager.default.subpathsOfDirectory(atPath: output.path) + ["."]).reduce(into: [:]) { versions, path in
      var status = stat()
      try #require(lstat(file(path).path, &status) == 0)
      versions[path] = [status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec]
    }
  }
}
