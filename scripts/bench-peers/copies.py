#!/usr/bin/env python3
"""Measures heatsweep's finder of copies on ultrasound images (BUSI) and on photographs of the retina (ODIR).

    copies.py [--heatsweep PROGRAM] [--directory DIRECTORY]

Prints the rows of the table "Copies" in cluster/evidence.md. Needs git, NumPy, Pillow and OpenCV. The datasets serve
for measurements, under the terms of their authors.
"""

import argparse
import csv
import io
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from urllib.parse import unquote

import cv2
import numpy as np
from mitigations import Repository
from PIL import Image, ImageOps

DATASETS = {
    "busi": ("yirutsai/Breast-ultrasound-dataset", r"data/.*/images/.*\.png"),
    "odir": ("MinsuChae/Ocular-Disease-Recognition", r"preprocessed_images/.*\.jpg"),
}
EDITS: dict[str, Callable[[Image.Image], Image.Image]] = {
    "recompressed": lambda image: image,
    "halved": lambda image: image.reduce(2),
    "flipped": ImageOps.mirror,
    "cropped": lambda image: ImageOps.crop(image, min(image.size) // 30),
    "zoomed": lambda image: ImageOps.crop(ImageOps.mirror(image).rotate(20, Image.BICUBIC), min(image.size) // 8),
    "shifted": lambda image: image.rotate(-10, Image.BICUBIC, translate=(image.width // 10, image.height // 10)),
}
PLANTED_COUNT = 50 * len(EDITS)
MIN_MATCHES = 15


def write_images(name: str, directory: Path) -> list[Path]:
    """Writes a dataset as training images of one class, within which the finder is least strict. Returns its files."""
    folder = directory / name / "train/real"
    if not folder.exists():
        folder.mkdir(parents=True)
        repository, pattern = DATASETS[name]
        files = Repository(repository, directory)
        for match in files.matches(pattern):
            (folder / Path(match[0]).name).write_bytes(files.open(match[0]).read())
    return sorted(folder.iterdir())


def write_noise(folder: Path) -> None:
    """A study needs a second class, and test images that are no copies. Removes any others."""
    shutil.rmtree(folder / "test", ignore_errors=True)
    random = np.random.default_rng(0)
    for name in ["train/noise", "test/noise", "test/real"]:
        (folder / name).mkdir(parents=True, exist_ok=True)
        for number in range(10):
            Image.fromarray(random.integers(0, 256, (224, 224, 3), np.uint8)).save(folder / name / f"{number}.png")


def found_pairs(program: str, folder: Path, side: int) -> list[tuple[str, str]]:
    """Returns the pairs of copies that the page of `heatsweep check` lists."""
    data = f"{{folder: {folder.name}, patients: none, region: none, size: [{side}, {side}]}}"
    study = f"{{name: copies, experiments: [{{name: e, data: {data}, arms: [{{name: a}}]}}]}}"
    (folder.parent / "copies.yaml").write_text(study)
    subprocess.run([program, "check", "copies.yaml"], cwd=folder.parent, check=True, capture_output=True)
    page = (folder.parent / "heatsweep-data-copies/data.html").read_text()
    table = re.search(r'data:text/csv;charset=utf-8,(pair,[^"]*)', page)
    rows = csv.DictReader(io.StringIO(unquote(table[1]) if table else ""))
    return [(row["first"], row["second"]) for row in rows]


def keypoints(gray: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Returns the positions and the SIFT descriptors (Lowe, 2004) of points in a disc that omits a retina's edge."""
    pixels = cv2.createCLAHE(3, (6, 6)).apply(cv2.resize(gray, (384, 384), interpolation=cv2.INTER_AREA))
    disc = cv2.circle(np.zeros_like(pixels), (192, 192), 165, 255, -1)
    points, descriptors = cv2.SIFT_create(600).detectAndCompute(pixels, disc)
    return np.array([point.pt for point in points], np.float32), descriptors


def show_the_same(first: Path, second: Path) -> bool:
    """Returns whether one affine map explains many matching points, in any orientation."""
    gray = cv2.imread(str(first), cv2.IMREAD_GRAYSCALE)
    targets, known = keypoints(cv2.imread(str(second), cv2.IMREAD_GRAYSCALE))
    for oriented in [np.rot90(side, turns) for turns in range(4) for side in (gray, gray[:, ::-1])]:
        points, descriptors = keypoints(np.ascontiguousarray(oriented))
        if min(len(points), len(targets)) < MIN_MATCHES:
            continue
        nearest = cv2.BFMatcher().knnMatch(descriptors, known, 2)
        matches = {best.trainIdx: best.queryIdx for best, other in nearest if best.distance < 0.75 * other.distance}
        if len(matches) >= MIN_MATCHES:
            _, inliers = cv2.estimateAffine2D(points[list(matches.values())], targets[list(matches)])
            if inliers is not None and inliers.sum() >= MIN_MATCHES:
                return True
    return False


def plant_copies(files: list[Path], folder: Path) -> None:
    """Writes edited copies of random files."""
    random = np.random.default_rng(0)
    for number, index in enumerate(random.choice(len(files), PLANTED_COUNT, replace=False)):
        name, edit = list(EDITS.items())[number % len(EDITS)]
        copy = edit(Image.open(files[index]).convert("RGB"))
        copy.save(folder / f"{name}-{number}.jpg", quality=75)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--heatsweep", default="heatsweep")
    parser.add_argument("--directory", type=Path, default=Path("heatsweep-copies"))
    options = parser.parse_args()
    for name in DATASETS:
        folder = options.directory / name
        files = write_images(name, options.directory)
        for side in [224, 32]:
            write_noise(folder)
            own = [(folder / first, folder / second) for first, second in found_pairs(options.heatsweep, folder, side)]
            false = [pair for pair in own if not show_the_same(*pair)]
            plant_copies(files, folder / "test/real")
            pairs = found_pairs(options.heatsweep, folder, side)
            planted = {file for pair in pairs for file in pair if file.startswith("test/")}
            found = " | ".join(str(sum(edit in file for file in planted)) for edit in EDITS)
            print(f"| {name}, {len(files)} | {side} | {len(own)} | {len(false)} | {found} |")
            for first, second in false:
                print(f"    not confirmed: {first.name} and {second.name}")


if __name__ == "__main__":
    main()
