#!/usr/bin/env python3
"""Writes DICOM files with the levels that pydicom displays, and a small series with masks of several formats.

The files are in Tests/ImagesTests/Golden/displayed and Tests/DatasetsTests/Golden/series.

Usage: python scripts/golden/dicom_scans.py   (requires numpy, pydicom, highdicom, nibabel)
"""

import json
import pathlib
import shutil

import highdicom
import nibabel
import numpy as np
import pydicom
from pydicom.pixels import apply_color_lut, apply_modality_lut, apply_voi_lut
from pydicom.sr.codedict import codes

TESTS = pathlib.Path(__file__).parents[2] / "Tests"
DISPLAYED = TESTS / "ImagesTests" / "Golden" / "displayed"
SERIES = TESTS / "DatasetsTests" / "Golden" / "series"
random = np.random.default_rng(68)
cases = []


def item(**elements):
    dataset = pydicom.Dataset()
    dataset.update(elements)
    return dataset


def image(values, bits=12, colors="MONOCHROME2", **elements):
    dataset = item(SOPClassUID=pydicom.uid.CTImageStorage, SOPInstanceUID="1.2.3", Modality="CT")
    dataset.set_pixel_data(values, colors, bits, generate_instance_uid=False)
    dataset.update(elements)
    return dataset


def table(entries, first, bits):
    dataset = pydicom.Dataset()
    dataset.add_new("LUTDescriptor", "SS" if first < 0 else "US", [len(entries), first, bits])
    dataset.add_new("LUTData", "US", [int(entry) for entry in entries])
    return dataset


def levels(dataset, values=None):
    """Returns what pydicom displays, from 0 for black to 1 for white."""
    intensities = apply_modality_lut(dataset.pixel_array if values is None else values, dataset)
    if "VOILUTSequence" in dataset:
        shown = apply_voi_lut(intensities.astype(int), dataset) / (2 ** dataset.VOILUTSequence[0].LUTDescriptor[2] - 1)
    else:
        black, white = apply_voi_lut(np.array([-1e5, 1e5]), dataset)
        shown = (apply_voi_lut(intensities, dataset) - black) / (white - black)
    is_inverted = dataset.PhotometricInterpretation == "MONOCHROME1" or dataset.get("PresentationLUTShape") == "INVERSE"
    return 1 - shown if is_inverted else shown


def add(name, dataset, expected=None, tolerance=1e-5):
    dataset.save_as(DISPLAYED / name, enforce_file_format=True)
    expected = levels(dataset) if expected is None else expected
    cases.append({"file": name, "tolerance": tolerance, "levels": np.round(expected, 6).ravel().tolist()})


def displayed():
    values = random.integers(0, 4096, (5, 7)).astype("u2")
    window = {"WindowCenter": 1000, "WindowWidth": 1500}
    rescale = {"RescaleSlope": 1, "RescaleIntercept": -1024}
    add("sigmoid.dcm", image(values, **rescale, **window, VOILUTFunction="SIGMOID"))
    add("sigmoid-inverted.dcm", image(values, colors="MONOCHROME1", **window, VOILUTFunction="SIGMOID"))
    add("exact.dcm", image(values % 8, WindowCenter=4, WindowWidth=5, VOILUTFunction="LINEAR_EXACT"))
    add("inverse.dcm", image(values, **window, PresentationLUTShape="INVERSE"))
    add("two-windows.dcm", image(values, WindowCenter=[1000, 40], WindowWidth=[1500, 400]))
    curve = 1023 * np.linspace(0, 1, 40) ** 0.25
    add("table.dcm", image(values % 64, **window, VOILUTSequence=[table(curve, 10, 10)]))
    add("table-inverted.dcm", image(values % 64, colors="MONOCHROME1", VOILUTSequence=[table(curve, 10, 10)]))
    add("table-signed.dcm", image((values % 64).astype("i2") - 32, VOILUTSequence=[table(curve / 4.1, -20, 8)]))

    # Each frame has its own rescaling and window.
    frames = np.stack([values, values[::-1]])
    rescales = [{"RescaleSlope": 2, "RescaleIntercept": -3000}, {"RescaleSlope": 0.5, "RescaleIntercept": 10}]
    windows = [{"WindowCenter": 0, "WindowWidth": 3000}, window]
    groups = [
        item(PixelValueTransformationSequence=[item(**rescale)], FrameVOILUTSequence=[item(**window)])
        for rescale, window in zip(rescales, windows)
    ]
    enhanced = image(frames, SOPClassUID=pydicom.uid.EnhancedCTImageStorage, PerFrameFunctionalGroupsSequence=groups)
    add("enhanced.dcm", enhanced, [levels(image(f, **r, **w)) for f, r, w in zip(frames, rescales, windows)])

    floats = image(values, **window)
    expected = levels(floats, values + 0.25)
    del floats.PixelData, floats.BitsStored, floats.HighBit, floats.PixelRepresentation
    floats.BitsAllocated, floats.FloatPixelData = 32, (values + 0.25).astype("<f4").tobytes()
    add("floats.dcm", floats, expected)

    colors = random.integers(0, 4096, (5, 7, 3)).astype("u2")
    add("rgb12.dcm", image(colors, colors="RGB"), colors / 4095)
    palette = image((values % 40).astype("u1"), 8, "PALETTE COLOR")
    for color in ("Red", "Green", "Blue"):
        palette.add_new(f"{color}PaletteColorLookupTableDescriptor", "US", [16, 10, 16])
        palette.add_new(f"{color}PaletteColorLookupTableData", "OW", random.integers(0, 65536, 16).astype("<u2").tobytes())
    add("palette.dcm", palette, apply_color_lut(palette.pixel_array, palette) / 65535, tolerance=1 / 255)
    lines = ",\n".join("    " + json.dumps(case, separators=(",", ":")) for case in cases)
    (DISPLAYED / "levels.json").write_text(f'{{\n  "source": "pydicom {pydicom.__version__}",\n  "cases": [\n{lines}\n  ]\n}}\n')


def series():
    """Four oblique slices of 29 x 31 pixels, whose names and numbers are not in the order of their positions.

    Slice k has the value 100 k, and 50 more in the mask: the rows 3 to 8 + k and the columns 5 to 11 of slices 1 and 2.
    The part of it from column 9 on is segment 2.
    """
    labels = np.zeros((4, 29, 31), "u1")
    for k in (1, 2):
        labels[k, 3 : 9 + k, 5:12] = [1, 1, 1, 1, 2, 2, 2]
    orientation, spacing, origin = [0.8, 0.6, 0, 0, 0, -1], [1.25, 0.75], np.array([-20.0, 7, 30])
    normal = np.cross(orientation[:3], orientation[3:])
    common = dict.fromkeys("PatientID PatientName PatientBirthDate PatientSex StudyID StudyDate StudyTime AccessionNumber".split(), "")
    common |= {"StudyInstanceUID": "1.2.4", "SeriesInstanceUID": "1.2.5", "FrameOfReferenceUID": "1.2.6", "SliceThickness": 3}
    common |= {"ImageOrientationPatient": orientation, "PixelSpacing": spacing, "WindowCenter": 200.5, "WindowWidth": 401}
    slices = []
    for k, number in enumerate([3, 1, 4, 2]):
        position = np.round(origin + 3 * k * normal, 4).tolist()
        pixels = (100 * k + 50 * (labels[k] > 0)).astype("u2")
        slices.append(image(pixels, **common, SOPInstanceUID=f"1.2.5.{number}", InstanceNumber=number, ImagePositionPatient=position))
        slices[-1].save_as(SERIES / f"IM{number}", enforce_file_format=True)

    segments = [highdicom.seg.SegmentDescription(n, f"part {n}", codes.SCT.Tissue, codes.SCT.Tissue, "MANUAL") for n in (1, 2)]
    for kind in ("BINARY", "FRACTIONAL", "LABELMAP"):
        segmentation = highdicom.seg.Segmentation(slices, labels, kind, segments, "1.2.7", 2, "1.2.7.1", 1, "none", "none", "1", "1")
        segmentation.save_as(SERIES / f"{kind.lower()}.dcm")
    # Many programs refer only to the series.
    segmentation = pydicom.dcmread(SERIES / "binary.dcm")
    for frame in segmentation.PerFrameFunctionalGroupsSequence:
        del frame.DerivationImageSequence
    segmentation.save_as(SERIES / "positions.dcm")

    # From columns, rows and slices to NIfTI's axes. The mask is cropped, and stored with other axes.
    affine = np.diag([-1, -1, 1, 1]) @ highdicom.get_volume_from_series(slices, apply_voi_transform=False).affine
    volume = highdicom.get_volume_from_series(slices, apply_voi_transform=False).array
    mask = nibabel.Nifti1Image(labels if volume[0, 0, 0] == 0 else labels[::-1], affine)
    nibabel.as_closest_canonical(mask.slicer[1:3, 2:14, 4:20]).to_filename(SERIES / "cropped.nii.gz")

    contours = item(SOPClassUID=pydicom.uid.RTStructureSetStorage, SOPInstanceUID="1.2.8", Modality="RTSTRUCT")
    contours.save_as(SERIES / "contours.dcm", implicit_vr=True, enforce_file_format=True)


for folder in (DISPLAYED, SERIES):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
displayed()
series()
