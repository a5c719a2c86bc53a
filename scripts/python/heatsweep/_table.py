"""Data frames as the tables that the program reads."""

from __future__ import annotations

import csv
import os
import pathlib
import re
from collections.abc import Iterable, Sequence
from typing import Any

from ._images import is_image, is_path, write_image

# The standard columns whose cells are files.
FILE_COLUMNS = {"image", "file_name", "mask"}


class Table:
    """The columns of a table, whose cells may be images.

    name       the name of the value in errors
    columns    the cells of each column; `None` is a missing value
    positions  the number of each row, after which its images are named
    """

    FILE_NAME = "table.csv"

    def __init__(self, name: str, columns: dict[str, list[Any]], positions: Sequence[int]) -> None:
        self.name = name
        self.columns = columns
        self.positions = positions

    @classmethod
    def of_frame(cls, frame: Any, name: str) -> Table:
        """The columns of a data frame, and the levels of its index that have a name."""
        levels = [level for level in frame.index.names if level is not None and level not in frame.columns]
        frame = frame.reset_index(levels) if levels else frame
        columns = {
            str(title): [None if is_missing else cell for cell, is_missing in zip(column, column.isna())]
            for title, column in frame.items()
        }
        if len(columns) < len(frame.columns):
            raise ValueError(f"{name}: several columns have the same name; rename them")
        if len(frame) == 0:
            raise ValueError(f"{name}: the data frame has no rows")
        return cls(name, columns, range(len(frame)))

    @property
    def has_images(self) -> bool:
        return any(any(map(is_image, cells)) for cells in self.columns.values())

    def add(self, title: str, images: Iterable[Any], name: str) -> None:
        """Adds a column with an image per row."""
        cells = list(images)
        if len(cells) != len(self.positions):
            raise ValueError(f"{name}: expected one per row of the table, {len(self.positions)}, found {len(cells)}")
        if title.lower() in map(str.lower, self.columns):
            raise ValueError(f"{name}: the table has a column `{title}` already; remove or rename it")
        self.columns[title] = cells

    def resolve_paths(self, base: str) -> dict[str, str]:
        """Makes the paths in the cells absolute, and returns what they were before."""
        originals = {}
        for title, cells in self.columns.items():
            paths = {index: os.fspath(cell) for index, cell in enumerate(cells) if is_path(cell) and cell != ""}
            # A model may know the column of its images by any name, which only the program can look up.
            candidates = (os.path.join(base, path) for path in paths.values() if re.search(r"\w[./]\w", path))
            if title.lower() in FILE_COLUMNS or any(map(os.path.exists, candidates)):
                for index, path in paths.items():
                    cells[index] = os.path.join(base, path)
                    originals[cells[index]] = path
        return originals

    def write(self, folder: pathlib.Path) -> dict[int, int]:
        """Writes the table and its images into a folder. Returns the position of the row that begins in each line."""
        with_images = [title for title, cells in self.columns.items() if any(map(is_image, cells))]
        with_images.sort(key=lambda title: title.lower() == "mask")
        # The files have no folders and no separators, in which a model's pattern of paths would find patients.
        suffixes = {title: "m" * index for index, title in enumerate(with_images)}
        rows = {}
        line = 2
        with open(folder / self.FILE_NAME, "w", encoding="utf-8", newline="") as file:
            # Without quotation marks, the program would have to infer whether spaces and semicolons separate cells.
            writer = csv.writer(file, quoting=csv.QUOTE_ALL, lineterminator="\n")
            writer.writerow(self.columns)
            for position, cells in zip(self.positions, zip(*self.columns.values())):
                texts = []
                for title, cell in zip(self.columns, cells):
                    name = f"{self.name}, row {position}, column `{title}`"
                    if is_image(cell):
                        texts.append(write_image(cell, folder / f"{position}{suffixes[title]}", name).name)
                    else:
                        texts.append(cell_text(cell, name))
                writer.writerow(texts)
                rows[line] = position
                line += 1 + sum(text.count("\n") for text in texts)
        return rows


def cell_text(cell: Any, name: str) -> str:
    if cell is None:
        return ""
    if is_path(cell):
        return str(os.fspath(cell))
    if isinstance(cell, Iterable):
        raise TypeError(f"{name}: expected text, a number, a path or an image, found {type(cell).__name__}")
    # A column of integers becomes one of floats if a value is missing. The class 1 must not turn into `1.0` then.
    return str(cell).removesuffix(".0")
