import Dashboard
import DashboardPage
import DatasetSources
import Files
import Foundation
import Images
import Logging
import Masking
import Randomness
import StudyRuns
import Synchronization
import Terminal

/// The web page on which a user corrects masks. Each click changes the masks of all images, and is stored at once.
///
/// Requests are handled synchronously, and a click blocks the server's event loop while the masks are computed. That is
/// deliberate: the server has a loop of its own for this one page, and each click depends on the previous one.
final class MaskEditor: Sendable {
  private enum Change {
    /// A point at which the mask of the page's `sample`-th image is wrong, as fractions of its height and width.
    case click(sample: Int, row: Double, column: Double)

    case undo, nextPage

    /// Reads the fields of a query, such as `undo=1` or `sample=3&row=0.25&column=0.5`.
    init(fields: [String: String], sampleCount: Int) throws(HTTPError) {
      if fields["undo"] != nil {
        self = .undo
      } else if fields["more"] != nil {
        self = .nextPage
      } else {
        guard let sample = fields["sample"].flatMap(Int.init), (0..<sampleCount).contains(sample),
          let row = fields["row"].flatMap(Double.init), (0..<1).contains(row),
          let column = fields["column"].flatMap(Double.init), (0..<1).contains(column)
        else { throw HTTPError(status: 400, reason: "expected a position within an image") }
        self = .click(sample: sample, row: row, column: column)
      }
    }
  }

  private struct State {
    var clickFile: ClickFile
    var masks: ObjectMasks
    var page = 0

    /// Stores the clicks, and updates the masks last, so that they still match the file if an error is thrown.
    mutating func setClicks(_ clicks: [ObjectMasks.Click]) throws {
      let corrected = try masks.corrected(by: clicks)
      try clickFile.write(clicks)
      masks = corrected
    }
  }

  private let renderer: MaskPageRenderer
  private let directory: URL
  private let state: Mutex<State>

  /// - Parameter command: the command line that starts the editor, which the saved copy of the page shows.
  init(_ features: PatchFeatures, subject: MaskSubject, directory: URL, command: String) throws {
    let splits = features.sets
    self.directory = directory
    var random = RandomGenerator(seed: 0)
    renderer = MaskPageRenderer(
      splits: splits, marksObjects: subject == .object, study: directory.lastPathComponent, command: command,
      sampleOrder: random.permutation(of: splits.imageCount))
    // Synthetic images have no file names, so they are identified by their indices, which never change.
    let names = DatasetSplit.allCases.flatMap { splits[$0].names }
    let clickFile = try ClickFile(
      at: directory.appending(path: subject == .object ? "clicks.json" : "irrelevant-clicks.json"),
      imageNames: names.isEmpty ? (0..<splits.imageCount).map(String.init) : names)
    let masks = try ObjectMasks(features, marksObjects: subject == .object).corrected(by: clickFile.clicks)
    state = Mutex(State(clickFile: clickFile, masks: masks))
  }

  var masks: ObjectMasks { state.withLock { $0.masks } }

  var hasClicks: Bool { state.withLock { !$0.clickFile.clicks.isEmpty } }

  /// Serves the page until the user clicks on the button to finish.
  func edit(at address: WebAddress) throws {
    let pageServer = try WebUIServer(at: address, for: .editor(directory))
    defer { pageServer.close() }
    let link = try pageServer.registerLink()
    let finished = DispatchSemaphore(value: 0)
    let page = EditablePage(styles: MaskPage.styles, scripts: MaskPage.scripts) { [self] in
      servedHTML()
    } change: { [self] fields throws(HTTPError) in
      if fields["finish"] == nil { return try respond(to: Change(fields: fields, sampleCount: renderer.sampleCount)) }
      finished.signal()
      return "heatsweep writes the masks. The terminal shows how to continue."
    }
    pageServer.server.open(page, token: link.token)
    Logger.console.info("correct the masks: \(link.stderrText)")
    finished.wait()
  }

  /// Writes a copy of the page that needs no server, and cannot be edited.
  func writePage() throws {
    try DurableFile.write(Data(try html(isServed: false).utf8), to: directory.appending(path: "masks.html").path)
  }

  /// Applies a change, and returns the new outlines of the samples as JSON.
  private func respond(to change: Change) throws(HTTPError) -> String {
    do {
      let updated = try state.withLock { state in
        try apply(change, to: &state)
        return state
      }
      let outlines = try renderer.outlines(of: updated.masks, onPage: updated.page)
      return String(decoding: try JSONEncoder.stable.encode(outlines), as: UTF8.self)
    } catch {
      throw HTTPError(status: 500, reason: "the change cannot be stored: \(error)")
    }
  }

  private func apply(_ change: Change, to state: inout State) throws {
    switch change {
    case .nextPage: state.page += 1
    case .undo: try state.setClicks(state.clickFile.clicks.dropLast())
    case .click(let sample, let row, let column):
      let image = renderer.imageIndices(onPage: state.page)[sample]
      let format = renderer.splits.training.format
      let pixel = Int(row * Double(format.height)) * format.width + Int(column * Double(format.width))
      let wasInside = try state.masks.mask(at: image)[pixel]
      let click = ObjectMasks.Click(image: image, row: row, column: column, isObject: !wasInside)
      try state.setClicks(state.clickFile.clicks + [click])
    }
  }

  private func html(isServed: Bool) throws -> String {
    let state = state.withLock(\.self)
    let clickCount = state.clickFile.clicks.count
    return try renderer.html(of: state.masks, onPage: state.page, clickCount: clickCount, isServed: isServed)
  }

  private func servedHTML() -> String {
    do {
      return try html(isServed: true)
    } catch {
      Logger.console.warning("cannot create the page: \(error)")
      return "<!DOCTYPE html><title>heatsweep</title><p>The page cannot be created."
    }
  }
}
