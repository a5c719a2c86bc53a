#!/usr/bin/env python3
"""Compares an exported model in ONNX Runtime with `heatsweep predict`, for the figures in the manual's exporting.md.

    onnx_agreement.py RESULTS FOLDER [OPTION...]        needs heatsweep on the PATH, onnxruntime and Pillow

FOLDER has 8-bit images. The options, such as `--arm baseline`, choose the model. For each type of file, prints the
largest difference of a probability, and the number of decisions that differ.
"""
import csv
import json
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

import numpy as np
import onnxruntime
from PIL import Image, ImageOps

results, folder, *options = sys.argv[1:]
with tempfile.TemporaryDirectory() as temporary:
    model, table = Path(temporary, "model.onnx"), Path(temporary, "predictions.csv")
    files = sorted(Path(folder).resolve().iterdir())
    subprocess.run(["heatsweep", "export", results, "--output", model, *options], check=True, stdout=sys.stderr)
    subprocess.run(
        ["heatsweep", "predict", results, *files, "--patients", "none", "--allow-mismatch", "--output", table, *options],
        check=True, stdout=sys.stderr)
    session = onnxruntime.InferenceSession(model)
    rows = list(csv.DictReader(table.open()))

classes = json.loads(session.get_modelmeta().custom_metadata_map["classes"])
by_type = defaultdict(list)
for row in rows:
    image = np.asarray(ImageOps.exif_transpose(Image.open(row["file"])).convert("RGB"))
    probabilities, predicted = session.run(["probabilities", "predicted"], {"image": image})
    expected = [float(row[f"probability_{name}"]) for name in classes]
    by_type[Path(row["file"]).suffix].append((abs(probabilities - expected).max(), classes[predicted] != row["predicted"]))
for suffix, pairs in by_type.items():
    differences, are_different = zip(*pairs)
    print(f"{len(pairs)} {suffix} files: up to {max(differences):.4f}; {sum(are_different)} decisions differ")
