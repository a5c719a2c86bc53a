import Cluster
import Documents
import Processes

/// A YAML file with a list `hosts` and default settings for all hosts. It is read again when it changes during a study.
///
/// The study's images are sent to these hosts. So a file that the user names is trusted, but later changes are accepted
/// only if no other user can have made them.
package struct HostFile: Sendable {
  private static let fileDescription = "a host file"
  private static let maxHosts = InputLimit.hosts.value

  /// The hosts in the last valid version of the file.
  package private(set) var hosts: [HostSettings]

  package let path: String

  /// The contents of the last valid version.
  package private(set) var text: String

  /// The version of the file that was parsed last, whether it was valid or not.
  private var parsedVersion: FileVersion?

  /// The version of the file at the last call of `reloadIfChanged`.
  private var checkedVersion: FileVersion?

  /// Reads a file that the user has just named.
  package init(path: String) throws {
    try self.init(path: path) {
      try DocumentFile.text(path: path, expected: Self.fileDescription)
    }
  }

  /// Reads the file of a previous run. Uses `previousText` if it is gone, or other users may have changed it.
  package init(path: String, previousText: String, warn: (String) -> Void) throws {
    try self.init(path: path) {
      do {
        return try Self.readUnlessWritableByOthers(path: path, knownContents: previousText)
      } catch {
        warn("\(error); using its contents from the previous run")
        return previousText
      }
    }
  }

  private init(path: String, read: () throws -> String) throws {
    self.path = path
    // The version is determined before the file is read, so that a change in the meantime is noticed later.
    parsedVersion = FileVersion(path: path)
    checkedVersion = parsedVersion
    text = try read()
    hosts = try Self.parse(text: text, name: path)
  }

  /// Reads the file again if it has changed, once it is stable between two calls: an editor may still be writing it.
  /// - Returns: whether `hosts` has changed.
  /// - Throws: `DocumentError`, once per rejected version.
  package mutating func reloadIfChanged() throws -> Bool {
    let current = FileVersion(path: path)
    defer { checkedVersion = current }
    guard current != parsedVersion, current == checkedVersion else { return false }
    parsedVersion = current
    let previous = hosts
    try reload()
    return hosts != previous
  }

  /// Reads the file again. Throws `DocumentError`, and changes nothing, if it is invalid or others may have changed it.
  package mutating func reload() throws {
    let current = try Self.readUnlessWritableByOthers(path: path, knownContents: text)
    hosts = try Self.parse(text: current, name: path)
    text = current
  }

  /// - Parameter knownContents: a text that was accepted before, and is accepted again even if others can write it.
  static func readUnlessWritableByOthers(path: String, knownContents: String?) throws -> String {
    try DocumentFile.textUnlessWritableByOthers(
      path: path, expected: fileDescription, known: knownContents)
  }

  package static func parse(text: String, name: String) throws -> [HostSettings] {
    let root = try DocumentField(document: text, file: name, expected: "hosts")
    let fields = try root.fields(known: HostSettings.sharedFields.names + ["hosts"])
    var defaults = HostSettings(name: "", address: "")
    try defaults.apply(fields)
    let list = try fields.required("hosts")
    let items = try list.items(expected: "hosts")
    guard items.count <= maxHosts else { throw list.error(expected: "at most \(maxHosts) hosts", found: "more") }
    var names: Set<String> = []
    return try items.map { item in
      let host = try HostSettings(item, defaults: defaults)
      guard host.name != LocalLauncher.namePrefix else {
        throw item.error(
          expected: "another `name`, since `\(host.name)-1` and so on are the names of local workers",
          found: DocumentField.quoted(host.name))
      }
      guard names.insert(host.name.lowercased()).inserted else {
        throw item.error(
          expected: "unique hosts, or a `name` for each entry of the same host", found: DocumentField.quoted(host.name))
      }
      return host
    }
  }
}
