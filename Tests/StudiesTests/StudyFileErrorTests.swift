import Foundation
import Mitigations
import Studies
import StudyTestKit
import Testing
import TrialTestKit

private let mitigationTypes = MitigationKind.allCases.map(\.rawValue).alternatives

/// The message and line number for each error.
@Suite struct StudyFileErrorTests {
  @Test(arguments: [
    ("epochs: 2", "epoch: 2", "4: epoch: unknown field; did you mean `epochs`?"),
    (
      "epochs: 2", "min_validation_acuracy: 0.9\nepochs: 2",
      "4: min_validation_acuracy: unknown field; did you mean `min_validation_accuracy`?"
    ),
    (
      "epochs: 2", "comparisons: [{reference: a, arms: [b], metrics: [hirescam_insde]}]\nepochs: 2",
      """
      4: comparisons[0].metrics[0]: expected a metric, such as hirescam_inside or test_accuracy, found \
      `hirescam_insde`; did you mean `hirescam_inside`?
      """
    ),
    (
      "epochs: 2", "comparisons: [{reference: a, arms: [b], metrics: [quadratic_kappa]}]\nepochs: 2",
      """
      4: comparisons[0].metrics[0]: `quadratic_kappa` needs ordered classes; set `classes` and `ordered: true` in `data`
      """
    ),
    (
      "scenario: size", "scenario: size\n    learning_rates: 3",
      "11: experiments[0].learning_rates: unknown field; did you mean `learning_rate`?"
    ),
    (
      "weight: 0.5", "wieght: 0.5",
      "14: experiments[0].arms[1].mitigation.wieght: unknown field; did you mean `weight`?"
    ),
    (
      "low: 1e-4", "from: 1e-4",
      "7: learning_rate.from: unknown field; known are low, high"
    ),
    (
      "- name: b", "- name: b\n        trials_per_arm: 2",
      """
      14: experiments[0].arms[1].trials_per_arm: unknown field; known are name, model, \
      target_layers, weights, preprocessing, augmentation, classification_loss, class_weights, label_smoothing, \
      mitigation, trainable_layers, global_pool, last_layer_init, batch_norm, optimizer, weight_decay, learning_rate, \
      lr_multipliers, lr_schedule, max_grad_norm, ema_decay, epochs, patience, keep, batch_size, refit, \
      patient_input, sampler, start_from, pruner, grace_period
      """
    ),
    ("seed: 7", "[1]: 7", "2: expected a field name, found a list"),
  ])
  func `unknown field`(old: String, new: String, line: String) {
    expect(old, new, line)
  }

  @Test(arguments: [
    (
      "type: energy", "type: right_reasons, method: gradcam",
      """
      14: experiments[0].arms[1].mitigation.method: does not apply to `right_reasons`, which takes only `ignore`, \
      `mask`, `weight`, `mask_fraction`, `delay_epochs` and `scale`; remove it
      """
    ),
    (
      "type: energy", "type: energy, method: occlusion",
      """
      14: experiments[0].arms[1].mitigation.method: expected a method that losses support, hirescam or gradcam, found \
      `occlusion`
      """
    ),
    (
      "type: energy", "type: energy, mask: insde",
      """
      14: experiments[0].arms[1].mitigation.mask: expected `inside`, `object`, `permuted`, `other_image`, `whole`, \
      `shifted` or `half`, found `insde`; did you mean `inside`?
      """
    ),
    (
      "type: energy", "type: energy, target_layers: [conv9]",
      """
      13: experiments[0].arms[1]: mitigation: compact has no layer `conv9` with a feature map; its layers are conv1, \
      conv2, conv3, conv4, conv5
      """
    ),
    (
      "type: energy", "type: energy, target_layers: [conv4, conv4]",
      "13: experiments[0].arms[1]: mitigation: duplicate layer `conv4`"
    ),
    (
      "seed: 7", "seed: 7\nevaluation: {methods: some}",
      "3: evaluation.methods: expected `all` or a list of methods, found `some`"
    ),
    (
      "seed: 7", "seed: 7\nevaluation: {methods: [gradcam, gradcam]}",
      "3: evaluation.methods[1]: duplicate method `gradcam`"
    ),
    (
      "seed: 7", "seed: 7\nevaluation: {methods: all}",
      """
      3: evaluation.methods: `integrated_gradients` is slow; set `slow_method_images`, the test images per class for \
      such methods
      """
    ),
    (
      "scenario: size", "scenario: size\n    shortcut_strength: 0.5",
      "11: experiments[0].shortcut_strength: does not apply to the scenario `size`; remove it"
    ),
    (
      "seed: 7", "seed: 7\ncomparisons: [{reference: a, arms: [c], metrics: [test_accuracy]}]",
      "3: comparisons[0].arms[0]: expected an arm of the study, found `c`"
    ),
    (
      "seed: 7", "seed: 7\ncomparisons: [{reference: a, arms: [a], metrics: [test_accuracy]}]",
      "3: comparisons[0].arms[0]: `a` is the reference; name other arms"
    ),
    (
      "seed: 7", "seed: 7\ncomparisons: [{reference: a, arms: [b], metrics: [accuracy]}]",
      """
      3: comparisons[0].metrics[0]: expected a metric, such as hirescam_inside or test_accuracy, found `accuracy`; did \
      you mean `test_accuracy`?
      """
    ),
    (
      "seed: 7", "seed: 7\ncomparisons: [{experiment: three, reference: a, arms: [b], metrics: [test_accuracy]}]",
      "3: comparisons[0].experiment: expected an experiment of the study, found `three`"
    ),
    (
      "epochs: 2", "class_weights: [1, 2]\nepochs: 2",
      "4: class_weights: expected one number for each of the 4 classes, found 2"
    ),
    (
      "epochs: 2", "class_weights: balance\nepochs: 2",
      """
      4: class_weights: expected `balanced`, `none` or a number per class, such as `{abnormal: 3}` or `[3, 1]`, \
      found `balance`; did you mean `balanced`?
      """
    ),
    (
      "batch_size: 8", "class_weights: balanced\nbatch_size: 1",
      """
      5: class_weights: class weights have no effect with `batch_size: 1`, since they weight the images of a batch; \
      set a larger `batch_size`, or `class_weights: none`
      """
    ),
  ])
  func `invalid setting`(old: String, new: String, line: String) {
    expect(old, new, line)
  }

  @Test(arguments: [
    ("seed: 7", "seed: -7", "2: seed: expected an integer from 0 to 18446744073709551615, found `-7`"),
    ("seed: 7", "seed: \"7\"", "2: seed: expected an integer from 0 to 18446744073709551615, found the text \"7\""),
    ("epochs: 2", "epochs: two", "4: epochs: expected an integer from 1 to 10000, found `two`"),
    ("epochs: 2", "epochs: 2.5", "4: epochs: expected an integer from 1 to 10000, found `2.5`"),
    ("epochs: 2", "epochs:", "4: epochs: expected an integer from 1 to 10000, found nothing"),
    (
      "seed: 7", "seed: 7\nweights: {a: b}",
      """
      3: weights: expected `auto`, `none`, the path of a safetensors file, or weights such as timm/resnet18.a1_in1k, \
      found a mapping
      """
    ),
    (
      "seed: 7", "seed: 7\nweights:",
      """
      3: weights: expected `auto`, `none`, the path of a safetensors file, or weights such as timm/resnet18.a1_in1k, \
      found nothing
      """
    ),
    ("epochs: 2", "epochs: [2, x]", "4: epochs[1]: expected an integer from 1 to 10000, found `x`"),
    ("epochs: 2", "epochs: {a: 2}", "4: epochs.a: unknown field; known are low, high"),
    (
      "weight: 0.5", "weight: 0x1p3",
      "14: experiments[0].arms[1].mitigation.weight: expected a number from 0.0 to 1000000.0, found `0x1p3`"
    ),
    (
      "type: energy", "type: papr",
      "14: experiments[0].arms[1].mitigation.type: expected \(mitigationTypes), found `papr`; did you mean `paper`?"
    ),
    (
      "scenario: size", "scenario: huge",
      "10: experiments[0].scenario: expected `size`, `tag`, `corner`, `edge` or `near`, found `huge`"
    ),
    (
      "scenario: size", "scenario: [size]",
      "10: experiments[0].scenario: expected `size`, `tag`, `corner`, `edge` or `near`, found a list"
    ),
    (
      "seed: 7", "sampler: bayes",
      "2: sampler: expected `random`, `sobol` or `bayesian`, found `bayes`; did you mean `bayesian`?"
    ),
    (
      "images: {training: 16, validation: 8, test: 4}", "images: 16",
      "3: images: expected a mapping with the fields training, validation, test, found `16`"
    ),
    (
      "mitigation: {type: energy, weight: 0.5}", "mitigation: yes",
      """
      14: experiments[0].arms[1].mitigation: expected `recommended`, `none`, or the name or the fields of a \
      mitigation, found `yes`
      """
    ),
    (
      "epochs: 2", "lr_schedule: cosine\nepochs: 2",
      """
      4: lr_schedule: expected `constant` or the fields warmup_ratio and decay, found `cosine`; write `{decay: cosine}`
      """
    ),
    (
      "epochs: 2", "lr_schedule: {decay: exponential}\nepochs: 2",
      "4: lr_schedule.decay: expected `none`, `linear` or `cosine`, found `exponential`"
    ),
    (
      "- name: a\n      - name: b", "- a\n      - name: b",
      """
      12: experiments[0].arms[0]: expected a mapping with the fields name, model, target_layers, \
      weights, preprocessing, augmentation, classification_loss, class_weights, label_smoothing, mitigation, \
      trainable_layers, global_pool, last_layer_init, batch_norm, optimizer, ..., found `a`; write `{name: a}`
      """
    ),
    (
      "name: sample", "name: \"a\\u0007\\nb\"",
      """
      1: name: expected a name of 1 to 40 letters, digits, `.`, `-` and `_` that starts with a letter or digit, found \
      the text "a\\u{07}\\nb"; write `a-b`
      """
    ),
  ])
  func `value of the wrong type`(old: String, new: String, line: String) {
    expect(old, new, line)
  }

  @Test(arguments: [
    ("name: sample\n", "", "1: missing field `name`"),
    (
      "seed: 7\n", "data: {folder: photos}\n",
      "2: data: this is a field of experiments: `experiments: [{name: NAME, data: ...}]`"
    ),
    (
      "images: {training: 16, validation: 8, test: 4}\n", "",
      "8: experiments[0]: missing field `images`; set it for the experiment or the study"
    ),
    (
      "    scenario: size\n", "",
      "9: experiments[0]: missing field `scenario`, or `data` for your own images"
    ),
    (", test: 4", "", "3: images: missing field `test`"),
    (", high: 1e-2", "", "7: learning_rate: missing field `high`"),
    ("epochs: 2", "lr_schedule: {warmup_ratio: 0.1}\nepochs: 2", "4: lr_schedule: missing field `decay`"),
    ("type: energy, ", "", "14: experiments[0].arms[1].mitigation: missing field `type`"),
    (
      "    scenario: tag\n    arms:\n      - name: a\n", "    scenario: tag\n",
      "15: experiments[1]: missing field `arms`; set it for the experiment or the study"
    ),
  ])
  func `missing field`(old: String, new: String, line: String) {
    expect(old, new, line)
  }

  @Test(arguments: [
    (
      "trials_per_arm: 3", "trials_per_arm: 0", "6: trials_per_arm: expected an integer from 1 to 100000, found `0`"
    ),
    (
      "trials_per_arm: 3", "trials_per_arm: -1",
      "6: trials_per_arm: expected an integer from 1 to 100000, found `-1`"
    ),
    (
      "trials_per_arm: 3", "trials_per_arm: 99999999999999999999",
      "6: trials_per_arm: expected an integer from 1 to 100000, found `99999999999999999999`"
    ),
    ("trials_per_arm: 3", "trials_per_arm: 50000", "8: experiments: too many trials; the limit is 100000 per study"),
    ("batch_size: 8", "batch_size: 0", "5: batch_size: expected an integer from 1 to 1024, found `0`"),
    (
      "batch_size: 8", "batch_size: 17",
      "12: experiments[0].arms[0]: `batch_size` 17 is larger than the 16 training images of experiment `one`; lower it"
    ),
    (
      "training: 16", "training: 18",
      "3: images.training: expected a multiple of 4, for balanced classes, found `18`"
    ),
    ("test: 4", "test: 0", "3: images.test: expected an integer from 1 to 100000, found `0`"),
    (
      "weight: 0.5", "weight: -0.5",
      "14: experiments[0].arms[1].mitigation.weight: expected a number from 0.0 to 1000000.0, found `-0.5`"
    ),
    (
      "weight: 0.5", "weight: nan",
      "14: experiments[0].arms[1].mitigation.weight: expected a number from 0.0 to 1000000.0, found `nan`"
    ),
    (
      "weight: 0.5", "weight: .nan",
      "14: experiments[0].arms[1].mitigation.weight: expected a number from 0.0 to 1000000.0, found `.nan`"
    ),
    (
      "weight: 0.5", "weight: 1e999",
      "14: experiments[0].arms[1].mitigation.weight: expected a number from 0.0 to 1000000.0, found `1e999`"
    ),
    ("low: 1e-4", "low: 1e-1", "7: learning_rate.high: expected a number of at least `low`, 0.1, found `1e-2`"),
    ("low: 1e-4", "low: 0", "7: learning_rate.low: expected a number from 1e-12 to 10.0, found `0`"),
    ("high: 1e-2", "high: inf", "7: learning_rate.high: expected a number from 1e-12 to 10.0, found `inf`"),
    (
      "low: 1e-4, high: 1e-2", "choice: [1e-3, 0]",
      "7: learning_rate.choice[1]: expected a number from 1e-12 to 10.0, found `0`"
    ),
    (
      "epochs: 2", "min_validation_accuracy: 95\nepochs: 2",
      "4: min_validation_accuracy: expected a number from 0.0 to 1.0, found `95`; write `0.95`"
    ),
    (
      "epochs: 2", "lr_schedule: {warmup_ratio: 10, decay: none}\nepochs: 2",
      "4: lr_schedule.warmup_ratio: expected a number from 0.0 to 1.0, found `10`; write `0.1`"
    ),
    ("- name: b", "- name: A", "13: experiments[0].arms[1].name: duplicate arm `A`"),
    ("- name: two", "- name: one", "15: experiments[1]: duplicate experiment `one`"),
    (
      "- name: b", "- name: ../b",
      """
      13: experiments[0].arms[1].name: expected a name of 1 to 40 letters, digits, `.`, `-` and `_` that starts with a \
      letter or digit, found `../b`; write `b`
      """
    ),
    (
      "- name: b", "- name: ''",
      """
      13: experiments[0].arms[1].name: expected a name of 1 to 40 letters, digits, `.`, `-` and `_` that starts with a \
      letter or digit, found the text ""
      """
    ),
    (
      "tag\n    arms:\n      - name: a\n", "tag\n    arms: []\n",
      "17: experiments[1].arms: expected a list of arms, found an empty list"
    ),
    (
      "tag\n    arms:\n      - name: a\n", "tag\n    arms: &again [*again]\n",
      "17: expected YAML, found an error: found undefined alias"
    ),
    (
      "tag\n    arms:\n      - name: a\n", "tag\n    arms: \(String(repeating: "[", count: 50_000))\n",
      "17: expected at most 100 levels of nesting in YAML and XML, found more"
    ),
  ])
  func `value out of range`(old: String, new: String, line: String) {
    expect(old, new, line)
  }

  @Test func `numbers of images are multiples of the number of classes`() {
    func failure(trainingImages count: Int) -> String? {
      StudySamples.failure(
        StudySamples.valid(
          replacing: "scenario: size",
          by: "scenario: size\n    images: {training: \(count), validation: 20, test: 20}"))
    }

    let error = "study.yaml:11: experiments[0].images.training: expected a multiple of 4, for balanced classes"
    #expect(failure(trainingImages: 37) == "\(error), found `37`")
    #expect(failure(trainingImages: 36) == nil)
  }

  @Test func `settings that no arm uses are validated`() {
    let text = "mitigation: {type: papr}\n" + StudySamples.valid
    #expect(
      StudySamples.failure(text)
        == "study.yaml:1: mitigation.type: expected \(mitigationTypes), found `papr`; did you mean `paper`?"
    )
  }

  @Test func `experiment and arm names that give equal trial IDs are rejected`() {
    let text = StudySamples.valid.replacing("- name: one", with: "- name: x-y").replacing(
      "- name: two", with: "- name: x"
    )
    .replacing("tag\n    arms:\n      - name: a\n", with: "tag\n    arms: [{name: y-b}]\n")
    #expect(
      StudySamples.failure(text)
        == """
        study.yaml:15: experiments[1]: trials of another experiment are named `x-y-b` too; rename the experiment or arm
        """
    )
  }

  @Test func `long values are truncated`() {
    let text = StudySamples.valid(replacing: "epochs: 2", by: "epochs: " + String(repeating: "x", count: 5000))
    let cut = String(repeating: "x", count: 40) + "..."
    #expect(
      StudySamples.failure(text) == "study.yaml:4: epochs: expected an integer from 1 to 10000, found `\(cut)`")
  }

  private func expect(_ old: String, _ new: String, _ line: String) {
    #expect(StudySamples.failure(StudySamples.valid(replacing: old, by: new)) == "study.yaml:" + line)
  }

  @Test func `comparison of arms in different experiments is rejected`() throws {
    let study = StudySamples.valid(
      replacing: "scenario: tag\n    arms:\n      - name: a\n",
      by:
        "scenario: tag\n    arms: [{name: c}]\ncomparisons: [{reference: b, arms: [c], metrics: [test_accuracy]}]\n")
    let error = StudySamples.failure(study)
    #expect(error?.contains("comparisons[0]: `c` and `b` belong to different experiments; ") == true)
  }
}
