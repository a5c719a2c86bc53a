import Files
import Glibc

/// A socket that accepts connections until it is released.
///
/// Its descriptors are closed when a program is executed. Otherwise child processes such as workers would inherit them
/// and keep them open.
final class ListeningSocket {
  let descriptor: Int32
  private(set) var port = 0

  /// Throws `HeatsweepError` if it cannot listen at the address.
  init(at address: WebAddress) throws {
    // The pointers in this list are valid until it is freed.
    var list: UnsafeMutablePointer<addrinfo>?
    guard getaddrinfo(address.host, "\(address.port)", nil, &list) == 0, var info = list?.pointee else {
      throw Self.error(EADDRNOTAVAIL, at: address)
    }
    defer { freeaddrinfo(list) }
    descriptor = socket(info.ai_family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
    // This allows a restarted program to use the same port at once.
    var reusesAddress: Int32 = 1
    guard descriptor >= 0,
      setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &reusesAddress, socklen_t(MemoryLayout<Int32>.size)) == 0,
      bind(descriptor, info.ai_addr, info.ai_addrlen) == 0, listen(descriptor, SOMAXCONN) == 0,
      getsockname(descriptor, info.ai_addr, &info.ai_addrlen) == 0
    else { throw Self.error(errno, at: address) }
    // The port has the same offset in IPv4 and IPv6 addresses.
    port = Int(UnsafeRawPointer(info.ai_addr).load(as: sockaddr_in.self).sin_port.bigEndian)
  }

  deinit {
    close(descriptor)
  }

  /// Returns the socket of a new connection, or `nil` if there is none.
  func accept() -> Int32? {
    let socket = Glibc.accept(descriptor, nil, nil)
    guard socket >= 0 else {
      // The pause prevents a busy loop if the process has too many open files.
      if errno != EAGAIN { usleep(10_000) }
      return nil
    }
    _ = fcntl(socket, F_SETFD, FD_CLOEXEC)
    return socket
  }

  private static func error(_ code: Int32, at address: WebAddress) -> HeatsweepError {
    let reason =
      switch code {
      case EADDRINUSE: "the port is in use; choose another one, or 0 for any free port"
      case EADDRNOTAVAIL: "not an address of this machine"
      case EACCES: "ports below 1024 need root privileges; choose a higher one, or 0 for any free port"
      default: "cannot listen: \(String(cString: strerror(code)))"
      }
    return HeatsweepError("--web \(address): \(reason)")
  }
}
