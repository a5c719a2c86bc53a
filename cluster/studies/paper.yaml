# The paper is Callanan et al. (2022), "Integrating feature attribution methods into the loss function of deep learning
# classifiers".
#
# The paper's configuration: VGG16 with ImageNet weights, cross-entropy with frozen convolutions compared with the
# heatmap loss on all layers. The two arms differ in more than the loss; paper-matched.yaml compares only the losses.
# replication.yaml is this study with 600 training images and ten models per arm.
#
# Before the first run: heatsweep fetch timm/vgg16.tv_in1k. To run a subset: --trials 2 --images 400.
#
# Differences from the paper:
# - The Bayesian search is another implementation than Keras Tuner's, over the same ranges. It maximizes the validation
#   accuracy, whereas the author's searches minimize the validation loss, in runs of at most eight trials.
# - Validation and test accuracy are those of logits that were calibrated on the validation images.
# - The paper has 31 + 34 models in experiment 1 and 29 + 25 in experiment 2. Here, both arms have the larger number.
# - The pretrained weights are those of torchvision instead of Keras.
# - The last layer is initialized near zero instead of with Glorot's method, which leaves many maps outside the heart
#   with the heatmap loss.
# - Keras clips the probabilities in the cross-entropy; `normalized_sigmoid_cross_entropy` does not.
# - The paper omits models that diverged or had an empty map without counting them. Here, they are listed.
# - The heatmap loss avoids a division by 0, and masks are averaged over the area of each map cell.
name: paper
question: Do models trained with the paper's heatmap loss look more at the heart than those trained with cross-entropy?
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
min_validation_accuracy: 0.95
# Only what the paper measures: accuracy, and HiResCAM on the unchanged test images.
evaluation: {methods: [hirescam], robustness: false, variants: false}

arms:
  - name: baseline
    classification_loss: normalized_sigmoid_cross_entropy
    trainable_layers: head
    epochs: 6
    sampler: bayesian
    learning_rate: {low: 5e-6, high: 1e-3}
  - name: paper
    classification_loss: mse
    mitigation: {type: paper, method: hirescam, target_class: predicted, weight: 1}
    trainable_layers: all
    epochs: 2
    sampler: bayesian
    learning_rate: {low: 5e-7, high: 5e-5}

experiments:
  - name: size
    scenario: size
    trials_per_arm: 34
  - name: tag
    scenario: tag
    trials_per_arm: 29

# The paper's three tests. The first one gives the report's verdict.
comparisons:
  - {reference: baseline, arms: [paper], metrics: [hirescam_inside]}
  - {experiment: tag, reference: baseline, arms: [paper], metrics: [hirescam_on_marker]}

# The results of Callanan et al. (2022), who exclude models below a validation accuracy of 95 %. The paper has no means,
# and rounds p. These figures are from the first author's notebook Results/Tests_and_Plots.ipynb, and the median of the
# heatmap loss is from his trials_new.csv.
published:
  - experiment: size
    metric: hirescam_inside
    reference: {arm: baseline, models: 25, mean: 0.260}
    treatment: {arm: paper, models: 23, mean: 0.796}
    u: 0
    p: 3.2e-9
  - experiment: tag
    metric: hirescam_inside
    reference: {arm: baseline, models: 23, mean: 0.255}
    treatment: {arm: paper, models: 22, mean: 0.796}
    u: 0
    p: 9.9e-9
  - experiment: tag
    metric: hirescam_on_marker
    reference: {arm: baseline, models: 23, mean: 0.00018, median: 6e-5}
    treatment: {arm: paper, models: 22, mean: 0.00085, median: 6e-10}
    u: 483
    p: 1.9e-7
