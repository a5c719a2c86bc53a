import Attribution
import Datasets
import Studies
import TrialResults

/// Something that may invalidate the main result of an experiment.
package enum Caveat: Codable, Sendable, Equatable {
  package struct EmptyMaps: Codable, Sendable, Equatable {
    package let arm: String
    package let method: AttributionMethodKind
    package let fraction: Double
  }

  /// The pairs of compared models that differ in a property of their machines.
  package struct MixedPairs: Codable, Sendable, Equatable {
    package let count: Int
    package let total: Int

    /// The values of the property in these pairs, in alphabetical order.
    package let values: [String]
  }

  case unreadableDatasets(error: String)
  case unreadableExternalTests(file: String)

  /// A letter was planted on the training images of a class.
  case plantedLetter(className: String)

  /// Initial weights need other conventions, or were trained on test or validation images.
  case initialWeights(warning: DatasetWarning)

  /// These arms have layers that are neither pretrained nor trained.
  case frozenRandomLayers(arms: [String])

  /// The chosen model is far worse on the study's own test images than on its validation images.
  case fallFromValidation(accuracies: SplitAccuracies)

  /// The chosen model has won a search on the images that test it.
  case optimistic

  /// The metric is undefined on some folds, such as sites with one class. The accuracy is that on their images.
  case undefinedFolds(metric: Metric, count: Int, imageCount: Int, accuracy: Double)

  /// The test images were cropped around their masks.
  case needsMasks

  /// An arm can be better than another one, and still be worse than guessing.
  case worseThanGuessing(arm: String, metric: Metric, value: Double)

  /// Folds differ in their difficulty, so that the test result of only some of them may be far off.
  case missingFolds(count: Int, total: Int)

  /// Images of an external test set were left out or are no evidence.
  case externalImages(testSet: String, warning: DatasetWarning)

  /// Arms that are significantly worse than one reference, by one metric on one test set.
  case harm(differences: [Difference])

  /// Models that were trained, or trained again, after an external test have no results there.
  case untestedModels(count: Int, total: Int, testSet: String)

  /// The main comparison was added when its result was known.
  case exploratory

  /// The chosen arm almost never finds some classes. `testSet` is `nil` for the internal test set.
  case missedClasses(arm: String, testSet: String?, classes: [MissedClass])

  /// The chosen arm is far worse on an external test set than on the study's own test images.
  case externalLoss(loss: ExternalLoss)

  case unknownPatients

  /// The swap test has chosen the model, but does not say how good it is elsewhere.
  case swapIsNoEstimate

  /// The swap test was skipped, and nothing else says whether the models rely on the background.
  case untestedBackground(obstacle: SwapResult.Obstacle)

  /// The swap test is undecided about the reference.
  case possibleReliance(arm: String, gap: BackgroundGap)

  /// Models follow a column, and the arm that is adjusted for it is not clearly better.
  case unprovenAdjustment(column: String, arm: String)

  case dataset(warning: DatasetWarning)

  /// These properties of the images reveal the class, and too few images contradict them to test whether models do
  /// anything else.
  case inseparableProperties(names: [String])

  /// The chosen arm relies on the irrelevant region, or may.
  case reliance(reliance: ShortcutReliance)

  case emptyMaps(arms: [EmptyMaps])

  /// Heatmaps decide, but these arms classify only the predicted region, so that theirs lie in it without any loss.
  case pooledHeatmaps(arms: [String])

  /// Models that are compared in pairs were trained on different kinds of devices.
  case mixedDevices(replicateCount: Int)

  /// The two models of some pairs were trained on CPUs with different instruction sets.
  case mixedInstructionSets(pairs: MixedPairs)

  /// The models were trained by these values of `TrainingVersion`, in ascending order.
  case mixedTrainingVersions(versions: [Int])

  /// The two models of some pairs were trained by different builds of the program.
  case mixedBuilds(pairs: MixedPairs)

  /// The sampler or the pruner of these arms has compared some trials with their robust accuracy, and others without.
  case mixedObjectives(arms: [String])

  /// The threshold on validation images, which share the shortcuts of the training, has excluded the better models.
  case betterModelsExcluded(excludedAccuracy: Double, includedAccuracy: Double)

  /// Whether the caveat is about a property of the images that reveals a class.
  package var isAboutProperty: Bool {
    switch self {
    case .dataset(let warning): warning.property != nil
    case .inseparableProperties: true
    default: false
    }
  }
}
