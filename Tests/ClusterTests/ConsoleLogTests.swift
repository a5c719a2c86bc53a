import Logging
import Synchronization
import Terminal
import Testing

struct ConsoleLogTests {
  private final class Output: Sendable {
    let text = Mutex("")
  }

  @Test func `level of a message is its prefix`() {
    let output = Output()
    let log = Logger(label: "test") { _ in
      ConsoleLogHandler { line in output.text.withLock { $0 += line } }
    }
    log.debug("hidden")
    log.info("a")
    log.notice("b")
    log.warning("c")
    log.error("d")
    let text = output.text.withLock { $0 }
    #expect(text == "a\nnote: b\nwarning: c\nError: d\n")
  }
}
