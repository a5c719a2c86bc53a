import Conclusions
import Files
import Statistics

extension Following {
  /// Returns the claim about a model, which does not begin with a capital, and the sentences with its evidence.
  func sentences(about model: String) -> [String] {
    let things = [concepts.isEmpty ? nil : Self.title(of: concepts), framing.map { _ in "the framing" }].compactMap(
      \.self)
    let object = things.joined(separator: concepts.count > 1 ? ", and " : " and ")
    let isPlural = isNamed && concepts.count > 1
    let tested = Self.title(of: isNamed ? concepts : Array(concepts.prefix(1)))
    let evidence = [test, framing].compactMap(\.self).map { test in
      let (before, after) = (NumberText.percent(test.drop.before), NumberText.percent(test.drop.after))
      let (agrees, misleads, pronoun) = isPlural ? ("agree", "mislead", "they") : ("agrees", "misleads", "it")
      return switch test.evidence {
      case .misleading:
        "It gets \(before) right where \(tested) \(agrees) with the class, but \(after) where \(pronoun) \(misleads)."
      case .reversed:
        """
        It gets \(before) of the validation images right, but \(after) of the test images in which \(tested) \
        \(misleads).
        """
      case .pasted: "Pasting \(tested) into images of another class lowers its accuracy from \(before) to \(after)."
      case .zoomed: "Zooming in and out by a seventh lowers its accuracy from \(before) to \(after)."
      }
    }
    // The named concepts are tested together.
    let share = isPlural ? "at least one of " : ""
    guard !isNamed else {
      return ["\(model) relies on \(share)\(object), which you have named as a shortcut."] + evidence
    }
    let doubt = concepts.isEmpty ? "the size of things" : "a concept"
    return ["\(model) follows \(object)."] + evidence
      + ["Only you can tell whether \(doubt) is an artifact or a sign of the class."]
  }

  private static func title(of numbers: [Int]) -> String {
    "concept\(numbers.count > 1 ? "s" : "") \(numbers.sorted().map(String.init).list("and"))"
  }
}
