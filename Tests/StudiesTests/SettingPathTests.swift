import Documents
import Studies
import Testing

@Suite struct SettingPathTests {
  private func arm(_ own: String, inheriting outer: String = "epochs: 2") throws -> Arm {
    let text = """
      {name: s, \(outer), arms: [{name: a, \(own)}],
        experiments: [{name: e, scenario: size, images: {training: 8, validation: 4, test: 4}}]}
      """
    return try StudyFile.parse(text: text, name: "s.yaml").experiments[0].arms[0]
  }

  @Test(arguments: [
    ("epochs: 2", "augmentation.rotation: 5", "augmentation: {rotation: 5}"),
    ("epochs: 2", "mitigation: dice, mitigation.weight: 3", "mitigation: {type: dice, weight: 3}"),
    (
      "augmentation: {noise: 0.1, shift: {low: 0, high: 0.2}}", "augmentation.shift: 0.1",
      "augmentation: {noise: 0.1, shift: 0.1}"
    ),
    ("epochs: 2", "lr_schedule.decay: cosine", "lr_schedule: {warmup_ratio: 0.1, decay: cosine}"),
    ("lr_schedule: constant", "lr_schedule.decay: cosine", "lr_schedule: {warmup_ratio: 0, decay: cosine}"),
    (
      "model: dinov2_small, weights: facebook/dinov2-small", "lr_multipliers.all: 0.5",
      "lr_multipliers: {head: 100, all: 0.5}"
    ),
    ("mitigation: [dice, paper]", "mitigation2.weight: 3", "mitigation: [dice, {type: paper, weight: 3}]"),
    ("mitigation: [dice, l1]", "l1.weight: 3", "mitigation: [dice, {type: l1, weight: 3}]"),
    ("mitigation: [dice, {choice: [paper, l1]}]", "mitigation2: l1", "mitigation: [dice, l1]"),
  ])
  func `path changes one entry of its setting`(outer: String, path: String, nested: String) throws {
    #expect(try arm(path, inheriting: outer) == arm(nested, inheriting: outer))
  }

  @Test func `one of several mitigations is named by its type, unless that is ambiguous`() throws {
    let range = "{type: l1, weight: {low: 1, high: 4}}"
    let named = try arm("mitigation: [dice, \(range)], start_from: [{l1.weight: 2}]")
    #expect(named.title(ofSetting: "mitigation2.weight") == "l1.weight")
    #expect(named.search.startFrom == [["mitigation2.weight": .number(2)]])
    let varying = try arm("mitigation: [dice, \(range.replacing("l1", with: "{choice: [l1, paper]}"))]")
    #expect(varying.title(ofSetting: "mitigation2.weight") == "mitigation2.weight")
  }

  @Test(arguments: [
    "mitigation.weight: 3", "mitigation: dice, mitigation2.weight: 3", "augmentation.rotaton: 3", "epochs.x: 1",
  ])
  func `path to nothing is refused`(path: String) {
    #expect(throws: DocumentError.self) { try arm(path) }
  }
}
