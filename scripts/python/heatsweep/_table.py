"""Data frames as the tables that the program reads."""

from __future__ import annotations

import csv
import os
import pathlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from ._images import is_image, is_path, write_image
from ._spreadsheets import escaped

# The columns that have the files of each field, unless the `columns` of a dataset state others.
DEFAULT_COLUMNS = {"image": ["image", "file_name"], "mask": ["mask"]}


class Table:
    """The columns of a table, whose cells may be images.

    name       the name of the value in errors
    columns    the cells of each column; `None` is a missing value
    positions  the number of each row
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
        import pandas

        cells = [None if pandas.api.types.is_scalar(cell) and pandas.isna(cell) else cell for cell in images]
        if len(cells) != len(self.positions):
            raise ValueError(f"{name}: expected one per row of the table, {len(self.positions)}, found {len(cells)}")
        if title.lower() in map(str.lower, self.columns):
            raise ValueError(f"{name}: the table has a column `{title}` already; remove or rename it")
        self.columns[title] = cells

    def file_column(self, field: str, stated: Mapping[str, Any]) -> str | None:
        """The column that the program reads as `image` or `mask`, given a dataset's `columns`; `None` for none."""
        numbers = {str(number): title for number, title in enumerate(self.columns, 1)}
        lowercase = {title.lower(): title for title in reversed(self.columns)}
        for name in [str(stated[field])] if field in stated else DEFAULT_COLUMNS[field]:
            title = name if name in self.columns else lowercase.get(name.lower(), numbers.get(name))
            if title is not None:
                return title
        return None

    def known_columns(self, stated: Mapping[str, str]) -> dict[str, str]:
        """Those of a study's `columns` that this table has. For the others, the program takes the standard names."""
        return {field: name for field, name in stated.items() if name.lower() in map(str.lower, self.columns)}

    def resolve_paths(self, base: str, stated: Mapping[str, Any]) -> dict[str, str]:
        """Makes the paths of images and masks absolute, and returns what they were before."""
        originals = {}
        for title in filter(None, (self.file_column(field, stated) for field in DEFAULT_COLUMNS)):
            cells = self.columns[title]
            for index, cell in enumerate(cells):
                if is_path(cell) and cell != "":
                    cells[index] = os.path.join(base, cell)
                    originals[cells[index]] = os.fspath(cell)
        return originals

    def write_images(self, folder: pathlib.Path, stem: Callable[[int], str] = str) -> None:
        """Replaces the images by the names of files in a folder. `stem` gives the name for the position of a row."""
        titles = [title for title, cells in self.columns.items() if any(map(is_image, cells))]
        # The files have no folders and no separators, in which a model's pattern of paths would find patients.
        for number, title in enumerate(sorted(titles, key=lambda title: title.lower() == "mask")):
            cells = self.columns[title]
            for index, position in enumerate(self.positions):
                if is_image(cells[index]):
                    path = folder / (stem(position) + "m" * number)
                    cells[index] = write_image(cells[index], path, self.location(position, title)).name

    def location(self, position: int, title: str) -> str:
        return f"{self.name}, row {position}, column `{title}`"

    def write(self, folder: pathlib.Path) -> dict[int, int]:
        """Writes a table without images into a folder. Returns the position of the row that begins in each line."""
        rows = {}
        line = 2
        with open(folder / self.FILE_NAME, "w", encoding="utf-8", newline="") as file:
            # Without quotation marks, the program would have to infer whether spaces and semicolons separate cells.
            writer = csv.writer(file, quoting=csv.QUOTE_ALL, lineterminator="\n")
            writer.writerow(map(escaped, self.columns))
            for position, cells in zip(self.positions, zip(*self.columns.values())):
                texts = [cell_text(cell, self.location(position, title)) for title, cell in zip(self.columns, cells)]
                writer.writerow(map(escaped, texts))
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
