import ArgumentParser
import Cluster
import Documents
import Foundation
import Logging
import Terminal

struct KeysCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "keys", abstract: "Manage the keys that workers need to connect over a network.",
    discussion: """
      A coordinator on tcp:// only accepts workers with a key that it issued, and encrypts all traffic. All workers of \
      a machine use the same key. 'heatsweep run --hosts' creates a key for each host, with the host's name. For other \
      machines, create a key on the coordinator's machine, then copy the key file to the worker machine. Changes take \
      effect immediately.
      """, subcommands: [KeysMakeCommand.self, KeysListCommand.self, KeysRevokeCommand.self])
}

struct KeysMakeCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "make", abstract: "Create keys and print the paths of the key files.",
    discussion: "An existing key with the same name is revoked and replaced.")

  @Argument(help: .value("name", "Names of the keys, such as host names.")) var names: [String]

  @OptionGroup var keys: KeysOption

  func validate() throws {
    if let duplicate = names.firstDuplicate(by: \.self) {
      throw ValidationError("duplicate key name '\(duplicate)'")
    }
  }

  func run() throws {
    // No key is replaced unless all names are valid.
    try names.forEach(KeyDirectory.validateName)
    for name in names {
      writeOutput(try keys.directory.makeWorkerKey(name: name).path)
    }
  }
}

struct KeysListCommand: ParsableCommand {
  static let configuration = CommandConfiguration(commandName: "list", abstract: "List accepted keys.")

  @Flag(help: "Print JSON.") var json = false

  @OptionGroup var keys: KeysOption

  func run() throws {
    let accepted = try keys.directory.list()
    if json {
      try printJSON(accepted, keyStrategy: .convertToSnakeCase)
    } else if accepted.isEmpty {
      Logger.console.info("no keys in \(keys.directory.url.path); create one with 'heatsweep keys make NAME'")
    } else {
      writeOutput(TextTable(accepted.map { [$0.name, $0.publicKey] }, textColumns: .max))
    }
  }
}

struct KeysRevokeCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "revoke", abstract: "Revoke a key and delete its local file.",
    discussion: """
      All workers that use the key are disconnected immediately; their trials are reassigned. 'heatsweep run --hosts' \
      starts no workers on a host whose key was revoked, until you create a new key for the host with 'heatsweep keys \
      make'.
      """)

  @Argument(help: .value("name", "Name of the key.")) var name: String

  @OptionGroup var keys: KeysOption

  func run() throws {
    try keys.directory.revoke(name: name)
  }
}

/// `--keys`: the key directory of a coordinator.
struct KeysOption: ParsableArguments {
  @Option(
    name: .customLong("keys"),
    help: .value("directory", "Directory with the encryption keys (default: ~/.config/heatsweep/keys)."))
  var path: String?

  var directory: KeyDirectory { path.map { KeyDirectory(URL(filePath: $0)) } ?? .standard }
}
