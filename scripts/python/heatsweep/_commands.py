"""Commands of the program, and their errors."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from typing import Any

from ._packages import is_notebook
from ._program import PathLike, environment, option_arguments, program
from ._wording import Wording

# The exit code of the program for each way in which a study ends. A negative one is a signal.
EXIT_CODES = {"complete": 0, "failed": 1, "incomplete": 3, "stopped": 130, "died": -9}


class Error(RuntimeError):
    """A command was refused, or a study has ended without being complete.

    exit_code  that of the program
    state      "incomplete", "failed", "stopped" or "died", as in `heatsweep status`
    """

    def __init__(self, message: str, exit_code: int) -> None:
        super().__init__(message)
        self.exit_code = exit_code
        self.state = state_after(exit_code)


def state_after(exit_code: int) -> str:
    """The state of a study whose program has ended with this code, which is negative for a signal."""
    states = {code: state for state, code in EXIT_CODES.items()}
    return states.get(exit_code, "died" if exit_code < 0 else "failed")


def status(directory: PathLike) -> dict[str, Any]:
    """`heatsweep status --json` as a dictionary: the `state` of a study, the numbers of its `trials`, its `workers`."""
    return dict(json.loads(command(Wording("status"), {"json": True}, directory)))


def description(directory: PathLike) -> dict[str, Any]:
    """The field `columns` of each experiment, and the `id`, `key` and `settings` of the `trials` with a result."""
    return dict(json.loads(command(Wording("describe"), {}, directory)))


def has_current_report(directory: PathLike, scratch: PathLike) -> bool:
    """Whether the report in an output directory is the one to read. If not, the folder `scratch` now has that one."""
    return command(Wording("locate-report"), {"scratch": os.fspath(scratch)}, directory).strip() == "output"


def command(wording: Wording, options: Mapping[str, Any], *paths: PathLike) -> str:
    """Runs the command of `wording` on paths, shows its warnings meanwhile, and returns its output. Raises `Error`."""
    arguments = [program(), wording.command, *option_arguments(options), "--", *map(os.fspath, paths)]
    # A file instead of a second pipe, which would block the program when it is full.
    with tempfile.TemporaryFile("w+", encoding="utf-8") as output:
        with subprocess.Popen(
            arguments, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.PIPE, encoding="utf-8",
            env=environment(),
        ) as process:
            try:
                error = relay(process.stderr or [], wording, set())
            except BaseException:
                process.kill()
                raise
        require_success(process.returncode, error, wording)
        output.seek(0)
        return output.read()


def relay(lines: Iterable[str], wording: Wording, shown: set[str]) -> str:
    """Shows the messages of a command as they come, except for its error, which is returned.

    Remarks that are no warnings are left out if an earlier command has `shown` them.
    """
    known = set(shown)
    error: list[str] = []
    for line in lines:
        if error or line.startswith("Error: "):
            error.append(line)
        elif line not in known or line.startswith("warning: "):
            shown.add(line)
            # A notebook shows standard error in red.
            is_plain = is_notebook() and not line.startswith("warning: ")
            print(wording(line), end="", file=sys.stdout if is_plain else sys.stderr, flush=True)
    return "".join(error)


def require_success(exit_code: int, error: str, wording: Wording) -> None:
    if exit_code != 0:
        message = wording(error).strip().removeprefix("Error: ")
        raise Error(message or f"heatsweep {wording.command} has died", exit_code)
