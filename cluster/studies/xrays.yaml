# A heatmap loss against a shortcut in real chest X-rays (Shenzhen; Jaeger et al., 2014), with masks of the lungs. The shortcut is planted: a letter on
# the training images of patients with tuberculosis, and on the test images of the healthy.
#
# To get the images into the folder `shenzhen` beside this file:
#
#     python3 scripts/bench-peers/mitigations.py --prepare --only shenzhen --directory cluster/studies
name: xrays
question: Does a heatmap loss keep a classifier of X-rays from reading a planted letter?
seed: 1

model: dinov2_small
weights: facebook/dinov2-small
trainable_layers: head
trials_per_arm: 5
evaluation: {methods: [hirescam], robustness: false}

experiments:
  - name: letter
    data: {table: shenzhen/metadata.csv, size: [224, 224], split: {folds: 5}, stamp: tuberculosis}
    arms:
      - {name: baseline}
      - {name: cam_variance, mitigation: cam_variance}
      - {name: cam_variance-weight_0, mitigation: {type: cam_variance, weight: 0}}
      - {name: recommended, mitigation: recommended}
  # What a mitigation can reach.
  - name: clean
    data: {table: shenzhen/metadata.csv, size: [224, 224], split: {folds: 5}}
    arms:
      - {name: baseline}
