import CExtendedAttributes
import Foundation

/// The reason why the contents of a file may be from another user than this one or root.
enum OtherWriters: CustomStringConvertible {
  case owner
  case group
  case everybody

  /// Returns `nil` if only the user or root can have written an open file. A path would not do, since users who may
  /// write to its directory can replace the file between the check and the reading.
  init?(descriptor: Int32, status: stat) {
    if status.st_uid != geteuid(), status.st_uid != 0 {
      self = .owner
    } else if status.st_mode & S_IWOTH != 0 {
      self = .everybody
    } else if status.st_mode & S_IWGRP != 0, !Self.hasPrivateGroup(status) || Self.hasAccessControlList(descriptor) {
      self = .group
    } else {
      return nil
    }
  }

  var description: String {
    switch self {
    case .owner: "belongs to another user"
    case .group: "can be written by its group"
    case .everybody: "can be written by all users"
    }
  }

  /// The advice for getting the file accepted.
  var fix: String {
    self == .owner ? "check it, and replace it by a copy of your own" : "check it, and run 'chmod go-w' on it"
  }

  /// Whether the file's group is its owner's user private group, as on Debian, Ubuntu and Red Hat, whose umask of 002
  /// lets the group write all files.
  private static func hasPrivateGroup(_ status: stat) -> Bool {
    // The entries point into the buffers, which outlive them.
    let size = 1 << 16
    let buffers = UnsafeMutablePointer<CChar>.allocate(capacity: 2 * size)
    defer { buffers.deallocate() }
    var user = passwd()
    var foundUser: UnsafeMutablePointer<passwd>?
    getpwuid_r(status.st_uid, &user, buffers, size, &foundUser)
    var fileGroup = Glibc.group()
    var foundGroup: UnsafeMutablePointer<Glibc.group>?
    getgrgid_r(status.st_gid, &fileGroup, buffers + size, size, &foundGroup)
    guard foundUser != nil, foundGroup != nil, user.pw_gid == status.st_gid else { return false }
    let members = (0...).prefix { fileGroup.gr_mem[$0] != nil }.compactMap { fileGroup.gr_mem[$0] }
    return ([fileGroup.gr_name] + members).allSatisfy { strcmp($0, user.pw_name) == 0 }
  }

  /// With such a list, the group's permissions are those of the most privileged of its users and groups.
  private static func hasAccessControlList(_ descriptor: Int32) -> Bool {
    fgetxattr(descriptor, "system.posix_acl_access", nil, 0) > 0
  }
}
