import Datasets
import Documents
import Kernels
import Processes

extension Study {
  static let maxTrials = InputLimit.trials.value

  /// The fields that only the top level of a study file has.
  package static let fields = [
    FieldDefinition("name", "The name of the study. The output directory is `heatsweep-output-NAME` by default."),
    FieldDefinition("question", "The research question, in one line. The report shows it at the top."),
    FieldDefinition("seed", "Determines all randomness; 1 by default."),
    FieldDefinition(
      "experiments", "A list of experiments, each with a `name`, and with `data` or a `scenario` (demo dataset)."),
    FieldDefinition(
      "comparisons",
      """
      The planned comparisons, a list of `{reference: ARM, arms: [...], metrics: [...], experiment: NAME}`. Without \
      `experiment`, one applies to every experiment that has the arms. p-values are corrected over all of them. By \
      default, the first arm is compared with all others by the \
      [metric of the verdict](statistics.md#the-comparison-of-two-arms). Secondary comparisons are by `test_accuracy`, \
      or `balanced_accuracy` if a class is rare, and with masks by `robust_accuracy` and `hirescam_inside`.
      """),
    FieldDefinition(
      "equivalence_margin",
      "Arms are equivalent if the confidence interval of their difference is within this margin; 0.03 by default."),
    FieldDefinition(
      "published",
      """
      Published results that the report [shows beside the study's own](study-files.md#replicating-published-results).
      """),
    FieldDefinition(
      "external",
      """
      A folder or table of images from another source, or a list of them. Included models are [tested on \
      them](testing.md#external-test-sets) after the training.
      """),
    FieldDefinition("subset", "The same as `--trials` and `--images`: `{trials_per_arm: 2, images_per_split: 400}`."),
    FieldDefinition(
      "instruction_set",
      "`native` (default), `avx2` or `avx512`. With one of the latter two, different CPUs give identical results."),
    FieldDefinition(
      "device",
      """
      `cpu`, `gpu`, `auto` (default), which uses either, or `any`. Except with `any`, paired models get the same kind \
      of device, and so the same precision.
      """),
    FieldDefinition(
      "max_time",
      "`{trial: 30 min, study: 8 h}` or one of them, in `s`, `min`, `h` or `d`. Unfinished trials are cancelled then."),
  ]

  static let topLevelNames = fields.names + Experiment.fieldNames + Experiment.sourceFields.names

  /// Builds the study of a file, and reads the images and weights that it names.
  init(_ file: StudyFile, context: StudyFile.Context) throws {
    let fields = try file.root.fields(known: Self.topLevelNames)
    self.init(name: file.outline.name, seed: file.outline.seed, experiments: [])
    try readOptions(fields)
    try readExperiments(fields.required("experiments"), inheriting: fields, context: context)
    comparisons = try fields["comparisons"].map { try PlannedComparison.parseList($0, in: experiments) } ?? []
    let publishedItems = try fields["published"]?.items(expected: "published comparisons") ?? []
    published = try publishedItems.map { try PublishedComparison($0, in: experiments) }
    if let field = fields["external"] { try readExternalTestSets(field, context: context) }
    if let field = fields["subset"] { try applySubset(field, of: file) }
  }

  private mutating func readExternalTestSets(_ field: DocumentField, context: StudyFile.Context) throws {
    for item in try field.externalTestSets() {
      var dataset = try ExternalDataset(item, directory: context.directory)
      dataset.skipsDamagedFiles = context.skipsDamagedFiles
      let begun = context.storedStudy?.external.dropFirst(external.count).first
      if let begun, begun.headerPatients == nil, dataset.headerPatients == .joined { dataset.headerPatients = nil }
      // External results are stored under the location of the images, so a test set that is listed twice would
      // overwrite its own results.
      guard !external.contains(where: dataset.hasSameImages) else {
        throw item.error("\(dataset.path) is listed twice; give each test set a table or a folder of its own")
      }
      external.append(dataset)
    }
  }

  mutating func readOptions(_ fields: DocumentFields) throws {
    // `native` means the widest SIMD instruction set of each worker's CPU.
    let setName = try fields["instruction_set"]?.choice(among: ["native"] + InstructionSet.allCases.map(\.rawValue))
    instructionSet = setName.flatMap(InstructionSet.init(rawValue:))
    device = try fields["device"]?.choice(StudyDevice.self) ?? .auto
    equivalenceMargin = try fields["equivalence_margin"]?.number(in: StudyLimits.equivalenceMargin) ?? equivalenceMargin
    maxTime = try fields["max_time"].map { try MaxTime($0) }
    question = try fields["question"]?.text(expected: "a line of at most 400 characters") { Self.isQuestion($0) }
  }

  static func isQuestion(_ text: String) -> Bool {
    (1...400).contains(text.count) && text.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
  }

  private mutating func readExperiments(
    _ list: DocumentField, inheriting fields: DocumentFields, context: StudyFile.Context
  ) throws {
    var usage = FieldUsage()
    for item in try list.items(expected: "experiments") {
      experiments += try Experiment.all(in: item, inheriting: fields, seed: seed, context: context, usage: &usage)
      guard fullTrialCount <= Self.maxTrials else {
        throw list.error("too many trials; the limit is \(Self.maxTrials) per study")
      }
      if let experiment = experiments.firstDuplicate(by: { $0.name.lowercased() }) {
        throw item.error("duplicate experiment \(DocumentField.quoted(experiment.name))")
      }
      // Trial IDs join the names of experiment and arm: `a-b` with arm `c` would clash with `a` and arm `b-c`.
      let prefixes = experiments.flatMap { other in other.arms.map { "\(other.name)-\($0.name)".lowercased() } }
      if let prefix = prefixes.firstDuplicate(by: \.self) {
        throw item.error(
          "trials of another experiment are named \(DocumentField.quoted(prefix)) too; rename the experiment or arm")
      }
    }
    try usage.requireAllUsed()
  }
}

extension DocumentField {
  /// Returns the items of the field `external`.
  func externalTestSets() throws -> [DocumentField] {
    node.list == nil ? [self] : try items(expected: "folders of images")
  }
}
