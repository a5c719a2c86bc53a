# The paper's question without its confounders: four losses for the same VGG16, with equal trainable layers, initial weights, images, order of
# images, epochs and learning rates.
#
# Comparing `baseline-mse` with `paper` and `energy` shows the effect of a heatmap loss; comparing `baseline`
# with `baseline-mse`, that of the classification loss.
#
# Before the first run: heatsweep fetch timm/vgg16.tv_in1k. To run a subset: --trials 2 --images 400.
name: paper-matched
question: How does a heatmap loss change where VGG16 looks, everything else being equal?
seed: 1

model: vgg16
weights: timm/vgg16.tv_in1k
# Images range from -1 to 1, as in the author's code.
preprocessing: inception
images: {training: 10000, validation: 3000, test: 300}
trainable_layers: all
epochs: 2
# Many steps matter more than large batches.
batch_size: 2
optimizer: adam
lr_schedule: constant
# For all arms, although the energy loss does better with `uniform`.
last_layer_init: near_zero
# All of the paper's trials above 4e-5 diverged, and the lowest rates of its range need more than two epochs.
learning_rate: {low: 5e-6, high: 3e-5}
min_validation_accuracy: 0.95
trials_per_arm: 25

arms:
  - name: baseline
    classification_loss: cross_entropy
  - name: baseline-mse
    classification_loss: mse
  - name: paper
    classification_loss: mse
    mitigation: {type: paper, method: hirescam, target_class: true, weight: 1}
  - name: energy
    classification_loss: mse
    mitigation: {type: energy, method: hirescam, target_class: true, weight: 1}

experiments:
  - name: size
    scenario: size
  - name: tag
    scenario: tag
