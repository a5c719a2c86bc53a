#!/usr/bin/env python3
"""Measures what `heatsweep run FOLDER` reports for scans without masks: the test of the border, and the center arm.

    borders.py [--only DATASET]... [--seeds N] [--heatsweep PROGRAM] [--directory DIRECTORY]

Prints the rows of the table "Scans without masks" in cluster/evidence.md. Needs git, NumPy and Pillow. The datasets serve
for measurements, under the terms of their authors.
"""

import argparse
import json
import re
import shutil
import statistics
import subprocess
from pathlib import Path

from PIL import Image

import marks
import mitigations
from fine_tuning import read_rows, write_rows

# The repository has these patients of the head CT in its folder `Normal`, although they have a hemorrhage.
MISFILED_PATIENTS = range(49, 54)


def rows_of(table):
    """The rows of a table, without masks, and with open images."""
    for row in read_rows(table):
        del row["mask"]
        yield row | {"image": Image.open(Path(table).parent / row["image"])}


def busi(mark, directory):
    for row in rows_of(marks.patients("busi", mark, directory)):
        yield row | {"label": ["benign", "malignant"][int(row["label"])]}


def x_rays(hospital, directory):
    mitigations.prepare(hospital, directory)
    return rows_of(directory / hospital / "metadata.csv")


def two_hospitals(directory):
    """All 80 healthy patients of Montgomery, and the first 80 ill ones of Shenzhen."""
    healthy = [row for row in x_rays("montgomery", directory) if row["label"] == "normal"]
    ill = [row for row in x_rays("shenzhen", directory) if row["label"] == "tuberculosis"]
    return healthy + ill[: len(healthy)]


def head_ct(directory):
    """Every sixth slice of Hssayeni et al., 2020."""
    files = mitigations.Repository("ricardotran92/Brain-Stroke-CT-Image-Dataset_unsharpMasking_bilateralfilter", directory)
    for match in files.matches(r"dataset/(Normal|Stroke)/(\d+) \((\d+)\)\.jpg"):
        folder, patient, number = match.groups()
        label = "hemorrhage" if folder == "Stroke" or int(patient) in MISFILED_PATIENTS else "normal"
        if int(number) % 6 == 0:
            yield {"image": files.image(match[0]), "label": label, "patient": patient, "slice": number}


DATASETS = {
    "busi-letter": lambda directory: busi("letter", directory),
    "busi": lambda directory: busi("plain", directory),
    "two-hospitals": two_hospitals,
    "shenzhen": lambda directory: x_rays("shenzhen", directory),
    "head-ct": head_ct,
}


def prepare(name, directory):
    """Writes the images of a dataset and its metadata.csv, unless that exists, and returns their folder."""
    folder = directory / "borders" / name
    if not (folder / "metadata.csv").exists():
        (folder / "images").mkdir(parents=True, exist_ok=True)
        rows = []
        for number, row in enumerate(DATASETS[name](directory)):
            row["image"].save(folder / f"images/{number}.png", compress_level=1)
            rows.append(row | {"image": f"images/{number}.png"})
        write_rows(rows, folder / "metadata.csv")
    return folder


def run(program, folder, seed):
    """Runs the study that heatsweep writes for a folder, with a seed and without concepts, and returns its summary.json."""
    study = folder.with_suffix(".yaml")
    if not study.exists():
        subprocess.run([program, "check", folder.name, "--ignore", "border"], cwd=folder.parent, check=True)
    seeded = folder.with_name(f"{folder.name}-{seed}.yaml")
    text = study.read_text().replace("\nevaluation:\n", "\nevaluation:\n  concepts: false\n")
    seeded.write_text(re.sub(r"(?m)^seed: \d+", f"seed: {seed}", text))
    output = seeded.with_suffix("")
    subprocess.run([program, "run", seeded, "--output", output], check=True)
    return json.loads((output / "summary.json").read_text())


def percentages(summaries, arm, metric):
    """A metric of an arm in each study: per patient, if the study has that."""
    means = [item["means"] for summary in summaries for item in summary["arms"] if item["arm"] == arm]
    return [100 * metrics.get(f"patient_{metric}", metrics[metric])["mean"] for metrics in means]


def table_row(name, summaries):
    reported = sum(summary["finding"].startswith("The baseline relies on the border.") for summary in summaries)
    swapped = percentages(summaries, "baseline", "swap_accuracy")
    cells = [
        name,
        f"{reported} of {len(summaries)}",
        f"{statistics.mean(percentages(summaries, 'baseline', 'swap_control_accuracy')):.1f}",
        f"{statistics.mean(swapped):.1f} ({min(swapped):.0f} to {max(swapped):.0f})",
        *(f"{statistics.mean(percentages(summaries, arm, 'balanced_accuracy')):.1f}" for arm in ["baseline", "center"]),
    ]
    return f"| {' | '.join(cells)} |"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=list(DATASETS))
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--heatsweep", default="heatsweep", help="the program")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets and results")
    options = parser.parse_args()
    program = Path(shutil.which(options.heatsweep) or parser.error(f"{options.heatsweep}: no such program")).resolve()
    rows = []
    for name in options.only or DATASETS:
        folder = prepare(name, options.directory.resolve())
        rows.append(table_row(name, [run(program, folder, seed) for seed in range(1, options.seeds + 1)]))
    print("\n".join(rows))


if __name__ == "__main__":
    main()
