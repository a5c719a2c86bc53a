#!/usr/bin/env python3
"""Writes Tests/ImagesTests/Golden/foreign.json: small DICOM and TIFF files, and what pydicom and tifffile read.

Usage: python scripts/golden/foreign_images.py   (requires numpy, pillow, pydicom, tifffile)
"""

import base64
import io
import json
import pathlib
from typing import Any

import numpy as np
import pydicom
import tifffile
from PIL import Image
from pydicom import uid

PATH = pathlib.Path(__file__).parents[2] / "Tests" / "ImagesTests" / "Golden" / "foreign.json"
STORAGE = "1.2.840.10008.5.1.4.1.1."
random = np.random.default_rng(3)
cases: list[dict[str, Any]] = []


def noise(*shape: int, dtype: Any = np.uint8) -> Any:
    return random.integers(0, np.iinfo(dtype).max, shape, dtype)


def add(name: str, file: bytes, values: Any = None, **expected: Any) -> None:
    """Adds a file with its values, frames x rows x columns x channels, and its `volumes`; or with its `refusal`."""
    if values is not None:
        expected |= {"shape": values.shape, "values": values.ravel().tolist()}
    cases.append({"name": name, "file": base64.b64encode(file).decode()} | expected)


# DICOM


def item(**elements: Any) -> Any:
    dataset = pydicom.Dataset()
    dataset.update(elements)
    return dataset


def dicom(kind: str, values: Any, **elements: Any) -> Any:
    dataset = item(SOPClassUID=kind, SOPInstanceUID="1.2", **elements)
    colors = "RGB" if values.shape[-1] == 3 else "MONOCHROME2"
    dataset.set_pixel_data(values, colors, 8 * values.itemsize, generate_instance_uid=False)
    return dataset


def add_dicom(name: str, dataset: Any, refusal: str | None = None) -> None:
    file = io.BytesIO()
    dataset.save_as(file, enforce_file_format=True)
    if refusal:
        return add(name, file.getvalue(), refusal=refusal)
    values = pydicom.dcmread(io.BytesIO(file.getvalue())).pixel_array
    add(name, file.getvalue(), values.reshape(-1, dataset.Rows, dataset.Columns, dataset.SamplesPerPixel))


def class_cases() -> None:
    """Each storage class of images. The frames have a spacing and no position, as in OCT."""
    others = ["Parametric Map", "Segmentation", "Enhanced US Volume", "Ophthalmic Thickness Map", "Corneal Topography",
              "Ophthalmic Optical Coherence Tomography B-scan"]
    for kind, (name, category, *_) in uid.UID_dictionary.items():
        is_image = "Image Storage" in name or name.startswith(tuple(others))
        if category == "SOP Class" and "Storage" in name and is_image:
            shared = item(PixelMeasuresSequence=[item(PixelSpacing=[1, 1], SliceThickness=1)])
            groups = {"SharedFunctionalGroupsSequence": [shared], "PerFrameFunctionalGroupsSequence": [item(), item()]}
            add_dicom(name, dicom(kind, noise(2, 2, 2), **groups))
    add_dicom("dermoscopy in color", dicom(STORAGE + "77.1.7", noise(2, 2, 3)))
    add_dicom("private class", dicom("2.25.7", noise(2, 2, dtype=np.uint16)))
    icon = item(Rows=1, Columns=2, BitsAllocated=8, BitsStored=8, HighBit=7, PhotometricInterpretation="PALETTE COLOR")
    icon.SegmentedRedPaletteColorLookupTableData = bytes([0, 1, 0, 0])
    add_dicom("icon with a palette", dicom(STORAGE + "7", noise(2, 2), IconImageSequence=[icon]))

    spectra = dicom(uid.MRSpectroscopyStorage, noise(2, 2), Modality="MR", SpectroscopyData=bytes(16))
    del spectra.PixelData
    add_dicom("spectra", spectra, "it has no pixel data")
    heights = dicom(STORAGE + "66.8", noise(2, 2), Modality="SEG", SegmentationType="HEIGHTMAP")
    add_dicom("height map", heights, "not an image")
    wide = dicom(STORAGE + "7", noise(2, 2))
    wide.update({"BitsAllocated": 64, "BitsStored": 64, "HighBit": 63, "PixelData": bytes(32)})
    add_dicom("64 bits", wide, "found 64")
    deflated = encapsulated(noise(1, 2, 2), [bytes(4)], uid.JPEGBaseline8Bit)
    file = io.BytesIO()
    deflated.save_as(file, enforce_file_format=True)
    add("newer transfer syntax", file.getvalue().replace(b"1.2.4.50", b"1.2.1.98"), refusal="1.2.840.10008.1.2.1.98")


def encapsulated(values: Any, frames: list[bytes], syntax: str, **options: Any) -> Any:
    dataset = dicom(STORAGE + "3.1", values)
    dataset.PixelData = pydicom.encaps.encapsulate(frames, **options)
    dataset.file_meta.TransferSyntaxUID = syntax
    return dataset


def fragment_cases() -> None:
    for count, fragments, has_table in [(3, 2, True), (3, 5, False), (1, 9, False)]:
        values = noise(count, 4, 5)
        files = [io.BytesIO() for _ in values]
        for frame, pixels in zip(files, values):
            Image.fromarray(pixels).save(frame, "JPEG2000", no_jp2=True)
        frames = [frame.getvalue() for frame in files]
        dataset = encapsulated(values, frames, uid.JPEG2000Lossless, fragments_per_frame=fragments, has_bot=has_table)
        add_dicom(f"{count} frames of {fragments} fragments", dataset)


# TIFF


def tiff(*arrays: Any, **options: Any) -> bytes:
    file = io.BytesIO()
    kind = {key: options.pop(key, False) for key in ["imagej", "ome"]}
    with tifffile.TiffWriter(file, **kind) as writer:
        for array in arrays:
            writer.write(array, **({"photometric": "minisblack"} | options))
    return file.getvalue()


def add_tiff(name: str, file: bytes, volumes: list[list[int]]) -> None:
    """Adds the series that tifffile finds, with their channels as red, green and blue."""
    frames = []
    for series in tifffile.TiffFile(io.BytesIO(file)).series:
        axes = series.axes + "".join(axis for axis in "TZCS" if axis not in series.axes)
        values = series.asarray().reshape(series.shape + (1,) * (6 - series.ndim))
        values = values.transpose([axes.index(axis) for axis in "TZYXCS"])
        values = values.reshape(-1, *values.shape[2:4], values.shape[4] * values.shape[5])
        frames += list(np.pad(values, [(0, 0)] * 3 + [(0, values.shape[3] == 2)]))
    add(name, file, np.array(frames), volumes=volumes)


def channel_cases() -> None:
    def stack(axes: str, dtype: Any = np.uint8, count: int = 1, **options: Any) -> bytes:
        sizes = {"T": 2, "Z": 3, "C": options.pop("channels", 2), "Y": 2, "X": 5, "S": 3}
        arrays = [noise(*[sizes[axis] for axis in axes], dtype=dtype) for _ in range(count)]
        return tiff(*arrays, metadata={"axes": axes}, **options)

    two = [[0, 1, 2], [3, 4, 5]]
    add_tiff("ImageJ channels", stack("CYX", imagej=True), [[0]])
    add_tiff("ImageJ hyperstack", stack("TZCYX", np.uint16, channels=3, imagej=True), two)
    add_tiff("ImageJ video", stack("TCYX", imagej=True), [[0, 1]])
    add_tiff("ImageJ slices", stack("ZYX", imagej=True), [[0, 1, 2]])
    tint = np.uint16([np.arange(256) * 257, np.zeros(256), np.zeros(256)])
    add_tiff("ImageJ channels with a tint", stack("CYX", imagej=True, photometric="palette", colormap=tint), [[0]])
    header = {"description": "ImageJ=\nhyperstack=true\nimages=3\nchannels=3\nslices=1\nframes=1", "metadata": None}
    add_tiff("Bio-Formats colors", tiff(noise(2, 5, 3), photometric="rgb", **header), [[0]])
    for axes in ["TZC", "TCZ", "ZTC", "ZCT", "CTZ", "CZT"]:
        add_tiff(f"OME {axes}", stack(axes + "YX", ome=True), two)
    add_tiff("OME series", stack("ZCYX", count=2, ome=True), two)
    add_tiff("OME colors", stack("ZYXS", ome=True, photometric="rgb"), [[0, 1, 2]])
    for planar, shape, axes in [("contig", (4, 5, 2), "YXS"), ("separate", (2, 4, 5), "SYX")]:
        file = tiff(noise(*shape), ome=True, planarconfig=planar, metadata={"axes": axes})
        add_tiff(f"OME {planar} samples", file, [[0]])
    add_tiff("tifffile axes", stack("CZYX"), [[0, 1, 2]])

    def ome(values: Any, *blocks: tuple[int, int, int, int]) -> bytes:
        data = "".join(f'<TiffData IFD="{page}" FirstC="{channel}" FirstZ="{z}"><UUID>urn:uuid:{file}</UUID></TiffData>'
                       for page, channel, z, file in blocks)
        sizes = 'DimensionOrder="XYCZT" SizeX="5" SizeY="2" SizeC="2" SizeZ="2" SizeT="1" Type="uint8"'
        xml = f'<OME UUID="urn:uuid:1"><Image><Pixels {sizes}>{data}</Pixels></Image></OME>'
        return tiff(values, description=xml, metadata=None)

    shuffled = ome(noise(4, 2, 5), (2, 0, 0, 1), (0, 1, 0, 1), (1, 0, 1, 1), (3, 1, 1, 1))
    add_tiff("OME pages in any order", shuffled, [[0, 1]])
    values = noise(2, 2, 5)
    add("OME file per channel", ome(values, (0, 0, 0, 2), (1, 0, 1, 2), (0, 1, 0, 1), (1, 1, 1, 1)), values[..., None])
    add("OME missing page", ome(noise(3, 2, 5), (0, 0, 0, 1), (1, 1, 0, 1), (2, 0, 1, 1)), refusal="2 channels")
    for kind in ["imagej", "ome"]:
        add(f"4 channels of {kind}", stack("CYX", channels=4, **{kind: True}), refusal="4 channels, and at most 3")
    add("slices as colors", stack("ZYX", photometric="rgb", planarconfig="separate"), refusal="stored as colors")
    add("channel as alpha", stack("CYX", channels=4, photometric="rgb", planarconfig="separate"), refusal="as colors")
    add("truncated pages", stack("CYX", truncate=True), refusal="only its first page")
    companion = '<OME><BinaryOnly MetadataFile="a.companion.ome"/></OME>'
    add("OME companion", tiff(noise(2, 2, 5), description=companion, metadata=None), refusal="another file says")
    pages = [noise(2, 5, 3) for _ in range(4)]
    add("appended colors", tiff(*pages, photometric="rgb", metadata={"axes": "YXC"}), np.array(pages))
    add("channels in color", stack("CYXS", ome=True, photometric="rgb"), refusal="6 channels")
    labels = noise(2, 2, 5, dtype=np.uint16) % 4
    add_tiff("ImageJ labels", tiff(labels, imagej=True, metadata={"axes": "CYX"}), [[0]])
    add("ImageJ channels in color", stack("CYXS", imagej=True, photometric="rgb"), refusal="2 channels")


def page_cases() -> None:
    def pages(*images: Any) -> bytes:
        file = io.BytesIO()
        images[0].save(file, "TIFF", save_all=True, append_images=images[1:])
        return file.getvalue()

    gray = noise(4, 2, 5)
    for modes in [("L", "RGB", "LA", "RGBA"), ("RGBA", "L", "P", "LA")]:
        images = [Image.fromarray(page).convert(mode) for page, mode in zip(gray, modes)]
        add(f"pages {' '.join(modes)}", pages(*images), np.repeat(gray[..., None], 1 if modes[0] == "L" else 3, -1))
    mixed = pages(Image.fromarray(gray[0]), Image.fromarray(noise(2, 5, 3)))
    add("colors after gray", mixed, refusal="later pages have colors")
    add("half precision", tiff(np.zeros((2, 5), np.float16)), refusal="1 x 16 bits")
    add("slices in one page", tiff(noise(2, 2, 5), volumetric=True, metadata=None), refusal="2 slices in one")
    empty_tag = tiff(gray[0], extratags=[(34022, "B", 0, b"", False)], metadata=None)
    add("empty private tag", empty_tag, gray[:1, ..., None])


if __name__ == "__main__":
    class_cases()
    fragment_cases()
    channel_cases()
    page_cases()
    source = f"pydicom {pydicom.__version__}, tifffile {tifffile.__version__}"
    lines = ",\n".join("    " + json.dumps(case, separators=(",", ":")) for case in cases)
    PATH.write_text(f'{{\n  "source": "{source}",\n  "cases": [\n{lines}\n  ]\n}}\n')
