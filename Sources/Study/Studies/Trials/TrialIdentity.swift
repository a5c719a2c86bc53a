import Demos
import Documents
import Files
import Foundation
import Images
import Search

extension Trial {
  /// The SHA-256 digest of everything that determines the trained model, in hexadecimal digits.
  ///
  /// If a study file is edited, a trial keeps the result of a stored trial with the same identity. Names, paths, the
  /// number of trials and the evaluation are therefore not part of it. Neither is the device, which only affects the
  /// rounding, unless the user asks for identical rounding with `instruction_set`.
  package var identity: String {
    sha256((trainingInputs.map { "\($0.field) \($0.json)\n" }.joined() + (alternativesDigest ?? "")).utf8)
  }

  /// Returns the changes since an earlier trial that require retraining.
  package func trainingChanges(since old: Trial) -> [SettingChange] {
    // All random numbers and sampled values depend on the seed.
    guard seed == old.seed else { return [SettingChange("seed")] }
    let changes = zip(old.trainingInputs, trainingInputs).filter { $0.json != $1.json }
    let fields = changes.flatMap { $1.changes(since: $0) }.uniqued()
    guard fields.isEmpty, alternativesDigest != old.alternativesDigest else { return fields }
    return [SettingChange("a setting of one of its choices")]
  }

  /// Everything that determines the trained model. All trials have the same inputs, in the same order.
  ///
  /// Identities are saved with results, so these inputs and their order are frozen, which `CompatibilityTests` checks.
  /// A setting that is added after 1.0 must be left out of `identity` while it has its default value.
  private var trainingInputs: [TrainingInput] {
    let images = experiment.images
    let counts = [("training", images.training), ("validation", images.validation), ("test", images.test)]
    let settings = ArmSetting.all.map { setting in
      TrainingInput(setting.name, setting.hashedValue(arm)) {
        setting.columns.compactMap { column in column.valueInArm(arm).map { (column.field, "\($0)") } }
      }
    }
    let others = [
      TrainingInput("seed", [seed, imageSeed]),
      imageSourceInput,
      TrainingInput("group", groupDigest),
      TrainingInput("images", images) { counts.map { ("images.\($0)", "\($1)") } },
      TrainingInput("precision", experiment.usesBFloat16),
      TrainingInput("instruction_set", instructionSet),
      searchSpaceInput,
    ]
    return others + settings
  }

  /// The search space of a Bayesian sampler. It is hashed, since the trial's values are unknown until it begins.
  private var searchSpaceInput: TrainingInput {
    let space = arm.isAdaptive ? arm.searchSpace : SearchSpace()
    return TrainingInput("sampler", space) { space.dimensions.map { ($0.name, "\($0)") } }
  }

  /// The digest of the images' subgroup labels; `nil` unless the model depends on them.
  private var groupDigest: String? {
    // A Bayesian sampler may still choose a mitigation with group logit adjustment.
    let mayAdjust = arm.adjustsForGroups || alternativesDigest != nil
    // Counterexamples are excluded from ordinary training, so that these groups affect every arm.
    let hasCounterexamples = experiment.source.format.groups == CounterexampleGroup.names
    return mayAdjust || hasCounterexamples ? experiment.source.customDataset?.group?.digest : nil
  }

  /// The images, identified by their contents and not by their location.
  private var imageSourceInput: TrainingInput {
    switch experiment.source {
    case .generated(let generator):
      return TrainingInput("scenario", generator.mappingPath { _ in "" })
    case .custom(let dataset):
      var format = dataset.format
      format.groups = nil
      return TrainingInput(
        "data", DatasetContents(digest: dataset.digest, format: format, folds: dataset.foldCounts, fold: fold))
    }
  }
}

extension Arm {
  /// See `Trial.alternativesDigest`.
  var alternativesDigest: String? {
    guard isAdaptive, !otherAlternatives.isEmpty else { return nil }
    let inputs = alternatives.flatMap { arm in ArmSetting.all.map { TrainingInput($0.name, $0.hashedValue(arm)) } }
    return sha256(inputs.map(\.json).joined(separator: "\n").utf8)
  }
}

/// A setting or dataset that determines a trained model, and is therefore hashed into `Trial.identity`.
private struct TrainingInput {
  /// The field of the study file that the value comes from.
  let field: String

  private let value: any Encodable

  /// Returns the nested values as texts for messages, by the paths of their fields; empty if it has no such texts.
  private let texts: () -> [(field: String, text: String)]

  private static let maxTextLength = 24

  init(_ field: String, _ value: any Encodable, texts: @escaping () -> [(field: String, text: String)] = { [] }) {
    self.field = field
    self.value = value
    self.texts = texts
  }

  /// The value in a form that is equal for equal values.
  var json: String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    encoder.nonConformingFloatEncodingStrategy = .convertToString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    do {
      return String(decoding: try encoder.encode(value), as: UTF8.self)
    } catch {
      preconditionFailure("`\(field)` cannot be encoded, although every trial is stored: \(error)")
    }
  }

  /// Returns the nested fields whose texts differ from those of an earlier value, or else the name of the whole field.
  func changes(since old: TrainingInput) -> [SettingChange] {
    let changes = texts().compactMap { field, text -> SettingChange? in
      guard let oldText = old.texts().first(where: { $0.field == field })?.text, oldText != text else { return nil }
      let isShort = max(oldText.count, text.count) <= Self.maxTextLength
      return SettingChange(field, isShort ? .values(old: oldText, new: text) : .unknown)
    }
    return changes.isEmpty ? [SettingChange(field)] : changes
  }
}

/// The images of a user's dataset that a trial learns from.
private struct DatasetContents: Encodable {
  let digest: String
  let format: ImageFormat
  let folds: [ImageCounts]?
  let fold: Int?
}
