# MIMIC-CXR-JPG (Johnson et al., 2019), with its official split and the labels of the CheXpert labeler.
#
# Download the dataset from https://physionet.org/content/mimic-cxr-jpg/, unpack its tables with `gunzip *.csv.gz`, and copy this file into its folder.
name: mimic-cxr
question: How well does a linear probe find the 13 findings of MIMIC-CXR?
seed: 1

model: dinov2_small
weights: facebook/dinov2-small
trainable_layers: head
trials_per_arm: 1

experiments:
  - name: mimic
    data:
      images: files/*/p{patient}/s{study}/{id}.jpg
      # The first table has the split of each image, and the second the labels of each study.
      table: [mimic-cxr-2.0.0-split.csv, mimic-cxr-2.0.0-chexpert.csv]
      columns: {id: dicom_id, study: study_id, patient: subject_id, split: split}
      labels: all
      label_values: {1: positive, 0: negative, -1: uncertain, "": negative}
      uncertain_labels: ignore
      size: [224, 224]
    arms:
      - {name: baseline}
