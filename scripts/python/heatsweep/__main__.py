"""Starts the program in place of this process, so that signals reach it and its exit code is returned."""

import os
import signal
import sys

from ._program import BUNDLED_PROGRAM, environment

PROGRAM = str(BUNDLED_PROGRAM)
SCRIPTS = BUNDLED_PROGRAM.parent / "scripts"


def main() -> None:
    # Python ignores these signals, and programs that it starts would do the same.
    for name in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(name, signal.SIG_DFL)
    os.execve(PROGRAM, sys.argv, environment())


def run_script(name: str) -> None:
    """Runs a script with the Python of this environment, which has the user's PyTorch."""
    script = SCRIPTS / name
    # Not `runpy`, which would replace the name of the command in messages by the path of the script.
    exec(compile(script.read_text(), str(script), "exec"), {"__name__": "__main__", "__file__": str(script)})


def export_model() -> None:
    run_script("export-model")


def pth_to_safetensors() -> None:
    run_script("pth-to-safetensors")


if __name__ == "__main__":
    # The name in messages such as "to resume, run: heatsweep run results".
    sys.argv[0] = PROGRAM
    main()
