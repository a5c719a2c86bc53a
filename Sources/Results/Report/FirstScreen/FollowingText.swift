import Conclusions
import Documents
import Evaluation

extension Following {
  /// Returns the claim about a model, which does not begin with a capital, and the evidence for each cue.
  /// - Parameter example: returns a sentence with two groups of images that a column tells apart, if there are any.
  func sentences(about model: String, example: (_ column: String) -> String? = { _ in nil }) -> [String] {
    guard !cues.isEmpty else { return ["\(model) is not shown to follow any cue."] }
    let objects = cues.map { item in
      let notes = [item.isNamed ? "named as a shortcut" : nil, isShown && !item.test.isFollowed ? "uncertain" : nil]
        .compactMap(\.self)
      return item.kind.title(of: item.cue) + (notes.isEmpty ? "" : " (\(notes.joined(separator: "; ")))")
    }
    let isStill = isIgnoring && cues.contains { $0.isNamed && $0.test.isFollowed }
    let claim = isStill ? "still follows" : isShown ? "follows" : "may follow"
    let end = isIgnoring && !cues.contains(where: \.isNamed) ? " instead" : ""
    let evidence = cues.map { item in
      let basis =
        item.test.evidence == .edit
        ? "an edit" : item.isShownByEdit ? "an association, and an edit confirms it" : "only an association"
      let own = item.action == nil ? example(item.cue) : nil
      return "\((own ?? item.figure).capitalizedStart) (\(basis)\(item.test.isFollowed ? "" : "; uncertain"))."
    }
    let rest = otherCount > 0 ? ["The report has \(otherCount.counted("more cue"))."] : []
    let doubt = cues.allSatisfy(\.isNamed) ? [] : ["Only you can tell an artifact from a sign of the class."]
    return ["\(model) \(claim) \(objects.list("and"))\(end)."] + evidence + rest + doubt
  }
}

extension Following.Item {
  fileprivate var figure: String {
    // A name such as `borders` would need another verb.
    let title = kind == .property && action == nil ? "the property \(cue.inQuotes)" : kind.title(of: cue)
    // A model can be so sure that even a large cue changes no decision.
    guard let drop = test.accuracy, drop.size >= 0.01 else {
      return
        "\(title) makes \(NumberText.wholePercent(test.fraction.value)) of the gap between its scores for the classes"
    }
    let (before, after) = (NumberText.wholePercent(drop.before), NumberText.wholePercent(drop.after))
    guard test.evidence == .edit, let action else {
      return "it gets \(before) right where \(title) agrees with the class, and \(after) where it misleads"
    }
    return "\(action) lowers its accuracy from \(before) to \(after)"
  }
}

extension Cue.Kind {
  /// Returns the words for a cue in a sentence.
  func title(of name: String) -> String {
    switch self {
    case .concept: name.replacing("_", with: " ")
    case .property: "the \(name)"
    case .column: "the column \(name.inQuotes)"
    }
  }
}
