#!/usr/bin/env python3
"""Writes Tests/ImagesTests/Golden/bmp: small BMP files, and the values that Pillow reads.

Usage: python scripts/golden/bmp_files.py   (requires pillow, numpy)
"""

import json
import pathlib
import shutil
import struct

import numpy as np
from PIL import Image

FOLDER = pathlib.Path(__file__).parents[2] / "Tests" / "ImagesTests" / "Golden" / "bmp"
HEIGHT, WIDTH = 3, 5
random = np.random.default_rng(58)


def noise(*shape):
    return random.integers(0, 256, shape, dtype="u1")


def rows(bits):
    """Random pixels, in rows that are padded to multiples of 4 bytes."""
    return noise(HEIGHT, (WIDTH * bits + 31) // 32 * 4).tobytes()


def build(name, bits, pixels, compression=0, colors=0, height=HEIGHT, masks=(), size=40):
    """Writes a file of a kind that Pillow reads but does not write."""
    if size == 12:
        header = struct.pack("<IHHHH", size, WIDTH, height, 1, bits) + noise(colors, 3).tobytes()
    else:
        header = struct.pack("<IiiHHIIiiII", size, WIDTH, height, 1, bits, compression, len(pixels), 0, 0, colors, 0)
        header = (header + struct.pack(f"<{len(masks)}I", *masks)).ljust(size, b"\0") + noise(colors, 4).tobytes()
    start = 14 + len(header)
    (FOLDER / f"{name}.bmp").write_bytes(b"BM" + struct.pack("<III", start + len(pixels), 0, start) + header + pixels)


def expectation(file):
    image = Image.open(file)
    colors = image.convert("L") if image.mode in ("1", "L") else image.convert("RGB")
    values = np.asarray(colors, float)
    if image.mode == "RGBA":
        values = np.round(values * np.asarray(image)[..., 3:] / 255)
    case = dict(file=file.name, channels=len(colors.getbands()), values=values.astype(int).ravel().tolist())
    if image.mode == "P":
        case["indices"] = np.asarray(image).ravel().tolist()
    return case


if __name__ == "__main__":
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    Image.fromarray(noise(HEIGHT, WIDTH) > 127).save(FOLDER / "binary.bmp")
    Image.fromarray(noise(HEIGHT, WIDTH)).save(FOLDER / "gray.bmp")
    Image.fromarray(noise(HEIGHT, WIDTH, 3)).save(FOLDER / "rgb.bmp")
    Image.fromarray(noise(HEIGHT, WIDTH, 3)).quantize(6).save(FOLDER / "palette8.bmp")
    build("palette4", 4, rows(4), colors=16)
    build("os2", 4, rows(4), colors=16, size=12)
    build("top-down", 24, rows(24), height=-HEIGHT)
    build("rgb555", 16, rows(16))
    build("rgb565", 16, rows(16), compression=3, masks=(0xF800, 0x07E0, 0x001F))
    build("rgb32", 32, rows(32))
    build("alpha", 32, rows(32), compression=3, masks=(0xFF0000, 0xFF00, 0xFF, 0xFF000000), size=124)
    build("runs8", 8, bytes([5, 1, 0, 0, 0, 3, 2, 3, 1, 0, 2, 2, 0, 0, 1, 3, 4, 0, 0, 1]), compression=1, colors=4)
    build("runs4", 4, bytes([5, 0x12, 0, 0, 0, 4, 0x30, 0x21, 1, 0x30, 0, 0, 5, 0x33, 0, 1]), compression=2, colors=4)
    cases = ",\n".join(json.dumps(expectation(file)) for file in sorted(FOLDER.glob("*.bmp")))
    (FOLDER / "images.json").write_text(f'{{"cases": [\n{cases}\n]}}\n')
