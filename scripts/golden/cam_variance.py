"""Heads with the loss `cam_variance`, fitted by SciPy to the variance of the maps themselves, without a covariance matrix."""

import json
from pathlib import Path

import numpy as np
from scipy import optimize, special

IMAGES, CELLS = 36, 16
random = np.random.default_rng(0)


def case(class_count, weight):
    labels = np.arange(IMAGES) % class_count
    # The first channel marks the object. The third has the same shortcut in all cells.
    is_object = np.arange(CELLS) < 3 + np.arange(IMAGES)[:, None] % 5
    level = 120 * labels[:, None] / (class_count - 1)
    means = np.stack([np.where(is_object, 190, 0), 40 + is_object * level / 2, level + 0 * is_object], -1)
    pixels = (means + random.integers(0, 60, means.shape)).astype(int)
    cells = pixels / 127.5 - 1
    pooled = np.stack([image[inside].mean(0) for image, inside in zip(cells, is_object)])
    variances = np.maximum(pooled.var(0), 0.01 * pooled.var(0).mean())

    def loss(values):
        kernel, bias = values[class_count:].reshape(3, class_count), values[:class_count]
        cross_entropy = -special.log_softmax(pooled @ kernel + bias, 1)[np.arange(IMAGES), labels].mean()
        ridge = (variances[:, None] * kernel**2).sum() / (2 * 0.01 * IMAGES)
        return cross_entropy + ridge + weight * (cells @ kernel)[~is_object].var(0).mean()

    solution = optimize.minimize(loss, np.zeros(4 * class_count), jac="3-point", tol=1e-10).x
    return {"class_count": class_count, "weight": weight, "pixels": pixels.ravel().tolist(), "kernel": solution[class_count:].round(6).tolist()}


file = Path(__file__).resolve().parents[2] / "Tests/TrainingTests/Golden/cam_variance.json"
file.parent.mkdir(exist_ok=True)
file.write_text(json.dumps({"cases": [case(2, 0), case(2, 3), case(6, 20)]}, separators=(",", ":")) + "\n")
