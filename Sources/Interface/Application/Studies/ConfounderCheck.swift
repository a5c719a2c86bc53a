import DatasetSources
import Datasets
import Images
import Logging
import Studies
import Terminal
import Training

/// Checks whether the background of a folder's images, or a column of their table, predicts the class.
enum ConfounderCheck {
  /// The R² of the class, predicted from the background, above which the background is considered a shortcut.
  /// In public medical datasets, anatomy alone explains up to 22 %.
  private static let shortcutThreshold = 0.5

  /// Preprocesses and caches the images, checks them, and logs the findings.
  static func run(
    for draft: StudyDraft, datasets: DatasetStore, skipsDamagedFiles: Bool
  ) throws -> StudyDraft.ConfounderCheckResult {
    var settings = draft.dataset
    settings.skipsDamagedFiles = skipsDamagedFiles
    let images = try datasets.dataset(settings, seed: StudyDraft.seed, progress: datasets.report)
    return .done(
      backgroundPredictsClass: draft.needsBackgroundCheck && backgroundPredictsClass(in: images.sets),
      group: draft.needsColumnCheck ? confounder(in: images, for: draft) : nil)
  }

  private static func backgroundPredictsClass(in sets: ImageSets) -> Bool {
    guard let explained = RelatedObjects(sets.all).varianceExplainedByBackground else { return false }
    let percent = Int(100 * max(explained, 0))
    Logger.console.info(
      """
      shortcut check: predicting the class from the image area outside the masks gives an R² of \(percent) % (0 % is \
      no better than guessing, and 100 % is a perfect prediction)
      """)
    return explained > shortcutThreshold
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
