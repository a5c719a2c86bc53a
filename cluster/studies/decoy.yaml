# The standard benchmark DecoyFMNIST (Ross et al., 2017; Friedrich et al., 2023): which method mitigates a shortcut, and at what cost?
# It has 10,000 of the benchmark's training images. To write them:
#
#     python3 scripts/bench-peers/artifacts.py --only fashion-decoy --only fashion
name: decoy
question: Which method prevents models from using a decoy that encodes the class?
seed: 1

# The network of the benchmark.
model: {layers: [conv 5x5x20, pool, conv 5x5x50, pool, dense 256, dense 10]}
epochs: 8
batch_size: 64
optimizer: adam
learning_rate: 2e-3
lr_schedule: {warmup_ratio: 0.05, decay: linear}
trials_per_arm: 5
evaluation: {methods: [hirescam]}

experiments:
  # All losses have their default weights.
  - name: methods
    data: {table: fashion-decoy/images.csv, patients: none, irrelevant: [2]}
    arms:
      - {name: baseline}
      - {name: recommended, mitigation: recommended}
      - {name: contrastive, last_layer_init: uniform, mitigation: {type: contrastive}}
      - {name: right_reasons, mitigation: {type: right_reasons}}
      - {name: better_reasons, mitigation: {type: better_reasons}}
      - {name: adversarial, mitigation: {type: adversarial}}
      - {name: energy, last_layer_init: uniform, mitigation: {type: energy}}
  # The same images without decoys: the upper bound.
  - {name: ceiling, data: {table: fashion/images.csv, patients: none}, arms: [{name: baseline}]}

comparisons:
  - {experiment: methods, reference: baseline, arms: [recommended, contrastive, right_reasons, energy], metrics: [test_accuracy]}
