# The paper's question on real photographs. In the training images of Waterbirds-100 (Petryk et al., 2022), all
# waterbirds are on water and all landbirds on land; in the others, both places are equally frequent. The masks are the
# boxes of the birds. This is a part of the dataset: 1,000 of 4,795 training, 160 validation and 600 test images.
#
# To get the images into the folder `waterbirds-boxes` beside this file:
#
#     python3 scripts/bench-peers/photographs.py --prepare --only waterbirds-boxes --directory cluster/studies
name: waterbirds
question: Does a heatmap loss keep a fine-tuned network from classifying birds by their background?
seed: 1

model: resnet18
weights: timm/resnet18.a1_in1k
trainable_layers: layer4
epochs: 2
class_weights: balanced
trials_per_arm: 5
evaluation: {methods: [hirescam], robustness: false}

experiments:
  - name: birds
    data:
      table: waterbirds-boxes/metadata.csv
      patients: none
      columns: {image: img_filename, label: y}
      annotations: waterbirds-boxes/annotations.json
      group: place
      size: [160, 192]
    arms:
      - {name: baseline}
      - {name: paper, mitigation: paper}
      - {name: energy, last_layer_init: uniform, mitigation: energy}
      - {name: contrastive, last_layer_init: uniform, mitigation: contrastive}

comparisons:
  - {reference: baseline, arms: [paper, energy, contrastive], metrics: [worst_group_accuracy, hirescam_inside]}
