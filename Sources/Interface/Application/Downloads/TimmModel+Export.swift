import Files
import Foundation
import Logging
import ModelExchange
import Processes
import Studies

extension TimmModel {
  private static let exporter = "heatsweep-export-model"

  /// Writes the model's `file`, unless it exists.
  /// - Parameter folder: a copy of the file's folder from another machine; `nil` to export the model with Python.
  package func exportIfMissing(from folder: String? = nil) throws {
    let directory = file.deletingLastPathComponent()
    let source = folder.map { URL(filePath: $0).appending(path: file.lastPathComponent) }
    if let source, source.fileStatus == nil {
      throw HeatsweepError("\(source.relativePath): no such file; copy the folder of 'heatsweep fetch \(name)'")
    }
    guard !isExported else {
      guard let source, !FileManager.default.contentsEqual(atPath: file.path, andPath: source.path) else { return }
      throw HeatsweepError("\(directory.path): has another export of \(name); if no study needs it, remove it first")
    }
    try FileManager.default.createDirectory(
      at: directory.deletingLastPathComponent(), withIntermediateDirectories: true)
    try TemporaryFile.withDirectory(for: directory) { staging in
      if let source {
        try copy(source, to: staging)
      } else {
        try export(to: staging)
      }
      // If another process was faster, its study already has the digest of its file.
      guard rename(staging.path, directory.path) == 0 || isExported else {
        throw HeatsweepError("\(directory.path): expected \(file.lastPathComponent) in it; remove the folder")
      }
    }
  }

  private func copy(_ source: URL, to staging: URL) throws {
    let folder = source.deletingLastPathComponent()
    // A damaged file would stay for good.
    _ = try ImportedNetwork(onnx: ImportedNetwork.contents(of: source), name: source.relativePath)
    for name in try FileManager.default.contentsOfDirectory(atPath: folder.path) {
      let original = folder.appending(path: name).resolvingSymlinksInPath()
      try FileManager.default.copyItem(at: original, to: staging.appending(path: name))
    }
  }

  private func export(to staging: URL) throws {
    let log = staging.appending(path: "export.log")
    try Data().write(to: log)
    let output = try FileHandle(forWritingTo: log)
    defer { try? output.close() }
    let source = "timm:\(timmName)"
    let problem: String
    // In this process group, Ctrl-C ends the export too.
    if let process = try? ChildProcess.spawn(
      command: [Self.exporter, source, staging.appending(path: file.lastPathComponent).path],
      streams: (STDIN_FILENO, output.fileDescriptor, output.fileDescriptor), joinsProcessGroup: true)
    {
      Logger.console.info("exporting \(name) with Python, once")
      let status = ChildProcess.wait(for: process)
      if status == .exited(0) { return try FileManager.default.removeItem(at: log) }
      let last = status == .exited(1) ? LogTail.lines(of: log.path).last : nil
      problem = last?.replacing("\(Self.exporter): ", with: "") ?? status.description
    } else {
      problem = "\(Self.exporter) is not on the PATH"
    }
    throw HeatsweepError(
      """
      cannot export \(name) (\(problem)). Or run `\(Self.exporter) \(source) FILE.onnx` where Python has timm, and set \
      `model: {onnx: FILE.onnx}`
      """)
  }
}
