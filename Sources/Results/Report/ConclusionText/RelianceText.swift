import Conclusions
import Documents
import TrialResults

extension BackgroundGap {
  /// A few words for a table.
  var summary: String {
    switch finding {
    case .relies: "relies on it"
    case .undecided: "undecided"
    case .notDetected: "no reliance found"
    }
  }

  /// The two accuracies as a clause.
  var figures: String {
    let (control, swapped) = MetricUnit.fraction.texts(controlAccuracy, swapAccuracy)
    let change = finding == .notDetected ? "is \(control), and \(swapped)" : "falls from \(control) to \(swapped)"
    return "accuracy \(change) if objects are pasted into another class’s background instead of their own class’s"
  }

  /// The finding about a single model.
  var sentence: String {
    switch finding {
    case .relies: "The model relies on the background: \(figures)."
    case .undecided: "The model may rely on the background, but the swap test is undecided: \(figures)."
    case .notDetected: "The swap test finds no reliance on the background: \(figures)."
    }
  }

  /// The paired difference with its interval.
  var lossText: String { NumberText.difference(controlAccuracy - swapAccuracy, interval, .fraction).text }
}

extension SwapResult.Obstacle {
  /// The reason as a clause.
  var text: String {
    switch self {
    case .body: "the images look like scans, skin or tissue"
    case .noObjects: "most images have no object that stands out"
    case .notRun: "the swap test is off, or needs masks or a transformer"
    case .fewImages: "two classes need two test images each"
    }
  }
}

extension ShortcutReliance {
  /// A few words for a table.
  var summary: String {
    switch degree {
    case .strong: "relies on it"
    case .partial: isUpperBound ? "relies on it" : "partly relies on it"
    case .undecided: "undecided"
    case .notDetected: "no reliance found"
    case .learnedTooLittle(let chance): "unknown: has learned too little (chance: \(NumberText.shortPercent(chance)))"
    case .undetermined: "unknown"
    }
  }

  /// - Parameter subject: the subject of the sentence in the singular, such as "The baseline".
  func sentence(about subject: String, shortcut: String) -> String {
    let (claim, figures) = clauses(about: subject, shortcut: shortcut)
    return "\(claim): \(figures)."
  }

  func clauses(about subject: String, shortcut: String) -> (claim: String, figures: String) {
    let (usual, misled) = MetricUnit.fraction.texts(accuracy, accuracyWhenMisled ?? accuracy)
    let unknown = "Whether \(subject.lowercasedStart) relies on \(shortcut) is unknown"
    let name = "accuracy" + (maskedImageCount.map { " on \($0.counted("masked image"))" } ?? "")
    switch degree {
    case .undecided:
      return (
        "\(subject) may rely on \(shortcut)", "\(name) falls from \(usual) to \(misled), which chance may explain"
      )
    case .strong, .partial:
      let verb = degree == .strong || isUpperBound ? "relies" : "partly relies"
      let fall = "from \(usual) to \(misled)\(isUpperBound ? " or less" : "")"
      return ("\(subject) \(verb) on \(shortcut)", "\(name) falls \(fall) if it indicates a wrong class")
    case .notDetected:
      return ("\(subject) shows no clear reliance on \(shortcut)", "\(name) is \(usual), and \(misled) if it misleads")
    case .learnedTooLittle(let chance):
      let unit = hasPatients && maskedImageCount == nil ? " per image" : ""
      return (unknown, "its \(name)\(unit) is only \(usual) (chance: \(NumberText.shortPercent(chance)))")
    case .undetermined(let reason): return (unknown, reason.text)
    }
  }
}
