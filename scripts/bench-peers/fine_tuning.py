#!/usr/bin/env python3
"""Measures the learning rates and the mitigations of fine-tuned networks, on small samples of real images.

    fine_tuning.py [STUDY]... [--prepare] [--heatsweep PROGRAM] [--directory DIRECTORY]

Downloads the datasets from GitHub, runs the studies, and prints the mean results of each arm; --prepare only writes images and study files.
The results for the rates are summarized in cluster/evidence.md. Needs git, NumPy and Pillow. The datasets serve for measurements, under the terms of their authors.
"""

import argparse
import csv
import json
import random
import statistics
import subprocess
from pathlib import Path

import folders
import mitigations
import photographs

DINOV2 = "facebook/dinov2-small"
EVALUATION = {"methods": ["hirescam"], "robustness": False, "swap_test": "never", "concepts": False}
METRICS = ["validation_loss", "balanced_accuracy", "worst_group_accuracy", "auroc"]

# The rates are chosen on the first three datasets, and checked on the last.
DATASETS = ["busi", "white blood cells", "aerial photographs", "ants and bees"]

# These run all frozen layers in each step, and so get one seed.
SLOW_MITIGATIONS = ["background_exchange", "activation_difference"]


def read_rows(file):
    with open(file, newline="") as table:
        return list(csv.DictReader(table))


def write_rows(rows, file):
    with open(file, "w", newline="") as table:
        writer = csv.DictWriter(table, list(rows[0]))
        writer.writeheader()
        writer.writerows(rows)
    return str(file)


def sample(name, directory, training, validation, test):
    """Writes a table with at most these numbers of random images, and returns its path."""
    if name == "busi":
        mitigations.prepare(name, directory)
        folder = directory / name
        rows = read_rows(folder / "metadata.csv")
    else:
        folder = folders.prepare(name, directory)
        rows = [{"image": file.relative_to(folder), "label": file.parent.name} for file in sorted(folder.glob("*/*/*"))]
    random.Random(0).shuffle(rows)
    splits = ["training"] * training + ["validation"] * validation + ["test"] * test
    return write_rows([row | {"split": split} for row, split in zip(rows, splits)], folder / f"sample-{training}.csv")


def arm(rate, head_factor):
    return {"name": f"rate_{rate}-head_{head_factor}", "learning_rate": rate, "lr_multipliers": {"head": head_factor}}


def rates(directory, model, side, candidates):
    """A study that fine-tunes all layers, and compares that with a linear probe."""
    experiments = []
    for name in DATASETS:
        tuned = [{"name": "default"}] if name == DATASETS[-1] else [arm(*candidate) for candidate in candidates]
        data = {"table": sample(name, directory, 112, 56, 224), "size": [side, side]} | ({} if name == "busi" else {"patients": "none"})
        experiments.append({"name": name.split()[0], "data": data, "arms": [{"name": "probe", "trainable_layers": "head"}, *tuned]})
    return {"model": model, "trials_per_arm": 1, "experiments": experiments}


def methods(directory, names, seeds):
    """A study that fine-tunes the last block of DINOv2 with some mitigations."""
    folder = photographs.prepare("waterbirds-boxes", directory)
    rows = read_rows(folder / "metadata.csv")
    rows = [row for row in rows if row["split"] == "0"][:400] + [row for row in rows if row["split"] != "0"][::2]
    birds = {
        "table": write_rows(rows, folder / "sample.csv"),
        "columns": {"image": "img_filename", "label": "y"},
        "annotations": str(folder / "annotations.json"),
        "group": "place",
        "patients": "none",
        "size": [98, 126],
    }
    scans = {"table": sample("busi", directory, 320, 80, 247), "size": [98, 98]}
    datasets = {"birds": birds, "letter": scans | {"stamp": "malignant"}, "plain": scans}
    return {
        "model": DINOV2,
        "trainable_layers": "encoder.layer.11",
        "learning_rate": 1e-4,
        "lr_multipliers": {"head": 10},
        "class_weights": "balanced",
        "last_layer_init": "uniform",
        "epochs": 4,
        "trials_per_arm": seeds,
        "experiments": [{"name": name, "data": data} for name, data in datasets.items()],
        "arms": [{"name": name, "mitigation": name} for name in names],
    }


STUDIES = {
    "resnet-rates": lambda directory: rates(directory, "timm/resnet18.a1_in1k", 96, [(3e-4, 1), (1e-3, 1), (3e-3, 1)]),
    "dinov2-rates": lambda directory: rates(directory, DINOV2, 70, [(1e-5, 1), (1e-5, 100), (3e-6, 1000)]),
    "losses": lambda directory: methods(directory, ["none", "energy", "variance", "cam_variance"], seeds=3),
    "slow-methods": lambda directory: methods(directory, SLOW_MITIGATIONS, seeds=1),
}


def print_means(output):
    arms = {}
    for row in read_rows(output / "results.csv"):
        arms.setdefault(f"{row['experiment']} {row['arm']}", []).append(row)
    for arm, rows in arms.items():
        columns = {metric: [float(row[metric]) for row in rows if row.get(metric)] for metric in METRICS}
        print(f"{arm:32}", *(f"{metric} {statistics.mean(values):.3f}" for metric, values in columns.items() if values))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("studies", nargs="*", default=list(STUDIES), help=", ".join(STUDIES))
    parser.add_argument("--heatsweep", default="heatsweep", help="the program")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets and results")
    parser.add_argument("--prepare", action="store_true")
    options = parser.parse_args()
    directory = options.directory.resolve()
    directory.mkdir(parents=True, exist_ok=True)
    for name in options.studies:
        file = directory / f"{name}.yaml"
        file.write_text(json.dumps({"name": name, "evaluation": EVALUATION, **STUDIES[name](directory)}))
        if not options.prepare:
            subprocess.run([options.heatsweep, "run", file, "--output", directory / name], check=True)
            print_means(directory / name)


if __name__ == "__main__":
    main()
