import Cluster
import Evaluation
import Files
import Foundation
import TrialResults

/// Checks the outputs of `ModelTask`s, and adds them to an output directory as they become known.
struct ModelTaskStore {
  private let directory: URL
  private var edits: LaterEdits
  private var hasUnwrittenEdits = false

  /// The file of the edits has all models, so that writing it after each would take quadratic time.
  private var throttle = Throttle()

  /// Calls `body` with a store. What it has added is written even if it throws an error.
  static func filling(_ directory: URL, _ body: (inout ModelTaskStore) throws -> Void) throws {
    var store = ModelTaskStore(directory: directory, edits: LaterEdits(in: directory))
    let result = Result { try body(&store) }
    try store.writeEdits()
    try result.get()
  }

  private init(directory: URL, edits: LaterEdits) {
    self.directory = directory
    self.edits = edits
  }

  /// - Throws: `HeatsweepError` if the task cannot have produced the output, and `FileError`.
  mutating func add(_ output: ModelTask.Output, of task: ModelTask) throws {
    guard output.edits.count == task.steps.count else { throw HeatsweepError("expected a result per edit") }
    var result = task.record.result
    for (step, edit) in zip(task.steps, output.edits) {
      guard Edit.named(step.edit)?.cues == nil || Set(edit.versions.keys).isSubset(of: [step.name, step.control]) else {
        throw HeatsweepError("expected the versions of \(step.name)")
      }
      result?.test?.add(edit, of: step.edit)
    }
    if let reason = result?.valueError(in: task.record.trial.experiment) { throw HeatsweepError(reason) }
    try addExamples(output.examples, of: task)
    for (step, result) in zip(task.steps, output.edits) {
      edits.add(result, of: step, to: task.record)
      hasUnwrittenEdits = true
    }
    if throttle.isReady { try writeEdits() }
  }

  private func addExamples(_ data: Data, of task: ModelTask) throws {
    let experiment = task.record.trial.experiment
    func decode(_ data: Data) throws -> TrialExamples {
      try TrialExamples(
        encoded: data, name: "examples", format: experiment.source.format, imageCount: experiment.images.test)
    }

    let new = try decode(data)
    let role: TrialExamples.Role = task.steps.isEmpty ? .occlusion : .swap
    guard new.examples.allSatisfy({ $0.role == role }) else { throw HeatsweepError("expected examples of \(role)") }
    let file = task.record.examplesFile(in: OutputEntry.models.url(in: directory))
    guard !new.examples.isEmpty, var all = try? TrialExamples(contentsOf: file, of: task.record.trial),
      !all.examples.contains(where: { own in
        own.role == role && (role == .swap || new.examples.contains { $0.image == own.image })
      })
    else { return }
    all.append(new)
    let joined = try all.encoded(format: experiment.source.format)
    // Too many examples would make the file unreadable.
    _ = try decode(joined)
    try DurableFile.write(joined, to: file.path)
  }

  private mutating func writeEdits() throws {
    guard hasUnwrittenEdits else { return }
    let duration = try ContinuousClock().measure { try edits.write(to: directory) }
    throttle.recordWork(lasting: duration)
    hasUnwrittenEdits = false
  }
}
