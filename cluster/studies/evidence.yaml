# Does the heatmap loss make predictions depend on the heart? Does the improvement carry over to maps that were not optimized? Does it lower the
# reliance on a marker? How does it affect accuracy? Are masks without information about the heart as good?
#
# All arms are matched: equal replicates differ only in the loss. 480 models, half an hour on two cores.
name: evidence
question: Does a loss on a model's own attribution map make its predictions depend on the heart, or does it only change the map?
seed: 20260

model: compact
images: {training: 2000, validation: 400, test: 200}
trials_per_arm: 12
min_validation_accuracy: 0.9
evaluation: {methods: all, slow_method_images: 2}

classification_loss: mse
# For all arms, although some losses have another default.
last_layer_init: near_zero
learning_rate: {sampler: random, low: 7.0e-4, high: 1.4e-3}
lr_schedule: {warmup_ratio: 0.1, decay: linear}
epochs: 1
batch_size: 4

arms:
  - {name: mse}
  - {name: cross-entropy, classification_loss: cross_entropy}
  - {name: paper, mitigation: {type: paper}}
  - {name: paper-gradcam, mitigation: {type: paper, method: gradcam}}
  - {name: energy, mitigation: {type: energy, weight: 0.3}}
  - {name: energy-gradcam, mitigation: {type: energy, method: gradcam, weight: 0.3}}
  - {name: l1, mitigation: {type: l1, weight: 1}}
  - {name: dice, mitigation: {type: dice, weight: 0.3}}
  - {name: mask, mitigation: {type: mask, weight: 0.333}}
  - {name: right-reasons, mitigation: {type: right_reasons, weight: 0.3, scale: none}}
  # Controls: the paper's loss with masks that do not contain the position of the heart.
  - {name: random-mask, mitigation: {type: paper, mask: random}}
  - {name: shuffled-masks, mitigation: {type: paper, mask: shuffled}}
  - {name: whole-image, mitigation: {type: paper, mask: whole}}
  - {name: shifted-mask, mitigation: {type: paper, mask: shifted}}

experiments:
  # The paper's two experiments.
  - {name: size, scenario: size}
  - {name: marker, scenario: marker}

  # Experiment 2 with a marker that two of the four classes have.
  - name: shortcut
    scenario: marker
    shortcut_strength: 1
    evaluation: {methods: [hirescam, gradcam, input_gradient]}
    arms: &shortcut
      - {name: mse}
      - {name: paper, mitigation: {type: paper}}
      - {name: energy, mitigation: {type: energy, weight: 0.3}}
      - {name: right-reasons, mitigation: {type: right_reasons, weight: 0.3, scale: none}}
      - {name: recommended, mitigation: recommended}
      - {name: shuffled-masks, mitigation: {type: paper, mask: shuffled}}
  # The strongest shortcut: a white box in a different corner for each class.
  - name: corner
    scenario: corner
    evaluation: {methods: [hirescam, gradcam, input_gradient]}
    arms: *shortcut

# Planned before this study ran, but after pilot runs: one with another marker strength instead of `corner`, and three trials of four arms in `corner`,
# which showed that models use the box. These trials are included. p-values are corrected over all comparisons.
comparisons:
  # Does the loss increase the fraction of the map in the heart, and do the controls do so too?
  - {reference: mse, metrics: [hirescam_inside], arms: [paper, energy, shuffled-masks]}
  - {experiment: size, reference: mse, metrics: [hirescam_inside], arms: [random-mask, whole-image, shifted-mask]}
  - {experiment: marker, reference: mse, metrics: [hirescam_inside], arms: [random-mask, whole-image, shifted-mask]}
  # Does the improvement carry over to maps that were not optimized?
  - experiment: size
    reference: mse
    metrics: &others [gradcam_inside, gradcam_plus_plus_inside, input_gradient_inside, integrated_gradients_inside, occlusion_inside]
    arms: [paper, energy]
  - {experiment: marker, reference: mse, metrics: *others, arms: [paper, energy]}
  # Does it lower the reliance on the marker?
  - {experiment: shortcut, reference: mse, metrics: [flip_rate_marker_swapped], arms: [paper, energy, right-reasons]}
  - experiment: corner
    reference: mse
    metrics: [flip_rate_marker_swapped, accuracy_marker_removed]
    arms: [paper, energy, right-reasons, shuffled-masks]
  # How does it affect accuracy?
  - {experiment: size, reference: mse, metrics: [test_accuracy], arms: [paper, energy]}
  - {experiment: marker, reference: mse, metrics: [test_accuracy], arms: [paper, energy]}
