import Columns
import DatasetSources
import Documents
import Images

/// The folds of a cross-validation that a column of the dataset defines.
struct ColumnFolds {
  /// The fold of each image, from 0.
  let indices: [Int]

  /// - Parameter classes: the name of each image's class.
  /// - Throws: `DatasetError` unless each image has a fold, each patient only one, and each fold all classes.
  init(_ name: String, of images: [some DescribedImage], classes: [String], names: ColumnNames, location: String) throws
  {
    func error(_ problem: String) -> DatasetError {
      DatasetError(location, "`split.folds`: \(problem). For random folds, set `folds: 5`")
    }
    guard let column = names.others.firstIndex(where: { $0.lowercased() == name.lowercased() }) else {
      throw error("the dataset has no column \(quoted(name))")
    }
    let cells = images.compactMap { $0.cells.dropFirst(column).first.flatMap(TextNormalization.normalizedValue) }
    guard cells.count == images.count else {
      throw error("\(quoted(name)) is empty for \((images.count - cells.count).counted("image"))")
    }
    guard !DatasetSplit.areNames(cells) else {
      let fix = "Replace `split` by `split: \(YAMLText.scalar(name))` in `columns`"
      throw DatasetError(location, "`split.folds`: the values of \(quoted(name)) are splits, and not folds. \(fix)")
    }
    let values = ClassName.sorted(Set(cells))
    guard (SplitFractions.minFolds...Folds.maxCount).contains(values.count) else {
      throw error(
        "\(quoted(name)) has \(values.count) values, and needs \(SplitFractions.minFolds) to \(Folds.maxCount)"
      )
    }
    for (index, first) in images.patientNumbers.enumerated() where cells[index] != cells[first] {
      // This is an error only for patients that the dataset names. `Leaks` handles those of DICOM headers.
      guard images[index].patient.isStated else { continue }
      throw error("\(images[index].patient.description) is in the folds \(cells[first]) and \(cells[index])")
    }
    for value in values {
      let missing = Set(classes).subtracting(zip(cells, classes).filter { $0.0 == value }.map(\.1))
      guard missing.isEmpty else { throw error("fold \(value) has no images of \(ClassName.phrase(missing.sorted()))") }
    }
    indices = cells.compactMap(values.firstIndex)
  }
}
