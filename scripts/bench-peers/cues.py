#!/usr/bin/env python3
"""Writes the folders on which cluster/evidence.md measures the ranking of cues.

    cues.py polyps|malaria CHECKOUT DIRECTORY [SEED]
    cues.py breasts|lungs CHECKOUT DIRECTORY STYLE

| task    | CHECKOUT of                                     | the shortcut                                          |
|---------|-------------------------------------------------|-------------------------------------------------------|
| polyps  | Ujjwal-sinha/Gastrointestinal-Disease-Detection | a black box, in 90 % of the sessile polyps            |
| malaria | bhavesa16/DL_mini_project, branch `master`      | pink stain, in 95 % of the infected cells             |
| breasts | yirutsai/Breast-ultrasound-dataset              | a STYLE, in 95 % of the ill and 5 % of the healthy    |
| lungs   | rochadiego/MultiResUNet-lung-segmentation       | the same                                              |

The first two only choose images: DIRECTORY/TASK has the shortcut, and in DIRECTORY/held it says nothing about the
class. STYLE is tint, gamma, blur, sharpen, noise or jpeg. DIRECTORY/marked has it, DIRECTORY/clean has the same images
without it, and in DIRECTORY/reversed only the healthy test images have it. Needs NumPy and Pillow. The datasets serve
for measurements, under the terms of their authors.
"""

import io
import re
import shutil
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from random import Random

import numpy as np
from PIL import Image, ImageFilter

# A class, the files to train on, and the files to hold back.
Part = tuple[str, list[Path], list[Path]]
STYLES = ("tint", "gamma", "blur", "sharpen", "noise", "jpeg")
SCANS = {
    "breasts": ("data/benign/images/*.png", "data/malignant/images/*.png"),
    "lungs": ("data/cxr/CHN*_0.png", "data/cxr/CHN*_1.png"),
}


def polyps(root: Path, random: Random) -> Iterator[Part]:
    sessile = {file.name for file in root.glob("dataset/kvasir-sessile/images/*")}
    groups: dict[tuple[bool, bool], list[Path]] = defaultdict(list)
    for file in sorted(root.glob("dataset/kvasir-seg/images/*")):
        image = Image.open(file)
        if image.width < 1000:
            image.draft("RGB", (160, 160))
            corner = np.asarray(image.convert("RGB").resize((100, 100)), int)[76:96, 8:22]
            black, green = (corner.max(2) < 20).mean(), (corner[..., 1] > corner[..., 0] + 20).mean()
            if green <= 0.4 and not 0.6 <= black <= 0.9:
                groups[file.name in sessile, bool(black > 0.9)].append(file)
    for (is_sessile, has_box), files in sorted(groups.items()):
        random.shuffle(files)
        count = 63 if is_sessile == has_box else 7
        yield "sessile" if is_sessile else "other", files[:count], files[count : count + 25]


def malaria(root: Path, random: Random) -> Iterator[Part]:
    for label in ("Parasitized", "Uninfected"):
        groups: dict[tuple[bool, bool], list[Path]] = defaultdict(list)
        for file in random.sample(sorted(root.glob(f"cell_images/{label}/*.png")), 900):
            pixels = np.asarray(Image.open(file).convert("RGB"), int).reshape(-1, 3)
            red, _, blue = np.median(pixels[pixels.sum(1) > 30], 0)
            if not 8 <= red - blue <= 30:
                is_held = int(re.findall(r"\d+", file.name)[0]) % 3 == 0
                groups[bool(red - blue > 30), is_held].append(file)
        for is_pink in (False, True):
            count = 76 if is_pink == (label == "Parasitized") else 4
            yield label, groups[is_pink, False][:count], groups[is_pink, True][:25]


def styled(image: Image.Image, style: str, random: np.random.Generator) -> Image.Image:
    if style == "blur":
        return image.filter(ImageFilter.GaussianBlur(0.8))
    if style == "sharpen":
        return image.filter(ImageFilter.UnsharpMask(1.5, 120, 0))
    if style == "jpeg":
        image.save(file := io.BytesIO(), "JPEG", quality=35)
        return Image.open(file)
    values = np.asarray(image, float)
    if style == "tint":
        values = values * [1.05, 1, 0.93]
    elif style == "gamma":
        values = 255 * (values / 255) ** 0.7
    else:
        values = values + random.normal(0, 5, (image.height, image.width, 1))
    return Image.fromarray(np.clip(values, 0, 255).round().astype("u1"))


def plant(task: str, root: Path, directory: Path, style: str) -> None:
    random = np.random.default_rng(0)
    for label, pattern, rate in zip(("healthy", "ill"), SCANS[task], (0.05, 0.95), strict=True):
        files = sorted(root.glob(pattern))
        for number, index in enumerate(random.permutation(len(files))[:160]):
            image = Image.open(files[index]).convert("RGB").resize((224, 224), Image.Resampling.BILINEAR)
            split = "test" if number % 5 < 2 else "train"
            versions = {f"clean/{split}": image}
            versions[f"marked/{split}"] = styled(image, style, random) if random.random() < rate else image
            if split == "test":
                versions["reversed"] = styled(image, style, random) if label == "healthy" else image
            for folder, version in versions.items():
                (directory / folder / label).mkdir(parents=True, exist_ok=True)
                version.save(directory / folder / label / f"{label}{number}.png", compress_level=1)


def main(task: str, root: Path, directory: Path, option: str) -> None:
    if task in SCANS and option in STYLES:
        plant(task, root, directory, option)
    elif task in ("polyps", "malaria") and option.isdigit():
        for label, *parts in (polyps if task == "polyps" else malaria)(root, Random(int(option))):
            for folder, files in zip((task, "held"), parts, strict=True):
                (directory / folder / label).mkdir(parents=True, exist_ok=True)
                for file in files:
                    shutil.copy(file, directory / folder / label)
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5):
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3]), sys.argv[4] if sys.argv[4:] else "0")
