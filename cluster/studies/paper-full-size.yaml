# The paper's experiment 2 at its own size: paper.yaml with three models per arm. Their learning rates are the quartiles
# of the author's logarithmic ranges. That file lists the other differences from the paper.
#
# Before the first run: heatsweep fetch timm/vgg16.tv_in1k.
name: paper-full-size
question: How much of the heatmap lies in the heart after training for as long as the paper does?
seed: 1

model: vgg16
weights: timm/vgg16.tv_in1k
# Images range from -1 to 1, as in the author's code.
preprocessing: inception
images: {training: 10000, validation: 3000, test: 300}
batch_size: 1
optimizer: adam
lr_schedule: constant
class_weights: none
trials_per_arm: 1
min_validation_accuracy: 0.95
# Only what the paper measures: accuracy, and HiResCAM on the unchanged test images.
evaluation: {methods: [hirescam], robustness: false, variants: false}

arms:
  - name: paper
    classification_loss: mse
    mitigation: {type: paper, method: hirescam, target_class: predicted, weight: 1}
    trainable_layers: all
    epochs: 2
    learning_rate: [1.58e-6, 5e-6, 1.58e-5]
  - name: baseline
    classification_loss: normalized_sigmoid_cross_entropy
    trainable_layers: head
    epochs: 6
    learning_rate: [1.88e-5, 7.07e-5, 2.66e-4]

experiments:
  - name: tag
    scenario: tag
