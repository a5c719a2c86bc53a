import Foundation

extension URL {
  /// Returns a folder in this cache directory. If the directory or the folder belongs to another user, the current user
  /// gets a separate one beside it, so that they do not share images, or train on each other's features.
  /// - Returns: `nil`, after a warning, if the separate folder belongs to another user as well.
  package func perUserFolder(_ name: String, warn: (String) -> Void) -> URL? {
    let defaultFolder = appending(path: name)
    // A folder that does not exist yet counts as that of the directory's owner.
    let owner = (defaultFolder.fileStatus ?? fileStatus)?.st_uid ?? geteuid()
    if owner == geteuid(), !defaultFolder.belongsToAnotherUser { return defaultFolder }
    let userFolder = appending(path: "\(name)-\(geteuid())")
    guard userFolder.belongsToAnotherUser else { return userFolder }
    warn("\(userFolder.path): belongs to another user, and is not used; choose another directory with --cache")
    return nil
  }

  /// Whether the file exists and is another user's. For a symbolic link, the link and its target both count.
  private var belongsToAnotherUser: Bool {
    var link = stat()
    guard lstat(path, &link) == 0 else { return false }
    let owners: Set<uid_t?> = [link.st_uid, (fileStatus ?? link).st_uid]
    return owners != [geteuid()] && owners != [deletingLastPathComponent().ownerOfNewFiles]
  }

  /// The owner that this process's files get in this directory, which NFS and CIFS may map to another user ID.
  private var ownerOfNewFiles: uid_t? {
    let probe = appending(path: ".owner-\(UUID())")
    defer { rmdir(probe.path) }
    return mkdir(probe.path, 0o700) == 0 ? probe.fileStatus?.st_uid : nil
  }
}
