import Glibc
import Synchronization

/// A text that is written to a file if the process crashes while the note exists. The crash then takes its course.
///
/// A stack overflow is noted only on the thread that has created the first note.
package final class CrashNote: Sendable {
  /// The index in `CrashHandler.entries`; `nil` if there are too many notes, so that this one is not written.
  private let index: Int?

  /// - Parameters:
  ///   - descriptor: a file that stays open for as long as the note exists.
  ///   - text: returns the text for one of `ExitStatus.crashSignals`. It is called at once, for each of them.
  package init(descriptor: Int32, text: (_ signal: Int32) -> String) {
    index = CrashHandler.add(descriptor: descriptor, text: text)
  }

  deinit {
    if let index { CrashHandler.remove(index) }
  }
}

/// The handler of crash signals. It must neither allocate nor lock, so that all it reads is prepared in C arrays.
private enum CrashHandler {
  struct Entry {
    var descriptor: Int32 = -1

    /// The texts by signal number; `nil` if the entry is free.
    var texts: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?
  }

  private static let maxEntries = 16
  private static let signalCount = 64
  private static let stackSize = 1 << 16

  /// Protects `entries` against other threads. The handler reads them without it, since the process is lost anyway.
  private static let lock = Mutex(())

  /// The notes. A signal handler can read only unmanaged memory, and `lock` orders the writes.
  nonisolated(unsafe) private static let entries = UnsafeMutablePointer<Entry>.allocate(capacity: maxEntries)

  /// The previous handlers, by signal number. Only `installation` writes them.
  nonisolated(unsafe) private static let previous = UnsafeMutablePointer<sigaction>.allocate(capacity: signalCount)

  private static let installation: Void = {
    entries.initialize(repeating: Entry(), count: maxEntries)
    previous.initialize(repeating: sigaction(), count: signalCount)
    // After a stack overflow, the handler needs a stack of its own. The Swift runtime has one only for backtraces.
    var stack = stack_t()
    if sigaltstack(nil, &stack) == 0, stack.ss_flags & Int32(SS_DISABLE) != 0 {
      stack = stack_t(ss_sp: malloc(stackSize), ss_flags: 0, ss_size: stackSize)
      sigaltstack(&stack, nil)
    }
    for number in ExitStatus.crashSignals {
      var action = sigaction()
      action.__sigaction_handler.sa_sigaction = { number, info, _ in
        CrashHandler.handle(number, isSent: info?.pointee.si_code == Int32(SI_USER))
      }
      action.sa_flags = SA_ONSTACK | SA_SIGINFO
      sigaction(number, &action, previous + Int(number))
    }
  }()

  /// - Parameter isSent: whether the signal comes from `kill`, and not from an instruction of this process.
  private static func handle(_ number: Int32, isSent: Bool) {
    // Without optimization, a loop over a range may allocate.
    var index = 0
    while index < maxEntries {
      if let text = entries[index].texts?[Int(number)] { _ = write(entries[index].descriptor, text, strlen(text)) }
      index += 1
    }
    // The previous handler runs after this one has returned. That of the Swift runtime prints a backtrace, and relies
    // on the instruction to fail again, so that the process would survive a signal that was sent.
    if isSent {
      signal(number, SIG_DFL)
    } else {
      sigaction(number, previous + Int(number), nil)
    }
    raise(number)
  }

  static func add(descriptor: Int32, text: (Int32) -> String) -> Int? {
    _ = installation
    return lock.withLock { _ in
      guard let index = (0..<maxEntries).first(where: { entries[$0].texts == nil }) else { return nil }
      let texts = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>.allocate(capacity: signalCount)
      texts.initialize(repeating: nil, count: signalCount)
      for number in ExitStatus.crashSignals {
        texts[Int(number)] = strdup(text(number))
      }
      entries[index] = Entry(descriptor: descriptor, texts: texts)
      return index
    }
  }

  static func remove(_ index: Int) {
    lock.withLock { _ in
      guard let texts = entries[index].texts else { return }
      entries[index].texts = nil
      for number in ExitStatus.crashSignals {
        free(texts[Int(number)])
      }
      texts.deallocate()
    }
  }
}
