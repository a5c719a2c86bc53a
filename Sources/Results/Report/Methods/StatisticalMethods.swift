import Conclusions
import Documents
import Images
import Statistics
import Studies

/// The sentences of the methods section about the hypothesis tests.
extension StudyReport {
  var testParagraphs: [[String?]] {
    [pooledTests + [intervalsOfMeans], testsOverModels, decisions, [columnTests], [meansOfLabels]]
  }

  private var meansOfLabels: String? {
    guard !findings.labelTables.isEmpty else { return nil }
    return """
      Each label was a binary task with its own models, on the same split. For means over labels, the influences of \
      each \(unit) on all labels were added. Findings were corrected for the number of labels, and differences in the \
      mean AUROC and average precision by Bonferroni’s method, as two further labels.
      """
  }

  /// The description of the tests over patients and models; empty unless patients count as evidence.
  private var pooledTests: [String] {
    let pooled = analysis.comparisons.filter { $0.pooled != nil }
    guard !pooled.isEmpty else { return [] }
    let clusters = unit == "image" ? "" : " with all images of a \(unit) as one cluster"
    var sentences = [
      """
      Arms were compared by the means of their models, paired by \(unit), in a t test that is heatsweep’s own. Like \
      the multi-bootstrap (Sellam et al., 2022), it covers the sampling of both \(unit)s and models, but it adds two \
      variances instead of resampling. That from the \(unit)s was computed by the delta method\(clusters), with \
      classes and folds as collapsed strata (Wolter, 2007).
      """
    ]
    let withFolds = pooled.filter { $0.experiment.source.foldCount != nil }
    if !withFolds.isEmpty {
      sentences.append(
        """
        In cross-validations, the models of a fold were averaged, and the variance between folds was corrected for \
        their overlapping training sets (Nadeau and Bengio, 2003).
        """)
    }
    if withFolds.contains(where: { $0.testSet == nil }) {
      sentences.append(
        """
        The errors of out-of-fold predictions are correlated, and no estimator of their variance is unbiased (Bengio \
        and Grandvalet, 2004). It was multiplied by \(NumberText.short(PooledDifference.crossValidationFactor)), a \
        factor from heatsweep’s own simulations.
        """)
    }
    if pooled.contains(where: { $0.pooled?.areStable == true }) {
      sentences.append(
        """
        If both arms were linear probes that were fitted to convergence, and the metric needs no threshold, the \
        variance from the models was set to 0. This rule is heatsweep’s inference from a result on stable algorithms \
        (Bayle et al., 2020).
        """)
    }
    sentences.append(
      """
      Confidence intervals and two-sided p-values use approximate degrees of freedom (Satterthwaite, 1946), with two \
      additions. The degrees of freedom were at most \(maxDegreesOfFreedom) and, if the variance was estimated from m \
      models or folds, at most (m − 1)². By the rule of three, an interval also allowed for about 3 in n \
      \(unit)s unlike those tested, within rare classes too.
      """)
    return sentences
  }

  private var intervalsOfMeans: String? {
    guard study.experiments.contains(where: { $0.source.countsPatients(in: .testAccuracy) }) else { return nil }
    return """
      For a fraction, the mean of an arm has a score interval (Wilson, 1927) with a t quantile, for the effective \
      number of \(unit)s (Korn and Graubard, 1998).
      """
  }

  /// The noun for the independent units among the test images.
  private var unit: String { main?.experiment.unitNoun ?? "image" }

  /// The description of the screening and of the test within classes; `nil` unless a column was tested or adjusted for.
  private var columnTests: String? {
    guard columns.contains(where: { !$0.effects.isEmpty || !$0.adjustments.isEmpty }) else { return nil }
    return """
      All columns of the dataset, with many numbers divided at their median, were tested for an association with the \
      class in the training images, by permuting the \(unit)s, with mutual information as the statistic, and with \
      Bonferroni’s correction at a level of \(AssociationTest.level). For each value of an associated column, the \
      rate at which models predicted the classes that it is associated with was compared between the test images with \
      and without this value, within the true classes and, if the folds were sites, within these. The strata had \
      Mantel–Haenszel weights (Mantel and Haenszel, 1959). By heatsweep’s own rule, the variance is the larger of the \
      jackknife’s over the \(unit)s and that for exchangeable errors within \(unit)s. \
      Models are said to rely on a column if a two-sided p-value is below \
      \(NumberText.short(GroupComparison.significanceLevel)) after Bonferroni’s correction for the values, columns and \
      arms. The accuracy balanced over classes and groups is the mean over their combinations of at least \
      \(Metric.Quantity.minPatientsPerSubgroup) \(unit)s.
      """
  }

  private var testsOverModels: [String] {
    let statistics = analysis.comparisons.compactMap(\.statistics)
    guard !statistics.isEmpty else { return [] }
    var sentences: [String] = []
    if statistics.contains(where: { $0.pairs != nil }) {
      sentences.append("The means of matched arms were compared by two-sided paired t tests over the models.")
    }
    if statistics.contains(where: { $0.pairs == nil }) {
      sentences.append(
        """
        The means of independent arms were compared by two-sided t tests over the models, with separate variances and \
        the degrees of freedom of the smaller arm.
        """)
    }
    sentences.append(
      """
      By heatsweep’s own rule for few models, no p-value is smaller than the smallest one that an exact rank test \
      (Wilcoxon, 1945; Mann and Whitney, 1947) can reach with as many models. The mean of an arm has a t interval over \
      its models. These intervals leave out the sampling of the test images, and are not given if all seeds have the \
      same result. By the rule of three, equivalence also required at least \
      \(ArmComparison.minTestImageCount(margin: study.equivalenceMargin)) test images. \
      To account for excluded trials (diverged, below the accuracy threshold, or failed), these \
      comparisons were repeated by Mann–Whitney U tests, with such trials ranked worst (Lachin, 1999).
      """)
    return sentences
  }

  /// The sentences that hold for both kinds of tests.
  private var decisions: [String] {
    let tested = analysis.comparisons.filter { $0.test != nil }
    guard !tested.isEmpty else { return [] }
    var sentences: [String] = []
    let matchedCount = tested.count { comparison in
      comparison.statistics.map { $0.pairs != nil } ?? comparison.isMatched
    }
    if matchedCount > 0 {
      let scope = matchedCount == tested.count ? "" : " in \(matchedCount) of the \(tested.count) comparisons"
      sentences.append("Models were matched by their seeds\(scope).")
    }
    let familySizes = Set(tested.map(\.familySize)).sorted()
    let isCorrected = familySizes != [1]
    if isCorrected {
      sentences.append(
        """
        The p-values were adjusted by Holm’s method (Holm, 1979) for \(familySizes.map(String.init).list("or")) \
        comparisons, as the table of comparisons states. Intervals were not adjusted.
        """)
    }
    sentences.append(
      """
      Differences are called significant if \(isCorrected ? "the adjusted p" : "p") is below \
      \(NumberText.short(GroupComparison.significanceLevel)). Otherwise, arms are called equivalent if the 95\u{A0}% \
      confidence interval is within ±\(NumberText.short(study.equivalenceMargin * 100)) percentage points.
      """)
    return sentences
  }
}
