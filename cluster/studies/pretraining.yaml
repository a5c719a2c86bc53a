# Fine-tuning on photographs: ResNet-18 from random weights, and from weights that were pretrained on ImageNet.
# Before the first run: python3 scripts/bench-peers/artifacts.py --only cells; heatsweep fetch timm/resnet18.a1_in1k.
name: pretraining
question: Does pretraining on ImageNet improve the detection of defective solar cells?
seed: 1

model: resnet18
epochs: 10
batch_size: 16
optimizer: adamw
learning_rate: 3e-4
lr_schedule: {warmup_ratio: 0.1, decay: cosine}
augmentation: {flip: [horizontal, vertical]}
trials_per_arm: 6
evaluation: {methods: [hirescam]}
arms:
  - {name: baseline}
  - {name: baseline-pretrained, weights: timm/resnet18.a1_in1k}

experiments:
  - {name: cells, data: {table: cells/images.csv, patients: none}}

comparisons:
  - {reference: baseline, arms: [baseline-pretrained], metrics: [test_accuracy]}
