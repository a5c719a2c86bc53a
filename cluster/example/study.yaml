# Small enough for a few seconds, and too small for a conclusion. For one, use 2000 training images and 10 trials.
name: squared
images: {training: 64, validation: 16, test: 16}
epochs: 2
last_layer_init: uniform
trials_per_arm: 2
min_validation_accuracy: 0
experiments:
  - name: tag
    scenario: tag
    arms:
      - {name: baseline}
      - {name: squared, mitigation: {type: squared, weight: 5}}
