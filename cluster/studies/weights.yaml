# The trade-off between accuracy and localization for different weights of the heatmap loss. Learning rate and weight are searched together on a
# logarithmic scale. The report also shows the gradient norms of both loss terms. About 6 minutes on two cores.
name: weights
question: How does the weight of the heatmap loss affect localization and accuracy?
seed: 5

model: compact
images: {training: 1000, validation: 400, test: 200}
trials_per_arm: 40
min_validation_accuracy: 0.9

classification_loss: mse
last_layer_init: near_zero
sampler: sobol
optimizer: adam
learning_rate: {low: 3.0e-4, high: 3.0e-3}
lr_schedule: {warmup_ratio: 0.1, decay: linear}
epochs: 4
batch_size: 8

arms:
  - {name: paper, mitigation: {type: paper, weight: {low: 0.01, high: 10}}}
  - {name: energy, mitigation: {type: energy, weight: {low: 0.01, high: 10}}}

experiments:
  - {name: size, scenario: size}

comparisons:
  - {reference: paper, arms: [energy], metrics: [hirescam_inside, gradcam_inside, test_accuracy]}
