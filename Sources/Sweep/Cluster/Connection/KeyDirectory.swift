import Coordination
import Files
import Foundation
import Processes
import ZeroMQ

/// The keys of a coordinator and its workers, in a directory with mode 0700:
///
///     coordinator.key      the coordinator's key pair, created when first needed
///     allowed              the allow-list, with the names of revoked keys
///     workers/NAME.key     a key file for the workers of a machine, which contains all keys that they need to connect
///
/// A running coordinator reloads `allowed` when it changes.
package struct KeyDirectory: Sendable {
  package let url: URL

  package init(_ url: URL) {
    self.url = url
  }

  /// The default directory: `~/.config/heatsweep/keys`, or `$XDG_CONFIG_HOME/heatsweep/keys`.
  package static var standard: KeyDirectory { KeyDirectory(UserDirectory.configuration.appending(path: "keys")) }

  static let nameRequirement = "1 to 64 letters, digits, '.', '_' and '-', not starting with '.'"

  static func isValidName(_ name: String) -> Bool {
    name.isSafeFileName && name.utf8.count <= 64
  }

  /// Throws `HeatsweepError` for invalid names, which could escape the directory.
  package static func validateName(_ name: String) throws {
    guard isValidName(name) else {
      throw HeatsweepError("key name '\(name.sanitized(maxLength: 64))': expected \(nameRequirement)")
    }
  }

  package var allowListPath: String { url.appending(path: "allowed").path }

  package var coordinatorKeyPath: String { url.appending(path: "coordinator.key").path }

  package func workerKeyFile(name: String) -> URL {
    url.appending(path: "workers/\(name).key")
  }

  /// Adds a key to the allow-list, or replaces the key with this name. Returns the key file.
  package func makeWorkerKey(name: String) throws -> URL {
    try Self.validateName(name)
    _ = try updateAllowList { try makeWorkerKey(name: name, &$0) }
    return workerKeyFile(name: name)
  }

  private func makeWorkerKey(name: String, _ list: inout AllowList) throws -> WorkerKey {
    let key = WorkerKey(
      name: name, keyPair: try CurveKeyPair.make(), coordinatorKey: try coordinatorKeyPair().publicKey)
    let file = workerKeyFile(name: name)
    try SecretFile.prepareDirectory(file.deletingLastPathComponent())
    try key.write(to: file)
    let entry = AllowedKey(name: name, publicKey: key.keyPair.publicKey)
    list.revokedNames.removeAll { $0 == name }
    if let index = list.keys.firstIndex(where: { $0.name == name }) {
      list.keys[index] = entry
    } else {
      list.keys.append(entry)
    }
    return key
  }

  /// The key for the workers that `heatsweep run --hosts` starts on a host, created if missing; `nil` if it was
  /// revoked.
  package func key(forHost name: String) throws -> WorkerKey? {
    try updateAllowList { list in
      guard !list.revokedNames.contains(name) else { return nil }
      let file = workerKeyFile(name: name)
      let exists = list.keys.contains { $0.name == name } && FileManager.default.fileExists(atPath: file.path)
      return exists ? try WorkerKey(contentsOf: file) : try makeWorkerKey(name: name, &list)
    }
  }

  /// Returns the accepted keys in order of creation.
  package func list() throws -> [AllowedKey] {
    guard FileManager.default.fileExists(atPath: url.path) else { return [] }
    try SecretFile.requirePrivateDirectory(url.path)
    return try allowList()?.keys ?? []
  }

  /// Revokes a key. Only `makeWorkerKey` replaces a revoked key; `heatsweep run --hosts` does not.
  package func revoke(name: String) throws {
    try Self.validateName(name)
    guard try list().contains(where: { $0.name == name }) else {
      throw HeatsweepError("\(url.path): unknown key '\(name)'")
    }
    try updateAllowList {
      $0.keys.removeAll { $0.name == name }
      $0.revokedNames.append(name)
    }
    try? FileManager.default.removeItem(at: workerKeyFile(name: name))
  }

  package func coordinatorKeyPair() throws -> CurveKeyPair {
    try SecretFile.prepareDirectory(url)
    let path = coordinatorKeyPath
    if let text = try SecretFile.read(path) {
      let fields = try KeyFields(text, path: path, known: ["public-key", "secret-key"])
      return try fields.value("secret-key", expected: "a secret key of 40 characters", CurveKeyPair.init(secretKey:))
    }
    let keyPair = try CurveKeyPair.make()
    let text = KeyFields.text(
      comment: "The keys of a heatsweep coordinator. Keep this file secret.",
      [("public-key", keyPair.publicKey), ("secret-key", keyPair.secretKey)])
    try SecretFile.write(text, to: path)
    return keyPair
  }

  package typealias Version = FileVersion?

  package var version: Version { FileVersion(path: allowListPath) }

  package func allowList() throws -> AllowList? {
    try SecretFile.read(allowListPath).map { try AllowList($0, path: allowListPath) }
  }

  /// Changes the list of accepted keys under a lock, since several programs may change the list simultaneously.
  private func updateAllowList<Value>(_ change: (inout AllowList) throws -> Value) throws -> Value {
    try SecretFile.prepareDirectory(url)
    return try FileLock.withLock(url.appending(path: "lock").path) {
      let old = try allowList() ?? AllowList()
      var list = old
      let value = try change(&list)
      if list != old { try SecretFile.write(list.text, to: allowListPath) }
      return value
    }
  }
}

/// The file `allowed`: a line `NAME PUBLICKEY` per key in order of creation, or `NAME revoked`.
package struct AllowList: Equatable {
  package fileprivate(set) var keys: [AllowedKey] = []

  /// The names of revoked keys that were not replaced.
  fileprivate var revokedNames: [String] = []

  fileprivate init() {}

  fileprivate init(_ text: String, path: String) throws {
    // Even a list without keys has a comment line. A file may be empty while an editor saves it.
    guard !text.isEmpty else { throw HeatsweepError("\(path): expected a list of keys, found an empty file") }
    for (index, line) in text.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
      let words = line.split(whereSeparator: \.isWhitespace).map(String.init)
      if words.isEmpty || words[0].hasPrefix("#") { continue }
      if words.count == 2, words[1] == "revoked", KeyDirectory.isValidName(words[0]) {
        revokedNames.append(words[0])
        continue
      }
      guard words.count == 2, KeyDirectory.isValidName(words[0]), Curve.isKey(words[1]),
        !keys.contains(where: { $0.name == words[0] || $0.publicKey == words[1] })
      else {
        throw HeatsweepError(
          "\(path): line \(index + 1): expected NAME PUBLICKEY, with unique names and keys; or NAME revoked")
      }
      keys.append(AllowedKey(name: words[0], publicKey: words[1]))
    }
  }

  fileprivate var text: String {
    "# Keys that may connect: NAME PUBLICKEY\n" + keys.map { "\($0.name) \($0.publicKey)\n" }.joined()
      + revokedNames.map { "\($0) revoked\n" }.joined()
  }
}

package struct AllowedKey: Encodable, Sendable, Equatable {
  package let name: String

  /// The public key, as 40 characters in Z85 encoding.
  package let publicKey: String
}

/// A version of a file, identified by inode, size and time of the last change, also of its permissions. Detects
/// changes without reading the file.
package struct FileVersion: Equatable, Sendable {
  private let values: [Int]

  package init?(path: String) {
    guard let status = URL(filePath: path).fileStatus else { return nil }
    values = [Int(truncatingIfNeeded: status.st_ino), status.st_size, status.st_ctim.tv_sec, status.st_ctim.tv_nsec]
  }
}
