import DatasetSources
import Documents
import Images

/// Checks that what a table says about splits and patients is not lost.
extension DatasetChecks {
  /// Warns about table columns that seem to define splits or folds, if the images are split at random instead.
  func checkUnusedSplits() {
    guard manifest.randomSplits.contains(.training), settings.folds?.areGiven != true, settings.splitFiles == nil else {
      return
    }
    guard manifest.randomSplits.contains(.test) else { return checkValidationFolds() }
    checkOwnColumns()
  }

  private func checkValidationFolds() {
    for name in manifest.columnNames.others where ColumnMeaning.namesFolds(name) {
      warn(
        isSerious: true, "The column \(quoted(name)) is not used, and validation images are drawn at random.",
        details: "The test set is the dataset’s own. To validate on a fold, give its images the split `val`.")
    }
  }

  private func checkOwnColumns() {
    for (index, name) in manifest.columnNames.others.enumerated() {
      let cells = Set(samples.compactMap { $0.cells.dropFirst(index).first })
      let values = Set(cells.compactMap(TextNormalization.normalizedValue))
      let areSplits = DatasetSplit.areNames(values)
      let hasSplits = DatasetSplit.areNames(values.filter { DatasetSplit(name: $0) != nil })
      guard values.count > 1, hasSplits || ColumnMeaning.namesSplits(name) else { continue }
      let fix =
        if areSplits {
          "set `columns: {split: \(YAMLText.scalar(name))}`"
        } else if ColumnMeaning.namesFolds(name), values.count >= SplitFractions.minFolds {
          "set `split: {folds: \(YAMLText.scalar(name))}`"
        } else {
          "add a column `split` with `train`, `val` and `test`"
        }
      warn(
        isSerious: true, "The column \(quoted(name)) is not used, and images are split at random. To use it, \(fix).",
        details: "If the column keeps the images of each patient together, a random split makes the results too good.")
    }
  }

  /// Warns about patient and class names that a spreadsheet has converted, for example to dates or rounded numbers,
  /// since different names may have become equal.
  func checkSpreadsheetDamage() {
    guard settings.source.layout?.table != nil else { return }
    let month = "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)"
    let damages = [
      ("numbers in scientific notation", #"\d([.,]\d+)?e\+\d+"#), ("numbers rounded to 15 digits", #"[1-9]\d{14}0+"#),
      ("dates", #"\d\d?[-. ]+\#(month)([-. ]\d+)?|\#(month)[- ]\d\d|\d\d?/\d\d?/\d{4}"#),
      ("errors of formulas", #"#+|#(ref!|value!|name\?|num!|div/0!)"#),
    ]
    let patients = manifest.entries.compactMap(\.patient.name).uniqued()
    for (subject, all) in [("patients", patients), ("classes", summary.classes)] {
      // Intact numbers can end with 0 by chance. If any long number ends with another digit, the column was not
      // rounded.
      let areLongNumbersIntact = all.contains { $0.count > 15 && $0.allSatisfy(\.isNumber) && $0.last != "0" }
      let names = all.filter { !$0.allSatisfy(\.isNumber) || ($0.count > 15 && !areLongNumbersIntact) }
      for (damage, pattern) in damages {
        guard let regex = try? Regex(pattern).ignoresCase(),
          let example = names.first(where: { $0.wholeMatch(of: regex) != nil })
        else { continue }
        warn(
          isSerious: true,
          DatasetMessage(
            "Names of \(subject) are \(damage)", suchAs: quoted(example),
            ": a spreadsheet may have made different names equal."),
          details: "Export the table again from its source, with this column as text.")
      }
    }
  }
}
