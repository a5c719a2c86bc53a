# The paper's experiment on real hearts: cardiac MRI of the ACDC challenge (Bernard et al., 2018), with five diagnoses.
#
# Download the dataset from https://www.creatis.insa-lyon.fr/Challenge/acdc/, and set both fields `acdc` to its folder `training`, which contains
# patient001 to patient100. cluster/evidence.md has results for other copies of these images.
name: acdc
question: Do masks of the heart make the diagnosis of real patients more accurate?
seed: 1

model: dinov2_small
weights: facebook/dinov2-small
trainable_layers: head
trials_per_arm: 5
evaluation: {methods: [hirescam], robustness: false}

experiments:
  # Each patient is classified by all slices, with end diastole and end systole side by side.
  - name: diagnosis
    patient_input: features
    data:
      acdc: ACDC/training
      spacing: 1.5
      crop: {size: [224, 224], center: image}
      intensities: {percentiles: [0.5, 99.5]}
      split: {folds: 5}
    arms:
      - {name: baseline}
      - {name: recommended, mitigation: recommended}
  # The paper's question: does a heatmap loss move the heatmaps into the heart?
  - name: heatmaps
    data:
      acdc: ACDC/training
      spacing: 1.5
      crop: {size: [224, 224], center: image}
      intensities: {percentiles: [0.5, 99.5]}
      split: {folds: 5}
    # These losses need gradient descent, and so the baseline uses it too.
    optimizer: adamw
    class_weights: none
    arms:
      - {name: baseline}
      - {name: paper, mitigation: paper}
      - {name: contrastive, last_layer_init: uniform, mitigation: contrastive}

comparisons:
  - {experiment: diagnosis, reference: baseline, arms: [recommended], metrics: [patient_accuracy]}
  - {experiment: heatmaps, reference: baseline, arms: [paper, contrastive], metrics: [hirescam_inside, patient_accuracy]}
