import DatasetSources
import Datasets
import Logging
import Studies
import Terminal

/// Checks whether a column of a folder's table predicts the class.
enum ConfounderCheck {
  /// Preprocesses and caches the images, checks them, and logs the findings.
  static func run(
    for draft: StudyDraft, datasets: DatasetStore, skipsDamagedFiles: Bool
  ) throws -> StudyDraft.ConfounderCheckResult {
    var settings = draft.dataset
    settings.skipsDamagedFiles = skipsDamagedFiles
    let images = try datasets.dataset(settings, seed: StudyDraft.seed, progress: datasets.report)
    return .done(group: confounder(in: images, for: draft))
  }

  /// Returns the column of the image table that is associated with the class; `nil` if there is none.
  private static func confounder(in images: PreparedDataset, for draft: StudyDraft) -> ScreenedColumn? {
    guard let column = images.summary.screening.proposedGroup else { return nil }
    let consequence =
      column.canBeAdjustedFor
      ? "the arm `\(draft.adjustedArmName)` adjusts for it"
      : "the training set has too few bias-conflicting images (exceptions to this association) to adjust for it"
    Logger.console.info("the column \(quoted(column.name)) is associated with the class; \(consequence)")
    return column
  }
}
