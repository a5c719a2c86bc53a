import Glibc

/// Returns the login name of a user, or a description such as "user 1000" if the user database has none.
package func userName(of id: uid_t) -> String {
  withUnsafeTemporaryAllocation(of: CChar.self, capacity: 1 << 16) { buffer in
    var entry = passwd()
    var found: UnsafeMutablePointer<passwd>?
    if let start = buffer.baseAddress { getpwuid_r(id, &entry, start, buffer.count, &found) }
    return found == nil ? "user \(id)" : String(cString: entry.pw_name)
  }
}
