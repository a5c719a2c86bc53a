#!/usr/bin/env python3
"""Measures `heatsweep run FOLDER` on photographs, and prints the accuracies of each arm.

    photographs.py [--only FOLDER]... [--heatsweep PROGRAM] [--directory DIRECTORY]
    photographs.py --prepare [--only FOLDER]... [--directory DIRECTORY]

Downloads the datasets from GitHub, and writes these folders; --prepare does nothing else. Needs git, NumPy and Pillow.

    bar                  six actions, each in its usual place (Nam et al., 2020); bar-test has them in other places
    trashnet             six kinds of waste on a plain ground (Yang and Thung, 2016), without a known shortcut
    tomatoes             two diseases, each from a laboratory; tomatoes-test has each from the other one
    species              30 species of the birds with 20 images each, whose place says nothing
    huskies              huskies and wolves
    waterbirds-95        as published (Sagawa et al., 2020): the place agrees with the class in 95 % of the training images
    waterbirds-100       as published (Petryk et al., 2022): it does in all of them
    waterbirds-part      a part of waterbirds-100
    waterbirds-48-boxes  the same part, with the boxes of 48 training images
    waterbirds-boxes     the same part with all boxes, for cluster/studies/waterbirds.yaml; only on request
    waterbirds-95-boxes  such a part of waterbirds-95, for cluster/studies/tuning.yaml; only on request

Each study gets the further arm `cam_variance-weight_0`, which shows what the loss adds to the pooling. The seconds are the median time of an
arm's trials in the log, which includes features that are not yet cached: for the time of a model alone, delete the results and run again.

The results are in cluster/evidence.md. The datasets serve for measurements, under the terms of their authors.
"""

import argparse
import csv
import json
import random
import re
import shutil
import statistics
import subprocess
from pathlib import Path

import nature
from folders import clone

# The repository, and a pattern for the paths of the images that captures their class.
BY_CLASS = {
    "bar": ("alinlab/BAR", r"train/(.*)_\d+\.jpg"),
    "bar-test": ("alinlab/BAR", r"test/(.*)_\d+\.jpg"),
    "trashnet": ("congduytran12/Trash-Classification-", r"dataset-resized/(\w+)/.*\.jpg"),
    "huskies": ("AhmedSamir423/Husky-vs.-Wolf-Classification", r"data/train/(\w+)/.*\.jpeg"),
}

# The repository, the commit and the folder.
PUBLISHED = {
    "waterbirds-95": ("annakhosrovyan/waterbirds-training", "0ca298cc", "data/waterbirds_v1.0"),
    "waterbirds-100": ("ryan-ott/model-guidance-reproducibility", "HEAD", "datasets/Waterbirds-100/data/waterbird_1.0_forest2water2"),
}
BOXES = "datasets/Waterbirds-100/data/CUB_200_2011/bounding_boxes.txt"

# The number of training images with a box; None for all images of all splits.
PARTS = {"waterbirds-part": 0, "waterbirds-48-boxes": 48, "waterbirds-boxes": None, "waterbirds-95-boxes": None}
TRAINING_IMAGES = 1000

# The images per combination of class and place, for the validation split (1) and the test split (2).
IMAGES_PER_GROUP = {"1": 40, "2": 150}

SPECIES = 30
IMAGES_PER_SPECIES = 20

METRICS = ["balanced_accuracy", "external_balanced_accuracy", "worst_group_accuracy", "swap_control_accuracy", "swap_accuracy"]


def write_by_class(name, draft, directory):
    repository, pattern = BY_CLASS[name]
    git = ["git", "-C", clone(repository, directory)]
    for path in subprocess.check_output([*git, "ls-tree", "-r", "--name-only", "HEAD"], text=True).splitlines():
        if match := re.fullmatch(pattern, path):
            (draft / match[1]).mkdir(exist_ok=True)
            (draft / match[1] / Path(path).name).write_bytes(subprocess.check_output([*git, "show", f"HEAD:{path}"]))


def write_tomatoes(name, draft, directory):
    both = nature.prepare("two diseases of tomatoes, each from a laboratory", directory)
    shutil.copytree(both / ("truth" if name.endswith("-test") else "train"), draft, dirs_exist_ok=True)


def write_species(name, draft, directory):
    whole = prepare("waterbirds-95", directory)
    by_species = {}
    with open(whole / "metadata.csv", newline="") as file:
        # Outside the training split, each species is in both places equally often.
        for row in csv.DictReader(file):
            if row["split"] != "0":
                by_species.setdefault(Path(row["img_filename"]).parent.name, []).append(whole / row["img_filename"])
    generator = random.Random(0)
    for species in generator.sample(sorted(key for key, files in by_species.items() if len(files) >= IMAGES_PER_SPECIES), SPECIES):
        (draft / species).mkdir()
        for file in generator.sample(by_species[species], IMAGES_PER_SPECIES):
            shutil.copy(file, draft / species)


def write_published(name, draft, directory):
    repository, commit, path = PUBLISHED[name]
    archive = subprocess.Popen(["git", "-C", clone(repository, directory), "archive", f"{commit}:{path}"], stdout=subprocess.PIPE)
    subprocess.run(["tar", "-x", "-C", draft], stdin=archive.stdout, check=True)
    if archive.wait() != 0:
        raise SystemExit(f"{repository}: cannot read {path}")


def write_part(name, draft, directory):
    whole = prepare("waterbirds-95" if "-95-" in name else "waterbirds-100", directory)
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


WRITERS = {
    **dict.fromkeys(BY_CLASS, write_by_class),
    "tomatoes": write_tomatoes,
    "tomatoes-test": write_tomatoes,
    "species": write_species,
    **dict.fromkeys(PUBLISHED, write_published),
    **dict.fromkeys(PARTS, write_part),
}
FOLDERS = [name for name in WRITERS if not name.endswith("-test")]


def prepare(name, directory):
    """Writes a folder, unless it exists."""
    folder = directory / name
    if not folder.exists():
        draft = directory / f"{name}-draft"
        shutil.rmtree(draft, ignore_errors=True)
        draft.mkdir()
        WRITERS[name](name, draft, directory)
        draft.rename(folder)
    return folder


def with_standard_columns(folder):
    """Returns a copy of a folder of waterbirds whose table has the standard columns, with the boxes among them."""
    copy = folder.parent / "standard" / folder.name
    shutil.copytree(folder, copy, dirs_exist_ok=True)
    boxes = {}
    if (folder / "annotations.json").exists():
        coco = json.loads((folder / "annotations.json").read_text())
        for image, annotation in zip(coco["images"], coco["annotations"]):
            left, top, width, height = annotation["bbox"]
            boxes[image["file_name"]] = f"{left} {top} {left + width} {top + height}"
    with open(folder / "metadata.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    for row in rows:
        row["image"], row["label"] = row.pop("img_filename"), row.pop("y")
        if boxes:
            row["box"] = boxes.get(row["image"], "")
    with open(copy / "metadata.csv", "w", newline="") as file:
        table = csv.DictWriter(file, list(rows[0]))
        table.writeheader()
        table.writerows(rows)
    return copy


def measure(program, name, directory):
    """Runs the study that heatsweep writes for a folder, on attention and with an arm without the loss, and tests the models."""
    folder = with_standard_columns(directory / name).resolve() if name.startswith("waterbirds") else name
    subprocess.run([program, "check", folder, "--patients", "none"], cwd=directory, check=True)
    study = directory / f"{name}.yaml"
    if "cam_variance-weight_0" not in study.read_text():
        text = study.read_text()
        if "# region: attention" in text:
            text = re.sub(r"# (?=region: attention|- {name: cam_variance)|swap_test: never", "", text)
        study.write_text(text + "      - {name: cam_variance-weight_0, mitigation: {type: cam_variance, weight: 0}}\n")
    subprocess.run([program, "run", folder, "--patients", "none"], cwd=directory, check=True)
    if f"{name}-test" in WRITERS:
        subprocess.run([program, "test", name, f"{name}-test", "--patients", "none"], cwd=directory, check=True)


def table_rows(name, output):
    """A row per arm, with the mean of its models for each metric."""
    with open(output / "results.csv", newline="") as file:
        results = list(csv.DictReader(file))
    log = (output / "logs/study.log").read_text()
    for arm in dict.fromkeys(row["arm"] for row in results):
        seconds = [float(text) for text in re.findall(rf"-{arm}-\d+ done in ([\d.]+) s", log)]
        time = f"{statistics.median(seconds):.1f}" if seconds else ""
        values = [[100 * float(row[metric]) for row in results if row["arm"] == arm and row.get(metric)] for metric in METRICS]
        yield f"| {name} | {arm} | {' | '.join(f'{statistics.mean(column):.1f}' if column else '' for column in values)} | {time} |"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=FOLDERS)
    parser.add_argument("--heatsweep", default="heatsweep", help="the program")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets and results")
    parser.add_argument("--prepare", action="store_true")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    names = options.only or [name for name in FOLDERS if PARTS.get(name, 0) is not None]
    for name in WRITERS:
        if name.removesuffix("-test") in names:
            prepare(name, options.directory)
    if options.prepare:
        return
    program = Path(shutil.which(options.heatsweep) or parser.error(f"{options.heatsweep}: no such program")).resolve()
    lines = [f"| folder | arm | {' | '.join(METRICS)} | seconds |", "|---" * (3 + len(METRICS)) + "|"]
    for name in names:
        measure(program, name, options.directory)
        lines += table_rows(name, options.directory / f"heatsweep-output-{name}")
    print("\n".join(lines))


if __name__ == "__main__":
    main()
