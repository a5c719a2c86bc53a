import Images

extension Edit {
  /// A part of an edit's sample. The rest is needed only if the first third leaves a cue undecided. Stopping can only
  /// remove findings, and so keeps their error rate.
  package enum Stage: Codable, Sendable, CaseIterable {
    case first, rest

    /// Returns the positions in a sample, which may have fewer images than its budget.
    func positions(among count: Int, budget: Int) -> Range<Int> {
      let end = min(count, (budget + 2) / 3)
      return self == .first ? 0..<end : end..<count
    }
  }

  /// A stage of an edit for one cue, with all that a worker needs for it.
  package struct Step: Codable, Sendable {
    /// The `Edit.name`.
    package let edit: String

    /// The names of the versions that the step makes.
    package let name: String
    package let control: String

    /// The classes that the edited images point to; empty if that is not known in advance.
    package var classes: [Int] = []

    package var stage = Stage.first

    /// The concept to paste, as the only one of these.
    var concepts: Concepts?

    package var property: PropertyEdit?

    package func run(_ shared: EditContext) throws -> EditResult {
      guard concepts?.isValid != false, property?.isValid(classCount: shared.images.format.classes.count) != false
      else {
        return EditResult()
      }
      var context = shared
      context.step = self
      return try Edit.named(edit)?.run(context) ?? EditResult()
    }
  }

  package static func named(_ name: String) -> Edit? { all.first { $0.name == name } }
}

extension Edit.Step {
  /// Creates the step of an edit without cues, or of one of the cues of an edit of whole images.
  package init(_ edit: String, cue: String? = nil) {
    let subject = cue ?? edit
    self.init(edit: edit, name: "\(subject) edited", control: "\(subject) control")
  }
}
