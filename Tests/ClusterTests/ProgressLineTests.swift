import Synchronization
import Terminal
import Testing

@Suite struct ProgressLineTests {
  /// The output and the time, which the tests change.
  private final class Output: Sendable {
    let text = Mutex("")
    let time = Mutex(Duration.zero)

    func line(isLive: Bool) -> ProgressLine {
      ProgressLine(
        isLive: isLive, write: { text in self.text.withLock { $0 += text } }, now: { self.time.withLock { $0 } })
    }

    /// Returns and clears the text.
    func dequeue() -> String {
      text.withLock { text in
        defer { text = "" }
        return text
      }
    }
  }

  @Test func `log has a line after two seconds, and then at growing intervals`() {
    let output = Output()
    let line = output.line(isLive: false)
    for second in 0...35 {
      output.time.withLock { $0 = .seconds(second) }
      line.update("at \(second) s")
    }
    line.update(nil)
    #expect(output.dequeue() == "at 2 s\nat 12 s\nat 32 s\n")
    // The next step begins anew.
    line.update("at 35 s")
    #expect(output.dequeue() == "")
  }

  @Test func `log also has lines if nothing changes`() {
    let output = Output()
    let line = output.line(isLive: false)
    line.update("comparing images")
    for second in 1...35 {
      output.time.withLock { $0 = .seconds(second) }
      line.refresh()
    }
    #expect(output.dequeue() == "comparing images\ncomparing images (+12 s)\ncomparing images (+32 s)\n")
    line.update(nil)
    output.time.withLock { $0 = .seconds(100) }
    line.refresh()
    #expect(output.dequeue() == "")
  }

  @Test func `log is never silent for more than a minute`() {
    let output = Output()
    let line = output.line(isLive: false)
    line.update("Writing the report")
    let times = (1...300).filter { second in
      output.time.withLock { $0 = .seconds(second) }
      line.refresh()
      return !output.dequeue().isEmpty
    }
    #expect(times == [2, 12, 32, 72, 132, 192, 252])
  }

  @Test func `terminal line is replaced and finally removed`() {
    let output = Output()
    let line = output.line(isLive: true)
    line.update("first")
    #expect(output.dequeue() == "")
    output.time.withLock { $0 = .seconds(1) }
    line.update("second")
    #expect(output.dequeue().contains("second"))
    line.print("note")
    #expect(output.dequeue().contains("note\n"))
    output.time.withLock { $0 = .seconds(2) }
    line.update("third")
    #expect(output.dequeue().contains("third"))
    line.update(nil)
    #expect(output.dequeue().contains("\r\u{1B}[J"))
    line.update(nil)
    #expect(output.dequeue() == "")
  }
}
