"""The program, and its command line."""

from __future__ import annotations

import os
import pathlib
import shlex
import shutil
import sys
from collections.abc import Iterator, Mapping
from typing import Any, Union

BUNDLED_PROGRAM = pathlib.Path(__file__).resolve().parent / "program" / "heatsweep"

PathLike = Union[str, "os.PathLike[str]"]


def program() -> str:
    path = BUNDLED_PROGRAM if BUNDLED_PROGRAM.exists() else shutil.which("heatsweep")
    if path is None:
        raise FileNotFoundError("heatsweep is not on the PATH; install it with scripts/install, or install the wheel")
    return os.fspath(path)


def environment() -> dict[str, str]:
    """The variables with which the program finds heatsweep-export-model, even if this environment is not activated."""
    return {**os.environ, "PATH": os.pathsep.join([*os.get_exec_path(), os.path.dirname(sys.executable)])}


def option_name(argument: str) -> str:
    """The option of a keyword argument, such as `--skip-damaged`. As usual in Python, `class_` stands for `class`."""
    return "--" + argument.rstrip("_").replace("_", "-")


def option_arguments(options: Mapping[str, Any]) -> Iterator[str]:
    """Keyword arguments as options of the program. A list repeats an option."""
    options = dict(options)
    sbatch = options.pop("sbatch", None)
    for name, value in options.items():
        option = option_name(name)
        if value is True:
            yield option
        elif isinstance(value, (list, tuple)):
            yield from (f"{option}={item}" for item in value)
        elif value is not None and value is not False:
            yield f"{option}={value}"
    if sbatch:
        yield from ["--", *(shlex.split(sbatch) if isinstance(sbatch, str) else sbatch)]
