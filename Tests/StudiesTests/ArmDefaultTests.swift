import Studies
import StudyTestKit
import Testing
import TrialTestKit

/// What a study file that needs other settings than the defaults is told. `RandomSettingsTests` has the principles.
@Suite struct ArmDefaultTests {
  private static let frozen = """
    model: {layers: [conv 3x3x8, pool, global average, dense 4]}
    weights: small.safetensors
    trainable_layers: head
    """

  private func text(_ arms: String, settings: String = "") -> String {
    """
    name: defaults
    images: {training: 40, validation: 8, test: 8}
    \(settings)
    experiments: [{name: hearts, scenario: corner, arms: [{name: baseline}, \(arms)]}]
    """
  }

  private func study(_ arms: String, settings: String = "") throws -> Study {
    try StudyFile.parse(text: text(arms, settings: settings), name: "study.yaml")
  }

  @Test(arguments: [
    ("mitigation: cam_variance", "epochs: 20", "epochs: applies to no arm"),
    ("learning_rate: [0.1, 0.2]", "", "learning_rate[0]: applies to no arm"),
    ("optimizer: sgd, epochs: 2", "epochs: {low: 1, high: 9}", "epochs: applies to no arm"),
    ("mitigation: contrastive", "", "cannot add a term to the loss"),
    ("augmentation: {flip: horizontal}", "", "without `augmentation`"),
    ("classification_loss: mse", "", "needs `classification_loss: cross_entropy`"),
  ])
  func `what a linear probe cannot do is refused with the line to write`(arm: String, settings: String, cause: String) {
    let error = StudySamples.failure(text("{name: other, \(arm)}", settings: "\(Self.frozen)\n\(settings)")) ?? ""
    #expect(error.contains(cause) && error.contains("set `optimizer: adamw` for all arms"), "\(error)")
  }

  @Test func `pruner for linear probes is refused`() {
    let search = text("", settings: "\(Self.frozen)\npruner: asha\nclass_weights: {choice: [none, balanced]}")
    #expect(StudySamples.failure(search)?.contains("pruner: applies to no arm") == true)
  }

  @Test(arguments: ["", "optimizer: lbfgs"])
  func `linear probe ignores a grid that is meant for other arms`(optimizer: String) throws {
    let study = try study("{name: sgd, optimizer: sgd}", settings: "\(Self.frozen)\n\(optimizer)\nepochs: [1, 2]")
    #expect(study.experiments[0].arms.map(\.name) == ["baseline", "sgd-epochs_1", "sgd-epochs_2"])
  }

  @Test(arguments: [(1, "", true), (0, "", false), (1, "last_layer_init: uniform", false)])
  func `loss that needs another initialization asks for it`(weight: Int, settings: String, isWarned: Bool) throws {
    let study = try study("{name: loss, mitigation: {type: contrastive, weight: \(weight)}}", settings: settings)
    let arms = study.experiments[0].arms
    #expect(arms[0].settings.lastLayerInit == arms[1].settings.lastLayerInit)
    #expect(study.settingWarnings.contains { $0.contains("`last_layer_init: uniform` for all arms") } == isWarned)
  }

  @Test func `arm that learns from fewer images than another is warned of`() throws {
    var study = try study("{name: sgd, optimizer: sgd}", settings: Self.frozen)
    #expect(study.settingWarnings.isEmpty)
    study.experiments[0].arms[0].settings.refit = true
    #expect(study.settingWarnings.contains { $0.hasPrefix("arm sgd: ") && $0.contains("`refit: false` for all arms") })
  }

  @Test func `differences include ranges, choices and the defaults that follow from them`() throws {
    let study = try study("{name: other, optimizer: {choice: [adam, sgd]}, learning_rate: {low: 0.01, high: 0.1}}")
    let expected = """
      The arms of experiment hearts differ in these settings:
        arm            baseline  other
        optimizer      adamw     adam or sgd
        weight_decay   0.01      0
        learning_rate  0.001     0.01 to 0.1
      """
    #expect(study.armDifferences == [expected])
  }

  @Test func `written defaults are no differences`() throws {
    let study = try study("{name: written, learning_rate: 1e-3, target_layers: conv5, preprocessing: inception}")
    #expect(study.armDifferences == ["The arms of experiment hearts have the same settings."])
  }

  @Test func `different networks of the same name are a difference`() throws {
    let study = try study(
      "{name: wide, model: {layers: [conv 3x3x16, global average, dense 4]}}",
      settings: "model: {layers: [conv 3x3x8, global average, dense 4]}")
    #expect(study.armDifferences[0].contains(/baseline +\w+ \(1\)\n +wide +\w+ \(2\)/), "\(study.armDifferences)")
  }
}
