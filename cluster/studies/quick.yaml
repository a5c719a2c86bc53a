# A small version of the default study: its first experiment, with 18 models.
name: quick
question: Do models use a shortcut, and does a loss on their heatmaps make them use the heart instead?
seed: 1

model: compact
images: {training: 1200, validation: 100, test: 100}
epochs: 1
batch_size: 4
optimizer: adam
learning_rate: {low: 7e-4, high: 1.4e-3}
lr_schedule: {warmup_ratio: 0.1, decay: linear}
trials_per_arm: 6

arms:
  - {name: baseline, last_layer_init: uniform}
  - {name: paper, classification_loss: mse, mitigation: {type: paper}}
  - {name: contrastive, last_layer_init: uniform, mitigation: {type: contrastive}}

experiments:
  - {name: shortcut, scenario: corner, target_layers: conv4}

# Six pairs are the minimum for one significant difference.
comparisons:
  - {reference: baseline, arms: [contrastive], metrics: [accuracy_marker_swapped]}
