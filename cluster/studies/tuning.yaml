# A part of Waterbirds-95: python3 scripts/bench-peers/photographs.py --prepare --only waterbirds-95-boxes --directory cluster/studies
name: tuning
question: Which method is best on the worst group once each is tuned?
model: facebook/dinov2-small
trainable_layers: head
global_pool: avg
optimizer: adamw
epochs: 6
learning_rate: {low: 1e-4, high: 3e-2}
weight_decay: {low: 1e-2, high: 10}
sampler: sobol
trials_per_arm: 20
final_trials: 5
evaluation: {methods: [hirescam], robustness: false, swap_test: never}
experiments:
  - name: birds
    data:
      table: waterbirds-95-boxes/metadata.csv
      patients: none
      columns: {image: img_filename, label: y}
      annotations: waterbirds-95-boxes/annotations.json
      group: place
      size: [154, 196]
arms:
  - {name: baseline}
  - {name: variance, mitigation: {type: variance, weight: {low: 0.1, high: 100}}, pruner: asha}
  - {name: group_adjustment, mitigation: group_adjustment}
  - {name: group_dro, mitigation: {type: group_dro, step_size: {low: 1e-3, high: 1}}}
  - {name: last_layer_retraining, mitigation: last_layer_retraining, optimizer: lbfgs}
comparisons:
  - {reference: baseline, arms: [variance, group_adjustment, group_dro, last_layer_retraining], metrics: [worst_group_accuracy]}
