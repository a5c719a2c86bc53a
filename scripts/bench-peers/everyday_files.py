"""The inputs of everyday.py, which are written into the current folder."""

import shutil
from pathlib import Path

import numpy as np
import pydicom
from numpy.typing import NDArray
from PIL import Image


def listing(folder: Path) -> list[Path]:
    return sorted(folder.glob("*/*"))


def texture(seed: int, rows: int, columns: int) -> NDArray[np.float32]:
    """Smooth shapes with fine noise, from 0 to 1. It compresses about as well as an X-ray."""
    random = np.random.default_rng(seed)
    shapes = Image.fromarray(random.random((12, 12), np.float32)).resize((columns, rows), Image.Resampling.BICUBIC)
    return np.clip(np.asarray(shapes) + random.standard_normal((rows, columns), np.float32) / 100, 0, 1)


def images(source: Path | None, count: int) -> Path:
    """A folder with two classes. Most drawn images of the second have a mark."""
    folder = Path(f"images{count}")
    classes = sorted(path for path in source.iterdir() if path.is_dir()) if source else []
    for label in range(0 if folder.exists() else 2):
        target = folder / f"class{label}"
        target.mkdir(parents=True)
        for file in sorted(classes[label].iterdir())[: count // 2] if source else []:
            shutil.copy(file, target)
        for number in range(0 if source else count // 2):
            values = texture(2 * number + label, 512, 512)
            values[100:140, 100:140] += label * (number % 5 > 0)
            Image.fromarray((np.minimum(values, 1) * 255).astype(np.uint8)).save(target / f"{number}.jpg")
    return folder


def study(source: Path | None, arms: int) -> Path:
    """The study file that `heatsweep run` writes for 120 images, with a number of arms of five probes each."""
    file = Path(f"probes{arms}.yaml")
    listed = ", ".join(f"{{name: arm{number}, class_weights: [1, {1 + number / 10}]}}" for number in range(arms))
    file.write_text(f"""name: probes
model: dinov2_small
weights: facebook/dinov2-small
trainable_layers: head
evaluation: {{methods: [hirescam], swap_test: never}}
trials_per_arm: 5
experiments:
  - name: images
    data: {{folder: {images(source, 120)}, size: [224, 224], patients: none, split: {{folds: 5}}}}
    arms: [{listed}]
""")
    return file


def scans(suffix: str, count: int) -> Path:
    """Uncompressed DICOM files of 12 bits with a window, gray PNG files of 8 bits, or JPEG files in color."""
    folder = Path(f"{suffix}{count}")
    for number in range(count):
        file = folder / f"class{number % 2}" / f"{number}.{suffix}"
        file.parent.mkdir(parents=True, exist_ok=True)
        if suffix == "png":
            Image.fromarray((texture(number, 2000, 2000) * 255).astype(np.uint8)).save(file, compress_level=1)
            continue
        if suffix == "jpg":
            gray = (texture(number, 3000, 4000) * 255).astype(np.uint8)
            Image.fromarray(np.dstack([gray, gray[::-1], gray[:, ::-1]])).save(file, quality=90)
            continue
        scan = pydicom.Dataset()
        scan.SOPClassUID, scan.Modality = pydicom.uid.ComputedRadiographyImageStorage, "CR"
        scan.WindowCenter, scan.WindowWidth = 2048, 4096
        scan.set_pixel_data((texture(number, 2500, 2000) * 4095).astype(np.uint16), "MONOCHROME2", 12)
        scan.save_as(file, enforce_file_format=True)
    return folder
