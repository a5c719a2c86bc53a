"""Trained models as files, which `heatsweep export` writes."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Mapping
from typing import Any

from ._commands import command
from ._program import PathLike
from ._wording import Wording


def export(directory: PathLike, path: PathLike, options: Mapping[str, Any]) -> pathlib.Path:
    command(Wording("export", options, {"--output": "path"}), {**options, "output": os.fspath(path)}, directory)
    return pathlib.Path(path)
