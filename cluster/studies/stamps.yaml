# A shortcut on real photographs: a timestamp on 95 % of the defective solar cells and on 5 % of the functional ones.
# `heatsweep fetch solar-cells` downloads the photographs. 77 models; 55 with `--trials 5`.
name: stamps
question: Do models look at the solar cell, or at the timestamp?
seed: 1

model: compact
images: {training: 600, validation: 100, test: 260}
epochs: 10
batch_size: 8
optimizer: adam
learning_rate: {low: 7e-4, high: 1.4e-3}
lr_schedule: {warmup_ratio: 0.1, decay: linear}
trials_per_arm: 7
evaluation: {methods: [hirescam]}
arms:
  - {name: baseline}
  - {name: recommended, mitigation: recommended}
  - {name: contrastive, last_layer_init: uniform, mitigation: {type: contrastive}}
  # A cell of this layer sees 18 x 18 pixels instead of 78 x 78.
  - {name: contrastive-conv3, last_layer_init: uniform, mitigation: {type: contrastive, target_layers: [conv3]}}

experiments:
  - {name: corner, scenario: stamp}
  - {name: anywhere, scenario: moving_stamp}
  # The same photographs without timestamps, for reference.
  - {name: ceiling, scenario: clean, dataset: solar-cells, arms: [{name: baseline}]}

# robust_accuracy is estimated from masks. Its true value is known here: accuracy_marker_swapped in results.csv, with the timestamp on all functional
# cells and on no defective one.
comparisons:
  - {reference: baseline, arms: [recommended], metrics: [robust_accuracy]}
