import Demos
import Documents
import Foundation

extension Experiment {
  /// The fields that a study file may set for the study or an experiment.
  static let settings: [Setting<Experiment>] = [
    Setting(
      "precision",
      """
      The [precision](pretrained.md#precision) of matrix products in frozen layers: `int16` (default), `float32`, \
      `bfloat16` for transformers, or `auto`, which is `bfloat16` if the CPU on which the study begins has \
      instructions for it, and otherwise `int16`. All but `float32` also let GPUs train in \
      [mixed precision](pretrained.md#mixed-precision).
      """
    ) { $0.precision = try $1.choice(Precision.self) },
    Setting(
      "images",
      """
      For a `scenario` (demo dataset), the number of images in each split, a multiple of its four classes, such as \
      `{training: 1200, validation: 100, test: 300}`. All three numbers are required.
      """
    ) { $0.images = try ImageCounts($1) },
    Setting(
      "trials_per_arm",
      """
      The number of models per arm; 3 by default. A cross-validation trains each configuration on all folds, and \
      rounds the number up to a multiple of the folds. Linear probes that all seeds make equal are trained once.
      """
    ) { $0.trialsPerArm = try $1.integer(in: 1...Study.maxTrials) },
    Setting(
      "final_trials",
      """
      After the searches, trains each arm's [winner](searching.md#tuning-and-comparing-methods) with this many new \
      seeds, on every fold. Only these models are compared and exported. An arm without a search has no other trials.
      """
    ) { $0.finalTrials = try $1.integer(in: 1...Study.maxTrials) },
    Setting(
      "min_selection_accuracy",
      """
      Models with a lower accuracy on validation images are excluded from comparisons; none by default. With masks, \
      this is the robust accuracy, for which irrelevant regions are replaced with those of an image of another class.
      """
    ) { $0.minSelectionAccuracy = try $1.number(in: StudyLimits.fraction) },
    Setting(
      "min_validation_accuracy",
      """
      Models with a lower accuracy on unedited validation images are excluded from comparisons, as in the paper. The \
      validation images have the shortcuts of the training images, so that this may favor the models that use them.
      """
    ) { $0.minValidationAccuracy = try $1.number(in: StudyLimits.fraction) },
    Setting(
      "evaluation",
      """
      `methods` is a list of [attribution methods](reference-metrics.md#attribution-methods), or `all`; `hirescam` and \
      `gradcam` by default. `slow_method_images` is the number of test images per class for `integrated_gradients`, \
      `occlusion`, deletion and insertion. `robustness: false` skips the tests that edit irrelevant regions. \
      `concepts: false` skips the search for [concepts](cues.md), and the tests of concepts and properties. \
      `variants: false` skips the tests with a demo dataset's \
      shortcut removed, added or swapped. For two classes, `sensitivity: 0.9` sets the \
      [threshold](testing.md#probabilities-and-the-threshold) for this sensitivity instead of the best balanced \
      accuracy. `swap_test` is `auto`, which runs the [swap test](swap-test.md) unless there are masks, `always` or \
      `never`. `metric` [selects epochs, trials and the model](statistics.md#the-score): `score` (default), \
      `balanced_accuracy`, `auroc`, `worst_group_accuracy` or `loss`.
      """
    ) { $0.evaluation = try EvaluationPlan($1) },
    Setting(
      "retired_arms",
      """
      A list of arms, other than the reference, that stay in the tables but are never \
      [chosen](statistics.md#the-choice-of-the-model). Their `ignore` no longer names a shortcut.
      """
    ) {
      $0.retiredArms = try $1.items(expected: "names of arms").map { try $0.text(expected: "an arm") { _ in true } }
    },
  ]

  package static let fields =
    settings.map(\.definition) + [
      FieldDefinition("arms", "The groups of models to compare: a list, each with a `name` and its own settings.")
    ]

  static let fieldNames = fields.names + Arm.fields.names

  /// The fields that select the dataset. These fields can be set only for an experiment, not for the study or an arm.
  package static let sourceFields = [
    FieldDefinition(
      "scenario",
      """
      Synthetic cardiac images: `size` and `tag`, the paper's experiments 1 and 2, or a white box, the marker, whose \
      position encodes the class: `corner`, `edge`, or `near` the heart.
      """),
    FieldDefinition(
      "shortcut_strength",
      """
      The probability, 0 to 1, that the marker of the scenario `tag` encodes the class. By default, it encodes the sex \
      instead.
      """),
    FieldDefinition(
      "data",
      "[Your own images](your-images.md), instead of a `scenario`; see the [fields of `data`](reference-data.md)."),
  ]

  /// The default settings. The name and the images are placeholders, which every experiment replaces.
  static let defaults = Experiment(
    name: "", source: .generated(.cardiac(CardiacImages(.size))),
    images: ImageCounts(training: 0, validation: 0, test: 0),
    trialsPerArm: 3, minValidationAccuracy: 0, arms: [])

  /// Throws if a setting is invalid, even if all experiments or arms override it.
  static func check(_ fields: DocumentFields) throws {
    var experiment = defaults
    try fields.read(settings, into: &experiment)
    if let arms = fields["arms"] { try ArmFields.check(list: arms) }
    try ArmFields.check(fields)
  }

  /// Reads and checks the arms.
  mutating func addArms(_ fields: DocumentFields, context: StudyFile.Context, usage: inout FieldUsage) throws {
    let armFields = try readArms(fields, directory: context.directory, usage: &usage)
    try checkForDuplicateGridPoints(readFrom: armFields)
    for (arm, fields) in zip(arms, armFields.map(\.fields)) {
      if let error = pruningError(for: arm) { throw try fields.required("pruner").error(error) }
      if let error = selectionMetricError { throw try fields.required("evaluation").error(error) }
    }
    if let field = fields["final_trials"], !arms.contains(where: \.samplesTunedHyperparameters) {
      throw field.error(
        "no arm of `\(name)` searches; give a setting a range or a `{choice: [...]}`, or use `trials_per_arm`")
    }
    for item in try fields["retired_arms"]?.items(expected: "names of arms") ?? [] {
      let names = arms.flatMap { [$0.name, $0.baseName] }.filter { !$0.isEmpty }.uniqued()
      let name = try item.choice(among: names, expected: "an arm of the experiment")
      if [arms[0].name, arms[0].baseName].contains(name) {
        throw item.error("the first arm cannot be retired; remove it")
      }
    }
    usedPrecision = precision?.format ?? .int16
    if runsSwapTest, evaluation.metric == .score { evaluation.validatesSwaps = true }
    roundTrialsUpToFolds()
  }

  /// Reads the arms into `self.arms`, and returns the fields of each arm in the same order.
  private mutating func readArms(_ fields: DocumentFields, directory: URL, usage: inout FieldUsage) throws
    -> [ArmFields]
  {
    var models = ArmModel.Cache(directory: directory)
    var armsByName: [String: Arm] = [:]
    var armFields: [ArmFields] = []
    for point in try ArmFields.all(of: fields) {
      let (arm, usedNames) = try readArm(point, models: &models)
      usage.record(point.fields, using: usedNames)
      if let earlier = armsByName.updateValue(arm, forKey: arm.name.lowercased()) {
        // Grid points that differ only in settings without an effect are merged into one arm.
        if earlier.search.gridPoint == arm.search.gridPoint { continue }
        let name = DocumentField.quoted(arm.name)
        throw point.fields.mapping.error("two arms get the name \(name); remove one, or name them in `arms`")
      }
      arms.append(arm)
      armFields.append(point)
    }
    return armFields
  }

  static func ownFields(of field: DocumentField) throws -> DocumentFields {
    try field.fields(known: ["name"] + sourceFields.names + fieldNames)
  }

  /// Reads the settings and the dataset of an experiment, and leaves `arms` empty.
  init(
    withoutArms field: DocumentField, inheriting study: DocumentFields, seed: UInt64, context: StudyFile.Context
  ) throws {
    let ownFields = try Self.ownFields(of: field)
    self = .defaults
    name = try ownFields.required("name").name()
    let fields = ownFields.inheriting(study)
    try fields.read(Self.settings, into: &self)
    try readImages(own: ownFields, all: fields, seed: seed, context: context)
    if evaluation.sensitivity != nil, source.format.classes.count > 2, let field = fields["evaluation"] {
      throw field.error("`sensitivity` needs two classes, found \(source.format.classes.count); remove it")
    }
    if evaluation.sensitivity != nil, let error = source.missingPositiveError(for: "sensitivity") {
      throw try fields.required("evaluation").error(error)
    }
  }

  private mutating func readImages(
    own ownFields: DocumentFields, all fields: DocumentFields, seed: UInt64, context: StudyFile.Context
  ) throws {
    if let data = ownFields["data"] {
      let dataset = try CustomDataset(data, of: name, seed: seed, context: context)
      source = .custom(dataset)
      images = dataset.counts
    } else {
      (source, images) = try Self.scenario(own: ownFields, all: fields)
    }
  }

  /// Reads the source and the numbers of images of an experiment without `data`.
  static func scenario(own: DocumentFields, all fields: DocumentFields) throws -> (ImageSource, ImageCounts) {
    guard let field = fields["images"] else { throw fields.missingSettingError("images") }
    let source = try ImageSource(scenarioIn: own)
    // `images` is parsed again, since only the counts of a scenario must be multiples of the number of classes.
    return (source, try ImageCounts(field, divisor: source.imageCountDivisor))
  }

  /// Rounds the number of trials up, so that each configuration of a cross-validation is trained on all folds.
  private mutating func roundTrialsUpToFolds() {
    guard let foldCount = source.foldCount, !trialsPerArm.isMultiple(of: foldCount) else { return }
    requestedTrialsPerArm = trialsPerArm
    trialsPerArm += foldCount - trialsPerArm % foldCount
  }
}
