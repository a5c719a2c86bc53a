# Chooses the default weight of each loss by `validation_robust_accuracy` in results.csv, as the mean over five seeds and
# three kinds of shortcuts. Test images play no part, so there are only a few. For a summary, see ../evidence.md.
# Before the first run: python3 scripts/bench-peers/artifacts.py --only weights-decoy --only weights-stamp
name: default-weights
question: Which weight of each loss gives the highest accuracy if the shortcut misleads?
seed: 55

model: compact
optimizer: adam
learning_rate: {low: 7e-4, high: 1.4e-3}
lr_schedule: {warmup_ratio: 0.1, decay: linear}
trials_per_arm: 5
evaluation: {methods: [hirescam]}

arms:
  - {name: baseline}
  - {name: contrastive-1, last_layer_init: uniform, mitigation: {type: contrastive, weight: 1}}
  - {name: contrastive-3, last_layer_init: uniform, mitigation: {type: contrastive, weight: 3}}
  - {name: contrastive-5, last_layer_init: uniform, mitigation: {type: contrastive, weight: 5}}
  - {name: contrastive-10, last_layer_init: uniform, mitigation: {type: contrastive, weight: 10}}
  - {name: energy-1, last_layer_init: uniform, mitigation: {type: energy, weight: 1}}
  - {name: energy-3, last_layer_init: uniform, mitigation: {type: energy, weight: 3}}
  - {name: energy-10, last_layer_init: uniform, mitigation: {type: energy, weight: 10}}
  - {name: energy-30, last_layer_init: uniform, mitigation: {type: energy, weight: 30}}
  - {name: l1-1, last_layer_init: uniform, mitigation: {type: l1, weight: 1}}
  - {name: l1-10, last_layer_init: uniform, mitigation: {type: l1, weight: 10}}
  - {name: l1-100, last_layer_init: uniform, mitigation: {type: l1, weight: 100}}
  - {name: dice-1, last_layer_init: uniform, mitigation: {type: dice, weight: 1}}
  - {name: dice-10, last_layer_init: uniform, mitigation: {type: dice, weight: 10}}
  - {name: dice-100, last_layer_init: uniform, mitigation: {type: dice, weight: 100}}
  - {name: right_reasons-0_1, mitigation: {type: right_reasons, weight: 0.1}}
  - {name: right_reasons-1, mitigation: {type: right_reasons, weight: 1}}
  - {name: right_reasons-10, mitigation: {type: right_reasons, weight: 10}}
  - {name: activation_difference-0_1, mitigation: {type: activation_difference, weight: 0.1}}
  - {name: activation_difference-1, mitigation: {type: activation_difference, weight: 1}}
  - {name: activation_difference-10, mitigation: {type: activation_difference, weight: 10}}
  - {name: adversarial-0_3, mitigation: {type: adversarial, weight: 0.3}}
  - {name: adversarial-1, mitigation: {type: adversarial, weight: 1}}
  - {name: adversarial-3, mitigation: {type: adversarial, weight: 3}}
  - {name: better_reasons-0_1, mitigation: {type: better_reasons, weight: 0.1}}
  - {name: better_reasons-1, mitigation: {type: better_reasons, weight: 1}}
  - {name: better_reasons-10, mitigation: {type: better_reasons, weight: 10}}

experiments:
  # A large box, far from the object.
  - name: corner
    scenario: corner
    images: {training: 2000, validation: 100, test: 20}
    epochs: 1
    batch_size: 4
  # A small patch whose gray level encodes one of ten classes.
  - name: decoy
    data: {table: weights-decoy/images.csv, patients: none, irrelevant: [2]}
    model: {layers: [conv 5x5x16, pool, conv 5x5x32, pool, dense 64, dense 10]}
    learning_rate: 5e-3
    epochs: 3
    batch_size: 32
  # A timestamp on photographs, which is much easier to learn than the defects.
  - name: stamp
    data: {table: weights-stamp/images.csv, patients: none, irrelevant: [2]}
    epochs: 4
    batch_size: 8

comparisons:
  - {reference: baseline, arms: [contrastive-5], metrics: [robust_accuracy]}
