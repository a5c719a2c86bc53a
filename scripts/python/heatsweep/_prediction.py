"""Predictions for new images, which `heatsweep predict` makes."""

from __future__ import annotations

import itertools
import os
import pathlib
import tempfile
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Union

from ._commands import description
from ._frames import frame_of
from ._images import is_image, is_path, listed, write_image
from ._packages import is_data_frame, is_instance, require
from ._predictor import Predictor
from ._program import PathLike
from ._table import Table
from ._wording import Wording

if TYPE_CHECKING:
    import numpy.typing
    import pandas
    import PIL.Image

Image = Union[PathLike, "numpy.typing.NDArray[Any]", "PIL.Image.Image"]
Images = Union[Image, Iterable[Image], "pandas.DataFrame"]


def predict(
    predictor: Predictor, model: PathLike, images: Images, heatmaps: bool, options: Mapping[str, Any]
) -> pandas.DataFrame:
    """Runs the command for a model or a study, and returns its table as a data frame."""
    require("pandas", "read tables")
    if "output" in options or not isinstance(heatmaps, bool):
        raise TypeError("predict returns a data frame, and writes no files; to get heatmaps in it, pass heatmaps=True")
    options = {name: value for name, value in options.items() if value is not None}
    source: Any = images
    source = source.to_frame("image") if is_instance(source, "pandas", "Series") else source
    wording = Wording("predict", options, {"--heatmaps": "heatmaps=True"})
    with tempfile.TemporaryDirectory() as temporary:
        folder = pathlib.Path(temporary).resolve()
        files = InputFiles(folder, wording)
        listing = files.of_frame(source, model) if is_data_frame(source) else files.of_images(source)
        paths = {"images": listing, "mask": files.of_masks(options.pop("mask", None))}
        maps = folder / "heatmaps" if heatmaps or "method" in options else None
        rows, row_counts = predictor.predict(wording, options | {"heatmaps": maps}, model, paths)
        arrays: list[str] = []
        table = frame_of([flattened(row, files.names, arrays) for row in rows], arrays=arrays)
        if is_data_frame(source):
            # A volume has a row per slice.
            table.index = source.index.repeat(row_counts)
    return table


class InputFiles:
    """Writes the arguments of a prediction that are not files yet into a folder.

    names  what the column `file` shows for the paths that the user has not written in this way
    """

    def __init__(self, folder: pathlib.Path, wording: Wording) -> None:
        self.names: dict[str, str] = {}
        self._folder = folder
        self._wording = wording

    def of_frame(self, frame: Any, model: PathLike) -> list[str]:
        table = Table.of_frame(frame, "images")
        for stated in description(model)["columns"]:
            columns = table.known_columns(stated)
            title = table.file_column("image", columns)
            for position, cell in enumerate(table.columns[title] if title else []):
                if cell is None or (isinstance(cell, str) and not cell.strip()):
                    raise ValueError(f"{table.location(position, str(title))}: is missing; remove the row")
            self.names = table.resolve_paths(os.getcwd(), columns) | self.names
        return [self._written(table)]

    def of_images(self, images: Any) -> list[str]:
        items = listed(images, "images")
        if not items:
            raise ValueError("images: the list is empty")
        paths = []
        for are_paths, run in itertools.groupby(enumerate(items), key=lambda entry: is_path(entry[1])):
            positions, cells = zip(*run)
            if are_paths:
                paths += list(map(os.fspath, cells))
            else:
                require_images(positions, cells, "images")
                paths.append(self._written(Table("images", {"image": list(cells)}, positions)))
        return paths

    def of_masks(self, masks: Any) -> list[str]:
        paths = []
        for position, mask in enumerate([] if masks is None else listed(masks, "mask")):
            if not is_path(mask):
                require_images([position], [mask], "mask")
                mask = write_image(mask, self._folder / f"mask[{position}]", f"mask[{position}]")
            paths.append(os.fspath(mask))
        self._wording.names[f"{self._folder}/mask"] = "mask"
        return paths

    def _written(self, table: Table) -> str:
        folder = self._folder / str(table.positions[0])
        folder.mkdir()
        path = os.fspath(folder / Table.FILE_NAME)
        table.write_images(folder, "images[{}]".format)
        self.names |= {os.fspath(file): file.stem.rstrip("m") for file in folder.iterdir()}
        self._wording.rows[path] = table.write(folder)
        self._wording.names |= {path: table.name, f"{folder}/": ""}
        return path


def require_images(positions: Iterable[int], items: Iterable[Any], name: str) -> None:
    for position, item in zip(positions, items):
        if not is_image(item):
            raise TypeError(
                f"{name}[{position}]: expected a path, an array with rows and columns, or a Pillow image, found "
                f"{type(item).__name__}")


def flattened(row: dict[str, Any], names: Mapping[str, str], arrays: list[str]) -> dict[str, Any]:
    """A row of the program's table with a value in each column. Adds the columns that have heatmaps to `arrays`."""
    import numpy

    probabilities = row.pop("probabilities")
    of_patient = row.pop("patient_probabilities", {})
    heatmaps = row.pop("heatmaps")
    # The figure of the region is deleted with the temporary folder.
    row.pop("region", None)
    row["file"] = names.get(row["file"], row["file"])
    # A skipped file has no prediction, whereas an image without any of several labels has an empty one.
    row["predicted"] = row["predicted"] if probabilities else None
    columns: dict[str, Any] = {name: row.pop(name) for name in ("file", "predicted", "probability") if name in row}
    columns |= {f"probability_{name}": value for name, value in probabilities.items()} | row
    columns |= {f"patient_probability_{name}": value for name, value in of_patient.items()}
    for heatmap in heatmaps:
        # With several labels, there is no single probability, and each label has its own heatmaps.
        name = heatmap["method"] if "probability" in columns else f"{heatmap['method']}_{heatmap['explained']}"
        if name not in arrays:
            arrays.append(name)
        columns[name] = numpy.load(heatmap["map"]) if "map" in heatmap else None
        columns |= {f"{name}_{metric}": value for metric, value in heatmap["metrics"].items()}
    return columns
