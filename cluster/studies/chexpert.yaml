# CheXpert (Irvin et al., 2019), with the five labels of its competition. As in most papers, the models are tested on the official validation set,
# which radiologists have labeled. Their own validation images are sampled from the training patients.
#
# Download the dataset from https://stanfordmlgroup.github.io/competitions/chexpert/, and copy this file into the folder that has train.csv. If the
# training patients come in several batches, move them all into its folder `train`.
name: chexpert
question: How well does a linear probe find the five findings of the CheXpert competition?
seed: 1

model: dinov2_small
weights: facebook/dinov2-small
trainable_layers: head
trials_per_arm: 1

experiments:
  - name: chexpert
    data:
      table: [train.csv, valid.csv]
      columns: {image: Path}
      patients: "patient{patient}/study*/*"
      labels: [Atelectasis, Cardiomegaly, Consolidation, Edema, Pleural Effusion]
      label_values: {1: positive, 0: negative, -1: uncertain, "": negative}
      uncertain_labels: ignore    # U-Ignore; `negative` is U-Zeros, and `positive` is U-Ones
      split: {training: train.csv, test: valid.csv}
      size: [224, 224]
    arms:
      - {name: baseline}
