import Attribution
import Images

extension Edit {
  /// A part of an edit's sample. The rest is needed only if the first third suggests that a model follows the edit.
  /// Stopping can only remove findings, and so keeps their error rate.
  package enum Stage: Codable, Sendable, CaseIterable {
    case first, rest

    /// Returns the positions in a sample, which may have fewer images than its budget.
    func positions(among count: Int, budget: Int) -> Range<Int> {
      let end = min(count, (budget + 2) / 3)
      return self == .first ? 0..<end : end..<count
    }
  }

  /// A stage of an edit, for one concept if it is `paste`.
  package struct Step: Sendable {
    package let edit: Edit
    package let stage: Stage
    private var concepts: Concepts?

    package init(_ edit: Edit, stage: Stage = .first) {
      self.edit = edit
      self.stage = stage
    }

    /// Returns a stage of the framing, and of pasting each concept that is associated with the class or is named.
    package static func all(_ stage: Stage, concepts: Concepts?, named: [Int] = []) -> [Step] {
      let pasted = (concepts?.all ?? []).filter { $0.isAssociated || named.contains($0.number) }
      return [Step(.framing, stage: stage)]
        + pasted.map { concept in
          var step = Step(.paste, stage: stage)
          step.concepts = concepts?.selecting([concept.number])
          return step
        }
    }

    /// The number of the concept.
    package var number: Int? { concepts?.all.first?.number }

    /// The name of the first version that the step makes.
    package var name: String { number.flatMap { Quantity.pasted($0).version } ?? edit.name }

    package func run(_ shared: EditContext) throws -> EditResult {
      var context = shared
      context.stage = stage
      context.concepts = concepts
      return try edit.run(context)
    }
  }
}
