# The recommended crop and heatmap loss, in a transformer whose last block is trained. The images are the same as in
# waterbirds.yaml: all waterbirds of the training split are on water, and all landbirds on land. To get them:
#
#     python3 scripts/bench-peers/photographs.py --prepare --only waterbirds-boxes --directory cluster/studies
name: fine-tuning
question: Does the recommended mitigation keep a fine-tuned transformer from classifying birds by their background?
seed: 1

model: facebook/dinov2-small
trainable_layers: encoder.layer.11
epochs: 4
class_weights: balanced
trials_per_arm: 3
evaluation: {methods: [hirescam], robustness: false, swap_test: never}

experiments:
  - name: birds
    data:
      table: waterbirds-boxes/metadata.csv
      patients: none
      columns: {image: img_filename, label: y}
      annotations: waterbirds-boxes/annotations.json
      group: place
      size: [154, 196]
    arms:
      - {name: baseline}
      - {name: recommended, mitigation: recommended}

comparisons:
  - {reference: baseline, arms: [recommended], metrics: [worst_group_accuracy, hirescam_inside]}
