#!/usr/bin/env python3
"""Measures `heatsweep run FOLDER` on Waterbirds, and prints the accuracy of the worst group for each arm.

    waterbirds.py [--only FOLDER]... [--heatsweep PROGRAM] [--directory DIRECTORY]
    waterbirds.py --prepare [--only FOLDER]... [--directory DIRECTORY]

Downloads the datasets from GitHub, and writes these folders; --prepare does nothing else. Needs git.

    waterbirds-95        as published (Sagawa et al., 2020): the place agrees with the class in 95 % of the training images
    waterbirds-100       as published (Petryk et al., 2022): it does in all of them
    waterbirds-part      a part of waterbirds-100
    waterbirds-48-boxes  the same part, with the boxes of 48 training images
    waterbirds-boxes     the same part with all boxes, for cluster/studies/waterbirds.yaml; only on request

The results are in cluster/evidence.md. The datasets serve for measurements, under the terms of their authors.
"""

import argparse
import csv
import json
import random
import shutil
import statistics
import subprocess
from pathlib import Path

from folders import clone

# The repository, the commit and the folder.
PUBLISHED = {
    "waterbirds-95": ("annakhosrovyan/waterbirds-training", "0ca298cc", "data/waterbirds_v1.0"),
    "waterbirds-100": ("ryan-ott/model-guidance-reproducibility", "HEAD", "datasets/Waterbirds-100/data/waterbird_1.0_forest2water2"),
}
BOXES = "datasets/Waterbirds-100/data/CUB_200_2011/bounding_boxes.txt"

# The number of training images with a box; None for all images of all splits.
PARTS = {"waterbirds-part": 0, "waterbirds-48-boxes": 48, "waterbirds-boxes": None}
TRAINING_IMAGES = 1000

# The images per combination of class and place, for the validation split (1) and the test split (2).
IMAGES_PER_GROUP = {"1": 40, "2": 150}


def write_published(name, draft, directory):
    repository, commit, path = PUBLISHED[name]
    archive = subprocess.Popen(["git", "-C", clone(repository, directory), "archive", f"{commit}:{path}"], stdout=subprocess.PIPE)
    subprocess.run(["tar", "-x", "-C", draft], stdin=archive.stdout, check=True)
    if archive.wait() != 0:
        raise SystemExit(f"{repository}: cannot read {path}")


def write_part(name, draft, directory):
    whole = prepare("waterbirds-100", directory)
    with open(whole / "metadata.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    random.Random(0).shuffle(rows)
    part = [row for row in rows if row["split"] == "0"][:TRAINING_IMAGES]
    for split, count in IMAGES_PER_GROUP.items():
        for group in ["00", "01", "10", "11"]:
            part += [row for row in rows if row["split"] == split and row["y"] + row["place"] == group][:count]
    for row in part:
        (draft / row["img_filename"]).parent.mkdir(exist_ok=True)
        shutil.copy(whole / row["img_filename"], draft / row["img_filename"])
    with open(draft / "metadata.csv", "w", newline="") as file:
        table = csv.DictWriter(file, list(part[0]))
        table.writeheader()
        table.writerows(part)

    lines = subprocess.check_output(["git", "-C", clone(PUBLISHED["waterbirds-100"][0], directory), "show", f"HEAD:{BOXES}"], text=True).splitlines()
    boxes = {number: [float(value) for value in box] for number, *box in map(str.split, lines)}
    annotated = list(enumerate(part[: PARTS[name]]))
    coco = {
        "images": [{"id": number, "file_name": row["img_filename"]} for number, row in annotated],
        "annotations": [{"id": number, "image_id": number, "category_id": 1, "bbox": boxes[row["img_id"]]} for number, row in annotated],
        "categories": [{"id": 1, "name": "bird"}],
    }
    if annotated:
        (draft / "annotations.json").write_text(json.dumps(coco))


def prepare(name, directory):
    """Writes a folder, unless it exists."""
    folder = directory / name
    if not folder.exists():
        draft = directory / f"{name}-draft"
        shutil.rmtree(draft, ignore_errors=True)
        draft.mkdir()
        (write_published if name in PUBLISHED else write_part)(name, draft, directory)
        draft.rename(folder)
    return folder


def table_rows(name, output):
    """A row per arm, with the worst group of each model and their mean."""
    with open(output / "results.csv", newline="") as file:
        results = list(csv.DictReader(file))
    for arm in dict.fromkeys(row["arm"] for row in results):
        values = [100 * float(row["worst_group_accuracy"]) for row in results if row["arm"] == arm]
        yield f"| {name} | {arm} | {statistics.mean(values):.1f} | {', '.join(f'{value:.1f}' for value in values)} |"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=[*PUBLISHED, *PARTS])
    parser.add_argument("--heatsweep", default="heatsweep", help="the program")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets and results")
    parser.add_argument("--prepare", action="store_true")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    names = options.only or [*PUBLISHED, "waterbirds-part", "waterbirds-48-boxes"]
    for name in names:
        prepare(name, options.directory)
    if options.prepare:
        return
    program = Path(shutil.which(options.heatsweep) or parser.error(f"{options.heatsweep}: no such program")).resolve()
    lines = ["| folder | arm | worst group | of each model |", "|---|---|---|---|"]
    for name in names:
        subprocess.run([program, "run", name], cwd=options.directory, check=True)
        lines += table_rows(name, options.directory / f"heatsweep-output-{name}")
    print("\n".join(lines))


if __name__ == "__main__":
    main()
