import Foundation
import Glibc
import Synchronization
import Testing

/// A headless Chromium, controlled through the DevTools protocol over pipes. All tests share one process, since
/// starting it is slow.
package final class Chromium: Sendable {
  /// The path of the program, or `nil` if it is not installed.
  package static let path: String? = ["chromium", "chromium-browser", "google-chrome"].lazy
    .flatMap { name in ["/usr/bin/\(name)", "/usr/local/bin/\(name)", "/snap/bin/\(name)"] }
    .first(where: FileManager.default.isExecutableFile)

  package struct Failure: Error, CustomStringConvertible {
    package let description: String

    /// Whether the page was left before an expression was evaluated. These are Chromium's error messages.
    var isCausedByNavigation: Bool {
      ["navigated or closed", "context was destroyed", "Cannot find context"].contains { description.contains($0) }
    }
  }

  fileprivate static let shared = Result { try Chromium() }

  fileprivate struct Pipes {
    var input: Int32
    var output: Int32
    var received: [UInt8] = []
    var lastIdentifier = 0

    /// Errors by session ID.
    var consoleErrors: [String: [String]] = [:]
  }

  private let pipes: Mutex<Pipes>

  private init() throws {
    guard let path = Self.path else { throw Failure(description: "Chromium is not installed") }
    let directory = FileManager.default.temporaryDirectory.appending(path: "heatsweep-browser-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    let commands = directory.appending(path: "commands").path
    let responses = directory.appending(path: "responses").path
    guard mkfifo(commands, 0o600) == 0, mkfifo(responses, 0o600) == 0 else {
      throw Failure(description: "cannot create pipes")
    }
    // Read-write mode, so that opening the pipes does not block.
    pipes = Mutex(
      Pipes(input: Glibc.open(commands, O_RDWR | O_CLOEXEC), output: Glibc.open(responses, O_RDWR | O_CLOEXEC)))
    let process = Process()
    process.executableURL = URL(filePath: "/bin/sh")
    // Chromium exits when the tests end and the pipe is closed.
    process.arguments = [
      "-c", "\"$@\" 3<\"$0/commands\" 4>\"$0/responses\"; rm -rf \"$0\"", directory.path, path, "--headless=new",
      "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--remote-debugging-pipe",
      "--user-data-dir=\(directory.appending(path: "profile").path)", "about:blank",
    ]
    process.standardOutput = FileHandle.nullDevice
    process.standardError = FileHandle.nullDevice
    try process.run()
  }

  @discardableResult
  fileprivate func call(
    _ method: String, _ parameters: [String: Any] = [:], in session: String? = nil
  ) throws -> [String: Any] {
    try pipes.withLock { pipes in
      pipes.lastIdentifier += 1
      var message: [String: Any] = ["id": pipes.lastIdentifier, "method": method, "params": parameters]
      if let session { message["sessionId"] = session }
      var bytes = Array(try JSONSerialization.data(withJSONObject: message)) + [0]
      while !bytes.isEmpty {
        let count = write(pipes.input, bytes, bytes.count)
        guard count > 0 else { throw Failure(description: "\(method): \(String(cString: strerror(errno)))") }
        bytes.removeFirst(count)
      }
      while true {
        let response = try pipes.nextMessage()
        guard response["id"] as? Int == pipes.lastIdentifier else { continue }
        if let error = response["error"] { throw Failure(description: "\(method): \(error)") }
        return response["result"] as? [String: Any] ?? [:]
      }
    }
  }

  fileprivate func consoleErrors(in session: String) -> [String] {
    pipes.withLock { $0.consoleErrors[session, default: []] }
  }
}

extension Chromium.Pipes {
  /// Reads the next message. Messages are terminated by a zero byte.
  fileprivate mutating func nextMessage() throws -> [String: Any] {
    var buffer = [UInt8](repeating: 0, count: 1 << 16)
    var searched = 0
    while true {
      if let end = received[searched...].firstIndex(of: 0) {
        defer { received.removeFirst(end + 1) }
        let message = try JSONSerialization.jsonObject(with: Data(received[..<end])) as? [String: Any] ?? [:]
        recordConsoleError(message)
        return message
      }
      searched = received.count
      guard isReadableInTime(output) else { throw Chromium.Failure(description: "Chromium does not respond") }
      let count = read(output, &buffer, buffer.count)
      guard count > 0 else { throw Chromium.Failure(description: "Chromium has exited") }
      received += buffer[..<count]
    }
  }

  private mutating func recordConsoleError(_ message: [String: Any]) {
    guard let session = message["sessionId"] as? String else { return }
    let parameters = message["params"] as? [String: Any] ?? [:]
    let error: Any?
    switch message["method"] as? String {
    case "Runtime.exceptionThrown": error = parameters["exceptionDetails"]
    case "Runtime.consoleAPICalled": error = parameters["args"]
    case "Log.entryAdded": error = (parameters["entry"] as? [String: Any])?["text"]
    default: return
    }
    consoleErrors[session, default: []].append("\(error ?? "")")
  }
}

/// A page in a separate browser context, with its own cookies.
package final class BrowserPage {
  private let browser: Chromium
  private let context: Any
  private let session: String

  /// - Parameters:
  ///   - width: the window width in pixels.
  ///   - isDark: whether the dark color scheme is preferred.
  ///   - isPrinted: whether the print style is used.
  ///   - script: runs before the scripts of each page.
  package init(width: Int, isDark: Bool = false, isPrinted: Bool = false, script: String = "") throws {
    browser = try Chromium.shared.get()
    context = try browser.call("Target.createBrowserContext")["browserContextId"] ?? ""
    let target = try browser.call("Target.createTarget", ["url": "about:blank", "browserContextId": context])
    let attached = try browser.call(
      "Target.attachToTarget", ["targetId": target["targetId"] ?? "", "flatten": true])
    session = attached["sessionId"] as? String ?? ""
    for domain in ["Runtime", "Log", "Page"] {
      try call("\(domain).enable")
    }
    try call(
      "Emulation.setDeviceMetricsOverride",
      ["width": width, "height": 900, "deviceScaleFactor": 1, "mobile": width < 600])
    try call(
      "Emulation.setEmulatedMedia",
      [
        "media": isPrinted ? "print" : "screen",
        "features": [["name": "prefers-color-scheme", "value": isDark ? "dark" : "light"]],
      ])
    try call("Page.addScriptToEvaluateOnNewDocument", ["source": script])
  }

  deinit {
    _ = try? browser.call("Target.disposeBrowserContext", ["browserContextId": context])
  }

  /// Console messages, uncaught exceptions and failed requests.
  package var consoleErrors: [String] { browser.consoleErrors(in: session) }

  /// Returns the number of cookies, including those that scripts cannot read.
  package func cookieCount() throws -> Int? {
    (try browser.call("Storage.getCookies", ["browserContextId": context])["cookies"] as? [Any])?.count
  }

  package func open(_ address: String) throws {
    try call("Page.navigate", ["url": address])
  }

  /// Opens a page from a temporary file, and waits until it is loaded.
  package func load(html: String) throws {
    let file = FileManager.default.temporaryDirectory.appending(path: "heatsweep-page-\(UUID().uuidString).html")
    try html.write(to: file, atomically: true, encoding: .utf8)
    defer { try? FileManager.default.removeItem(at: file) }
    try open(file.absoluteString)
    try waitUntil("location.protocol === 'file:' && document.readyState === 'complete'")
  }

  /// Evaluates an expression in the page, and awaits it if it is a promise.
  package func evaluate<Value>(_ expression: String, as type: Value.Type = Value.self) throws -> Value {
    let response = try call(
      "Runtime.evaluate", ["expression": expression, "returnByValue": true, "awaitPromise": true])
    guard let value = (response["result"] as? [String: Any])?["value"] as? Value else {
      throw Chromium.Failure(description: "'\(expression)' returned \(response)")
    }
    return value
  }

  /// Waits until an expression is true. Tolerates navigation to other pages.
  package func waitUntil(_ expression: String, sourceLocation: SourceLocation = #_sourceLocation) throws {
    try eventually(expression, sourceLocation) {
      do {
        return try evaluate("Boolean(\(expression))", as: Bool.self)
      } catch let failure as Chromium.Failure where failure.isCausedByNavigation {
        return false
      }
    }
  }

  /// Clicks with the mouse on the middle of the first element that matches a CSS selector.
  package func click(_ selector: String) throws {
    let element = "document.querySelector('\(selector)')"
    let box = "(\(element).scrollIntoView({block: 'nearest'}), \(element).getBoundingClientRect())"
    let point: [Double] = try evaluate("(box => [box.x + box.width / 2, box.y + box.height / 2])(\(box))")
    for type in ["mousePressed", "mouseReleased"] {
      try call(
        "Input.dispatchMouseEvent", ["type": type, "x": point[0], "y": point[1], "button": "left", "clickCount": 1])
    }
  }

  /// The printed page as a PDF.
  package func pdf() throws -> Data {
    let response = try call("Page.printToPDF", ["preferCSSPageSize": true, "printBackground": false])
    return Data(base64Encoded: response["data"] as? String ?? "") ?? Data()
  }

  /// Texts with a contrast ratio below 4.5, each with the ID of its section.
  package func lowContrastTexts() throws -> [String] {
    try evaluate(Self.lowContrastScript)
  }

  private static let lowContrastScript = #"""
    (() => {
      const channels = (color) => (color.match(/[\d.]+/g) ?? [0, 0, 0, 0]).map(Number);
      const luminance = (color) => {
        const [r, g, b] = channels(color).slice(0, 3).map((part) => {
          const value = part / 255;
          return value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4;
        });
        return 0.2126 * r + 0.7152 * g + 0.0722 * b;
      };
      const background = (element) => {
        for (; element; element = element.parentElement) {
          const color = getComputedStyle(element).backgroundColor;
          if ((channels(color)[3] ?? 1) > 0.5) return color;
        }
        return "rgb(255, 255, 255)";
      };
      const hasLowContrast = (element) => {
        if (![...element.childNodes].some((node) => node.nodeType === 3 && node.textContent.trim())) return false;
        // The background of text in heatmap cells is drawn, not set by CSS.
        if (element.matches("title, desc, style, script, .on-dark, .on-light")) return false;
        if (element.getClientRects().length === 0) return false;
        const style = getComputedStyle(element);
        const [a, b] = [luminance(element instanceof SVGElement ? style.fill : style.color), \#
    luminance(background(element))];
        return (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05) < 4.5;
      };
      return [...document.body.querySelectorAll("*")].filter(hasLowContrast)
        .map((element) => (element.closest("[id]")?.id ?? element.nodeName) + ": " + element.textContent.slice(0, 40));
    })()
    """#

  @discardableResult private func call(_ method: String, _ parameters: [String: Any] = [:]) throws -> [String: Any] {
    try browser.call(method, parameters, in: session)
  }
}
