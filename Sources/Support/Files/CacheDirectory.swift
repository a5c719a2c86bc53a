import Foundation

/// A folder of a host's cache, which its processes share. An entry is named by the digest of its contents, and is
/// verified whenever it is opened. It is found through a key, which is a small file with its own name and that digest.
/// While an entry is being written, it is a draft, whose lock tells other processes to wait.
package struct CacheDirectory: Sendable {
  /// The extension of the entries.
  package enum Kind: String, CaseIterable, Sendable {
    case images, features, crops, data
  }

  package static let defaultMaxBytes = 8_000_000_000

  /// The seconds after which an unchanged draft is no longer waited for. Its process may be suspended or stuck.
  private static let patience = 60

  private static let damageWarning =
    "this file of the cache is damaged, and is replaced; if that happens again, check the disk"

  package let url: URL
  package var kind: Kind

  /// The limit of the entries in this folder and in `otherFolders`. Images and locked entries do not count.
  package let maxBytes: Int

  private let otherFolders: [URL]

  /// A folder whose entries are used too, but to which none is added.
  package var inherited: URL?

  /// Receives a line about each damaged file.
  package let warn: @Sendable (String) -> Void

  package init(
    url: URL, kind: Kind, maxBytes: Int = defaultMaxBytes, otherFolders: [URL] = [],
    warn: @escaping @Sendable (String) -> Void = { _ in }
  ) {
    self.url = url
    self.kind = kind
    self.maxBytes = maxBytes
    self.otherFolders = otherFolders
    self.warn = warn
  }

  private func path(_ name: String, _ fileExtension: String) -> String {
    url.appending(path: "\(name).\(fileExtension)").path
  }

  /// Returns the files, by name, that make up an entry in a folder on another machine.
  package func files(of contents: Data, key: String) -> [String: Data] {
    let name = "\(blake2b(contents)).\(kind.rawValue)"
    return [name: contents, "\(key).key": Self.record(key, name)]
  }

  private static func record(_ key: String, _ name: String) -> Data {
    Data("\(key) \(name)".utf8)
  }

  /// Returns the name of the entry in the file of a key; `nil` if that file is damaged.
  private static func name(in record: Data, key: String) -> String? {
    let match = String(decoding: record, as: UTF8.self).wholeMatch(of: /(\S+) ([0-9a-f]{64}\.[a-z]+)/)
    return match.flatMap { $0.1 == key ? String($0.2) : nil }
  }

  /// Returns the digest that a file must have; `nil` unless it is named like an entry.
  package static func digest(ofEntryAt file: URL) -> String? {
    let match = file.lastPathComponent.wholeMatch(of: /([0-9a-f]{64})\.([a-z]+)/)
    return match.flatMap { Kind(rawValue: String($0.2)) == nil ? nil : String($0.1) }
  }

  /// Lets a key lead to the entry at a path.
  package func setKey(_ key: String, to entryPath: String) throws {
    let record = Self.record(key, URL(filePath: entryPath).lastPathComponent)
    guard FileManager.default.contents(atPath: path(key, "key")) != record else { return }
    try DurableFile.write(record, to: path(key, "key"))
  }

  package func removeKey(_ key: String) {
    unlink(path(key, "key"))
  }

  /// Returns the verified entry of a key, and marks it as used; `nil` if it is missing, or was damaged and is removed.
  /// - Throws: `FileError`, and the errors of `progress`.
  package func entry(_ key: String, progress: (String) throws -> Void = { _ in }) throws -> CacheEntry? {
    try ownEntry(key, progress: progress)
      ?? inherited.flatMap { try? Self(url: $0, kind: kind, warn: warn).ownEntry(key, progress: progress) }
  }

  private func ownEntry(_ key: String, progress: (String) throws -> Void) throws -> CacheEntry? {
    guard let record = FileManager.default.contents(atPath: path(key, "key")) else { return nil }
    guard let name = Self.name(in: record, key: key) else { return try removeDamaged(path(key, "key")) }
    let file = url.appending(path: name)
    let descriptor = open(file.path, O_RDONLY | O_CLOEXEC)
    if descriptor < 0, errno == ENOENT { return nil }
    guard descriptor >= 0 else { throw FileError(path: file.path, action: "open", code: errno) }
    let entry = CacheEntry(descriptor: descriptor, path: file.path)
    flock(descriptor, LOCK_SH | LOCK_NB)
    utimes(file.path, nil)
    if try entry.digest(progress: progress) == file.deletingPathExtension().lastPathComponent { return entry }
    // Another process may have replaced the file in the meantime.
    return file.fileStatus?.st_ino == entry.status.st_ino ? try removeDamaged(file.path) : nil
  }

  private func removeDamaged(_ path: String) throws -> CacheEntry? {
    if unlink(path) == 0 {
      warn("\(path): \(Self.damageWarning)")
    } else if errno != ENOENT {
      throw FileError(path: path, action: "remove", code: errno)
    }
    return nil
  }

  /// Returns the entry of a key. If there is none, one process calls `write`, and the others wait for it.
  /// - Parameter expected: the digest of the contents, if it is known. An interrupted draft is then continued, and one
  ///   with another digest is written once more.
  /// - Parameter progress: receives a line from time to time. Its errors end the wait.
  package func entry(
    _ key: String, digest expected: String? = nil, progress: (String) throws -> Void, write: (DraftFile) throws -> Void
  ) throws -> CacheEntry {
    let start = ContinuousClock.now
    var isRetry = false
    while true {
      if let entry = try entry(key, progress: progress) { return entry }
      if let draft = try acquire(key, isContinued: expected != nil) {
        // Another process may have published the entry in the meantime.
        if let entry = try entry(key, progress: progress) { return entry }
        try write(draft)
        let digest = try draft.digest(progress: progress)
        if expected == nil || digest == expected { return try publish(draft, key: key, digest: digest) }
        if isRetry { throw FileError(path: path(key, "partial"), action: "write", code: EIO) }
        warn("\(path(key, "partial")): \(Self.damageWarning)")
        isRetry = true
        continue
      }
      // The coordinator takes only a line that changes for progress.
      try progress("Waiting for another process that writes the same file (\((.now - start).components.seconds) s)")
      usleep(100_000)
    }
  }

  /// The right to write the entry of a key; `nil` if another process holds it, and makes progress.
  /// - Parameter isContinued: whether to keep the part of the file that another process has written.
  /// - Throws: `FileError` if the directory cannot be used.
  package func acquire(_ key: String, isContinued: Bool = false) throws -> DraftFile? {
    try url.createDirectories()
    let path = path(key, "partial")
    if let draft = try DraftFile.acquire(path: path, isContinued: isContinued) {
      draft.touch()
      return draft
    }
    guard let lastChange = URL(filePath: path).fileStatus?.st_mtim.tv_sec, time(nil) - lastChange > Self.patience
    else { return nil }
    // The holder may still continue. That does no harm, since each draft is published under its own digest.
    return try acquire(key + "+", isContinued: isContinued)
  }

  package func publish(
    _ draft: DraftFile, key: String, progress: (String) throws -> Void = { _ in }
  ) throws -> CacheEntry {
    try publish(draft, key: key, digest: draft.digest(progress: progress))
  }

  private func publish(_ draft: DraftFile, key: String, digest: String) throws -> CacheEntry {
    let path = path(digest, kind.rawValue)
    // The key comes first, since other processes stop waiting as soon as the draft is gone.
    try setKey(key, to: path)
    return CacheEntry(descriptor: try draft.publish(as: path), path: path)
  }

  /// Removes abandoned drafts, and the least recently used entries until a new one fits into the limit and onto the
  /// disk. An entry that exceeds the limit by itself may be written nevertheless. Datasets may be far larger than the
  /// limit, so they have their own: the unused ones may take a fifth of the space that remains free.
  /// - Throws: `FileError` if the disk is too small. No entry is removed for one that could not fit anyway.
  package func makeRoom(for size: Int) throws {
    let files = Set(otherFolders + [url]).flatMap { folder in
      ((try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []).map { folder.appending(path: $0) }
    }
    for file in files where file.path == path(file.deletingPathExtension().lastPathComponent, "partial") {
      // Acquires the draft unless a process is still writing it. The deinitializer of `DraftFile` then removes it.
      _ = try? DraftFile.acquire(path: file.path)
    }
    let unused = files.compactMap(UnusedFile.init).sorted { ($0.lastUse, $0.path) < ($1.lastUse, $1.path) }
    let diskFull = FileError(path: url.path, action: "write", code: ENOSPC)
    guard freeBytes > unused.reduce(size, { $0 - $1.size }) else { throw diskFull }
    let limit = kind == .images ? size + max(freeBytes - size, 0) / 5 : maxBytes
    let sharesLimit = { (file: UnusedFile) in file.isDataset == (kind == .images) }
    var total = unused.filter(sharesLimit).reduce(size) { $0 + $1.size }
    for file in unused where (sharesLimit(file) && total > limit) || freeBytes < size {
      if unlink(file.path) == 0, sharesLimit(file) { total -= file.size }
    }
    for file in files where Self.isObsoleteKey(file) {
      unlink(file.path)
    }
    guard freeBytes > size else { throw diskFull }
  }

  /// If the free space is unknown, a full disk is noticed when the file is written.
  private var freeBytes: Int { url.freeBytes ?? .max }

  /// Whether a file is a key whose entry neither exists nor is being written.
  private static func isObsoleteKey(_ file: URL) -> Bool {
    let stem = file.deletingPathExtension()
    guard file.pathExtension == "key", stem.appendingPathExtension("partial").fileStatus == nil,
      let name = name(in: FileManager.default.contents(atPath: file.path) ?? Data(), key: stem.lastPathComponent)
    else { return false }
    return file.deletingLastPathComponent().appending(path: name).fileStatus == nil
  }

  private struct UnusedFile {
    let path: String
    let size: Int
    let lastUse: Double
    let isDataset: Bool

    /// - Returns: `nil` unless the file is an entry that no process has locked.
    init?(_ file: URL) {
      path = file.path
      isDataset = file.pathExtension == Kind.images.rawValue
      guard Kind(rawValue: file.pathExtension) != nil, file.lastPathComponent.prefix(64).allSatisfy(\.isHexDigit),
        let status = file.fileStatus
      else { return nil }
      let descriptor = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW)
      guard descriptor >= 0 else { return nil }
      defer { close(descriptor) }
      guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { return nil }
      size = Int(status.st_size)
      lastUse = Double(status.st_mtim.tv_sec) + Double(status.st_mtim.tv_nsec) / 1e9
    }
  }
}
