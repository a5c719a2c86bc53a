import Conclusions
import Documents
import Files
import Images
import Studies

/// The words for a `Caveat`.
struct CaveatText {
  /// One sentence, which a terminal shows alone.
  let point: String

  /// The sentences that follow it on a page; `nil` for none.
  let explanation: String?

  init(_ point: String, _ explanation: String? = nil) {
    self.point = point
    self.explanation = explanation
  }

  var text: String { [point, explanation].compactMap(\.self).joined(separator: " ") }
}

extension ConclusionText {
  func text(of caveat: Caveat) -> CaveatText {
    switch caveat {
    case .unreadableDatasets(let error):
      return CaveatText("The patients of the test images and the warnings about the images are unknown (\(error)).")
    case .unreadableExternalTests(let file):
      return CaveatText("\(file) cannot be read, so that no external test set counts.", "Run `heatsweep test` again.")
    case .plantedLetter(let name):
      return CaveatText(
        "Do not use these models on real images: a letter was planted as a shortcut.",
        """
        It is on the training images of \(name.inQuotes), and on the test images of the other classes, where models \
        that read it are wrong.
        """)
    case .initialWeights(let warning): return CaveatText(warning.problem, warning.details)
    case .frozenRandomLayers(let arms):
      return CaveatText(
        "The frozen layers of \(arms.map(\.inQuotes).list("and")) have random weights, and not pretrained ones.",
        "These results do not show what the network can learn.")
    case .fallFromValidation(let accuracies):
      let (validation, test) = MetricUnit.fraction.texts(accuracies.validation, accuracies.test)
      let fall = "from \(validation) on validation images to \(test) on test \(accuracies.testedUnits)"
      return CaveatText(
        "Balanced accuracy falls \(fall) (chance: \(NumberText.shortPercent(accuracies.chance))).",
        "Usually, the test images are from another source, or lack a shortcut that the others have.")
    case .optimistic:
      return CaveatText(
        "The winner’s result is optimistic: it was chosen on the images that test it.",
        "So is a second study on them.")
    case .undefinedFolds(let metric, let count, let imageCount, let accuracy):
      let folds = count.counted(source.customDataset?.settings.folds == .sites ? "site" : "fold")
      return CaveatText(
        """
        \(metric.phrase(in: source).capitalizedStart) leaves out \(folds) where it is undefined: accuracy on these \
        \(imageCount.counted("image")) is \(NumberText.percent(accuracy)).
        """)
    case .needsMasks:
      return CaveatText(
        "These results hold only for new images that come with masks.",
        "All images were cropped around their masks, also the test images.")
    case .worseThanGuessing(let arm, let metric, let value):
      let result = "\(metric.phrase(in: source)) is \(NumberText.percent(value))"
      return CaveatText("\(Self.subject(arm)) is worse than guessing: \(result).", usualCauses)
    case .missingFolds(let count, let total):
      return CaveatText(
        "The chosen arm has models for only \(count) of \(total) folds.",
        "Its test result leaves out the images of the others, which may be harder.")
    case .externalImages(let testSet, let warning):
      return CaveatText("External test set \(testSet.inQuotes): \(warning.problem)", warning.details)
    case .harm(let differences): return text(ofHarm: differences)
    case .untestedModels(let count, let total, let testSet):
      return CaveatText(
        "The verdict leaves out \(count) of \(total.counted("model")), which have no results on \(testSet.inQuotes).",
        "Run `heatsweep test` again.")
    case .exploratory:
      return CaveatText(
        "The main comparison was added when its result was known.",
        "Such a result can be due to chance: confirm it with a new study that has another seed.")
    case .missedClasses(let arm, let testSet, let classes):
      let place = testSet.map { "in \($0.inQuotes)" } ?? "in the internal test set"
      return CaveatText("\(Self.subject(arm)) \(classes.clause(place: place, className: source.className)).")
    case .externalLoss(let loss): return CaveatText(sentence(about: loss))
    case .unknownPatients:
      return CaveatText(
        "The intervals leave out the uncertainty from the test set.",
        "The results have no value for each image, or do not say which images belong together.")
    case .swapIsNoEstimate:
      return CaveatText(
        "Accuracy on real images from other sources may be far lower or higher than in the swap test.",
        """
        Objects carry a part of a shortcut with them, such as their light or their pose, and their masks can cut off \
        parts that define the class.
        """)
    case .untestedBackground(let obstacle):
      return CaveatText("The background was not tested: \(obstacle.text).")
    case .pooledHeatmaps(let arms): return CaveatText(ConclusionText.poolingSentence(arms))
    case .possibleReliance(let arm, let gap):
      return CaveatText(
        "\(Self.subject(arm)) may rely on the background; the swap test is undecided.",
        "Its \(gap.figures), which chance and imperfect regions may explain.")
    case .unprovenAdjustment(let column, let arm):
      return CaveatText("\(arm.inQuotes) is trained against \(column.inQuotes), but is not shown to help.")
    case .inseparableProperties(let names):
      return CaveatText(
        """
        The result cannot be told from a shortcut: the classes differ in \(Array(names.prefix(3)).list("and")), with \
        too few exceptions for a test.
        """,
        "If that is a true sign, set `not_shortcuts: [\(names.joined(separator: ", "))]`.")
    case .dataset(let warning):
      guard let bias = warning.testSetBias else { return CaveatText(warning.problem, warning.details) }
      guard warning.property == nil else { return CaveatText("The data permit a shortcut: \(bias).") }
      return CaveatText("Accuracy on images from elsewhere may be far lower: \(bias).")
    case .reliance(let reliance):
      return CaveatText(reliance.sentence(about: Self.subject(reliance.arm), shortcut: source.shortcut))
    case .emptyMaps(let arms):
      let parts = arms.map { "\(NumberText.percent($0.fraction)) in arm \($0.arm) (\($0.method.title))" }
      return CaveatText(
        "Many heatmaps are empty: \(parts.list("and")).",
        """
        An empty heatmap has nothing outside the mask, and so gets the best wrong-reasons score; judge such an arm by \
        its accuracy.
        """)
    case .mixedDevices(let count):
      return CaveatText(
        "The models of \(count.counted("replicate")) were trained partly on GPUs and partly on CPUs.",
        "Differences between arms may be due to rounding.")
    case .mixedInstructionSets(let pairs):
      return CaveatText(
        "The models of \(pairs.text) were trained with different instruction sets, \(pairs.valueText).",
        "Differences between arms may be due to rounding. With `instruction_set: avx2`, all CPUs round alike.")
    case .mixedTrainingVersions(let versions):
      return CaveatText(
        "The models are not comparable: they have training versions \(versions.map(String.init).list("and")).",
        """
        Differences between arms may be due to changes in heatsweep; see the column `training_version` of results.csv. \
        To rule that out, run the study again in another directory.
        """)
    case .mixedObjectives(let arms):
      return CaveatText(
        """
        The search of \(arms.map(\.inQuotes).list("and")) may have missed the best settings: it compared some trials \
        with their robust accuracy, and others without.
        """,
        """
        This happens if `evaluation.robustness` is edited during a search. Run the study file with \
        another `--output`.
        """)
    case .mixedBuilds(let pairs):
      return CaveatText(
        "The models of \(pairs.text) were trained by different builds of heatsweep, \(pairs.valueText).",
        "Differences between arms may be due to changes in the program. To rule that out, run the study again.")
    case .betterModelsExcluded(let excluded, let included):
      return CaveatText(
        """
        The excluded models have a higher test accuracy than the others, \(NumberText.percent(excluded)) against \
        \(NumberText.percent(included)).
        """, "The included models may rely on a shortcut that the validation images share.")
    }
  }

  static func poolingSentence(_ arms: [String]) -> String {
    let names = arms.map(\.inQuotes).list("and")
    return "The models of \(names) classify only the predicted region, which by itself keeps their maps in it."
  }

  /// Names every arm, or gives the range of the others if there are many.
  private func sentence(about loss: ExternalLoss) -> String {
    let unit = loss.metric.quantity.unit
    let others = loss.arms.dropFirst()
    var parts = loss.arms.prefix(others.count > 2 ? 1 : .max).enumerated().map { index, change in
      let (before, after) = unit.texts(change.own, change.external)
      let fall = "\(index == 0 ? "falls " : "")from \(before) to \(after)"
      return (isLarge: change.isLarge, text: "\(change.isLarge ? fall : "is \(after)") for \(change.arm.inQuotes)")
    }
    if others.count > 2, let low = others.map(\.external).min(), let high = others.map(\.external).max() {
      let (lowest, highest) = unit.texts(low, high)
      parts.append((false, "is \(lowest) to \(highest) for the \(others.count) other arms"))
    }
    let texts = (parts.filter(\.isLarge) + parts.filter { !$0.isLarge }).map(\.text)
    let areAllWorse = loss.arms.count > 1 && loss.arms.allSatisfy(\.isLarge)
    let subject = areAllWorse ? "All arms are" : "\(Self.subject(loss.arms[0].arm)) is"
    let classes = loss.commonClassCount.map { $0 == 1 ? " on its only class" : " on the \($0) common classes" } ?? ""
    let metric = loss.metric.phrase(in: source) + classes
    return "\(subject) far worse on \(loss.testSet.inQuotes): \(metric) \(texts.list("and"))."
  }

  private func text(ofHarm differences: [Difference]) -> CaveatText {
    let heading = differences.first.map { first in
      let scope = conclusion.testSet != nil && first.testSet == nil ? "internal " : ""
      return " than \(first.reference.inQuotes) in \(scope)\(first.metric.phrase(in: source))\(location(first.testSet))"
    }
    let arms = differences.map { "\($0.arm.inQuotes) by \($0.amount)" }
    return CaveatText("Worse\(heading ?? ""): \(arms.joined(separator: ", ")).")
  }
}

extension SplitAccuracies {
  var testedUnits: String { countsTestPatients ? "patients" : "images" }
}

extension Caveat.MixedPairs {
  fileprivate var text: String { "\(count) of \(total.counted("pair"))" }

  fileprivate var valueText: String { values.list("and") }
}

extension [MissedClass] {
  private static let maxNamedCount = 2

  /// Returns what follows the subject in a sentence, such as "finds none of the 40 cases of “rust” in “field”".
  func clause(place: String, className: (String) -> String) -> String {
    let named = prefix(Self.maxNamedCount).map { missed in
      let part = missed.sensitivity == 0 ? "none" : "only \(NumberText.percent(missed.sensitivity))"
      return "\(part) of the \(missed.count.counted("case")) of \(className(missed.name).inQuotes)"
    }
    let rest = count > named.count ? ", and misses \(count) classes in all" : ""
    return "finds \(named.list("and")) \(place)\(rest)"
  }
}
