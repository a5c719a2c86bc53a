#!/usr/bin/env python3
"""The peers of everyday.py that need no PyTorch. As a program, it runs an ONNX file on an image or a folder."""

import sys
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray
from PIL import Image


def pixels(file: Path) -> NDArray[Any]:
    """Reads an image, and resizes it to 224 x 224."""
    image: Image.Image
    if file.suffix == ".dcm":
        import pydicom

        scan = pydicom.dcmread(file)
        black = float(scan.WindowCenter - scan.WindowWidth / 2)
        image = Image.fromarray(np.clip((scan.pixel_array.astype(np.float32) - black) / float(scan.WindowWidth), 0, 1))
    else:
        image = Image.open(file)
    return np.asarray(image.resize((224, 224), Image.Resampling.BILINEAR))


def normalized(image: NDArray[Any]) -> NDArray[np.float32]:
    colors = (np.atleast_3d(image)[..., :3] / 255 - [0.485, 0.456, 0.406]) / [0.229, 0.224, 0.225]
    return np.ascontiguousarray(colors.transpose(2, 0, 1)[None], np.float32)


def session(file: str) -> Any:
    import onnxruntime

    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    return onnxruntime.InferenceSession(file, options)


if __name__ == "__main__":
    runtime = session(sys.argv[1])
    path = Path(sys.argv[2])
    for scan in sorted(path.glob("*/*")) if path.is_dir() else [path]:
        print(scan, runtime.run(None, {"x": normalized(pixels(scan))})[0].mean())
