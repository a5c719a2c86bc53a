# A shortcut on real photographs: a timestamp on 95 % of the defective solar cells and on 5 % of the functional ones.
# In the test images, it is on all functional cells and on no defective one. 63 models; 45 with `--trials 5`. To write the images:
#
#     python3 scripts/bench-peers/artifacts.py --only cells-corner-swapped --only cells-anywhere-swapped --only cells
name: stamps
question: Do models look at the solar cell, or at the timestamp?
seed: 1

model: compact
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
  - {name: corner, data: {table: cells-corner-swapped/images.csv, patients: none, irrelevant: [2]}}
  - {name: anywhere, data: {table: cells-anywhere-swapped/images.csv, patients: none, irrelevant: [2]}}
  # The same photographs without timestamps, for reference.
  - {name: ceiling, data: {table: cells/images.csv, patients: none}, arms: [{name: baseline}]}

comparisons:
  - {reference: baseline, arms: [recommended], metrics: [test_accuracy]}
