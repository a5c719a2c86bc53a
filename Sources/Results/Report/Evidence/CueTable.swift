import Conclusions
import Documents
import Evaluation
import Statistics

/// The rankings of the cues for some models.
struct CueTable {
  let models: [(name: String, reliances: [Reliance])]

  var table: Table {
    func cell(_ test: Reliance.Test?) -> RichText {
      guard let test, let interval = test.fraction.interval else { return "–" }
      let ends = [interval.lower, interval.upper].map(NumberText.wholePercent)
      return RichText("\(NumberText.wholePercent(test.fraction.value)) (\(ends[0]) to \(ends[1]))")
    }
    return Table(
      caption: """
        How far each cue moves the logits, as a fraction of the gap between the classes, with its 95\u{A0}% confidence \
        interval. Real images show an association within each class; edited ones are compared with their controls. A \
        model follows a cue if either fraction is at least \(NumberText.wholePercent(Reliance.minFraction)), and \
        significant after the correction for all cues. Cues overlap, so that their fractions do not add up.
        """,
      columns: [.text("model"), .text("cue"), .number("real images"), .number("edited images"), .text("follows it")],
      rows: models.flatMap { name, reliances in
        reliances.map {
          [
            RichText(name), RichText($0.cue.kind.title(of: $0.cue.name)), cell($0.real), cell($0.edited),
            $0.isFollowed ? .strong("yes") : RichText($0.answer),
          ]
        }
      })
  }

  /// The columns of `cues.csv` after the experiment.
  static let columns =
    ["arm", "cue", "kind", "fraction", "follows", "evidence"]
    + ["association", "edit"].flatMap { test in
      ["fraction", "fraction_lower", "fraction_upper", "p", "accuracy_before", "accuracy_after"].map { "\(test)_\($0)" }
    }

  var rows: [[String]] {
    models.flatMap { name, reliances in
      reliances.map { reliance in
        let figures = [reliance.real, reliance.edited].flatMap { test in
          [
            test?.fraction.value, test?.fraction.interval?.lower, test?.fraction.interval?.upper, test?.p,
            test?.accuracy?.before, test?.accuracy?.after,
          ]
        }
        return [
          name, reliance.cue.name, reliance.cue.kind.rawValue, DataTable.number(reliance.deciding?.fraction.value),
          "\(reliance.isFollowed)", reliance.deciding?.evidence.rawValue ?? "",
        ] + figures.map(DataTable.number)
      }
    }
  }
}

extension Reliance {
  /// Whether the model follows the cue, in a word or two.
  var answer: String { isFollowed ? "followed" : isLarge ? "uncertain" : deciding == nil ? "not tested" : "not shown" }
}
