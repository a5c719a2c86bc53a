import Cluster
import Coordination
import Files
import Foundation
import Launchers
import Processes
import Testing

@Suite struct FileTransferChannelTests {
  private let folder: PrivateDirectory

  init() throws {
    signal(SIGPIPE, SIG_IGN)
    folder = try PrivateDirectory()
  }

  /// Sends files of 3 MB, and returns the bytes that the receiver has asked for.
  private func copy(_ paths: [String], breakingAfter limit: Int = .max) throws -> Int {
    var total = 0
    try send(paths, breakingAfter: limit) { stream in
      try stream.receive(into: URL(filePath: folder.path), allowedPaths: ["models"]) { total = $1 }
    }
    return total
  }

  private func send(
    _ paths: [String], breakingAfter limit: Int = .max, to receive: (FileTransferChannel) throws -> Void
  ) throws {
    let forth = try makePipe(isBlocking: true)
    let back = try makePipe(isBlocking: true)
    Thread.detachNewThread {
      let files = paths.map { FileTransferChannel.File(path: $0) { Data(repeating: 7, count: 3_000_000) } }
      try? FileTransferChannel(input: back.readEnd, output: forth.writeEnd).send(files) { copied, _ in
        if copied > limit { throw CancellationError() }
      }
      close(back.readEnd)
      close(forth.writeEnd)
    }
    defer {
      close(forth.readEnd)
      close(back.writeEnd)
    }
    try receive(FileTransferChannel(input: forth.readEnd, output: back.writeEnd))
  }

  @Test func `interrupted copy leaves only whole files, and is continued`() throws {
    let paths = ["models/a", "models/b"]
    #expect(throws: PipeConnection.Failure.closed) { try copy(paths, breakingAfter: 4_000_000) }
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(folder.path)/models") == ["a"])
    #expect(try copy(paths) == 3_000_000)
    let file = URL(filePath: "\(folder.path)/models/a")
    try Data(count: 3_000_000).write(to: file)
    #expect(try copy(paths) == 3_000_000)
    #expect(try Data(contentsOf: file) == Data(repeating: 7, count: 3_000_000))
  }

  @Test func `invalid descriptor is reported with its error number`() {
    #expect(throws: PipeConnection.Failure.systemCall("fcntl", errno: EBADF)) {
      try FileTransferChannel(input: -1, output: -1)
    }
  }

  @Test func `oversized message is rejected before it is read`() throws {
    let pipe = try makePipe(isBlocking: true)
    defer {
      close(pipe.readEnd)
      close(pipe.writeEnd)
    }
    try FileHandle(fileDescriptor: pipe.writeEnd).write(contentsOf: Data("ffffffff".utf8))
    let channel = try FileTransferChannel(input: pipe.readEnd, output: pipe.writeEnd)
    #expect(throws: PipeConnection.Failure.corrupted) {
      try channel.receive(into: URL(filePath: folder.path), allowedPaths: [])
    }
  }

  @Test(arguments: [false, true]) func `unreadable store does not replace the study`(isLockedElsewhere: Bool) throws {
    let directory = URL(filePath: folder.path)
    let sweep = try Sweep(name: "s", studyText: "", trials: [PlannedTrial(id: "t", payload: Data([1]))])
    _ = try StudyStore(directory: directory, sweep: sweep)
    let lockFile = directory.appending(path: "study.lock")
    let lock = isLockedElsewhere ? try FileLock.acquire(lockFile.path) : nil
    defer { withExtendedLifetime(lock) {} }
    try Data("1\nanother-machine\n".utf8).write(to: lockFile)
    #expect(FileLock.isHeldOnOtherMachine(lockFile.path) == isLockedElsewhere)
    #expect(throws: HeatsweepError.self) {
      try send([".received.sqlite"]) { try StudyTransfer(of: directory).receive(from: $0) }
    }
    #expect(try StoredStudy(directory: directory).sweep.name == "s")
  }

  @Test(arguments: ["launch-options.json", "models/../a", "/models/a", "models2/a"])
  func `file outside of the roots is refused`(path: String) {
    #expect(throws: HeatsweepError("\(path): is not a file of a study")) { try copy([path]) }
  }
}
