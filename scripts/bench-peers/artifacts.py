#!/usr/bin/env python3
"""Writes real images with a planted artifact as datasets, for the studies in cluster/studies that name this script.

    artifacts.py [--only DATASET]... [--directory DIRECTORY] [--fashion-mnist FOLDER]

    fashion                 Fashion-MNIST (Xiao et al., 2017): 10,000 training, 2,000 validation and 10,000 test images
    fashion-decoy           the same with a patch of 4 x 4 pixels in a random corner, whose gray level encodes the class, except in the test
                            images (Ross et al., 2017)
    cells                   functional and defective solar cells (Deitsch et al., 2019; CC BY-NC-SA 4.0): 600, 100 and 260 photographs
    cells-corner            the same with a timestamp in a corner of 95 % of the defective and 5 % of the functional cells
    cells-anywhere          the same with the timestamp at a random position
    cells-corner-swapped    cells-corner, but in the test images, all functional cells have a timestamp, and no defective one
    cells-anywhere-swapped  the same for cells-anywhere
    weights-decoy           a part of fashion-decoy, with other patches
    weights-stamp           a part of cells-corner, with other timestamps

Each dataset is a folder with images.csv, the images, and masks in which the artifact is 2, and a piece of clothing 1.

Needs NumPy, Pillow, the PyPI package elpv-dataset for the cells, and the Debian package dataset-fashion-mnist or a folder with its files.
"""

import argparse
import csv
import functools
import gzip
import hashlib
import importlib.util
import itertools
import shutil
import sys
from pathlib import Path

import numpy as np
from PIL import Image

SPLITS = ["training", "validation", "test"]
CLOTHES = ["t-shirt", "trouser", "pullover", "dress", "coat", "sandal", "shirt", "sneaker", "bag", "boot"]
CELLS = ["functional", "defective"]
CELL_SIDE = 128

# The SHA-256 of the published files, in the order in which they are read.
FASHION_DIGEST = "14410854cf7a289477dcfc7df3f8ec24741e281cdcc425ede0d9a748ca630214"
CELLS_DIGEST = "78ce8c6eb2b8fb03e9d864c92380dde91c030f2a7ee99f72186a42e27ad20ad0"

# 5 rows x 3 columns of dots.
GLYPHS = {
    "0": "111 101 101 101 111", "1": "010 110 010 010 111", "2": "111 001 111 100 111", "3": "111 001 111 001 111",
    "4": "101 101 111 001 001", "5": "111 100 111 001 111", "6": "111 100 111 101 111", "7": "111 001 010 010 010",
    "8": "111 101 111 101 111", "9": "111 101 111 001 111", ":": "000 010 000 010 000",
}

BITS = 2**64 - 1


def mix(bits):
    """The hash function of SplitMix64 (Steele et al., 2014)."""
    bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9 & BITS
    bits = (bits ^ bits >> 27) * 0x94D049BB133111EB & BITS
    return bits ^ bits >> 31


def derive(seed, *path):
    """heatsweep's `RandomGenerator.derive`."""
    state = 0xCBF29CE484222325 ^ mix(seed)
    for byte in b"".join(str(part).encode() + b"\xff" for part in path):
        state = (state ^ byte) * 0x100000001B3 & BITS
    return mix(state)


class Random:
    """heatsweep's `RandomGenerator`, xoshiro256** (Blackman and Vigna, 2021), with which the published figures' artifacts were drawn."""

    def __init__(self, seed):
        self.state = [mix(seed + step * 0x9E3779B97F4A7C15 & BITS) for step in range(1, 5)]

    def next(self):
        def rotated(bits, count):
            return (bits << count | bits >> 64 - count) & BITS

        a, b, c, d = self.state
        self.state = [a ^ d ^ b, b ^ c ^ a, c ^ a ^ b << 17 & BITS, rotated(d ^ b, 45)]
        return rotated(b * 5 & BITS, 7) * 9 & BITS

    def chance(self, probability):
        return (self.next() >> 11) / 2**53 < probability

    def below(self, count):
        while (product := count * self.next()) & BITS < 2**64 % count:
            pass
        return product >> 64

    def shuffled(self, items):
        items = list(items)
        for position in range(len(items) - 1, 0, -1):
            other = self.below(position + 1)
            items[position], items[other] = items[other], items[position]
        return items


def check_digest(folder, contents, expected):
    found = hashlib.sha256(b"".join(contents)).hexdigest()
    if found != expected:
        sys.exit(f"{folder}: not the published files: expected SHA-256 {expected}, found {found}")


def interleaved(lists):
    return [item for row in itertools.zip_longest(*lists) for item in row if item is not None]


@functools.cache
def read_fashion(folder):
    """The images of the training file and of the test file, each as a list per class."""
    files = [folder / f"{part}-{kind}-ubyte.gz" for part in ("train", "t10k") for kind in ("images-idx3", "labels-idx1")]
    for file in files:
        if not file.exists():
            sys.exit(f"{file}: no such file; install the Debian package dataset-fashion-mnist, or set --fashion-mnist")
    contents = [gzip.decompress(file.read_bytes()) for file in files]
    check_digest(folder, contents, FASHION_DIGEST)
    parts = []
    for images, labels in zip(contents[::2], contents[1::2]):
        images = np.frombuffer(images, np.uint8, offset=16).reshape(-1, 28, 28)
        labels = np.frombuffer(labels, np.uint8, offset=8)
        parts.append([[(image, name) for image in images[labels == number]] for number, name in enumerate(CLOTHES)])
    return parts


def fashion(options, counts):
    """Pixels and class of the images of each split. Training images are the first of their class in the file, validation images the last."""
    training, test = read_fashion(options.fashion_mnist)
    order = interleaved(training)
    return [order[: counts[0]], order[::-1][: counts[1]], interleaved(test)[: counts[2]]]


@functools.cache
def read_cells():
    """Equally many photographs with a defect probability of 0 and of 1, alternating."""
    package = importlib.util.find_spec("elpv_dataset") or sys.exit("the solar cells are missing; run: pip install elpv-dataset")
    folder = Path(package.origin).with_name("data")
    table = (folder / "labels.csv").read_bytes()
    rows = [line.split() for line in table.decode().splitlines()]
    check_digest(folder, [table, *((folder / row[0]).read_bytes() for row in rows)], CELLS_DIGEST)
    random = Random(1)
    by_class = [random.shuffled((folder / row[0], name) for row in rows if float(row[1]) == number) for number, name in enumerate(CELLS)]
    return [cell for pair in zip(*by_class) for cell in pair]


def cells(_, counts):
    """Pixels and class of the images of each split."""

    def pixels(file):
        resized = Image.open(file).convert("F").resize((CELL_SIDE, CELL_SIDE), Image.BILINEAR)
        return np.uint8(np.float64(resized) + 0.5)

    remaining = iter(read_cells())
    return [[(pixels(file), name) for file, name in itertools.islice(remaining, count)] for count in counts]


def decoy(seed, split, index, name):
    """The pixels, top and left of an image's patch."""
    random = Random(derive(seed, "decoy", split, index))
    top, left = (24 * random.chance(0.5) for _ in range(2))
    encodes_class = random.chance(0 if split == "test" else 1)
    number = CLOTHES.index(name) if encodes_class else random.below(len(CLOTHES))
    return np.full((4, 4), 255 - 25 * number), top, left


def timestamp(seed, split, index, name, moves=False, is_swapped=False):
    """The pixels, top and left of an image's timestamp, or None."""
    random = Random(derive(seed, "timestamp", split, index))
    text = ":".join(f"{random.below(limit):02}" for limit in (24, 60, 60))
    pixels = np.zeros((14, 7 * len(text) + 4))
    for position, character in enumerate(text):
        dots = [[255 * int(dot) for dot in row] for row in GLYPHS[character].split()]
        pixels[2:12, 2 + 7 * position : 8 + 7 * position] = np.kron(dots, np.ones((2, 2)))
    top, left = (random.below(CELL_SIDE - size) for size in pixels.shape)
    is_stamped = name == "defective" if random.chance(0.9) else random.chance(0.5)
    if is_swapped and split == "test":
        is_stamped = name == "functional"
    return (pixels, *((top, left) if moves else (4, 4))) if is_stamped else None


def image_seed(study_seed, experiment):
    return derive(study_seed, "experiment", experiment, "images")


IN_CORNER = functools.partial(timestamp, image_seed(1, "corner"))
ANYWHERE = functools.partial(timestamp, image_seed(1, "anywhere"), moves=True)

# The source of the images, the size of each split, and the artifact.
DATASETS = {
    "fashion": (fashion, (10_000, 2000, 10_000), None),
    "fashion-decoy": (fashion, (10_000, 2000, 10_000), functools.partial(decoy, image_seed(1, "methods"))),
    "cells": (cells, (600, 100, 260), None),
    "cells-corner": (cells, (600, 100, 260), IN_CORNER),
    "cells-anywhere": (cells, (600, 100, 260), ANYWHERE),
    "cells-corner-swapped": (cells, (600, 100, 260), functools.partial(IN_CORNER, is_swapped=True)),
    "cells-anywhere-swapped": (cells, (600, 100, 260), functools.partial(ANYWHERE, is_swapped=True)),
    "weights-decoy": (fashion, (10_000, 500, 20), functools.partial(decoy, image_seed(55, "decoy"))),
    "weights-stamp": (cells, (400, 100, 20), functools.partial(timestamp, image_seed(55, "stamp"))),
}


def write(folder, splits, artifact):
    """Writes the images of the splits, and their table. It comes last, so that an interrupted run leaves no dataset."""
    shutil.rmtree(folder, ignore_errors=True)
    for part in ["images", "masks"] if artifact else ["images"]:
        (folder / part).mkdir(parents=True)
    rows = []
    for split, images in zip(SPLITS, splits):
        for index, (pixels, name) in enumerate(images):
            file = f"{split}-{index:05}.png"
            rows.append({"image": f"images/{file}", "label": name, "split": split})
            if artifact:
                pixels = pixels.copy()
                mask = np.uint8(pixels > 1) if name in CLOTHES else np.zeros_like(pixels)
                if planted := artifact(split, index, name):
                    patch, top, left = planted
                    box = np.s_[top : top + patch.shape[0], left : left + patch.shape[1]]
                    pixels[box], mask[box] = patch, 2
                rows[-1]["mask"] = f"masks/{file}"
                Image.fromarray(mask).save(folder / rows[-1]["mask"])
            Image.fromarray(pixels).save(folder / rows[-1]["image"])
    with open(folder / "images.csv", "w", newline="") as file:
        table = csv.DictWriter(file, rows[0])
        table.writeheader()
        table.writerows(rows)
    print(folder)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=list(DATASETS), metavar="DATASET")
    parser.add_argument(
        "--directory", type=Path, default=Path(__file__).resolve().parents[2] / "cluster/studies",
        help="for the datasets, whose folders are replaced; by default cluster/studies",
    )
    parser.add_argument("--fashion-mnist", type=Path, default=Path("/usr/share/datasets/fashion-mnist"), metavar="FOLDER")
    options = parser.parse_args()
    for name in options.only or DATASETS:
        source, counts, artifact = DATASETS[name]
        write(options.directory / name, source(options, counts), artifact)


if __name__ == "__main__":
    main()
