import Networks
import Studies
import StudyTestKit
import Testing
import TrialTestKit

/// Corrections in errors about study files.
@Suite struct StudyFileSuggestionTests {
  @Test(arguments: [
    ("images: {training: 16", "images: {train: 16", "3: images.train: unknown field; did you mean `training`?"),
    (
      "scenario: size", "data: {table: a.csv, split: {train: 0.6}}",
      "10: experiments[0].data.split.train: unknown field; did you mean `training`?"
    ),
    ("learning_rate:", "lr:", "7: lr: unknown field; did you mean `learning_rate`?"),
    ("epochs: 2", "min_accuracy: 0.9", "4: min_accuracy: unknown field; did you mean `min_selection_accuracy`?"),
    (
      "type: energy, weight: 0.5", "typ: energy",
      "14: experiments[0].arms[1].mitigation.typ: unknown field; did you mean `type`?"
    ),
    (
      "{type: energy, weight: 0.5}", "recomended",
      """
      14: experiments[0].arms[1].mitigation: expected `recommended`, `none`, or the name or the fields of a \
      mitigation, found `recomended`; did you mean `recommended`?
      """
    ),
    (
      "{type: energy, weight: 0.5}", "enrgy",
      """
      14: experiments[0].arms[1].mitigation: expected `recommended`, `none`, or the name or the fields of a \
      mitigation, found `enrgy`; did you mean `energy`?
      """
    ),
    (
      "seed: 7", "seed: 7\nmodel: resnet",
      "3: model: expected \(Architecture.all.map(\.name).alternatives), found `resnet`; did you mean `resnet18`?"
    ),
    ("seed: 7", "seed: 7\nmodel: net.onnx", "3: model: write `{onnx: net.onnx}` for a model in a file"),
    (
      "seed: 7", "seed: 7\nmodel: models/net.keras",
      """
      3: model: this is a file of Keras; load it there, run `model.export("network.onnx", format="onnx")`, and use \
      that file
      """
    ),
    (
      "seed: 7", "seed: 7\ncomparisons: [{reference: a, arms: [b], metrics: [test accuracy]}]",
      """
      3: comparisons[0].metrics[0]: expected a metric, such as hirescam_inside or test_accuracy, found `test \
      accuracy`; did you mean `test_accuracy`?
      """
    ),
    (
      "name: sample", "name: Läsionen 2 (neu)",
      """
      1: name: expected a name of 1 to 40 letters, digits, `.`, `-` and `_` that starts with a letter or digit, found \
      `Läsionen 2 (neu)`; write `Lasionen-2-neu`
      """
    ),
  ])
  func `probable meaning of a name is suggested`(old: String, new: String, line: String) {
    expect(old, new, line)
  }

  @Test(arguments: [
    (
      "low: 1e-4", "low: 0,001",
      "7: learning_rate.001: unknown field; write decimal numbers with a point, such as `0.001`"
    ),
    (
      "training: 16", "training:16",
      "3: images.training:16: unknown field; write a space after the colon: `training: 16`"
    ),
    ("epochs: 2", "epochs: \"2\"", "4: epochs: expected an integer from 1 to 10000, found the text \"2\"; write `2`"),
    ("epochs: 2", "epochs: 2,", "4: epochs: expected an integer from 1 to 10000, found `2,`; write `2`"),
    ("epochs: 2", "epochs: 1,000", "4: epochs: expected an integer from 1 to 10000, found `1,000`; write `1000`"),
    (
      "{low: 1e-4, high: 1e-2}", "0,001",
      "7: learning_rate: expected a number from 1e-12 to 10.0, found `0,001`; write `0.001`"
    ),
    (
      "epochs: 2", "min_validation_accuracy: 90%",
      "4: min_validation_accuracy: expected a number from 0.0 to 1.0, found `90%`; write `0.9`"
    ),
    (
      "seed: 7", "seed: 7\ncomparisons: [{reference: a, arms: \"b, c\", metrics: [test_accuracy]}]",
      "3: comparisons[0].arms: expected a list of arms, found the text \"b, c\"; write `[b, c]`"
    ),
  ])
  func `other notation of a value is corrected`(old: String, new: String, line: String) {
    expect(old, new, line)
  }

  private func expect(_ old: String, _ new: String, _ line: String) {
    #expect(StudySamples.failure(StudySamples.valid(replacing: old, by: new)) == "study.yaml:" + line)
  }
}
