# Where does the contrastive loss remove a shortcut, and where not? Four kinds of markers on the synthetic hearts.
name: markers
question: Does the contrastive loss remove a marker's influence, wherever the marker is?
seed: 2

model: compact
images: {training: 2000, validation: 100, test: 200}
epochs: 1
batch_size: 4
optimizer: adam
last_layer_init: uniform
learning_rate: {low: 7e-4, high: 1.4e-3}
lr_schedule: {warmup_ratio: 0.1, decay: linear}
trials_per_arm: 5
evaluation: {methods: [hirescam]}

arms:
  - {name: baseline}
  # A cell of the default layer, conv5, sees 78 x 78 pixels; one of conv3, 18 x 18.
  - {name: contrastive, mitigation: {type: contrastive}}
  - {name: contrastive-conv3, mitigation: {type: contrastive, target_layers: [conv3]}}
  - {name: energy, mitigation: {type: energy}}

experiments:
  - {name: corner, scenario: corner}
  - {name: edge, scenario: edge}
  # The cells of conv5 that lie in the heart see these boxes.
  - {name: near, scenario: near}
  # The paper's tag of 9 x 9 pixels, on all images of two classes and on no others.
  - {name: small, scenario: tag, shortcut_strength: 1}

comparisons:
  - {reference: baseline, arms: [contrastive], metrics: [accuracy_marker_swapped]}
