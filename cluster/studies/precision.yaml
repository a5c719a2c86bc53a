# Run it on a GPU that has bfloat16, and again with `precision: float32`.
name: precision
question: Does a fine-tuning with a heatmap loss give the same results in mixed precision as in Float32?
seed: 1

model: timm/resnet18.a1_in1k
images: {training: 400, validation: 40, test: 100}
epochs: 2
batch_size: 16
last_layer_init: uniform
trials_per_arm: 6
evaluation: {methods: [hirescam], robustness: false, swap_test: never}

arms:
  - {name: contrastive, mitigation: {type: contrastive}}

experiments:
  - {name: shortcut, scenario: corner}
