import DatasetSources
import PixelProcessing

/// A problem with a dataset that does not prevent training.
package struct DatasetWarning: Codable, Sendable, Hashable {
  /// A subject that decides where a warning is shown.
  package enum Topic: String, Codable, Sendable {
    /// Evidence that held-out images are not new to the models. It comes before all other warnings.
    case leak

    case unstatedPatients

    /// The files are read in a way that makes the results wrong, so that no study begins.
    case misreading

    /// Rows of a table have no image. That is only a note, since people use samples of datasets on purpose.
    case absentImages
  }

  /// The description of the problem. For warnings that can overturn a conclusion, the terminal shows this text without
  /// `details`. It may name files and patients.
  package private(set) var problem: String

  /// Further sentences after `problem`, such as how to fix it, or `nil` if there are none. They name no file.
  package private(set) var details: String?

  /// `problem` as a report states it; `nil` if `problem` names no file and no patient.
  private var problemWithoutNames: String?

  /// The positions of names in the UTF-8 of `problem` and `details`. Only warnings that version 3.0 stored have them.
  private var problemNames: [Range<Int>]?
  private var detailNames: [Range<Int>]?

  /// The text of another warning that this one repeats; `nil` for none.
  package var repeatedText: String?

  package var text: String { details.map { "\(problem) \($0)" } ?? problem }

  /// Whether the problem can invalidate a study's conclusion, such as test images among the training images.
  package var canOverturnConclusion: Bool

  /// A clause that says why test images do not represent new images, such as `color alone reveals the class`, or `nil`.
  package var testSetBias: String?

  /// The image property that predicts the class, or `nil` if the warning is about something else.
  package var property: PropertyAccuracy?

  /// Whether the problem disappears if the loss weights the classes.
  package var isRemediedByClassWeights = false

  /// The name of the column that the warning is about, or `nil`. The warning is dropped if the study file lists this
  /// column in `not_shortcuts`.
  package var column: String?

  /// The subject; `nil` for any other, and in the files of 3.0.
  package let topic: Topic?

  /// The warning for a dataset whose patients have no source.
  package static var unstatedPatients: DatasetWarning {
    DatasetWarning(
      """
      The patients are not stated, so results are too good if a patient has several files. Add `--patients PATTERN` or \
      `--patients none` for a folder, or set `patients` in `data`.
      """,
      details: "A pattern such as `{patient}_*` finds the patient at the end of each path.",
      canOverturnConclusion: true, topic: .unstatedPatients)
  }

  package init(
    _ problem: DatasetMessage, details: String? = nil, canOverturnConclusion: Bool = false, testSetBias: String? = nil,
    topic: Topic? = nil
  ) {
    self.problem = problem.text
    problemWithoutNames = problem.withoutNames == problem.text ? nil : problem.withoutNames
    self.details = details
    self.canOverturnConclusion = canOverturnConclusion
    self.testSetBias = testSetBias
    self.topic = topic
  }

  init(note: ManifestNote) {
    self.init(
      note.message, canOverturnConclusion: [.warning, .contradiction].contains(note.kind),
      topic: note.kind == .contradiction ? .misreading : nil)
    repeatedText = note.repeatedText
  }

  /// The warning as a report gets it: no property names a file or a patient.
  package var withoutNames: DatasetWarning {
    var warning = self
    warning.problem = problemWithoutNames ?? problem.withholding(problemNames ?? [])
    warning.details = details?.withholding(detailNames ?? [])
    warning.problemWithoutNames = nil
    warning.problemNames = nil
    warning.detailNames = nil
    warning.repeatedText = nil
    return warning
  }
}

extension String {
  /// - Parameter names: ascending ranges of the UTF-8. They are limited to the text, since they come from a file.
  fileprivate func withholding(_ names: [Range<Int>]) -> String {
    var bytes = Array(utf8)
    for range in names.reversed() {
      bytes.replaceSubrange(range.clamped(to: bytes.indices), with: "[name withheld]".utf8)
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}
