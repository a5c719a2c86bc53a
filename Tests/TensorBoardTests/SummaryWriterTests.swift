import Files
import Foundation
import TensorBoard
import TestKit
import Testing

/// Event files, checked with TensorBoard's own readers.
@Suite(.integration(if: RunReport.python != nil, "needs Python with tensorboard and Pillow"))
final class EventReadingTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "events-\(UUID().uuidString)")
  private let start = Date(timeIntervalSince1970: 1_700_000_000)

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  /// A red pixel.
  private let png =
    Data(
      base64Encoded: "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADElEQVR4nGP4z8AAAAMBAQDJ/pLvAAAAAElFTkSuQmCC")
    ?? Data()

  @Test func `TensorBoard reads all written data`() throws {
    for (run, ending) in [("a", SummaryWriter.RunOutcome.success), ("b", .failure)] {
      let writer = try SummaryWriter(directory: directory.appending(path: run), startTime: start)
      try writer.addHyperparameters(
        ["arm": .text("arm-\(run)"), "learning_rate": .number(0.125)], wallTime: start + 1)
      for step in 1...3 {
        try writer.addScalars(
          [("loss/training", 1 / Double(step)), ("loss/validation", .nan)], step: step, wallTime: start + Double(step))
      }
      try writer.addScalars([("test/accuracy", 0.75)], step: 3, wallTime: start + 4)
      try writer.addImage("heatmap/NOR", step: 3, wallTime: start + 4, png: png, width: 1, height: 1)
      try writer.finish(ending, wallTime: start + 5)
    }
    let runs = try RunReport.all(in: directory)
    #expect(Set(runs.keys) == [".", "a", "b"])
    let experiment = try #require(runs["."]?.hparams["_hparams_/experiment"]?.experiment)
    #expect(experiment.hparamInfos.map(\.name) == ["arm", "learning_rate"])
    #expect(experiment.hparamInfos.map(\.type) == ["DATA_TYPE_STRING", "DATA_TYPE_FLOAT64"])
    #expect(experiment.hparamInfos[0].domainDiscrete?.sorted() == ["arm-a", "arm-b"])
    #expect(experiment.metricInfos.map { $0.name["tag"] } == ["loss/training", "loss/validation", "test/accuracy"])
    for (name, status) in [("a", "STATUS_SUCCESS"), ("b", "STATUS_FAILURE")] {
      let run = try #require(runs[name])
      #expect(run.scalars["loss/training"]?.map { $0[0] } == [1, 2, 3])
      #expect(run.scalars["loss/training"]?.map { $0[1] } == [1, 0.5, Double(Float(1) / 3)])
      #expect(run.scalars["loss/training"]?.map { $0[2] } == [1, 2, 3].map { 1_700_000_000 + $0 })
      #expect(run.scalars["loss/validation"]?.map { $0[1] } == [nil, nil, nil])
      #expect(run.scalars["test/accuracy"]?.map { $0[1] } == [0.75])
      #expect(run.images == ["heatmap/NOR": [[3, 1, 1, 1, 1]]])
      let begun = try #require(run.hparams["_hparams_/session_start_info"]?.sessionStartInfo)
      #expect(begun.hparams == ["arm": .text("arm-\(name)"), "learning_rate": .number(0.125)])
      #expect(begun.startTimeSecs == 1_700_000_001)
      let ended = try #require(run.hparams["_hparams_/session_end_info"]?.sessionEndInfo)
      #expect(ended.status == status && ended.endTimeSecs == 1_700_000_005)
      // The file version, the hyperparameters, three epochs, two test results and the end.
      #expect(run.events == 8)
    }
  }
}

/// Event files that are continued, incomplete or damaged.
@Suite final class SummaryWriterTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "events-\(UUID().uuidString)")
  private let start = Date(timeIntervalSince1970: 1_700_000_000)

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func writer(_ run: String = "a") throws -> SummaryWriter {
    try SummaryWriter(directory: directory.appending(path: run), startTime: start)
  }

  private func file(_ run: String = "a") throws -> URL {
    let names = try FileManager.default.contentsOfDirectory(atPath: directory.appending(path: run).path)
    try #require(names == ["events.out.tfevents.1700000000.heatsweep"])
    return directory.appending(path: run).appending(path: names[0])
  }

  @Test func `a second writer continues an existing file`() throws {
    try writer().addScalars([("x", 1)], step: 4, wallTime: start)
    let size = try Data(contentsOf: file()).count
    let second = try SummaryWriter(directory: directory.appending(path: "a"), startTime: start + 1000)
    #expect(second.lastSteps == ["x": 4])
    #expect(!second.hasEnded && !second.hasHyperparameters)
    #expect(try Data(contentsOf: file()).count == size)
    try second.addScalars([("x", 2)], step: 5, wallTime: start)
    #expect(second.lastSteps == ["x": 5])
    #expect(try Data(contentsOf: file()).count > size)
  }

  @Test func `a second writer at the same time is rejected`() throws {
    let first = try writer()
    let error = #expect(throws: HeatsweepError.self) { try self.writer() }
    #expect(error?.description.hasSuffix(".heatsweep: another process is writing to this file") == true)
    withExtendedLifetime(first) {}
  }

  /// Tests every possible length of the incomplete record.
  @Test func `an incomplete record at the end is removed`() throws {
    var sizes: [Int] = []
    for step in 1...3 {
      try writer().addScalars([("x", 1)], step: step, wallTime: start)
      sizes.append(try Data(contentsOf: file()).count)
    }
    let whole = try Data(contentsOf: file())
    for count in sizes[1]..<sizes[2] {
      try whole.prefix(count).write(to: file())
      let writer = try writer()
      #expect(writer.lastSteps == ["x": 2])
      #expect(try Data(contentsOf: file()) == whole.prefix(sizes[1]))
      try writer.addScalars([("x", 1)], step: 3, wallTime: start)
      #expect(try Data(contentsOf: file()) == whole)
    }
  }

  @Test func `damaged files are reported`() throws {
    try writer().addScalars([("x", 1)], step: 1, wallTime: start)
    let whole = try Data(contentsOf: file())
    for offset in whole.indices {
      var damaged = whole
      damaged[offset] ^= 0x10
      try damaged.write(to: file())
      let error = #expect(throws: HeatsweepError.self, "byte \(offset)") { try self.writer() }
      #expect(error?.description.contains(".heatsweep: damaged at byte ") == true)
    }
    try Data("no events at all".utf8).write(to: file())
    #expect(throws: HeatsweepError.self) { try self.writer() }
  }

  /// A huge length with a valid checksum is treated like an incomplete record.
  @Test func `a record with a huge length is removed`() throws {
    try writer().addScalars([("x", 1)], step: 1, wallTime: start)
    let whole = try Data(contentsOf: file())
    // Lengths and their checksums.
    let headers: [(UInt64, [UInt8])] = [
      (UInt64(18_446_744_073_709_551_615), [0xA6, 0x7B, 0x11, 0x3A]),
      (UInt64(9_223_372_036_854_775_807), [0xFA, 0x7F, 0x02, 0x84]),
      (UInt64(1_099_511_627_776), [0xAA, 0x3D, 0x6B, 0xE4]),
    ]
    for (length, checksum) in headers {
      try (whole + withUnsafeBytes(of: length.littleEndian) { Data($0) } + Data(checksum)).write(to: file())
      #expect(try writer().lastSteps == ["x": 1])
      #expect(try Data(contentsOf: file()) == whole)
    }
  }

  @Test func `a path that is not a directory is reported`() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    try Data().write(to: directory.appending(path: "a"))
    let error = #expect(throws: HeatsweepError.self) { try self.writer() }
    #expect(error?.description.contains("/a: cannot create the directory: ") == true)
  }
}

/// The content of a run according to TensorBoard's own readers.
struct RunReport: Decodable {
  struct Hyperparameters: Decodable {
    struct Experiment: Decodable {
      struct Column: Decodable {
        let name: String
        let type: String
        let domainDiscrete: [String]?
      }

      struct Metric: Decodable {
        let name: [String: String]
      }

      let hparamInfos: [Column]
      let metricInfos: [Metric]
    }

    struct Start: Decodable {
      let hparams: [String: Value]
      let startTimeSecs: Double
    }

    struct End: Decodable {
      let status: String
      let endTimeSecs: Double
    }

    let experiment: Experiment?
    let sessionStartInfo: Start?
    let sessionEndInfo: End?
  }

  /// A JSON string or number.
  enum Value: Decodable, Equatable {
    case text(String)
    case number(Double)

    init(from decoder: any Decoder) throws {
      let container = try decoder.singleValueContainer()
      if let number = try? container.decode(Double.self) {
        self = .number(number)
      } else {
        self = .text(try container.decode(String.self))
      }
    }
  }

  /// Step, value and time by tag. Infinite values and NaN are `nil`.
  let scalars: [String: [[Double?]]]

  /// Step, width and height by tag, followed by the size of the PNG.
  let images: [String: [[Int]]]

  let hparams: [String: Hyperparameters]
  let events: Int

  static let python = Python.withModules("tensorboard", "PIL")

  /// By run; `.` stands for the directory itself.
  static func all(in directory: URL) throws -> [String: RunReport] {
    let script = try #require(Bundle.module.url(forResource: "Python/read_events", withExtension: "py"))
    let outcome = try #require(python).run([script.path, directory.path])
    try #require(outcome.status == 0, "\(outcome.errors)")
    return try outcome.decoded()
  }
}
