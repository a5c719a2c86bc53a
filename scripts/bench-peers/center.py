#!/usr/bin/env python3
"""Measures what it costs to hide the border of scans, by its width and by its treatment.

    center.py TABLE...        needs pandas, Pillow, PyTorch, scikit-learn and transformers

Each table has the columns `image`, `label` and `patient`, and two classes. The figures are the AUROCs of a logistic
regression on a frozen DINOv2-small, as means over three repetitions of five folds by patient.
"""
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from PIL import Image
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import StratifiedGroupKFold, cross_val_score
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from transformers import AutoModel

SIDE = 168
network = AutoModel.from_pretrained("facebook/dinov2-small").eval()


def crop(images, margin):
    center = images[..., margin:SIDE - margin, margin:SIDE - margin]
    return torch.nn.functional.interpolate(center, SIDE, mode="bilinear")


def fill(images, margin):
    return torch.nn.functional.pad(images[..., margin:SIDE - margin, margin:SIDE - margin], [margin] * 4, value=0.5)


@torch.no_grad()
def features(images):
    mean, deviation = torch.tensor([[0.485, 0.456, 0.406], [0.229, 0.224, 0.225]])[..., None, None]
    with torch.autocast("cpu", torch.bfloat16):
        tokens = torch.cat([network((batch - mean) / deviation).last_hidden_state for batch in images.split(16)]).float()
    return torch.cat([tokens[:, 0], tokens[:, 1:].mean(1)], 1).numpy()


def auroc(images, table):
    inputs = features(images)
    probe = make_pipeline(StandardScaler(), LogisticRegression(C=0.01, max_iter=1000))
    splits = [StratifiedGroupKFold(5, shuffle=True, random_state=seed) for seed in range(3)]
    return 100 * np.mean([cross_val_score(probe, inputs, table.label, groups=table.patient, cv=cv, scoring="roc_auc") for cv in splits])


results = {}
for path in map(Path, sys.argv[1:]):
    table = pd.read_csv(path)
    pixels = [np.asarray(Image.open(path.parent / file).convert("RGB").resize((SIDE, SIDE), Image.BILINEAR)) for file in table.image]
    images = torch.tensor(np.stack(pixels)).permute(0, 3, 1, 2) / 255
    results[path.stem] = {"whole image": auroc(images, table)} | {
        f"{treat.__name__} {sixteenths}/16": auroc(treat(images, round(SIDE * sixteenths / 16)), table)
        for treat in (crop, fill) for sixteenths in (1, 2, 3, 4)}
results = pd.DataFrame(results)
print(results.assign(mean=results.mean(axis=1)).round(1))
