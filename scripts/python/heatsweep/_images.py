"""Arrays and Pillow images as files, with all their values."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterable, Mapping
from typing import Any

from ._packages import is_instance

# The modes of Pillow that a PNG file holds. The program then treats palettes and transparency as in any other file.
PNG_MODES = {"1", "L", "LA", "P", "RGB", "RGBA", "I;16", "I;16B"}

# The other modes whose values are intensities.
ARRAY_MODES = {"I", "F", "I;16L", "I;16N"}

SHAPES = "(rows, columns), (rows, columns, 1) or (rows, columns, 3)"

VOLUME_HINT = "pass a volume as a data frame with a row per slice and the columns `patient` and `slice`"


def is_path(value: object) -> bool:
    return isinstance(value, (str, os.PathLike))


def is_pillow_image(value: object) -> bool:
    return is_instance(value, "PIL.Image", "Image")


def is_image(value: object) -> bool:
    """Whether a value is meant to be an image: a Pillow image, or an array or tensor with at least two axes."""
    return is_pillow_image(value) or (hasattr(value, "__array__") and getattr(value, "ndim", 0) >= 2)


def listed(images: Any, name: str) -> list[Any]:
    """The items of an argument that is a path, an image, an array with an image per index, or a list."""
    if is_path(images) or is_pillow_image(images):
        return [images]
    if is_image(images) and (images.ndim == 2 or (images.ndim == 3 and images.shape[2] <= 4)):
        return [images]
    if is_image(images) and images.ndim == 3 and len(images) == 3:
        raise ValueError(
            f"{name}: the shape {tuple(images.shape)} is ambiguous; pass list({name}) for three gray images, or put "
            "the channels of a color image last")
    if not isinstance(images, Iterable) or isinstance(images, (bytes, Mapping)):
        raise TypeError(f"{name}: expected paths, arrays or Pillow images, found {type(images).__name__}")
    return list(images)


def write_image(image: Any, stem: pathlib.Path, name: str) -> pathlib.Path:
    """Writes an image to `stem` with a suitable extension, and returns that path. `name` begins the errors."""
    import numpy

    if is_pillow_image(image):
        from PIL import ImageOps

        # The further pictures in a camera's JPEG file are previews, which the program ignores too.
        if getattr(image, "n_frames", 1) > 1 and image.format != "MPO":
            raise ValueError(
                f"{name}: expected one image, found {image.n_frames} frames; take one with copy(), or {VOLUME_HINT}")
        # The program turns the image of a file upright too.
        image = ImageOps.exif_transpose(image)
        if image.mode in PNG_MODES:
            image.save(stem.with_suffix(".png"), compress_level=1)
            return stem.with_suffix(".png")
        if image.mode not in ARRAY_MODES:
            raise ValueError(f"{name}: expected gray or RGB pixels, found the mode {image.mode}; use convert(\"RGB\")")
    array = numpy.asarray(image)
    if array.dtype.kind not in "biuf" or array.dtype.itemsize > 8:
        raise TypeError(f"{name}: expected booleans, integers or floats of up to 64 bits, found {array.dtype}")
    if array.ndim != 2 and array.shape[2:] not in [(1,), (3,), (4,)]:
        raise ValueError(
            f"{name}: expected the shape {SHAPES}, found {array.shape}; put channels last, and {VOLUME_HINT}")
    array = array[..., 0] if array.shape[2:] == (1,) else array
    if array.dtype.name == "uint16" and array.shape[2:] != (4,):
        # The program gives the range of 16 bits only to image files. Unlike PNG, this format needs no encoder.
        header = f"{'P5' if array.ndim == 2 else 'P6'} {array.shape[1]} {array.shape[0]} 65535\n"
        stem.with_suffix(".pnm").write_bytes(header.encode() + array.astype(">u2").tobytes())
        return stem.with_suffix(".pnm")
    numpy.save(stem.with_suffix(".npy"), numpy.ascontiguousarray(array))
    return stem.with_suffix(".npy")
