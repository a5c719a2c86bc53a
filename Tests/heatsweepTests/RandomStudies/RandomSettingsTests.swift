import Datasets
import Documents
import Foundation
import Images
import Studies
import TestKit
import Testing

/// Holds random studies against the guarantee that a study file means what it says.
///
/// Nothing is trained: `Trial.identity` covers all that determines a model, and `RandomStudyTests` compares weights.
@Suite struct RandomSettingsTests {
  /// The first seed of each kind of study. Most defaults concern linear probes and folds, which few studies have.
  private static var seeds: [UInt64] {
    let all = [UInt64](0..<500)
    let files = all.map { (seed: $0, file: RandomStudyFile(seed: $0)) }.filter { $0.file.dataset?.classCount ?? 0 < 4 }
    // The folds of so few patients can leave out all of several labels, and then no arm is accepted.
    let kinds = Dictionary(grouping: files.filter { !$0.file.text.contains("labels: ") }) { _, file in
      ["folds: ", "start.", "global average"].map(file.text.contains)
    }
    // The kinds with an odd number of the three features still have each combination of two.
    let chosen = kinds.filter { isThorough || !$0.key.count { $0 }.isMultiple(of: 2) }
    return (chosen.values.map { $0[0].seed }.sorted() + all.prefix(isThorough ? 80 : 0)).uniqued()
  }

  @Test(.serialized, arguments: seeds) func `study file means what it says`(seed: UInt64) throws {
    let variants = try StudyVariants(seed: seed)
    try variants.expectWrittenDefaultsChangeNothing()
    try variants.expectWrittenGuessesChangeNothing()
    try variants.expectArmsAreIndependent()
    try variants.expectFieldsChangeOnlyThemselves()
  }
}

/// A random study, which is resolved with different arms.
private struct StudyVariants {
  private static let followersOfNetwork = [
    "optimizer", "class_weights", "learning_rate", "weight_decay", "epochs", "batch_size", "refit",
  ]

  /// The settings whose defaults may follow a field, as the manual lists them.
  private static let followers = [
    "weights": followersOfNetwork + ["preprocessing"], "trainable_layers": followersOfNetwork,
    "optimizer": ["weight_decay", "refit"],
  ]

  private let sandbox: StudySandbox
  private let datasets = DatasetStore(cache: nil)
  private var file: RandomStudyFile

  /// Random arms that are accepted, each with the study in which it is alone.
  private var arms: [(fields: YAMLFields, alone: Study)] = []

  init(seed: UInt64) throws {
    sandbox = try StudySandbox()
    file = RandomStudyFile(seed: seed)
    file.study["comparisons"] = nil
    file.study["published"] = nil
    file.experiment["final_trials"] = nil
    file.experiment["retired_arms"] = nil
    try file.write(to: sandbox.root)
    // The less an arm says, the more defaults it has.
    let plain: [YAMLFields] = [
      ["name": "plain"], ["name": "head", "trainable_layers": "head"],
      ["name": "replicates", "learning_rate": "{low: 1e-3, high: 2e-3}"],
    ]
    for fields in plain + (0..<4).map({ file.drawArm(named: "arm\($0)", isAlone: false) }) {
      if let alone = try? study(with: [fields]) { arms.append((fields, alone)) }
    }
    // A few studies have images that are refused.
    #expect(arms.count > 1 || isThorough, "\(Result { try study(with: [plain[0]]).name })")
  }

  private func study(with arms: [YAMLFields]) throws -> Study {
    var edited = file
    edited.arms = arms
    return try StudyFile(text: edited.text, name: "study.yaml", directory: sandbox.root).resolved(with: datasets)
  }

  private func identities(of arm: YAMLFields, in trials: [Trial]) -> [String] {
    trials.filter { $0.armBaseName == arm["name"] }.map(\.identity)
  }

  /// Writes one default at a time, since the others would hide what follows from it.
  func expectWrittenDefaultsChangeNothing() throws {
    for (fields, alone) in arms {
      let defaults = try alone.experiments[0].unwrittenDefaults(of: fields, inheriting: file.study)
      let written = defaults.names.map { fields.setting($0, to: defaults[$0]).setting("name", to: $0) }
      let trials = try study(with: written).trials()
      let expected = identities(of: fields, in: alone.trials())
      for arm in written {
        #expect(identities(of: arm, in: trials) == expected, "\(arm)")
      }
    }
  }

  /// Writes the defaults of `data`, most of which follow from the images.
  func expectWrittenGuessesChangeNothing() throws {
    guard let data = file.dataset?.data, let (fields, alone) = arms.first else { return }
    let format = alone.experiments[0].source.format
    let classes = format.classes.map { "\"\($0)\"" }
    var defaults: YAMLFields = [
      "size": yamlList([format.height, format.width]), "color": format.channels == 3 ? "rgb" : "gray",
      "classes": yamlList(classes), "balance": "none", "split": "{training: 0.7, validation: 0.15, test: 0.15}",
    ]
    if classes.count == 2 { defaults["positive"] = classes[format.positiveClass] }
    for name in defaults.names where data[name] == nil {
      var written = self
      written.file.experiment["data"] = "\(data.setting(name, to: defaults[name]))"
      let study = try written.study(with: [fields])
      #expect(study.trials().map(\.identity) == alone.trials().map(\.identity), "\(name) in \(data)")
      #expect(study.experiments[0].runsSwapTest == alone.experiments[0].runsSwapTest, "\(name)")
    }
  }

  func expectArmsAreIndependent() throws {
    for order in [arms, arms.reversed()] where !order.isEmpty {
      let trials = try study(with: order.map(\.fields)).trials()
      for (fields, alone) in arms {
        #expect(identities(of: fields, in: trials) == identities(of: fields, in: alone.trials()), "\(fields)")
      }
    }
  }

  /// Gives the first arms one field of another arm at a time. That may be refused, but never has a side effect.
  func expectFieldsChangeOnlyThemselves() throws {
    let edits = arms.flatMap { arm in arm.fields.names.filter { $0 != "name" }.map { [$0, arm.fields[$0] ?? ""] } }
    for (fields, alone) in arms.prefix(2) {
      // A list at the level of the study makes a grid of each arm.
      let originals = alone.experiments[0].arms
      for edit in edits.uniqued() {
        let name = edit[0]
        guard let edited = try? study(with: [fields.setting(name, to: edit[1])]) else { continue }
        let others = ArmSetting.all.filter { $0.name != name && !Self.followers[name, default: []].contains($0.name) }
        for (whole, settings) in edited.experiments[0].namedAlternatives {
          let arm = Arm(name: whole.name, search: whole.search, alternatives: [settings])
          let changed = originals.map { original in others.filter { !arm.hasSame($0, as: original) }.map(\.name) }
          #expect(changed.contains([]), "\(edit) in \(fields)")
        }
      }
    }
  }
}
