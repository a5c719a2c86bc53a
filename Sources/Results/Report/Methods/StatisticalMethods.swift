import Conclusions
import Datasets
import Documents
import Statistics
import Studies

/// The sentences of the methods section about the hypothesis tests.
extension StudyReport {
  var testParagraphs: [[String?]] {
    [[intervalsOfMeans, meansOfLabels, crossValidation], comparisonSentences, [drops, columnTests]]
  }

  /// The noun for the independent units among the test images.
  private var unit: String { main.chosenArm.unitNoun }

  private var intervalsOfMeans: String {
    guard study.experiments.contains(where: { $0.source.countsPatients(in: .testAccuracy) }) else {
      return "The mean of an arm has a t interval over its models, which leaves out the sampling of the test images."
    }
    return """
      Variances over \(unit)s were computed by the delta method, with classes, folds and labels as collapsed strata \
      (Wolter, 2007). The mean of an arm has a score interval (Wilson, 1927) for the effective number of \(unit)s, in \
      a variant of a method for surveys (Korn and Graubard, 1998).
      """
  }

  private var meansOfLabels: String? {
    guard analysis.tasks.contains(where: \.hasLabels) else { return nil }
    return """
      Each label was a binary task with its own models. All labels were tested on the same \(unit)s, and the \
      intervals of their means take that into account.
      """
  }

  private var crossValidation: String? {
    guard study.experiments.contains(where: { $0.source.foldCount != nil }) else { return nil }
    return """
      The errors of a cross-validation are correlated, and no estimator of their variance is unbiased (Bengio and \
      Grandvalet, 2004). It was multiplied by \(NumberText.short(ModelScores.crossValidationFactor)), a factor from \
      heatsweep’s own simulations.
      """
  }

  private var comparisonSentences: [String] {
    let tested = comparisons.filter { $0.test != nil }
    guard !tested.isEmpty else { return [] }
    var sentences: [String] = []
    if tested.contains(where: { $0.test?.patientVariance != nil }) {
      sentences.append(
        """
        Arms were compared by a two-sided score test that is paired by \(unit), and that extends McNemar’s test for \
        clustered data (Eliasziw and Donner, 1991) to other metrics, with an adjustment for small counts (Bonett and \
        Price, 2012). The variance between models was added with its own t quantile (Banerjee, 1961). This combination \
        is heatsweep’s own.
        """)
    }
    if tested.contains(where: { $0.arm.source.foldCount != nil }) {
      sentences.append(
        "The variance between folds was corrected for their overlapping training sets (Nadeau and Bengio, 2003).")
    }
    if tested.contains(where: { $0.test?.patientVariance == nil }) {
      sentences.append(
        """
        Without results for single test images, arms were compared by two-sided t tests over the models. By \
        heatsweep’s own rule, no p-value is smaller than an exact rank test (Wilcoxon, 1945; Mann and Whitney, 1947) \
        can give.
        """)
    }
    return sentences + [
      """
      Models were paired by their seeds in \(tested.count(where: \.isMatched)) of \
      \(tested.count.counted("comparison")). A difference is significant if its p-value is below \
      \(NumberText.short(significanceLevel)) after Holm’s correction (Holm, 1979). Otherwise, arms are equivalent if \
      the 95\u{A0}% confidence interval is within ±\(NumberText.short(study.equivalenceMargin * 100)) percentage \
      points.
      """
    ]
  }

  private var drops: String {
    """
    A drop in accuracy on other or edited images counts if its interval (Newcombe, 1998) lies above \
    \(NumberText.short(100 * Drop.tolerance)) percentage points.
    """
  }

  /// The description of the screening and of the test within classes; `nil` unless a column was tested.
  private var columnTests: String? {
    guard analysis.experiments.flatMap(\.columns).contains(where: { !$0.effects.isEmpty }) else { return nil }
    return """
      Columns were tested for an association with the class by permuting the training \(unit)s, at a level of \
      \(AssociationTest.level) for all together. For each associated column, the predictions for test images with and \
      without a value were compared within the true classes (Mantel and Haenszel, 1959), by an exact test over the \
      \(unit)s (Birch, 1964) and by a cluster-robust t test, with Bonferroni’s correction for the two tests, the \
      values, the columns, the arms and any labels.
      """
  }
}
