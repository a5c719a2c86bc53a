#!/usr/bin/env python3
"""Measures the masks that `heatsweep masks` makes from 30 clicks, and from 5 and 30 drawn masks.

    clicks.py TABLE [--images N] [--samples N] [--heatsweep PROGRAM] [--directory DIRECTORY]

TABLE is a CSV file with the columns image, mask and label. Needs NumPy and Pillow.

A simulated user sends the clicks to the editor, each on the center of a random patch that the masks on its first page
get wrong at that time. Each figure is the mean IoU of the written masks with the drawn ones, in the size of the files,
on the images that were neither on that page nor had a mask. The samples differ in the clicks and in the given masks.

The results are summarized in cluster/evidence.md.
"""

import argparse
import csv
import json
import random
import re
import shutil
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

import numpy as np
from PIL import Image

SIDE, PATCH = 224, 14
STUDY = f"""name: clicks
experiments:
  - name: clicks
    data: {{table: images.csv, size: [{SIDE}, {SIDE}], patients: none}}
    arms: [{{name: baseline}}]
"""


def region(file):
    return np.asarray(Image.open(file).convert("L")) > 0


def filled(outline):
    """Returns the mask within an outline of the editor, whose vertical edges switch between outside and inside."""
    edges = np.zeros((SIDE, SIDE + 1), int)
    for column, row, length in (map(int, edge) for edge in re.findall(r"M(\d+) (\d+)v(\d+)", outline)):
        edges[row:row + length, column] = 1
    return edges.cumsum(1)[:, :SIDE] % 2 == 1


def click(editor, log, rows, count, generator):
    """Corrects the masks in a running editor, and returns the numbers of the images on its page."""
    while not (link := re.search(r"(http://\S+)/\?(token=\w+)", log.read_text())):
        if editor.poll() is not None:
            raise SystemExit(log.read_text())
        time.sleep(0.5)
    origin, token = link.groups()
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def send(change):
        return browser.open(urllib.request.Request(f"{origin}/api/change?{change}&{token}", b"", {"Origin": origin})).read()

    page = browser.open(f"{origin}/?{token}").read().decode()
    samples = json.loads(re.search(r'id="data">([^<]*)', page)[1])["samples"]
    shown = [int(Path(sample["label"].split(": ")[-1]).stem) for sample in samples]
    drawn = np.stack([Image.fromarray(region(rows[n]["mask"])).resize((SIDE, SIDE), Image.NEAREST) for n in shown])
    outlines = [sample["outline"] for sample in samples]
    for _ in range(count):
        wrong = (np.stack([filled(outline) for outline in outlines]) != drawn)[:, PATCH // 2::PATCH, PATCH // 2::PATCH]
        sample, *cell = generator.choice(np.argwhere(wrong).tolist())
        row, column = ((index * PATCH + PATCH // 2 + 0.5) / SIDE for index in cell)
        outlines = json.loads(send(f"sample={sample}&row={row}&column={column}"))
    send("finish=1")
    return shown


def measure(program, directory, rows, clicks, masks, seed):
    generator = random.Random(seed)
    given = generator.sample(range(len(rows)), masks)
    with open(directory / "images.csv", "w", newline="") as table:
        lines = [[row["image_copy"], row["label"], row["mask_copy"] if n in given else ""] for n, row in enumerate(rows)]
        csv.writer(table).writerows([["image", "label", "mask"], *lines])
    (directory / "clicks.yaml").write_text(STUDY)
    output = directory / "heatsweep-masks-clicks"
    shutil.rmtree(output, ignore_errors=True)
    # heatsweep prints the editor's token only into files that nobody else can read.
    with tempfile.NamedTemporaryFile() as log:
        command = [program, "masks", "clicks.yaml"] + (["--web", "0"] if clicks else [])
        with subprocess.Popen(command, cwd=directory, stdout=log, stderr=log) as process:
            try:
                given += click(process, Path(log.name), rows, clicks, generator) if clicks else []
            except BaseException:
                process.kill()
                raise
        if process.returncode:
            raise SystemExit(Path(log.name).read_text())
    made = {int(file.stem): file for file in (output / "masks").rglob("*.png")}
    pairs = [(region(made[n]), region(row["mask"])) for n, row in enumerate(rows) if n not in given]
    return np.mean([(first & second).sum() / (first | second).sum() for first, second in pairs])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("table", type=Path)
    parser.add_argument("--images", type=int, default=70)
    parser.add_argument("--samples", type=int, default=3)
    parser.add_argument("--heatsweep", default="heatsweep")
    parser.add_argument("--directory", type=Path, default=Path("heatsweep-clicks"))
    arguments = parser.parse_args()
    rows = list(csv.DictReader(arguments.table.open()))
    rows = random.Random(0).sample(rows, min(arguments.images, len(rows)))
    directory = arguments.directory.resolve()
    for column in ("image", "mask"):
        (directory / f"{column}s").mkdir(parents=True, exist_ok=True)
        for number, row in enumerate(rows):
            row[column] = arguments.table.parent / row[column]
            row[f"{column}_copy"] = f"{column}s/{number}{row[column].suffix}"
            shutil.copy(row[column], directory / row[f"{column}_copy"])
    program = Path(shutil.which(arguments.heatsweep)).absolute()
    for clicks, masks in [(0, 0), (30, 0), (0, 5), (0, 30)]:
        seeds = range(arguments.samples if clicks or masks else 1)
        values = [measure(program, directory, rows, clicks, masks, seed) for seed in seeds]
        samples = ", ".join(f"{value:.2f}" for value in values)
        print(f"{clicks} clicks, {masks} masks: IoU {np.mean(values):.2f} ({samples})", flush=True)


if __name__ == "__main__":
    main()
