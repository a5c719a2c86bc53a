import DatasetSources
import Datasets
import Documents

/// The names in a study file, and the files that are needed to build its study.
package struct StudyOutline {
  package let name: String
  package let seed: UInt64
  private(set) var experiments: [String] = []

  /// The fields `data`, with their paths as they are written.
  private(set) var datasets: [DatasetSettings] = []

  /// The `PretrainedModel`s whose layers are described by their own files.
  package private(set) var models: [String] = []

  /// The paths or repositories of the pretrained weights.
  package private(set) var weights: [String] = []

  /// Checks each field on its own, even one that is overridden, so that most mistakes are reported at once.
  init(_ root: DocumentField) throws {
    let fields = try root.fields(known: Study.topLevelNames)
    for name in Experiment.sourceFields.names {
      guard let field = fields[name] else { continue }
      throw field.error("this is a field of experiments: `experiments: [{name: NAME, \(name): ...}]`")
    }
    name = try fields.required("name").name()
    seed = try fields["seed"]?.seed() ?? 1
    try Experiment.check(fields)
    var study = Study(name: name, seed: seed, experiments: [])
    try study.readOptions(fields)
    for item in try fields.required("experiments").items(expected: "experiments") {
      try addExperiment(Experiment.ownFields(of: item), inheriting: fields)
    }
    try fields["comparisons"].map(PlannedComparison.check)
    _ = try fields["external"]?.externalTestSets().map { try ExternalDataset($0, directory: nil) }
    _ = try fields["subset"].map(StudySubset.limits)
  }

  private mutating func addExperiment(_ own: DocumentFields, inheriting study: DocumentFields) throws {
    experiments.append(try own.required("name").name())
    try Experiment.check(own)
    let fields = own.inheriting(study)
    if let data = own["data"] {
      let scenarioFields = Experiment.sourceFields.names.filter { $0 != "data" } + ["images"]
      if let other = scenarioFields.compactMap({ own[$0] }).first {
        throw other.error("cannot be combined with `data`; remove one of them")
      }
      datasets.append(try DatasetSettings(data, directory: nil))
      _ = try data.fields(known: DatasetSettingsParser.fields.names)["region"].map(RegionSource.init)
    } else {
      _ = try Experiment.scenario(own: own, all: fields)
    }
    for point in try ArmFields.all(of: fields) {
      for (fields, _) in try SweepExpander<SampledValue>.expand(arm: point.fields) { try addFiles(of: fields) }
    }
  }

  private mutating func addFiles(of arm: DocumentFields) throws {
    var named = try arm["weights"]?.weightsSpecifier() ?? "auto"
    let field = try arm["model"].map(ModelField.init)
    if case .timm(let model) = field, !models.contains(model.name) { models.append(model.name) }
    if case .pretrained(let model) = field {
      if model.builtInArchitecture == nil, !models.contains(model.name) { models.append(model.name) }
      if named == "auto" { named = model.name }
    }
    if !(["auto", "none"] + weights).contains(named) { weights.append(named) }
  }
}
