# NIH ChestX-ray14 (Wang et al., 2017), with its official test set. The validation images are sampled from the other patients.
#
# Download the dataset from https://nihcc.app.box.com/v/ChestXray-NIHCC, unpack the images, and copy this file into its folder. On Kaggle, the first
# table is called Data_Entry_2017.csv.
name: nih
question: How well does a linear probe find the 14 findings of NIH ChestX-ray14?
seed: 1

model: dinov2_small
weights: facebook/dinov2-small
trainable_layers: head
trials_per_arm: 1

experiments:
  - name: nih
    data:
      images: ["images/*.png", "images*/images/*.png"]
      table: Data_Entry_2017_v2020.csv
      columns: {image: Image Index, label: Finding Labels, patient: Patient ID}
      labels: all
      label_separator: "|"
      label_aliases: {Infiltrate: Infiltration}
      # All boxes are on test images: they score the heatmaps, and no model can learn from them.
      annotations: BBox_List_2017.csv
      split: {training: train_val_list.txt, test: test_list.txt}
      size: [224, 224]
    arms:
      - {name: baseline}
