"""External test sets of a finished study, which `heatsweep test` adds."""

from __future__ import annotations

import os
import pathlib
import re
from collections.abc import Mapping
from typing import Any

from ._commands import command, description
from ._images import is_path
from ._inputs import Inputs
from ._packages import is_data_frame
from ._table import Table
from ._wording import Wording


def test(directory: pathlib.Path, images: Any, name: str | None, options: Mapping[str, Any]) -> None:
    wording = Wording("test", options)
    if is_data_frame(images):
        images = stored(images, "external" if name is None else name, directory, wording)
    elif not is_path(images):
        raise TypeError(f"images: expected a path or a data frame, found {type(images).__name__}")
    elif name is not None:
        raise TypeError("name: is for a data frame; a folder or a table is named after its path")
    command(wording, options, directory, images)


def stored(frame: Any, name: str, directory: pathlib.Path, wording: Wording) -> pathlib.Path:
    """Writes a data frame into the output directory, where later models find it too, and returns its table."""
    if not re.fullmatch(r"\w[\w .-]{0,39}", name):
        raise ValueError(f"name: expected 1 to 40 letters, digits, spaces, `.`, `-` and `_`, found {name!r}")
    table = Table.of_frame(frame, "images")
    for stated in description(directory)["columns"]:
        table.resolve_paths(os.getcwd(), table.known_columns(stated))

    def write(folder: pathlib.Path) -> dict[int, int]:
        table.write_images(folder)
        return table.write(folder)

    folder, rows = Inputs(directory).add(name, write)
    file = folder / Table.FILE_NAME
    wording.rows[os.fspath(file)] = rows
    wording.names[os.fspath(file)] = table.name
    return file
