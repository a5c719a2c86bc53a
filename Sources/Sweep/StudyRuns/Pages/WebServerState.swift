import Cluster
import Dashboard
import Files
import Foundation
import Processes

/// The access token and previous address of a web app, stored in private files, so that its URL survives restarts.
package struct WebServerState {
  /// A web app: a dashboard or the mask editor.
  package enum App {
    /// The dashboard of the study in an output directory, as its coordinator serves it.
    case study(URL)

    /// The same dashboard, served by a process that only shows the study, and so writes nothing into its directory.
    case viewer(URL)

    /// The editor of the masks that are written to a folder.
    case editor(URL)

    /// The folders that may have the files, the preferred one first.
    ///
    /// The files of a study are in its directory, unless that belongs to another user or its file system ignores
    /// permissions. In those cases, they are in the user's home, as for the mask editor, whose output is often shared.
    fileprivate var folders: [URL] {
      switch self {
      case .editor(let folder): return [Self.homeFolder(for: folder)]
      case .study(let directory), .viewer(let directory):
        // A token that another user has put there would be known to that user.
        let owners = [StudyStore.fileName, tokenName].map { Self.owner(of: directory.appending(path: $0)) }
        let isOwnedByUser = owners.allSatisfy { $0 == nil || $0 == geteuid() }
        return (isOwnedByUser ? [directory] : []) + [Self.homeFolder(for: directory)]
      }
    }

    /// Those of `folders` to which the server may write.
    fileprivate var writableFolders: [URL] {
      if case .viewer = self { folders.suffix(1) } else { folders }
    }

    private static func homeFolder(for directory: URL) -> URL {
      let path = directory.absoluteURL.resolvingSymlinksInPath().path
      return UserDirectory.state.appending(path: "pages/\(sha256(path.utf8))")
    }

    private static func owner(of file: URL) -> uid_t? {
      var status = stat()
      return lstat(file.path, &status) == 0 ? status.st_uid : nil
    }
  }

  private struct StoredLocation: Codable {
    let address: String
    let machine: String
  }

  static let tokenName = OutputEntry.webToken.rawValue
  static let addressName = OutputEntry.webAddress.rawValue
  static let lockName = OutputEntry.webLock.rawValue

  private let app: App

  /// The folder with the token.
  private let folder: URL

  private let token: AccessToken

  /// Returns the stored state of an app; `nil` if this user has never served it.
  /// - Throws: `HeatsweepError` if the token is damaged, or if other users can read it.
  package static func existing(for app: App) throws -> WebServerState? {
    for folder in app.folders {
      let path = folder.appending(path: tokenName).path
      guard FileManager.default.fileExists(atPath: path), let text = try SecretFile.read(path) else { continue }
      guard let token = AccessToken(text.trimmingCharacters(in: .newlines)) else {
        throw HeatsweepError("\(path): expected 64 hexadecimal digits; remove the file to create a new token")
      }
      // The token in a copy of a directory is known to its sender.
      if UserRecord.contains(token.text) { return WebServerState(app: app, folder: folder, token: token) }
    }
    return nil
  }

  /// Stores a new token in the first folder that can keep it private.
  static func create(for app: App) throws -> WebServerState {
    let folders = app.writableFolders
    for folder in folders.dropLast() {
      if let state = try? create(for: app, in: folder) { return state }
    }
    return try create(for: app, in: folders[folders.count - 1])
  }

  private static func create(for app: App, in folder: URL) throws -> WebServerState {
    let token = AccessToken()
    let path = folder.appending(path: tokenName).path
    try folder.makeDirectory()
    try SecretFile.write(token.text + "\n", to: path)
    do {
      // Some file systems ignore the permissions of new files.
      _ = try SecretFile.read(path)
    } catch {
      unlink(path)
      throw error
    }
    UserRecord.add(token.text)
    return WebServerState(app: app, folder: folder, token: token)
  }

  /// Returns the link with which a server that has registered in a folder served the app; `nil` if it is unknown.
  private func storedLink(in folder: URL) -> WebUILink? {
    guard let text = try? SecretFile.read(folder.appending(path: Self.addressName).path),
      let stored = try? JSONDecoder().decode(StoredLocation.self, from: Data(text.utf8)),
      let address = try? WebAddress(stored.address)
    else { return nil }
    return link(to: address, on: stored.machine)
  }

  /// The link with which the app was served last; `nil` if it is unknown.
  private var lastLink: WebUILink? {
    func time(_ folder: URL) -> (Int, Int) {
      folder.appending(path: Self.addressName).fileStatus.map { ($0.st_mtim.tv_sec, $0.st_mtim.tv_nsec) } ?? (0, 0)
    }

    return app.folders.max { time($0) < time($1) }.flatMap(storedLink)
  }

  private var runningServerLinks: [WebUILink] {
    app.folders.filter { FileLock.holder($0.appending(path: Self.lockName).path) != nil }.compactMap(storedLink)
  }

  /// The link of a process that is serving the app; `nil` if there is none.
  package var runningServerLink: WebUILink? { runningServerLinks.first }

  /// Returns the link of a process on this machine that is serving the app at an address; `nil` if there is none.
  /// - Parameter address: `nil` for any address. Port 0 stands for any port.
  package func localServerLink(at address: WebAddress?) -> WebUILink? {
    runningServerLinks.first { $0.isOnThisMachine && [nil, $0.address, $0.address.with(port: 0)].contains(address) }
  }

  func link(to address: WebAddress, on machine: String = ProcessInfo.processInfo.hostName) -> WebUILink {
    WebUILink(address: address, machine: machine, token: token, tokenPath: folder.appending(path: Self.tokenName).path)
  }

  /// Stores the address of a server, which `runningServerLink` returns until the returned lock is released.
  /// - Returns: `nil` if another server holds the lock.
  func register(_ link: WebUILink) throws -> FileLock? {
    let folder = app.writableFolders.first { $0 == self.folder } ?? app.writableFolders[0]
    try folder.makeDirectory()
    guard let lock = try FileLock.acquire(OutputDirectory(folder).file(Self.lockName).path) else { return nil }
    let json = try JSONEncoder.stable.encode(StoredLocation(address: link.address.description, machine: link.machine))
    try SecretFile.write(
      String(decoding: json, as: UTF8.self) + "\n", to: folder.appending(path: Self.addressName).path)
    UserRecord.add(record(of: link.address))
    return lock
  }

  /// The address at which the app was served last. Unless this user has chosen it, only its port counts, so that a
  /// directory from another person is not served to the network.
  var reusableAddress: WebAddress? {
    guard let address = lastLink?.address else { return nil }
    return UserRecord.contains(record(of: address)) ? address : try? WebAddress("127.0.0.1:\(address.port)")
  }

  private func record(of address: WebAddress) -> String {
    "\(token.text) \(address)"
  }
}
