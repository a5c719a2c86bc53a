#!/usr/bin/env python3
"""Writes Tests/ImagesTests/Golden/formats: small JPEG, TIFF, WebP and DICOM files, and the values that Pillow and pydicom read.

Usage: python scripts/golden/image_formats.py   (requires pillow, numpy, pydicom, pylibjpeg[all], python-gdcm, tifffile)
"""

import base64
import io
import json
import pathlib
import shutil
import struct
import tempfile

import gdcm
import numpy as np
import PIL
import pydicom
import tifffile
from PIL import Image, ImageOps
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.encaps import encapsulate
from pydicom.pixels import apply_modality_lut, apply_windowing

FOLDER = pathlib.Path(__file__).parents[2] / "Tests" / "ImagesTests" / "Golden" / "formats"
HEIGHT, WIDTH = 5, 7
ORIENTATION = 274
random = np.random.default_rng(8)
images, masks = [], []


def write_json(name, cases):
    """Writes one case per line, so that diffs are readable."""
    versions = f"Pillow {PIL.__version__}, pydicom {pydicom.__version__}"
    lines = ",\n".join("    " + json.dumps(case, separators=(",", ":"), allow_nan=False) for case in cases)
    (FOLDER / f"{name}.json").write_text(f'{{\n  "source": "{versions}",\n  "cases": [\n{lines}\n  ]\n}}\n')


def encoded(values, white):
    """Returns values for JSON, as 8-bit or 16-bit integers or single-precision numbers, depending on white."""
    kind = {255: "u1", 65535: "<u2", None: "<f4"}[white]
    return base64.b64encode(np.asarray(values).astype(kind).tobytes()).decode()


def add(name, values, white, frames=None, **options):
    """Adds an image, or the number of `frames` that a file contains. Options that are empty are omitted:

    tolerance: the largest difference that decoders may have
    window: the intensities of black and white
    target: the height and width to which the image will be resized, so that it may be reduced while it is decoded
    full: its height and width in the file
    """
    values = np.asarray(values)
    height, width, *channels = values.shape[1:] if frames else values.shape
    case = {"file": name, "height": height, "width": width, "channels": channels[0] if channels else 1}
    case |= {"values": encoded(values, white)}
    images.append(case | {key: value for key, value in ({"white": white, "frames": frames} | options).items() if value})


def add_mask(name, values):
    values = np.asarray(values)
    case = {"file": name, "height": values.shape[0], "width": values.shape[1]}
    masks.append(case | {"channels": values.shape[2] if values.ndim == 3 else 1, "values": encoded(values, 255)})


def shown(path):
    """Reads an image as it is displayed: upright, and transparent pixels on black."""
    with Image.open(path) as image:
        image = ImageOps.exif_transpose(image)
        if image.mode in ("RGBA", "LA"):
            color = image.convert("RGBA")
            black = Image.new("RGB", image.size)
            black.paste(color, mask=color.getchannel("A"))
            image = black if image.mode == "RGBA" else black.getchannel("R")
        return np.asarray(image.convert("RGB") if image.mode in ("P", "CMYK") else image)


def pixels(channels=1, top=255, dtype=np.uint8, shape=(HEIGHT, WIDTH)):
    values = random.integers(0, top + 1, (*shape, channels) if channels > 1 else shape)
    values.ravel()[:2] = [0, top]
    return values.astype(dtype)


def photo(channels, shape=(11, 19)):
    """Returns a smooth image, which JPEG files represent well."""
    y, x = np.mgrid[: shape[0], : shape[1]]
    planes = [127 + 90 * np.sin(x / (4 + n)) + 30 * np.cos(y / (3 + n)) for n in range(channels)]
    return (np.dstack(planes) if channels > 1 else planes[0]).astype(np.uint8)


# JPEG


def jpeg_scans(planes):
    """Encodes a JPEG file that stores luma and chroma one after the other, which Pillow does not write."""
    files = []
    for plane in planes:
        file = io.BytesIO()
        Image.fromarray(plane).save(file, format="JPEG", quality=90)
        files.append(file.getvalue())

    def segments(file):
        """Yields the marker, its data and the position after it, up to the pixels."""
        position, marker = 2, 0
        while marker != 0xDA:
            _, marker, length = struct.unpack_from(">BBH", file, position)
            yield marker, file[position + 4 : position + 2 + length], position + 2 + length
            position += 2 + length

    def segment(marker, data):
        return struct.pack(">BBH", 0xFF, marker, len(data) + 2) + data

    encoded = b"\xff\xd8"
    for marker, data, _ in segments(files[0]):
        if marker == 0xC0:
            # Depth and size, then the number, sampling factors and quantization table of each component.
            data = data[:5] + b"\3" + b"".join(bytes([number, 0x11, 0]) for number in (1, 2, 3))
        if marker != 0xDA:
            encoded += segment(marker, data)
    for number, file in enumerate(files, 1):
        *_, (marker, data, start) = segments(file)
        encoded += segment(marker, bytes([1, number]) + data[2:]) + file[start:-2]
    return encoded + b"\xff\xd9"


def jpeg_cases():
    def save(name, values, mode=None, **options):
        Image.fromarray(values, mode=mode).save(FOLDER / name, quality=90, **options)
        add(name, shown(FOLDER / name), 255, tolerance=2)

    save("gray.jpg", photo(1))
    save("rgb.jpg", photo(3), subsampling=0)
    save("progressive.jpg", photo(3), subsampling=2, progressive=True)
    save("cmyk.jpg", photo(4), mode="CMYK")
    planes = np.moveaxis(np.asarray(Image.fromarray(photo(3)).convert("YCbCr")), -1, 0)
    (FOLDER / "scans.jpg").write_bytes(jpeg_scans([plane.copy() for plane in planes]))
    add("scans.jpg", shown(FOLDER / "scans.jpg"), 255, tolerance=2)
    for orientation in range(2, 9):
        exif = Image.Exif()
        exif[ORIENTATION] = orientation
        save(f"orientation{orientation}.jpg", photo(1, (8, 13)), exif=exif)

    # Pillow's draft mode uses the same reduction. A target of 12 x 10 needs 24 x 20 pixels.
    exif = Image.Exif()
    exif[ORIENTATION] = 6
    Image.fromarray(photo(1, (80, 101))).save(FOLDER / "large.jpg", quality=80, exif=exif)
    for scale, target in [(2, (24, 18)), (4, (12, 10))]:
        with Image.open(FOLDER / "large.jpg") as image:
            image.draft("L", (101 // scale, 80 // scale))
            reduced = np.asarray(ImageOps.exif_transpose(image))
        assert reduced.shape == (-(-101 // scale), -(-80 // scale)), reduced.shape
        add("large.jpg", reduced, 255, tolerance=2, target=target, full=(101, 80))

    # A red and a blue box, whose colors are no longer exact.
    mask = np.zeros((16, 24, 3), np.uint8)
    mask[2:9, 3:11] = [255, 0, 0]
    mask[8:14, 14:21] = [0, 0, 255]
    Image.fromarray(mask).save(FOLDER / "mask.jpg", quality=90, subsampling=0)


# TIFF


def tiff(samples, order="<", photometric=1, kind=1, tile=None, is_planar=False, extra=None, compression=1):
    """Encodes a TIFF file in a layout that Pillow does not write."""
    height, width, channels = samples.shape
    bits = samples.dtype.itemsize * 8
    data = samples.astype(samples.dtype.newbyteorder(order))
    planes = [data[..., n : n + 1] for n in range(channels)] if is_planar else [data]
    rows, columns = tile or (3, width)
    blocks = []
    for plane in planes:
        for top in range(0, height, rows):
            for left in range(0, width, columns):
                block = plane[top : top + rows, left : left + columns]
                if tile:
                    block = np.pad(block, ((0, rows - block.shape[0]), (0, columns - block.shape[1]), (0, 0)))
                blocks.append(block.tobytes())
    offsets = [8 + sum(map(len, blocks[:n])) for n in range(len(blocks))]
    sizes = [len(block) for block in blocks]
    tags = {256: [width], 257: [height], 258: [bits] * channels, 259: [compression], 262: [photometric], 277: [channels]}
    tags |= {284: [2 if is_planar else 1], 339: [kind] * channels}
    tags |= {322: [columns], 323: [rows], 324: offsets, 325: sizes} if tile else {273: offsets, 278: [rows], 279: sizes}
    if extra is not None:
        tags[338] = [extra]
    start = 8 + sum(sizes)
    directory, values = b"", b""
    position = start + 2 + 12 * len(tags) + 4
    for tag, numbers in sorted(tags.items()):
        encoded = struct.pack(f"{order}{len(numbers)}I", *numbers)
        directory += struct.pack(f"{order}HHI", tag, 4, len(numbers))
        directory += encoded if len(numbers) == 1 else struct.pack(f"{order}I", position + len(values))
        values += encoded if len(numbers) > 1 else b""
    header = (b"II*\0" if order == "<" else b"MM\0*") + struct.pack(f"{order}I", start)
    return header + b"".join(blocks) + struct.pack(f"{order}H", len(tags)) + directory + bytes(4) + values


def tiff_cases():
    def save(name, image, white, **options):
        image.save(FOLDER / name, **options)
        add(name, shown(FOLDER / name), white)

    save("gray.tif", Image.fromarray(pixels()), 255, compression="tiff_lzw")
    save("rgb.tif", Image.fromarray(pixels(3)), 255, compression="tiff_adobe_deflate")
    save("rgba.tif", Image.fromarray(pixels(4)), 255)
    save("words.tif", Image.fromarray(pixels(top=65535, dtype=np.uint16)), 65535, compression="tiff_adobe_deflate")
    save("floats.tif", Image.fromarray(random.normal(0, 1e3, (HEIGHT, WIDTH)).astype(np.float32)), None)
    save("orientation.tif", Image.fromarray(pixels(3)), 255, tiffinfo={ORIENTATION: 6})
    bits = pixels(top=1, dtype=bool)
    Image.fromarray(bits).save(FOLDER / "bits.tif", compression="group4")
    add("bits.tif", 255 * bits.astype(np.uint8), 255)

    indices = pixels(top=6)
    palette = random.integers(0, 256, (7, 3)).astype(np.uint8)
    image = Image.fromarray(indices, mode="P")
    image.putpalette(palette.tobytes())
    save("palette.tif", image, 255)
    add_mask("palette.tif", indices)

    def write(name, samples, expected, white, **options):
        (FOLDER / name).write_bytes(tiff(samples, **options))
        add(name, expected, white)

    values = pixels(3)
    write("tiles.tif", values, values, 255, photometric=2, tile=(16, 16))
    write("planes.tif", values, values, 255, photometric=2, is_planar=True)
    for name in ["tiles.tif", "planes.tif"]:
        assert (np.asarray(Image.open(FOLDER / name)) == values).all()
    values = pixels(top=65535, dtype=np.uint16)
    write("white-is-zero.tif", values[..., None], 65535 - values, 65535, photometric=0, order=">")
    values = random.normal(0, 10, (HEIGHT, WIDTH))
    write("doubles.tif", values[..., None], values, None, kind=3, order=">")
    values = pixels(4)
    values[..., :3] = np.minimum(values[..., :3], values[..., 3:])
    write("premultiplied.tif", values, values[..., :3], 255, photometric=2, extra=1)
    (FOLDER / "bands.tif").write_bytes(tiff(pixels(6), photometric=2, extra=0))
    pages = [Image.fromarray(pixels()) for _ in range(2)]
    pages[0].save(FOLDER / "pages.tif", save_all=True, append_images=pages[1:], tiffinfo={ORIENTATION: 6})
    add("pages.tif", [np.rot90(page, -1) for page in pages], 255, frames=2)
    others = [Image.fromarray(photo(1, (8, 13)))]
    Image.fromarray(photo(1)).save(FOLDER / "sizes.tif", save_all=True, append_images=others)
    tifffile.imwrite(FOLDER / "imagej.tif", np.zeros((2, HEIGHT, WIDTH), np.uint8), imagej=True, truncate=True)
    Image.fromarray(photo(3)).convert("YCbCr").save(FOLDER / "jpeg.tif", compression="jpeg", quality=90)
    add("jpeg.tif", shown(FOLDER / "jpeg.tif"), 255, tolerance=2)


def panorama_cases():
    """Writes images so wide that they are reduced to an eighth while they are decoded. The last row of boxes is incomplete."""
    y, x = np.mgrid[:17, :8200]
    image = Image.fromarray((x // 8 * 5 + x % 8 * 3 + y * 7).astype(np.uint8))
    for name, options in [("panorama.png", {}), ("panorama.tif", {"compression": "tiff_adobe_deflate"})]:
        image.save(FOLDER / name, **options)
        add(name, np.asarray(image.reduce(8)), 255, tolerance=1, target=(1, 500), full=(17, 8200))


# WebP and PNG


def webp_cases():
    def save(name, image, tolerance=0, **options):
        image.save(FOLDER / name, **options)
        add(name, shown(FOLDER / name), 255, tolerance=tolerance)

    exif = Image.Exif()
    exif[ORIENTATION] = 8
    save("lossless.webp", Image.fromarray(pixels(3)), lossless=True)
    save("alpha.webp", Image.fromarray(pixels(4)), lossless=True, exact=True)
    save("lossy.webp", Image.fromarray(photo(3)), tolerance=2, quality=80, exif=exif)
    save("orientation.png", Image.fromarray(pixels()), exif=exif)
    frames = [Image.fromarray(pixels(3)) for _ in range(2)]
    frames[0].save(FOLDER / "animation.webp", save_all=True, append_images=frames[1:], lossless=True)

    colors = np.array([[0, 0, 0], [255, 0, 0], [0, 128, 0]], np.uint8)[pixels(top=2)]
    Image.fromarray(colors).save(FOLDER / "mask.webp", lossless=True)
    add_mask("mask.webp", colors)
    transparent = np.dstack([colors, np.where(pixels(top=1) == 1, 200, 100)]).astype(np.uint8)
    Image.fromarray(transparent).save(FOLDER / "mask-alpha.png")
    add_mask("mask-alpha.png", np.where(transparent[..., 3:] == 200, colors, 0))


# DICOM


def dicom(values, **elements):
    """Creates a DICOM image without compression."""
    dataset = Dataset()
    dataset.SOPClassUID = "1.2.840.10008.5.1.4.1.1.7"
    dataset.SOPInstanceUID = "1.2.3"
    dataset.Rows, dataset.Columns = values.shape[:2]
    dataset.SamplesPerPixel = values.shape[2] if values.ndim == 3 else 1
    dataset.PhotometricInterpretation = "RGB" if values.ndim == 3 else "MONOCHROME2"
    if values.ndim == 3:
        dataset.PlanarConfiguration = 0
    dataset.BitsAllocated = dataset.BitsStored = values.dtype.itemsize * 8
    dataset.PixelRepresentation = int(values.dtype.kind == "i")
    dataset.PixelData = values.tobytes() + bytes(values.nbytes % 2)
    dataset["PixelData"].VR = "OB" if values.dtype.itemsize == 1 else "OW"
    for name, value in elements.items():
        setattr(dataset, name, value)
    dataset.HighBit = dataset.BitsStored - 1
    dataset.file_meta = FileMetaDataset()
    dataset.file_meta.TransferSyntaxUID = pydicom.uid.ExplicitVRLittleEndian
    return dataset


def save_dicom(name, dataset, tolerance=0):
    dataset.save_as(FOLDER / name, enforce_file_format=True)
    add_dicom(name, tolerance)


def add_dicom(name, tolerance=0):
    dataset = pydicom.dcmread(FOLDER / name)
    values = dataset.pixel_array
    frames = dataset.get("NumberOfFrames")
    if dataset.SamplesPerPixel == 3:
        return add(name, values, 255, frames, tolerance=tolerance)
    rescaled = apply_modality_lut(values, dataset).astype(np.float64)
    window = None
    if "WindowCenter" in dataset:
        center, width = float(dataset.WindowCenter), float(dataset.WindowWidth)
        window = [center - 0.5 - (width - 1) / 2, center - 0.5 + (width - 1) / 2]
        displayed = apply_windowing(rescaled, dataset)
        assert np.allclose(np.interp(rescaled, window, [displayed.min(), displayed.max()]), displayed)
    if dataset.PhotometricInterpretation == "MONOCHROME1":
        slope, intercept = float(dataset.get("RescaleSlope", 1)), float(dataset.get("RescaleIntercept", 0))
        total = (2**dataset.BitsStored - 1) * slope + 2 * intercept
        rescaled = total - rescaled
        window = window and [total - window[1], total - window[0]]
    return add(name, rescaled, None, frames, tolerance=tolerance, window=window)


def dicom_cases():
    words = random.integers(-1000, 2000, (HEIGHT, WIDTH)).astype(np.int16)
    save_dicom("ct.dcm", dicom(words, RescaleSlope="1.5", RescaleIntercept="-1024", WindowCenter="40", WindowWidth="400"))
    chest = pixels(top=4095, dtype=np.uint16)
    options = {"PhotometricInterpretation": "MONOCHROME1", "BitsStored": 12}
    save_dicom("monochrome1.dcm", dicom(chest, **options, WindowCenter="1000", WindowWidth="501"))
    save_dicom("no-window.dcm", dicom(chest, **options, RescaleSlope="2", RescaleIntercept="10"))
    save_dicom("rgb.dcm", dicom(pixels(3)))

    table = Dataset()
    table.LUTDescriptor = [8, 2, 16]
    table["LUTDescriptor"].VR = "US"
    table.LUTData = struct.pack("<8H", *range(100, 900, 100))
    table["LUTData"].VR = "OW"
    table.ModalityLUTType = "US"
    save_dicom("table.dcm", dicom(pixels(top=15), ModalityLUTSequence=[table]))

    dataset = dicom(words)
    dataset.compress(pydicom.uid.RLELossless, generate_instance_uid=False)
    save_dicom("rle.dcm", dataset)
    dataset = dicom(words)
    dataset.PixelData = compressed_by_gdcm(dataset, gdcm.TransferSyntax.JPEGLosslessProcess14_1)
    dataset["PixelData"].is_undefined_length = True
    dataset.file_meta.TransferSyntaxUID = pydicom.uid.JPEGLosslessSV1
    save_dicom("jpeg-lossless.dcm", dataset)

    def save_encoded(name, frames, syntax, tolerance, elements={}, **options):
        """Compresses images by Pillow."""
        files = []
        for frame in frames:
            file = io.BytesIO()
            Image.fromarray(frame).save(file, **options)
            files.append(file.getvalue())
        dataset = dicom(frames[0], **elements)
        dataset.PixelData = encapsulate(files)
        dataset["PixelData"].is_undefined_length = True
        dataset.file_meta.TransferSyntaxUID = syntax
        dataset.save_as(FOLDER / name, enforce_file_format=True)
        if dataset.get("PlanarConfiguration"):
            # pydicom would take the colors of each pixel, which JPEG joins, for those of different pixels.
            return add(name, np.asarray(Image.open(io.BytesIO(files[0]))), 255, tolerance=tolerance)
        add_dicom(name, tolerance)

    options = {"syntax": pydicom.uid.JPEGBaseline8Bit, "tolerance": 2, "format": "JPEG", "quality": 90}
    ybr = {"PhotometricInterpretation": "YBR_FULL_422"}
    save_encoded("jpeg-gray.dcm", [photo(1)], **options)
    save_encoded("jpeg-color.dcm", [photo(3)], elements=ybr, **options)
    # The tags contradict the colors in the JPEG images.
    save_encoded("jpeg-tagged-rgb.dcm", [photo(3), photo(3)[::-1]], elements={"NumberOfFrames": 2}, **options)
    save_encoded("jpeg-tagged-ybr.dcm", [photo(3)], elements=ybr, keep_rgb=True, **options)
    save_encoded("jpeg-tagged-planar.dcm", [photo(3)], elements=ybr | {"PlanarConfiguration": 1}, **options)
    options = {"syntax": pydicom.uid.JPEG2000Lossless, "tolerance": 0, "format": "JPEG2000", "no_jp2": True, "num_resolutions": 1}
    save_encoded("jpeg2000.dcm", [chest], **options)

    frames = dicom(words, NumberOfFrames=2)
    frames.PixelData = words.tobytes() + words[::-1].tobytes()
    save_dicom("frames.dcm", frames)
    save_damaged_dicom()


def save_damaged_dicom():
    """Writes an image with an invalid planar configuration, for which an assertion in GDCM 3.0 fails."""
    file = io.BytesIO()
    dicom(np.zeros((HEIGHT, WIDTH, 3), np.uint8), PlanarConfiguration=2).save_as(file, enforce_file_format=True)
    # Without the last pixels, so that versions without the assertion also reject the file.
    (FOLDER / "damaged.dcm").write_bytes(file.getvalue()[:-2])


def compressed_by_gdcm(dataset, syntax):
    """Returns the pixel data of an image after compression, for formats that neither Pillow nor pydicom writes."""
    with tempfile.NamedTemporaryFile() as file:
        dataset.save_as(file.name, enforce_file_format=True)
        reader = gdcm.ImageReader()
        reader.SetFileName(file.name)
        assert reader.Read()
        change = gdcm.ImageChangeTransferSyntax()
        change.SetTransferSyntax(gdcm.TransferSyntax(syntax))
        change.SetInput(reader.GetImage())
        assert change.Change()
        writer = gdcm.ImageWriter()
        writer.SetFileName(file.name)
        writer.SetFile(reader.GetFile())
        writer.SetImage(change.GetOutput())
        assert writer.Write()
        return pydicom.dcmread(file.name).PixelData


if __name__ == "__main__":
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    jpeg_cases()
    tiff_cases()
    panorama_cases()
    webp_cases()
    dicom_cases()
    write_json("images", images)
    write_json("masks", masks)
