import Files
import Foundation
import SwiftProtobuf

/// Writes the scalars, images and hyperparameters of one run for TensorBoard, like PyTorch's class of the same name.
///
/// Appends to the events that the run's directory already has.
package final class SummaryWriter {
  package private(set) var lastSteps: [String: Int] = [:]
  private let file: EventFile

  /// - Parameter startTime: used only if the run has no events yet.
  /// - Throws: `FileError`, or `HeatsweepError` if the file is damaged or another process is writing to it.
  package init(directory: URL, startTime: Date) throws {
    var steps: [String: Int] = [:]
    file = try EventFile(directory: directory, startTime: startTime) { record in
      guard let event = try? Tensorboard_Event(serializedBytes: record) else {
        throw HeatsweepError("\(directory.path): its event file contains other data; remove it")
      }
      for value in event.summary.value {
        steps[value.tag] = Int(event.step)
      }
    }
    lastSteps = steps
    if file.isEmpty {
      var event = Tensorboard_Event()
      event.wallTime = startTime.timeIntervalSince1970
      event.fileVersion = "brain.Event:2"
      try file.append(event.serializedData())
    }
  }

  /// Writes several scalars of the same step. If this fails, none of them is written.
  package func addScalars(_ values: [(tag: String, value: Double)], step: Int, wallTime: Date) throws {
    let summaryValues = values.map { tag, number in
      Tensorboard_Summary.Value.with {
        $0.tag = tag
        $0.simpleValue = Float(number)
      }
    }
    try append(summaryValues, step: step, wallTime: wallTime)
  }

  package func addImage(_ tag: String, step: Int, wallTime: Date, png: Data, width: Int, height: Int) throws {
    var value = Tensorboard_Summary.Value()
    value.tag = tag
    value.image.height = Int32(height)
    value.image.width = Int32(width)
    // TensorBoard's color space is the number of color channels.
    value.image.colorspace = 3
    value.image.encodedImageString = png
    try append([value], step: step, wallTime: wallTime)
  }

  private func append(_ values: [Tensorboard_Summary.Value], step: Int, wallTime: Date) throws {
    guard !values.isEmpty else { return }
    var event = Tensorboard_Event()
    event.wallTime = wallTime.timeIntervalSince1970
    event.step = Int64(step)
    event.summary.value = values
    try file.append(event.serializedData())
    for value in values {
      lastSteps[value.tag] = step
    }
  }
}

package enum HyperparameterValue: Sendable, Hashable {
  case text(String)
  case number(Double)

  fileprivate var message: Google_Protobuf_Value {
    switch self {
    case .text(let text): Google_Protobuf_Value(stringValue: text)
    case .number(let number): Google_Protobuf_Value(numberValue: number)
    }
  }
}

/// TensorBoard's HParams dashboard, a table of runs with hyperparameters and metrics. No experiment is written, since
/// TensorBoard would keep its columns and their values when a study grows. Without one, it infers them from the runs.
extension SummaryWriter {
  private static let startTag = "_hparams_/session_start_info"
  private static let endTag = "_hparams_/session_end_info"

  package enum RunOutcome: Sendable {
    case success, failure
  }

  package var hasHyperparameters: Bool { lastSteps[Self.startTag] != nil }

  package var hasEnded: Bool { lastSteps[Self.endTag] != nil }

  package func addHyperparameters(_ values: [String: HyperparameterValue], wallTime: Date) throws {
    var start = Tensorboard_Hparams_SessionStartInfo()
    start.startTimeSecs = wallTime.timeIntervalSince1970
    start.hparams = values.mapValues(\.message)
    try append(.sessionStartInfo(start), tag: Self.startTag, wallTime: wallTime)
  }

  package func finish(_ outcome: RunOutcome, wallTime: Date) throws {
    var end = Tensorboard_Hparams_SessionEndInfo()
    end.status = outcome == .success ? .success : .failure
    end.endTimeSecs = wallTime.timeIntervalSince1970
    try append(.sessionEndInfo(end), tag: Self.endTag, wallTime: wallTime)
  }

  private func append(_ data: Tensorboard_Hparams_HParamsPluginData.OneOf_Data, tag: String, wallTime: Date) throws {
    // Sorts the hyperparameters, so that the same run always gives the same bytes.
    var options = BinaryEncodingOptions()
    options.useDeterministicOrdering = true
    let content = Tensorboard_Hparams_HParamsPluginData.with { $0.data = data }
    var value = Tensorboard_Summary.Value()
    value.tag = tag
    value.metadata.pluginData.pluginName = "hparams"
    value.metadata.pluginData.content = try content.serializedData(options: options)
    try append([value], step: 0, wallTime: wallTime)
  }
}
