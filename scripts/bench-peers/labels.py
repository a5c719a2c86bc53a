#!/usr/bin/env python3
"""Compares one network for 14 labels with a network per label, and with a script in PyTorch.

    labels.py ODIR [shared] [one] [separate] [pytorch] [--heatsweep PROGRAM] [--seeds N] [--size PIXELS] [--step N]

ODIR is a folder with `preprocessed_images` and `full_df.csv` of ODIR-5K (Peking University and Shanggong Medical
Technology), and gets the results of one size. The labels are the most frequent keywords of an eye. Prints the AUROC of
each, and the CPU time of a study and of `predict`. `separate` takes every third label.
Needs Pillow, PyTorch, timm and scikit-learn.
"""

import argparse
import csv
import json
import os
import random
import re
import shutil
import statistics
import subprocess
from collections import Counter
from pathlib import Path

import numpy as np
import torch
from folders import stub_torchvision
from PIL import Image
from sklearn.metrics import roc_auc_score

OPERATOR_NAMES = stub_torchvision()
MODEL = "resnet18.a1_in1k"
EPOCHS, BATCH_SIZE, LEARNING_RATE, LABEL_COUNT = 3, 32, 1e-3, 14
Rows = list[dict[str, str]]


def read_rows(file: Path) -> Rows:
    with file.open(newline="", encoding="utf-8-sig") as table:
        return list(csv.DictReader(table))


def prepare(folder: Path, size: int, step: int) -> tuple[list[str], Rows]:
    """Writes small images and their table, so that all programs get the same pixels and splits."""
    (folder / "small").mkdir(exist_ok=True)
    generator = random.Random(0)
    eyes = []
    patients = {row["ID"]: row for row in read_rows(folder / "full_df.csv")}
    for patient in list(patients.values())[::step]:
        split = generator.choices(["training", "validation", "test"], [55, 10, 35])[0]
        for side in ["Left", "Right"]:
            source = folder / "preprocessed_images" / patient[f"{side}-Fundus"]
            if source.exists():
                row = {"image": f"small/{source.stem}.png", "patient": patient["ID"], "split": split}
                if not (folder / row["image"]).exists():
                    Image.open(source).resize((size, size), Image.Resampling.LANCZOS).save(folder / row["image"])
                keywords = re.split("[,，]", patient[f"{side}-Diagnostic Keywords"])
                eyes.append((row, sorted({keyword.strip().replace(" ", "_")[:24] for keyword in keywords})))
    labels = [label for label, _ in Counter(label for _, own in eyes for label in own).most_common(LABEL_COUNT)]
    rows = [row | {label: str(int(label in own)) for label in labels} for row, own in eyes]
    with (folder / "labels.csv").open("w", newline="") as table:
        writer = csv.DictWriter(table, list(rows[0]))
        writer.writeheader()
        writer.writerows(rows)
    return labels, rows


def cpu_time(*command: str | Path) -> float:
    before = sum(os.times()[2:4])
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return sum(os.times()[2:4]) - before


def train(program: str, folder: Path, name: str, labels: list[str], seeds: int) -> list[float]:
    """Returns the AUROC of each label, as the mean over the seeds."""
    data = {"labels": labels} if name in ("shared", "one") else {"columns": {"label": name}}
    study = {
        "name": name,
        "model": f"timm/{MODEL}",
        "epochs": EPOCHS,
        "batch_size": BATCH_SIZE,
        "learning_rate": LEARNING_RATE,
        "trials_per_arm": seeds,
        "evaluation": {"methods": ["hirescam"], "swap_test": "never", "concepts": False},
        "experiments": [{"name": "odir", "data": {"table": "labels.csv", **data}}],
        "arms": [{"name": "baseline"}],
    }
    file = folder / f"{name}.yaml"
    file.write_text(json.dumps(study))
    shutil.rmtree(folder / name, ignore_errors=True)
    # Fills the cache of prepared images.
    cpu_time(program, "check", file, "--output", folder / "check")
    seconds = cpu_time(program, "run", file, "--output", folder / name, "--workers", "1", "--threads", "1")
    print(f"{name}: {seconds:.0f} s for {seeds} seeds")
    rows = read_rows(folder / name / "results.csv")
    return [
        statistics.mean(float(row["auroc"]) for row in rows if row["experiment"] in ("odir", f"odir-{label}"))
        for label in labels
    ]


def train_in_pytorch(folder: Path, labels: list[str], rows: Rows, seed: int) -> list[float]:
    def load(split: str) -> tuple[torch.Tensor, torch.Tensor]:
        own = [row for row in rows if row["split"] == split]
        images = torch.from_numpy(np.stack([Image.open(folder / row["image"]) for row in own])) / 255
        images = (images - torch.tensor([0.485, 0.456, 0.406])) / torch.tensor([0.229, 0.224, 0.225])
        return images.permute(0, 3, 1, 2), torch.tensor([[float(row[label]) for label in labels] for row in own])

    import timm

    torch.set_num_threads(1)
    torch.manual_seed(seed)
    model = timm.create_model(MODEL, pretrained=True, num_classes=len(labels)).to(memory_format=torch.channels_last)
    images, targets = load("training")
    steps = EPOCHS * -(-len(images) // BATCH_SIZE)
    optimizer = torch.optim.AdamW(model.parameters(), LEARNING_RATE, fused=True)
    schedule = torch.optim.lr_scheduler.LambdaLR(
        optimizer, lambda step: min((step + 1) / (0.1 * steps), (steps - step) / (0.9 * steps))
    )
    for _ in range(EPOCHS):
        for batch in torch.randperm(len(images)).split(BATCH_SIZE):
            optimizer.zero_grad()
            torch.nn.functional.binary_cross_entropy_with_logits(model(images[batch]), targets[batch]).backward()
            optimizer.step()
            schedule.step()
    images, targets = load("test")
    with torch.no_grad():
        logits = torch.cat([model.eval()(batch) for batch in images.split(BATCH_SIZE)])
    return list(roc_auc_score(targets, logits, average=None))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("ways", nargs="*", default=["shared", "one", "separate", "pytorch"])
    parser.add_argument("--heatsweep", default="heatsweep")
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--size", type=int, default=96)
    parser.add_argument("--step", type=int, default=1, help="takes only every nth patient")
    options = parser.parse_args()
    folder, program, seeds = options.folder.resolve(), options.heatsweep, options.seeds
    labels, rows = prepare(folder, options.size, options.step)
    for way in options.ways:
        if way == "pytorch":
            runs = [train_in_pytorch(folder, labels, rows, seed) for seed in range(seeds)]
            aurocs = [statistics.mean(values) for values in zip(*runs, strict=True)]
        elif way == "separate":
            aurocs = [train(program, folder, label, [label], seeds)[0] for label in labels[::3]]
        else:
            aurocs = train(program, folder, way, labels if way == "shared" else labels[:1], seeds)
            seconds = cpu_time(program, "predict", folder / way, folder / "small", "--output", folder / f"{way}.csv")
            print(f"{way}: {seconds:.1f} s for predict")
        print(f"{way}: AUROC {100 * statistics.mean(aurocs):.1f} of", *(f"{100 * auroc:.1f}" for auroc in aurocs))
        if len(aurocs) == LABEL_COUNT:
            print(f"{way}: {100 * statistics.mean(aurocs[::3]):.1f} on the labels of `separate`")


if __name__ == "__main__":
    main()
