# The paper's sweep at a size for two cores: both experiments, with the author's network, arms, ranges and search. It is
# paper.yaml with 600 instead of 10,000 training images, 200 instead of 3,000 validation images, and ten models per arm.
# That file lists the other differences from the paper.
#
# Before the first run: heatsweep fetch timm/vgg16.tv_in1k.
name: replication
question: Do models trained with the paper's heatmap loss look more at the heart than those trained with cross-entropy?
seed: 1

model: vgg16
weights: timm/vgg16.tv_in1k
# Images range from -1 to 1, as in the author's code.
preprocessing: inception
images: {training: 600, validation: 200, test: 300}
batch_size: 1
optimizer: adam
lr_schedule: constant
class_weights: none
trials_per_arm: 10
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
  - name: tag
    scenario: tag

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
