#!/usr/bin/env python3
"""Measures heatsweep without and with counterexamples, on photographs with natural shortcuts.

    nature.py [--only DATASET]... [--heatsweep PROGRAM] [--directory DIRECTORY]
    nature.py --prepare [--only DATASET]...

Downloads the datasets from GitHub (about 1 GB) and prints a table in Markdown; --prepare only writes the images. Needs
git, NumPy and Pillow. In the training images, nearly every image of a class has a background, or another property, that
the other class lacks. Accuracies are means over the classes, on images in which the shortcut is absent or reversed.
"""

import argparse
import csv
import io
import os
import random
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import numpy as np
from PIL import Image

from folders import clone, images

# Sorted by eye. These are the first digits of the file names.
ANTS_ON_FLOWERS = "1099|128|1612|191|192|207|209|243|27|386|5221|531|541|69|77"
BEES_WITHOUT_FLOWER = (
    "103|1097|1292|1325|168|174|180|2058|232113|233|2407|245|2470492902|247734|252|2683|2709|281|3074|309|31|369|41|444|472|473|48|547|5864|597|75|76|77"
)
UNCLEAR_ANTS = "113|119|135|1475|183|2211|30|384|466|5128|672|79|8926|imageNotFound"
UNCLEAR_BEES = "1519|2086|241|2493|2509|464|5860|96"

INSECTS = "sayheyhey/hymenoptera_data"
PETS = "chanakya2734/Image-classification-using-CNN"
LEAVES = "Anushxee/PlantVillage_CV"
CHILDREN = "waliatushar/ai-pneumonia-detection"
ADULTS = "muhammedtalo/COVID-19"
FACES = "xerow03/UTKFace"
GREEN, NOT_GREEN = (0.2, 1), (0, 0.004)

# Repository and a pattern for the paths of each class, for pets also the lowest and highest fraction of green pixels.
DATASETS = {
    "bees on flowers, ants elsewhere": {
        "train/ant": (INSECTS, rf".*/ants/(?!{ANTS_ON_FLOWERS}|{UNCLEAR_ANTS}).*"),
        "train/bee": (INSECTS, rf".*/bees/(?!{BEES_WITHOUT_FLOWER}|{UNCLEAR_BEES}).*"),
        "truth/ant": (INSECTS, rf".*/ants/({ANTS_ON_FLOWERS}).*"),
        "truth/bee": (INSECTS, rf".*/bees/({BEES_WITHOUT_FLOWER}).*"),
    },
    "dogs on green backgrounds, cats elsewhere": {
        "train/cat": (PETS, r"dataset/.*/cat.*\.jpg", NOT_GREEN),
        "train/dog": (PETS, r"dataset/.*/dog.*\.jpg", GREEN),
        "truth/cat": (PETS, r"dataset/.*/cat.*\.jpg", GREEN),
        "truth/dog": (PETS, r"dataset/.*/dog.*\.jpg", NOT_GREEN),
    },
    "two diseases of tomatoes, each from a laboratory": {
        "train/bacterial spot": (LEAVES, r".*/Tomato_Bacterial_spot/.*GCREC.*"),
        "train/leaf curl virus": (LEAVES, r".*/Tomato__Tomato_YellowLeaf__Curl_Virus/.*UF\.GRC.*"),
        "truth/bacterial spot": (LEAVES, r".*/Tomato_Bacterial_spot/.*UF\.GRC.*"),
        "truth/leaf curl virus": (LEAVES, r".*/Tomato__Tomato_YellowLeaf__Curl_Virus/.*GCREC.*"),
    },
    "pneumonia in children, healthy adults": {
        "train/normal": (ADULTS, r".*/No_findings/.*"),
        "train/pneumonia": (CHILDREN, r".*/PNEUMONIA/.*"),
        "truth/normal": (CHILDREN, r".*/NORMAL/.*"),
        "truth/pneumonia": (ADULTS, r".*/Pneumonia/.*"),
    },
    # File names start with the age and the gender, 0 for men and 1 for women.
    "young women, old men": {
        "train/old": (FACES, r"data/(5[5-9]|[6-8]\d)_0_.*"),
        "train/young": (FACES, r"data/(1[89]|2\d)_1_.*"),
        "truth/old": (FACES, r"data/(5[5-9]|[6-8]\d)_1_.*"),
        "truth/young": (FACES, r"data/(1[89]|2\d)_0_.*"),
    },
}
IMAGES_PER_CLASS = {"train": 150, "truth": 100}
COUNTEREXAMPLES_PER_CLASS = 10
SIDE = 224


def green_fraction(image):
    hue, saturation, value = np.moveaxis(np.asarray(image.resize((64, 64)).convert("HSV")), -1, 0)
    return ((hue > 46) & (hue < 117) & (saturation > 51) & (value > 38)).mean()


def prepare(name, directory):
    """Writes the folders `train` and `truth` of a dataset, with a folder per class. All images get the same size, so that it reveals nothing."""
    target = directory / re.sub(r"\W+", "-", name)
    if target.exists():
        return target
    draft = directory / "draft"
    shutil.rmtree(draft, ignore_errors=True)
    for folder, (repository, pattern, *green) in DATASETS[name].items():
        git = ["git", "-c", "core.quotePath=false", "-C", clone(repository, directory)]
        listing = subprocess.run([*git, "ls-tree", "-r", "HEAD"], check=True, stdout=subprocess.PIPE, text=True).stdout
        # By content, since some repositories have images twice.
        paths = {entry.split()[2]: path for entry, path in (line.split("\t") for line in listing.splitlines())}
        blobs = sorted(blob for blob, path in paths.items() if re.fullmatch(pattern, path))
        random.Random(0).shuffle(blobs)
        (draft / folder).mkdir(parents=True)
        count = 0
        for blob in blobs:
            content = subprocess.run([*git, "cat-file", "blob", blob], check=True, stdout=subprocess.PIPE).stdout
            image = Image.open(io.BytesIO(content)).convert("RGB")
            if not green or green[0][0] <= green_fraction(image) <= green[0][1]:
                image.resize((SIDE, SIDE), Image.BICUBIC).save(draft / folder / f"{count:03}.png")
                count += 1
            if count == IMAGES_PER_CLASS[folder.split("/")[0]]:
                break
    draft.rename(target)
    return target


def run_heatsweep(program, train, truth):
    """The mean accuracies of the models without and with counterexamples, on the other truth images."""
    with tempfile.TemporaryDirectory() as directory:
        environment = os.environ | {"HEATSWEEP_CACHE": f"{directory}/cache"}
        for folder in truth.iterdir():
            files = random.Random(0).sample(sorted(folder.iterdir()), len(list(folder.iterdir())))
            for target, part in (("known", files[:COUNTEREXAMPLES_PER_CLASS]), ("new", files[COUNTEREXAMPLES_PER_CLASS:])):
                (Path(directory) / target / folder.name).mkdir(parents=True)
                for file in part:
                    shutil.copy(file, Path(directory) / target / folder.name)
        for command in (["run", train, "--patients", "none", "--counterexamples", "known", "--output", "results"], ["test", "results", "new", "--patients", "none"]):
            subprocess.run([program, *command], cwd=directory, env=environment, check=True, stdout=subprocess.DEVNULL)
        with open(Path(directory) / "results" / "results.csv", newline="") as file:
            rows = list(csv.DictReader(file))
    return [
        np.mean([float(row["external_balanced_accuracy"]) for row in rows if row["arm"] == arm])
        for arm in ("baseline", "last_layer_retraining")
    ]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=list(DATASETS))
    parser.add_argument("--heatsweep", default="heatsweep", help="the program")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets")
    parser.add_argument("--prepare", action="store_true")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    folders = {name: prepare(name, options.directory.resolve()) for name in options.only or DATASETS}
    if options.prepare:
        return
    program = Path(shutil.which(options.heatsweep) or parser.error(f"{options.heatsweep}: no such program")).resolve()
    print("| training images | new images | baseline | with counterexamples |\n|---|---|---|---|")
    for name, folder in folders.items():
        accuracies = run_heatsweep(program, folder / "train", folder / "truth")
        cells = [name, str(len(images(folder / "truth")[0])), *(f"{100 * accuracy:.0f}" for accuracy in accuracies)]
        print(f"| {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
