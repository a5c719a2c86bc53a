"""Tiny images and studies for the tests of the Python package, which `PythonPackageTests` runs in an empty folder."""

import numpy as np
import pandas as pd

COUNT = 48


def scans(seed=0):
    """Images of 28 x 32 pixels whose class is their brightness, their masks, and a table with two rows per patient."""
    labels = np.arange(COUNT) // 2 % 2
    images = (np.random.default_rng(seed).integers(0, 150, (COUNT, 28, 32)) + 60 * labels[:, None, None]).astype(np.uint8)
    masks = np.zeros(images.shape, bool)
    masks[:, 8:20, 8:20] = True
    table = pd.DataFrame({"label": labels, "patient": [f"{row // 2:03}" for row in range(COUNT)]})
    # The positions of the rows count, and not their index.
    return images, masks, table.set_axis(range(1000, 1000 - COUNT, -1))


def study(data, **fields):
    return {
        "name": "tiny", "model": {"layers": ["conv 3x3x4 stride 2", "global average", "dense 2"]}, "epochs": 2,
        "trials_per_arm": 1, "experiments": [{"name": "scans", "data": data}], "arms": [{"name": "a"}], **fields}
