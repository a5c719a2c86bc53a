import Coordination
import Documents
import Files
import Foundation
import Processes

/// A machine on which workers are started, with its settings from the host file.
package struct HostSettings: Sendable, Equatable {
  /// The host's unique name, which is also used in the names of workers and logs.
  package var name: String

  /// The address for `ssh`, or an alias from the user's ssh configuration; `local` for this machine, without ssh.
  package var address: String

  package var user: String?
  package var port: Int?

  /// The jump host, `[USER@]HOST[:PORT]`, or several separated by commas.
  package var jump: String?

  /// The path of the private ssh key; `nil` for that of the ssh configuration.
  package var identity: String?

  /// Whether workers connect to the coordinator through the ssh connection; `nil` for only if they have to.
  package var tunnel: Bool?

  /// The number of worker processes; `nil` for the default, see `WorkerPlan`.
  package var workers: Int?

  /// What a worker needs for the study, which may lower the default number.
  package var workerMemory = WorkerMemory()

  package var device = DeviceSetting.auto

  /// The host's interpreter that can import PyTorch, which GPUs need.
  package var python = HostSettings.defaultPython

  package var workersPerGPU = 1

  /// The number of threads per worker.
  package var threads = 1

  /// The directory for the program and checkpoints, absolute or relative to the user's home directory.
  package var directory = ".local/share/heatsweep"

  package var environment: [String: String] = [:]

  /// Whether images and features stay in the host's cache after the study.
  package var keepsCache = false

  /// The times at which workers run, in the host's time zone; `nil` for always.
  package var hours: WorkingHours?

  /// Whether workers run only while the host has no active user; see `UserActivity` and `ForeignLoad`.
  package var isIdleOnly = false

  /// The niceness of the workers, from 0 to 19.
  package var nice = 0

  private static let defaultPython = "python3"

  package init(name: String, address: String) {
    self.name = name
    self.address = address
  }

  /// The name of a worker and of its log. Numbers count from 1.
  func workerName(_ number: Int) -> String {
    "\(name)-\(number)"
  }

  func hasWorker(named worker: String) -> Bool {
    worker.lastIndex(of: "-").map { worker[..<$0] == name } ?? false
  }

  var isLocal: Bool { address == "local" }

  /// Returns these settings adapted to a study with its own `device`. Every host can train on the CPU, but the host
  /// file may exclude GPUs.
  package func applyingDevice(_ studyDevice: DeviceSetting) -> HostSettings {
    var host = self
    if studyDevice == .cpu || device == .auto { host.device = studyDevice }
    return host
  }

  /// Returns whether both have the same name, ssh destination and directory, so that agents find the same workers.
  func isSameHost(as other: HostSettings) -> Bool {
    name == other.name
      && (address, user, port, jump, directory) == (other.address, other.user, other.port, other.jump, other.directory)
  }
}

extension HostSettings {
  /// The fields that only an item of `hosts` has; `sharedFields` may also be set for all hosts at the top of the file.
  package static let perHostFields = [
    FieldDefinition(
      "host", "`[USER@]HOST`, as for `ssh`; `local` for the machine on which you run the study."),
    FieldDefinition(
      "name",
      "The name in displays and logs, of its authentication key, and the prefix of its workers; `host` by default."
    ),
  ]

  package static let sharedFields = [
    FieldDefinition("user", "As for `ssh`; by default that of the ssh configuration."),
    FieldDefinition("port", "As for `ssh`; by default that of the ssh configuration."),
    FieldDefinition("jump", "Jump hosts, `[USER@]HOST[:PORT]`, separated by commas."),
    FieldDefinition("identity", "The private ssh key file; by default that of the ssh configuration."),
    FieldDefinition(
      "tunnel", "Whether workers connect through the ssh connection; by default only if they have to."),
    FieldDefinition(
      "workers",
      """
      The number of worker processes. By default, `workers_per_gpu` per GPU, or without GPUs the available cores \
      divided by `threads`. There are fewer if the memory is too small. Affinity masks and the limits of containers \
      and batch jobs are respected.
      """),
    FieldDefinition("threads", "Threads per worker; 1 by default."),
    FieldDefinition("device", "`auto` (default), `cpu` or `gpu`."),
    FieldDefinition(
      "python",
      """
      The Python interpreter on the host that can import PyTorch, which GPUs need; `python3` by default. Not for \
      `local`.
      """),
    FieldDefinition("workers_per_gpu", "Worker processes that share a GPU; 1 by default."),
    FieldDefinition(
      "directory",
      """
      For the program and checkpoints, absolute or relative to the home directory; `.local/share/heatsweep` by \
      default.
      """),
    FieldDefinition(
      "environment", "Environment variables of the workers. Workers of `local` inherit those of `heatsweep run`."),
    FieldDefinition(
      "keep_cache",
      """
      Whether images and features stay in the host's cache for later studies; `false` by default. `local` always keeps \
      them.
      """),
    FieldDefinition(
      "hours",
      """
      When workers run, in the host's time zone: `20:00-7:00`, `Sat-Sun`, `Mon-Fri 12:00-13:00`, or a list of these; \
      always by default. An interval over midnight belongs to the day on which it begins.
      """),
    FieldDefinition(
      "idle_only",
      """
      Whether workers run only while nobody uses the host, and only on the cores that the programs of other users \
      leave free; `false` by default.
      """),
    FieldDefinition(
      "nice", "The `nice` value of the workers, 0 (default) to 19. Higher values mean lower priority."),
  ]

  /// Worker names are limited to 64 bytes, and append `-N` to the host's name.
  private static let maxNameLength = 48

  /// Parses an item of `hosts`, which is an address or a mapping.
  init(_ item: DocumentField, defaults: HostSettings) throws {
    let fields = item.node.text == nil ? try item.fields(known: (Self.perHostFields + Self.sharedFields).names) : nil
    let addressField = try fields?.required("host") ?? item
    self = defaults
    let destination = try addressField.text(expected: "the name or address of a host") {
      $0.fullyMatches("(\(Pattern.user)@)?(\(Pattern.host))") && $0.count <= 253
    }
    address = destination
    if let separator = destination.lastIndex(of: "@") {
      if let field = fields?["user"] { throw field.error("`\(destination)` names a user already; remove one of them") }
      user = String(destination[..<separator])
      address = String(destination[separator...].dropFirst())
    }
    let givenName = try fields?["name"]?.text(
      expected: "a name of 1 to \(Self.maxNameLength) letters, digits, `.`, `-` and `_`"
    ) {
      $0.fullyMatches(Pattern.word) && $0.count <= Self.maxNameLength
    }
    name = try givenName ?? Self.defaultName(for: address, in: addressField)
    if let fields { try apply(fields) }
    if isLocal { try rejectRemoteOnlySettings(fields) }
  }

  private static func defaultName(for address: String, in field: DocumentField) throws -> String {
    guard address.count <= maxNameLength else {
      throw field.error(expected: "an additional `name` of at most \(maxNameLength) characters for this long address")
    }
    // Only IPv6 addresses contain characters that are not allowed in names.
    let name = address.replacing(/[:%]/, with: "_")
    return name.hasPrefix("_") ? "host\(name)" : name
  }

  /// Rejects the settings with which a host file could run commands on this machine, and resets inherited ones.
  private mutating func rejectRemoteOnlySettings(_ fields: DocumentFields?) throws {
    if let field = fields?["environment"] {
      throw field.error(
        "not allowed for `local`; its workers have the environment variables of `heatsweep run --hosts`")
    }
    if let field = fields?["python"] {
      throw field.error("not allowed for `local`; its workers use the `python3` of the active environment")
    }
    environment = [:]
    python = Self.defaultPython
  }

  /// Overrides the settings that `fields` contains. Environment variables are added to the inherited ones.
  mutating func apply(_ fields: DocumentFields) throws {
    user = try fields["user"]?.text(expected: "a user's name") { $0.fullyMatches(Pattern.user) } ?? user
    port = try fields["port"]?.integer(in: 1...65_535) ?? port
    jump = try fields["jump"]?.text(expected: Pattern.jumpHint) { $0.fullyMatches(Pattern.jump) } ?? jump
    identity = try fields["identity"].map(Self.keyFile) ?? identity
    tunnel = try fields["tunnel"]?.bool() ?? tunnel
    workers = try fields["workers"]?.integer(in: 1...1024) ?? workers
    threads = try fields["threads"]?.integer(in: 1...1024) ?? threads
    device = try fields["device"]?.choice(DeviceSetting.self) ?? device
    python = try fields["python"]?.text(expected: Pattern.pythonHint) { $0.fullyMatches(Pattern.python) } ?? python
    workersPerGPU = try fields["workers_per_gpu"]?.integer(in: 1...32) ?? workersPerGPU
    keepsCache = try fields["keep_cache"]?.bool() ?? keepsCache
    hours = try fields["hours"].map(WorkingHours.init) ?? hours
    isIdleOnly = try fields["idle_only"]?.bool() ?? isIdleOnly
    nice = try fields["nice"]?.integer(in: 0...19) ?? nice
    directory = try fields["directory"].map(Self.remoteDirectory) ?? directory
    for (name, value) in try fields["environment"]?.entries(expected: "variables by name") ?? [] {
      let variable = try name.text(expected: "the name of an environment variable except LD_...") {
        $0.fullyMatches("(?!LD_)[A-Za-z_][A-Za-z0-9_]*")
      }
      environment[variable] = try value.text(expected: "at most 4096 characters, without line breaks or tabs") {
        $0.fullyMatches("\\P{Cc}{0,4096}")
      }
    }
  }

  private static func remoteDirectory(_ field: DocumentField) throws -> String {
    let expected = "a directory on the host, absolute or relative to the home directory: \(Pattern.pathHint)"
    // Commands would interpret a leading hyphen as an option.
    let path = try field.text(expected: expected) { $0.fullyMatches("(~/)?(?![~-])\(Pattern.path)") }
    return String(path.trimmingPrefix("~/"))
  }

  private static func keyFile(_ field: DocumentField) throws -> String {
    let expected = "a readable private ssh key"
    let text = try field.text(expected: "\(expected): \(Pattern.pathHint)") { $0.fullyMatches(Pattern.path) }
    let path = UserDirectory.expandingTilde(in: text)
    guard FileManager.default.isReadableFile(atPath: path) else {
      throw field.error(expected: expected, found: "none at \(DocumentField.quoted(path))")
    }
    return path
  }
}

/// The allowed values. The file is untrusted, so they exclude what ssh or a shell would take for an option or command.
private enum Pattern {
  static let word = "[A-Za-z0-9][A-Za-z0-9._-]*"
  static let user = "[A-Za-z0-9][A-Za-z0-9._@+-]*"
  static let ipv6Address = "[0-9A-Fa-f.]*:[0-9A-Fa-f.:]*(%\(word))?"
  static let host = "\(word)|\(ipv6Address)"
  static let jump = "\(jumpHost)(,\(jumpHost))*"
  static let jumpHint = "[USER@]HOST[:PORT], or several separated by commas"
  private static let jumpHost = "([A-Za-z0-9][A-Za-z0-9._+-]*@)?(\(word)|\\[\(ipv6Address)\\])(:[0-9]{1,5})?"
  static let path = "[\\p{L}\\p{M}\\p{N} /._+,@~-]{1,4096}"
  static let pathHint = "letters, digits, spaces and any of / . _ - + , @ ~"
  static let python = "(?![~-])\(path)"
  static let pythonHint = "a Python interpreter on the host, such as `/opt/ml/bin/python`"
}

extension String {
  fileprivate func fullyMatches(_ pattern: String) -> Bool {
    range(of: "\\A(?:\(pattern))\\z", options: .regularExpression) != nil
  }
}
