import Files
import Foundation

/// Writes the scalars, images and hyperparameters of one run for TensorBoard, like PyTorch's class of the same name.
///
/// Appends to the events that the run's directory already has. Field numbers are from event.proto and summary.proto in
/// https://github.com/tensorflow/tensorboard
public final class SummaryWriter {
  public private(set) var lastSteps: [String: Int] = [:]
  private let file: EventFile

  /// - Parameter startTime: used only if the run has no events yet.
  /// - Throws: `FileError`, or `HeatsweepError` if the file is damaged or another process is writing to it.
  public init(directory: URL, startTime: Date) throws {
    var steps: [String: Int] = [:]
    file = try EventFile(directory: directory, startTime: startTime) { record in
      guard let (step, tags) = Self.contents(of: record) else {
        throw HeatsweepError("\(directory.path): its event file contains other data; remove it")
      }
      for tag in tags { steps[tag] = step }
    }
    lastSteps = steps
    if file.isEmpty {
      let version: ProtobufMessage = [1: .double(startTime.timeIntervalSince1970), 3: .text("brain.Event:2")]
      try file.append(version.bytes)
    }
  }

  /// `nil` if the record is not an event.
  private static func contents(of record: Data) -> (step: Int, tags: [String])? {
    guard let event = ProtobufMessage.fields(of: record) else { return nil }
    var step = 0
    var tags: [String] = []
    for case (2, .integer(let number)) in event { step = number }
    for case (5, .data(let summary)) in event {
      for case (1, .data(let value)) in ProtobufMessage.fields(of: summary) ?? [] {
        for case (1, .data(let tag)) in ProtobufMessage.fields(of: value) ?? [] {
          tags.append(String(decoding: tag, as: UTF8.self))
        }
      }
    }
    return (step, tags)
  }

  /// All of the same step. If this fails, none is written.
  public func addScalars(_ values: [(tag: String, value: Double)], step: Int, wallTime: Date) throws {
    try append(values.map { ($0.tag, 2, .float(Float($0.value))) }, step: step, wallTime: wallTime)
  }

  public func addImage(_ tag: String, step: Int, wallTime: Date, png: Data, width: Int, height: Int) throws {
    // Field 3 is the number of color channels.
    let image: ProtobufMessage = [1: .integer(height), 2: .integer(width), 3: .integer(3), 4: .data(png)]
    try append([(tag, 4, .message(image))], step: step, wallTime: wallTime)
  }

  /// - Parameter values: with their field numbers in a summary.
  private func append(
    _ values: [(tag: String, field: Int, value: ProtobufMessage.Value)], step: Int, wallTime: Date
  ) throws {
    guard !values.isEmpty else { return }
    var summary = ProtobufMessage()
    for (tag, field, value) in values { summary.add(1, .message([1: .text(tag), field: value])) }
    let event: ProtobufMessage = [1: .double(wallTime.timeIntervalSince1970), 2: .integer(step), 5: .message(summary)]
    try file.append(event.bytes)
    for value in values { lastSteps[value.tag] = step }
  }
}

public enum HyperparameterValue: Sendable, Hashable {
  case text(String)
  case number(Double)

  /// A `google.protobuf.Value`.
  fileprivate var message: ProtobufMessage {
    switch self {
    case .text(let text): [3: .text(text)]
    case .number(let number): [2: .double(number)]
    }
  }
}

/// TensorBoard's HParams dashboard, a table of runs with hyperparameters and metrics. Field numbers are from
/// plugins/hparams/api.proto and plugin_data.proto.
extension SummaryWriter {
  private static let experimentTag = "_hparams_/experiment"
  private static let startTag = "_hparams_/session_start_info"
  private static let endTag = "_hparams_/session_end_info"

  public enum RunOutcome: Sendable {
    case success, failure
  }

  public var hasHyperparameters: Bool { lastSteps[Self.startTag] != nil }

  public var hasEnded: Bool { lastSteps[Self.endTag] != nil }

  /// Writes the columns of the HParams table, if they do not exist yet, to the directory that contains the runs.
  /// - Parameters:
  ///   - hyperparameters: each with its values in all runs.
  ///   - metrics: tags of scalars.
  public func addExperiment(
    name: String, hyperparameters: [(name: String, values: [HyperparameterValue])], metrics: [String], wallTime: Date
  ) throws {
    guard lastSteps[Self.experimentTag] == nil else { return }
    var experiment: ProtobufMessage = [3: .double(wallTime.timeIntervalSince1970), 6: .text(name)]
    for (name, values) in hyperparameters {
      var info: ProtobufMessage = [1: .text(name)]
      switch values.first {
      case .text:
        // DATA_TYPE_STRING.
        info.add(4, .integer(1))
        // TensorBoard shows a checkbox for each listed value, and a search field without a list.
        guard values.count <= 20 else { break }
        var domain = ProtobufMessage()
        for value in values { domain.add(1, .message(value.message)) }
        info.add(5, .message(domain))
      case .number:
        // DATA_TYPE_FLOAT64.
        info.add(4, .integer(3))
      case nil: break
      }
      experiment.add(4, .message(info))
    }
    for tag in metrics { experiment.add(5, .message([1: .message([2: .text(tag)])])) }
    try append(Self.experimentTag, 2, experiment, wallTime: wallTime)
  }

  public func addHyperparameters(_ values: [String: HyperparameterValue], wallTime: Date) throws {
    var start: ProtobufMessage = [5: .double(wallTime.timeIntervalSince1970)]
    for (name, value) in values.sorted(by: { $0.key < $1.key }) {
      start.add(1, .message([1: .text(name), 2: .message(value.message)]))
    }
    try append(Self.startTag, 3, start, wallTime: wallTime)
  }

  public func finish(_ outcome: RunOutcome, wallTime: Date) throws {
    // STATUS_SUCCESS or STATUS_FAILURE.
    let end: ProtobufMessage = [1: .integer(outcome == .success ? 1 : 2), 2: .double(wallTime.timeIntervalSince1970)]
    try append(Self.endTag, 4, end, wallTime: wallTime)
  }

  private func append(_ tag: String, _ field: Int, _ message: ProtobufMessage, wallTime: Date) throws {
    let metadata: ProtobufMessage = [1: .message([1: .text("hparams"), 2: .message([field: .message(message)])])]
    try append([(tag, 9, .message(metadata))], step: 0, wallTime: wallTime)
  }
}
