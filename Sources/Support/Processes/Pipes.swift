import Files
import Glibc
import Synchronization

/// Writes signals to a pipe, so that an event loop can wait for them. A process can have only one `SignalPipe`.
package final class SignalPipe {
  /// The end of the pipe to which signal handlers write. It is not changed while they are installed.
  nonisolated(unsafe) private static var writeEnd: Int32 = -1

  package let readEnd: Int32
  private let signals: [Int32]

  package init(_ signals: [Int32]) throws {
    let pipe = try makePipe()
    readEnd = pipe.readEnd
    Self.writeEnd = pipe.writeEnd
    self.signals = signals
    var signalSet = sigset_t()
    sigemptyset(&signalSet)
    for number in signals {
      sigaddset(&signalSet, number)
      var action = sigaction()
      action.__sigaction_handler.sa_handler = { number in
        let saved = errno
        var byte = UInt8(truncatingIfNeeded: number)
        _ = write(SignalPipe.writeEnd, &byte, 1)
        errno = saved
      }
      action.sa_flags = SA_RESTART
      sigaction(number, &action, nil)
    }
    // The parent process may have blocked these signals.
    pthread_sigmask(SIG_UNBLOCK, &signalSet, nil)
  }

  deinit {
    for number in signals {
      restore(number)
    }
    let writeEnd = Self.writeEnd
    Self.writeEnd = -1
    close(writeEnd)
    close(readEnd)
  }

  package func receiveSignals() -> [Int32] {
    var bytes = [UInt8](repeating: 0, count: 256)
    let count = read(readEnd, &bytes, bytes.count)
    return count > 0 ? bytes[..<count].map(Int32.init) : []
  }

  /// Restores the default action, for example so that the next Ctrl-C ends the process.
  package func restore(_ number: Int32) {
    signal(number, SIG_DFL)
  }
}

/// Creates a pipe that child processes do not inherit.
package func makePipe(isBlocking: Bool = false) throws -> (readEnd: Int32, writeEnd: Int32) {
  var ends: [Int32] = [-1, -1]
  guard pipe(&ends) == 0 else { throw HeatsweepError("pipe: \(String(cString: strerror(errno)))") }
  for end in ends {
    _ = fcntl(end, F_SETFD, FD_CLOEXEC)
    if !isBlocking { _ = fcntl(end, F_SETFL, O_NONBLOCK) }
  }
  return (ends[0], ends[1])
}

/// A queue through which other threads send items to an event loop.
package final class Mailbox<Item: Sendable>: Sendable {
  /// A descriptor that is readable if the queue has items.
  package let readEnd: Int32

  private let writeEnd: Int32
  private let items = Mutex<[Item]>([])

  package init() throws {
    (readEnd, writeEnd) = try makePipe()
  }

  deinit {
    close(readEnd)
    close(writeEnd)
  }

  /// Adds an item to the queue. It can be called on any thread.
  package func post(_ item: Item) {
    items.withLock { $0.append(item) }
    // Wakes the event loop. If the pipe is full, the write fails, but the loop wakes up anyway.
    var byte: UInt8 = 1
    _ = write(writeEnd, &byte, 1)
  }

  package func receiveAll() -> [Item] {
    var bytes = [UInt8](repeating: 0, count: 256)
    while read(readEnd, &bytes, bytes.count) == bytes.count {}
    return items.withLock { exchange(&$0, with: []) }
  }
}
