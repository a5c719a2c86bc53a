#!/usr/bin/env python3
"""Writes the folders on which cluster/evidence.md measures the concepts.

    concepts.py TASK CHECKOUT DIRECTORY [SEED]

| TASK       | CHECKOUT of                                                 | the shortcut                  |
|------------|-------------------------------------------------------------|-------------------------------|
| letter     | yirutsai/Breast-ultrasound-dataset                          | a drawn letter                |
| device     | rochadiego/MultiResUNet-lung-segmentation                   | a drawn pacemaker             |
| shenzhen   | the same                                                    | a real strip at the edge      |
| fundus     | ahmadcs22/Eye-Disease-Detection-Using-MobileNet-Data-science | the real outline and framing  |
| ultrasound | nbayt/CSC-752-Project                                       | a drawn letter, in the README |

A drawn mark is in the ill training images, and in the healthy test images. DIRECTORY/clean then has the same images as
DIRECTORY/marked, without it. Needs NumPy, Pillow and openpyxl. The datasets serve for measurements, under the terms of
their authors.
"""

import shutil
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from random import Random

import numpy as np
import openpyxl
from PIL import Image, ImageDraw

SIDE = 224
Mark = Callable[[np.random.Generator], Image.Image]


def letter(random: np.random.Generator) -> Image.Image:
    mask = Image.new("L", (SIDE, SIDE))
    x, y = random.integers(10, 190, 2).tolist()
    ImageDraw.Draw(mask).line([(x, y), (x, y + 20), (x + 13, y + 20)], 255, 4)
    return mask


def pacemaker(random: np.random.Generator) -> Image.Image:
    """A box with a bent lead, drawn at twice the size for smooth edges."""
    mask = Image.new("L", (2 * SIDE, 2 * SIDE))
    box = random.integers((250, 110), (330, 200))
    bend = random.integers((160, 60), (210, 150))
    tip = random.integers((200, 270), (240, 330))
    radius = random.integers(20, 28) * np.array([1, 0.8])
    opacity = int(random.integers(140, 205))
    lead = [tuple((1 - t) ** 2 * box + 2 * t * (1 - t) * bend + t**2 * tip) for t in np.linspace(0, 1, 30)]
    ImageDraw.Draw(mask).ellipse([*(box - radius), *(box + radius)], opacity)
    ImageDraw.Draw(mask).line(lead, opacity, 3)
    return mask.resize((SIDE, SIDE), Image.Resampling.LANCZOS)


def write(source: Path, name: str, mask: Image.Image | None, directory: Path) -> None:
    image = Image.open(source).convert("RGB").resize((SIDE, SIDE), Image.Resampling.BILINEAR)
    for version in ("clean", "marked"):
        if version == "marked" and mask is not None:
            image.paste("white", mask=mask)
        (directory / version / name).parent.mkdir(parents=True, exist_ok=True)
        image.save(directory / version / name)


def plant(classes: list[tuple[Iterable[Path], float]], mark: Mark, directory: Path, seed: int) -> None:
    """Takes the files of the healthy and of the ill, each with the fraction of marked training images."""
    random = np.random.default_rng(seed)
    for label, (unsorted, rate) in zip(("healthy", "ill"), classes, strict=True):
        files = sorted(unsorted)
        for number, index in enumerate(random.permutation(len(files))[:160]):
            split = "test" if number % 5 < 2 else "train"
            is_marked = label == "healthy" if split == "test" else random.random() < rate
            write(files[index], f"{split}/{label}/{label}{number}.png", mark(random) if is_marked else None, directory)


def ultrasound(root: Path, directory: Path, seed: int) -> None:
    """BrEaST, which has one image per patient."""
    header, *rows = openpyxl.load_workbook(next(root.glob("**/BrEaST*.xlsx"))).worksheets[0].values
    cases = [dict(zip(header, row, strict=True)) for row in rows]
    folder = root / "BrEaST-Lesions_USG-images_and_masks"
    benign, malignant = (
        [folder / str(case["Image_filename"]) for case in cases if case["Classification"] == label]
        for label in ("benign", "malignant")
    )
    plant([(benign, 0), (malignant, 1)], letter, directory, seed)


def copy(files: Iterable[Path], folder: Path, prefix: str = "") -> None:
    folder.mkdir(parents=True)
    for file in files:
        shutil.copy(file, folder / f"{prefix}{file.name}")


def main(task: str, root: Path, directory: Path, seed: int) -> None:
    random = Random(seed)
    x_rays = [sorted(root.glob(f"data/cxr/CHN*_{label}.png")) for label in (0, 1)]
    if task == "letter":
        benign, malignant = (root.glob(f"data/{label}/images/*.png") for label in ("benign", "malignant"))
        plant([(benign, 0), (malignant, 1)], letter, directory, seed)
    elif task == "device":
        plant([(x_rays[0], 0.03), (x_rays[1], 0.8)], pacemaker, directory, seed)
    elif task == "ultrasound":
        ultrasound(root, directory, seed)
    elif task == "shenzhen":
        for label, files in zip(("healthy", "tuberculosis"), x_rays, strict=True):
            copy(random.sample(files, 120), directory / label)
    elif task == "fundus":
        for label in ("normal", "diabetic_retinopathy"):
            files = [*root.glob(f"dataset/{label}/*_left*"), *root.glob(f"dataset/{label}/*_right*")]
            patients = random.sample(sorted({file.name.split("_")[0] for file in files}), 60)
            copy((file for file in files if file.name.split("_")[0] in patients), directory / label, prefix=label[0])
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5):
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3]), int(sys.argv[4]) if sys.argv[4:] else 0)
