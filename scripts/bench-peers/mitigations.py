#!/usr/bin/env python3
"""Compares the mitigations that use masks, on real patients and on photographs with natural shortcuts.

    mitigations.py [--only TASK]... [--network NETWORK]... [--without MITIGATION]... [--heatsweep PROGRAM] [--directory DIRECTORY]
    mitigations.py --defaults | --letter | --prepare [--only TASK]...

Downloads the datasets from GitHub, writes a study for each task and network, runs it, and prints its verdict. The results are in cluster/evidence.md.
For the patients, --defaults runs `heatsweep run` and `test` without any option instead, --letter runs cluster/studies/xrays.yaml on their images, and
--prepare only writes the images.
Needs git, Pillow, NumPy, pandas, openpyxl and h5py. The datasets serve for measurements, under the terms of their authors.
"""

import argparse
import csv
import io
import re
import shutil
import subprocess
from pathlib import Path

import numpy as np
from PIL import Image

from folders import clone

MITIGATIONS = ["region_pooling", "second_pass", "recommended", "background_exchange"]

# The fields of the study, the side of the images, and the mitigations that are compared with none.
NETWORKS = {
    "dinov2": (["model: dinov2_small", "weights: facebook/dinov2-small", "trainable_layers: head"], 224, MITIGATIONS),
    "fine-tuned": (
        [
            "model: resnet18", "weights: timm/resnet18.a1_in1k", "trainable_layers: layer3", "target_layers: layer3", "epochs: 5",
            # The best of 3e-4, 1e-3 and 3e-3 by the validation accuracy of the first model of BUSI without a mitigation.
            "learning_rate: 1e-3", "optimizer: adamw", "lr_schedule: {warmup_ratio: 0.1, decay: linear}",
        ],
        128,
        ["contrastive", "region_pooling", "background_exchange"],
    ),
}

# The dataset with which models are trained, and the external test set.
PATIENTS = {"busi": ("busi", "breast"), "shenzhen": ("shenzhen", "montgomery"), "isic": ("isic", "ph2"), "acdc": ("acdc", None)}
STAMPED_CLASSES = {"busi": "malignant", "shenzhen": "tuberculosis", "isic": "melanoma", "acdc": "DCM"}
PHOTOGRAPHS = {
    "bees": "bees on flowers, ants elsewhere",
    "dogs": "dogs on green backgrounds, cats elsewhere",
    "tomatoes": "two diseases of tomatoes, each from a laboratory",
    "pneumonia": "pneumonia in children, healthy adults",
    "faces": "young women, old men",
}
MAX_SIDE = 512


class Repository:
    """The files of a repository's last commit."""

    def __init__(self, name, directory):
        self.git = ["git", "-c", "core.quotePath=false", "-C", clone(name, directory)]
        self.paths = subprocess.check_output([*self.git, "ls-tree", "-r", "--name-only", "HEAD"], text=True).splitlines()

    def matches(self, pattern):
        return [match for path in self.paths if (match := re.fullmatch(pattern, path))]

    def open(self, path):
        return io.BytesIO(subprocess.check_output([*self.git, "show", f"HEAD:{path}"]))

    def image(self, path):
        return Image.open(self.open(path))

    def mask(self, *paths):
        """1 where any of the files is bright, otherwise 0."""
        layers = [np.asarray(self.image(path).convert("RGB").convert("L")) > 127 for path in paths]
        return Image.fromarray(np.any(layers, axis=0).astype(np.uint8))


def busi(directory):
    """Al-Dhabyani et al., 2020."""
    files = Repository("yirutsai/Breast-ultrasound-dataset", directory)
    for match in files.matches(r"data/(benign|malignant)/images/(.*)\.png"):
        label, name = match.groups()
        masks = [mask[0] for mask in files.matches(rf"data/{label}/mask/{re.escape(name)}_mask.*\.png")]
        yield files.image(match[0]), files.mask(*masks), {"label": label, "patient": name}


def breast(directory):
    """BrEaST: Pawlowska et al., 2024."""
    import pandas

    files = Repository("nbayt/CSC-752-Project", directory)
    folder = "BrEaST-Lesions_USG-images_and_masks"
    for case in pandas.read_excel(files.open(files.matches(r"BrEaST[^/]*\.xlsx")[0][0])).itertuples():
        if case.Classification != "normal":
            image = files.image(f"{folder}/{case.Image_filename}")
            yield image, files.mask(f"{folder}/{case.Mask_tumor_filename}"), {"label": case.Classification, "patient": case.CaseID}


def chest_x_rays(directory, prefix):
    """Jaeger et al., 2014."""
    files = Repository("rochadiego/MultiResUNet-lung-segmentation", directory)
    for match in files.matches(rf"data/cxr/(({prefix}.*)_([01])\.png)"):
        name, patient, diagnosis = match.groups()
        yield files.image(match[0]), files.mask(f"data/masks/{name}"), {"label": ["normal", "tuberculosis"][int(diagnosis)], "patient": patient}


def acdc(directory):
    """Bernard et al., 2018: three middle slices in both phases, and their central 224 x 224 pixels."""
    import h5py

    files = Repository("HiLab-git/WSL4MIS", directory)
    for patient in range(1, 101):
        volumes = [h5py.File(files.open(match[0])) for match in files.matches(rf"data/ACDC/ACDC_training_volumes/patient{patient:03}_.*\.h5")]
        slices_with_heart = np.flatnonzero(volumes[0]["label"][:].any(axis=(1, 2)))
        middle = slices_with_heart[len(slices_with_heart) // 2]
        diagnosis = ["DCM", "HCM", "MINF", "NOR", "RV"][(patient - 1) // 20]
        for phase, volume in zip(["ED", "ES"], volumes):
            intensities = volume["image"][:]
            gray = 255 * np.clip(intensities / np.percentile(intensities, 99.5), 0, 1)
            top, left = gray.shape[1] // 2 - 112, gray.shape[2] // 2 - 112
            box = (left, top, left + 224, top + 224)
            for index in range(middle - 2, middle + 1):
                image = Image.fromarray(gray[index].astype(np.uint8)).crop(box)
                mask = Image.fromarray(volume["label"][index].astype(np.uint8)).crop(box)
                yield image, mask, {"label": diagnosis, "patient": patient, "phase": phase}


def isic(directory):
    """A part of ISIC 2017 (Codella et al., 2018)."""
    files = Repository("adagige/fyp2021p03g02", directory)
    parts = [
        ("data/example_ground_truth.csv", "data/example_image/", "data/example_segmentation/"),
        (files.matches(r"data/external_data/[^/]*\.csv")[0][0], "data/external_data/resized_images/resized_", "data/external_data/resized_masks/resized_"),
    ]
    for table, images, masks in parts:
        for row in csv.DictReader(io.TextIOWrapper(files.open(table))):
            name = row["image_id"]
            if f"{images}{name}.jpg" in files.paths:
                label = "melanoma" if float(row["melanoma"]) else "benign"
                yield files.image(f"{images}{name}.jpg"), files.mask(f"{masks}{name}_segmentation.png"), {"label": label, "patient": name}


def ph2(directory):
    """Mendonca et al., 2013."""
    files = Repository("chelseaparlett/SkinCancerVariation", directory)
    table = io.TextIOWrapper(files.open(files.matches(r".*PH2_dataset\.csv")[0][0]), encoding="utf-8-sig")
    for name, diagnosis, *_ in list(csv.reader(table))[1:201]:
        stem = f"PH2Dataset/PH2 Dataset images/{name}/{name}"
        image, mask = files.image(f"{stem}_Dermoscopic_Image/{name}.bmp"), files.mask(f"{stem}_lesion/{name}_lesion.bmp")
        yield image, mask, {"label": "melanoma" if diagnosis == "2" else "benign", "patient": name}


READERS = {
    "isic": isic,
    "ph2": ph2,
    "busi": busi,
    "breast": breast,
    "shenzhen": lambda directory: chest_x_rays(directory, "CHNCXR"),
    "montgomery": lambda directory: chest_x_rays(directory, "MCUCXR"),
    "acdc": acdc,
}


def prepare(name, directory):
    """Writes the images and masks of a dataset and the table metadata.csv, unless it exists."""
    folder = directory / name
    if (folder / "metadata.csv").exists():
        return
    (folder / "images").mkdir(parents=True, exist_ok=True)
    (folder / "masks").mkdir(exist_ok=True)
    rows = []
    for number, (image, mask, fields) in enumerate(READERS[name](directory)):
        image = image if image.mode == "L" else image.convert("RGB")
        image.thumbnail((MAX_SIDE, MAX_SIDE))
        row = {"image": f"images/{number}.png", "mask": f"masks/{number}.png", **fields}
        image.save(folder / row["image"], compress_level=1)
        mask.resize(image.size, Image.NEAREST).save(folder / row["mask"])
        rows.append(row)
    with open(folder / "metadata.csv", "w", newline="") as file:
        table = csv.DictWriter(file, list(rows[0]))
        table.writeheader()
        table.writerows(rows)


def run_study(program, directory, name, network, data, external, metric):
    settings, side, mitigations = NETWORKS[network]
    lines = [f"name: {name}", *settings, "trials_per_arm: 5", "evaluation: {methods: [hirescam], robustness: false, concepts: false}"]
    if external:
        lines.append(f"external: {external}")
    lines += ["experiments:", f"  - name: {name}", f"    data: {{{data}, size: [{side}, {side}], split: {{folds: 5}}}}", "    arms:", "      - {name: baseline}"]
    for mitigation in mitigations:
        start = ", last_layer_init: uniform" if mitigation == "contrastive" else ""
        lines.append(f"      - {{name: {mitigation}, mitigation: {mitigation}{start}}}")
    lines.append(f"comparisons: [{{reference: baseline, arms: [{', '.join(mitigations)}], metrics: [{metric}]}}]")
    (directory / f"{name}.yaml").write_text("\n".join(lines) + "\n")
    subprocess.run([program, "run", f"{name}.yaml"], cwd=directory, check=True)


def run_patients(program, directory, task, network, mode):
    training, external = PATIENTS[task]
    for name in filter(None, [training, external]):
        prepare(name, directory)
    if mode == "defaults":
        subprocess.run([program, "run", training], cwd=directory, check=True)
        if external:
            subprocess.run([program, "test", training, external], cwd=directory, check=True)
    elif mode == "letter":
        study = (Path(__file__).resolve().parents[2] / "cluster/studies/xrays.yaml").read_text()
        study = study.replace("name: xrays", f"name: {task}-letter").replace("shenzhen/", f"{task}/")
        (directory / f"{task}-letter.yaml").write_text(study.replace("stamp: tuberculosis", f"stamp: {STAMPED_CLASSES[task]}"))
        subprocess.run([program, "run", f"{task}-letter.yaml"], cwd=directory, check=True)
    elif mode != "prepare":
        metric = "external_auroc" if external else "patient_accuracy"
        run_study(program, directory, f"{task}-{network}", network, f"table: {training}/metadata.csv", external, metric)


def run_photographs(program, directory, task, network):
    """These have no masks, so that `heatsweep masks` makes some."""
    import nature

    folder = nature.prepare(PHOTOGRAPHS[task], directory)
    if not (folder / "heatsweep-masks-train").exists():
        subprocess.run([program, "masks", "train"], cwd=folder, check=True)
    data = "folder: train, patients: none, masks: heatsweep-masks-train/masks"
    run_study(program, folder, f"{task}-{network}", network, data, "{folder: truth, patients: none}", "external_balanced_accuracy")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=[*PATIENTS, *PHOTOGRAPHS])
    parser.add_argument("--network", action="append", choices=list(NETWORKS), help="default: dinov2")
    parser.add_argument("--without", action="append", default=[], metavar="MITIGATION", help="background_exchange takes more time than all others")
    parser.add_argument("--heatsweep", default="heatsweep", help="the program")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets and results")
    for mode in ["defaults", "letter", "prepare"]:
        parser.add_argument(f"--{mode}", dest="mode", action="store_const", const=mode)
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    program = None
    if options.mode != "prepare":
        program = Path(shutil.which(options.heatsweep) or parser.error(f"{options.heatsweep}: no such program")).resolve()
    for _, _, mitigations in NETWORKS.values():
        mitigations[:] = [name for name in mitigations if name not in options.without]
    for task in options.only or [*PATIENTS, *([] if options.mode else PHOTOGRAPHS)]:
        for network in options.network or ["dinov2"]:
            if task in PATIENTS:
                run_patients(program, options.directory, task, network, options.mode)
            else:
                run_photographs(program, options.directory, task, network)


if __name__ == "__main__":
    main()
