import Foundation
import Glibc

/// A small tmpfs mounted on a directory, to test how programs handle a full disk.
package struct SmallDisk {
  private let directory: URL

  /// Whether a tmpfs can be mounted, which requires root.
  package static let isSupported: Bool = {
    let directory = FileManager.default.temporaryDirectory.appending(path: "small-disk-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: directory) }
    guard (try? FileManager.default.createDirectory(at: directory, withIntermediateDirectories: false)) != nil else {
      return false
    }
    let disk = try? SmallDisk(at: directory, kilobytes: 1024)
    disk?.unmount()
    return disk != nil
  }()

  /// - Parameter directory: an existing directory, whose contents are hidden until the disk is unmounted.
  /// - Throws: `CocoaError` if mounting fails.
  package init(at directory: URL, kilobytes: Int) throws {
    self.directory = directory
    try Self.command("mount", "-t", "tmpfs", "-o", "size=\(kilobytes)k", "tmpfs", directory.path)
  }

  /// Unmounts the disk, even if processes still have open files.
  package func unmount() {
    try? Self.command("umount", "--lazy", directory.path)
  }

  /// Changes the capacity and keeps the files.
  package func resize(kilobytes: Int) throws {
    try Self.command("mount", "-o", "remount,size=\(kilobytes)k", directory.path)
  }

  /// Fills the disk. `free` reverses this.
  package func fill() {
    guard let file = fopen(filler, "a") else { return }
    let block = [UInt8](repeating: 0, count: 4096)
    // Unbuffered, so that a failed write means that the disk is full.
    setvbuf(file, nil, _IONBF, 0)
    while fwrite(block, 1, block.count, file) == block.count {}
    fclose(file)
  }

  /// Frees the space used by `fill`.
  package func free() {
    unlink(filler)
  }

  private var filler: String { directory.appending(path: "filler").path }

  private static func command(_ arguments: String...) throws {
    let process = Process()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = arguments
    process.standardOutput = FileHandle.nullDevice
    process.standardError = FileHandle.nullDevice
    try process.run()
    process.waitUntilExit()
    guard process.terminationStatus == 0 else { throw CocoaError(.featureUnsupported) }
  }
}
