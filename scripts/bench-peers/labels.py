#!/usr/bin/env python3
"""Holds the baselines of a study with several labels against scikit-learn, on the same folds and the same network.

    labels.py OUTPUT FOLDER ROWS COLUMNS

OUTPUT is that of `heatsweep run FOLDER`, and ROWS and COLUMNS are its `size`. Needs transformers, scikit-learn and pandas.
"""

import json
import pathlib
import sys

import numpy
import pandas
import torch
import transformers
from PIL import Image
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import average_precision_score, roc_auc_score
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler


@torch.inference_mode()
def features(files, rows, columns):
    """The class token and the mean of the patches of DINOv2-small, for each file."""
    network = transformers.AutoModel.from_pretrained("facebook/dinov2-small").eval()
    for file in files:
        pixels = numpy.asarray(Image.open(file).convert("RGB").resize((columns, rows), Image.BILINEAR)) / 255
        pixels = (pixels - [0.485, 0.456, 0.406]) / [0.229, 0.224, 0.225]
        tokens = network(torch.tensor(pixels).float().permute(2, 0, 1)[None]).last_hidden_state[0]
        yield torch.cat([tokens[0], tokens[1:].mean(0)]).numpy()


def main(output, folder, rows, columns):
    output = pathlib.Path(output)
    trials = pandas.read_csv(output / "results.csv", usecols=["trial_id", "experiment", "arm"])
    table = pandas.read_csv(output / "images.csv", dtype=str).merge(trials).query("arm == 'baseline' and test_set == 'internal'")
    files = table.file.unique()
    inputs = pandas.DataFrame(features([pathlib.Path(folder, file) for file in files], int(rows), int(columns)), files)
    results = []
    for _, label in table.groupby("experiment"):
        x, y = inputs.loc[label.file].values, ~label["class"].str.startswith("no ").values
        for trial in label.trial_id.unique():
            tested = (label.trial_id == trial).values
            probe = make_pipeline(StandardScaler(), LogisticRegression(C=0.01, class_weight="balanced", max_iter=1000))
            scores = probe.fit(x[~tested], y[~tested]).decision_function(x[tested])
            results.append([roc_auc_score(y[tested], scores), average_precision_score(y[tested], scores)])
    own = next(row for row in json.loads((output / "summary.json").read_text())["labels"] if "label" not in row)
    print("heatsweep:    AUROC {:.1%}, AP {:.1%}".format(own["auroc"]["value"], own["average_precision"]["value"]))
    print("scikit-learn: AUROC {:.1%}, AP {:.1%}".format(*numpy.mean(results, 0)))


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) == 5 else sys.exit(__doc__)
