import Conclusions
import Foundation

extension MeanConfusion {
  /// Returns the matrix as a table. With many classes, the table lists the most frequent errors.
  /// - Parameter caption: the start of the caption, which names the model and the test set.
  func table(classes: [String], caption: RichText) -> Table {
    classes.count > 10
      ? errorTable(classes: classes, caption: caption) : matrixTable(classes: classes, caption: caption)
  }

  private func matrixTable(classes: [String], caption: RichText) -> Table {
    let rows = classes.indices.map { row -> [RichText] in
      let cells = classes.indices.map { column -> RichText in
        let count = String(format: "%.1f", counts[row][column]).replacing(".0", with: "")
        let text = row == column ? RichText.strong(count) : RichText(count)
        return text.noting(NumberText.percent(fraction(of: row, predictedAs: column)))
      }
      return [RichText(classes[row])] + cells
    }
    return Table(
      caption: caption + "Rows: true classes; columns: predicted classes. Bold: correct.",
      columns: [.text("true class")] + classes.map { .number($0) }, rows: rows)
  }

  private func errorTable(classes: [String], caption: RichText) -> Table {
    Table(
      caption: caption + "The most frequent wrong predictions for each class.",
      columns: [.text("true class"), .number("cases"), .number("correct"), .text("mistaken for")],
      rows: classes.indices.map { row in
        // Wrong predictions are sorted by decreasing count, then by class.
        let counts = self.counts[row]
        let wrong = classes.indices.filter { $0 != row && counts[$0] > 0 }.sorted {
          (counts[$1], $0) < (counts[$0], $1)
        }
        let texts = wrong.prefix(3).map { "\(classes[$0]) \(NumberText.percent(fraction(of: row, predictedAs: $0)))" }
        return [
          classes[row], "\(observationCount(of: row))",
          NumberText.percent(fraction(of: row, predictedAs: row)),
          texts.isEmpty ? "–" : texts.joined(separator: ", "),
        ].map { RichText($0) }
      })
  }
}
