import Dashboard
import DashboardPage
import DatasetSources
import Files
import Foundation
import Images
import Kernels
import Logging
import Masking
import StudyRuns
import Synchronization
import Terminal

/// The page on which a person corrects masks. Each click changes the masks of all images, and is stored at once.
final class MaskEditor: Sendable {
  private static let sampleCount = 24

  private struct State {
    var clicks: [ObjectMasks.Click]
    var masks: ObjectMasks

    /// The number of samples that were shown before.
    var firstSample = 0
  }

  private struct PageData: Encodable {
    struct Sample: Encodable {
      let label: String
      let source: String
      let outline: String
    }

    let study: String
    let command: String
    let width: Int
    let height: Int
    let isServed: Bool
    let marksObjects: Bool
    let clickCount: Int
    let samples: [Sample]
  }

  private let sets: ImageSets
  private let marksObjects: Bool
  private let directory: URL
  private let clicksFile: URL
  private let command: String
  private let state: Mutex<State>

  /// - Throws: `HeatsweepError` if the stored clicks are damaged, since the next click would overwrite them.
  init(_ features: PatchFeatures, marksObjects: Bool, directory: URL, command: String) throws {
    sets = features.sets
    self.marksObjects = marksObjects
    self.directory = directory
    self.command = command
    // Clicks on objects say nothing about what is irrelevant.
    clicksFile = directory.appending(path: marksObjects ? "clicks.json" : "irrelevant-clicks.json")
    let stored = try JSONDecoder().decodeIfPresent(
      [ObjectMasks.Click].self, at: clicksFile, fix: "restore it, or delete it to start without corrections")
    let clicks = (stored ?? []).filter { (0..<features.sets.imageCount).contains($0.image) }
    let masks = try ObjectMasks(features, marksObjects: marksObjects).corrected(by: clicks)
    state = Mutex(State(clicks: clicks, masks: masks))
  }

  var masks: ObjectMasks { state.withLock { $0.masks } }

  var hasClicks: Bool { state.withLock { !$0.clicks.isEmpty } }

  /// Serves the page until the user clicks on the button to finish.
  func edit(at address: WebAddress) throws {
    let pageServer = try PageServer(at: address, for: .editor(directory))
    defer { pageServer.close() }
    try directory.makeDirectory()
    let link = try pageServer.announce()
    let finished = DispatchSemaphore(value: 0)
    let page = EditablePage(styles: MaskPage.styles, scripts: [MaskPage.script]) { [self] in
      (try? html(isServed: true)) ?? "<!DOCTYPE html><title>heatsweep</title><p>The page cannot be created."
    } change: { [self] fields throws(HTTPError) in
      guard fields["finish"] == nil else {
        finished.signal()
        return "heatsweep writes the masks. The terminal shows how to continue."
      }
      do {
        return try change(fields)
      } catch {
        throw error as? HTTPError ?? HTTPError(status: 500, reason: "the change cannot be stored: \(error)")
      }
    }
    pageServer.server.open(page, token: link.token)
    Logger.console.info("correct the masks: \(link.logText)")
    finished.wait()
  }

  func writePage() throws {
    try DurableFile.write(Data(try html(isServed: false).utf8), to: directory.appending(path: "masks.html").path)
  }

  /// Applies a click, and returns the new outlines of the samples as JSON.
  private func change(_ fields: [String: String]) throws -> String {
    try state.withLock { state in
      if fields["more"] != nil {
        state.firstSample += Self.sampleCount
        return
      }
      if fields["undo"] != nil {
        _ = state.clicks.popLast()
      } else {
        let shown = samples(from: state.firstSample)
        guard let sample = fields["sample"].flatMap({ Int($0) }), shown.indices.contains(sample),
          let row = fields["row"].flatMap({ Double($0) }), let column = fields["column"].flatMap({ Double($0) }),
          (0..<1).contains(row), (0..<1).contains(column)
        else { throw HTTPError(status: 400, reason: "expected a position within an image") }
        // A click says that the mask is wrong there.
        let format = sets.training.format
        let pixel = Int(row * Double(format.height)) * format.width + Int(column * Double(format.width))
        let isInside = try mask(shown[sample], state.masks)[pixel]
        state.clicks.append(
          ObjectMasks.Click(
            image: sets.position(shown[sample].split, shown[sample].index), row: row, column: column,
            isObject: !isInside))
      }
      state.masks = try state.masks.corrected(by: state.clicks)
      try directory.makeDirectory()
      try DurableFile.write(try JSONEncoder().encode(state.clicks), to: clicksFile.path)
    }
    return String(decoding: try JSONEncoder.stable.encode(outlines()), as: UTF8.self)
  }

  /// Images of all classes and splits.
  private func samples(from first: Int) -> [(split: DatasetSplit, index: Int)] {
    let images = DatasetSplit.allCases.flatMap { split in (0..<sets[split].count).map { (split: split, index: $0) } }
    // The prime 7919 is coprime to most numbers of images, so that later pages show other images.
    return (0..<min(Self.sampleCount, images.count)).map { images[(first + $0) * 7919 % images.count] }
  }

  private func mask(_ sample: (split: DatasetSplit, index: Int), _ masks: ObjectMasks) throws -> [Bool] {
    try masks.mask(at: sets.position(sample.split, sample.index))
  }

  private func outlines() throws -> [String] {
    let (masks, first) = state.withLock { ($0.masks, $0.firstSample) }
    let samples = samples(from: first)
    var format = sets.training.format
    format.segments = [Segment(value: 1, name: "object", region: .inside)]
    let outlines = Threads.map(samples.count) { number in
      Result { MaskOutline.path(try mask(samples[number], masks).map { $0 ? 1 : 0 }, format) }
    }
    return try outlines.map { try $0.get() }
  }

  private func html(isServed: Bool) throws -> String {
    let (first, clickCount) = state.withLock { ($0.firstSample, $0.clicks.count) }
    let format = sets.training.format
    let shown: [PageData.Sample] = try zip(samples(from: first), outlines()).map { sample, outline in
      let images = sets[sample.split]
      let name = images.names.isEmpty ? "" : ": \(images.names[sample.index])"
      return PageData.Sample(
        label: images.className(of: sample.index) + name,
        source: try ImageRenderer.imageDataURI(images.bytes(of: sample.index), format), outline: outline)
    }
    let data = PageData(
      study: directory.lastPathComponent, command: command, width: format.width, height: format.height,
      isServed: isServed, marksObjects: marksObjects, clickCount: clickCount, samples: shown)
    return try MaskPage.html(data: data)
  }
}
