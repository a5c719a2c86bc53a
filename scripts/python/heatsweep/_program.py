"""The program, and what it says about a study."""

import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys

BUNDLED_PROGRAM = pathlib.Path(__file__).resolve().parent / "program" / "heatsweep"

# The exit code of the program for each way in which a study ends. A negative one is a signal.
EXIT_CODES = {"complete": 0, "failed": 1, "incomplete": 3, "stopped": 130, "died": -9}


class Error(RuntimeError):
    """A command was refused, or a study has ended without being complete.

    exit_code  that of the program
    state      "incomplete", "failed", "stopped" or "died", as in `heatsweep status`
    """

    def __init__(self, message, exit_code):
        super().__init__(message)
        self.exit_code = exit_code
        self.state = state_after(exit_code)


def state_after(exit_code):
    """The state of a study whose program has ended with this code, which is negative for a signal."""
    states = {code: state for state, code in EXIT_CODES.items()}
    return states.get(exit_code, "died" if exit_code < 0 else "failed")


def status(directory):
    """`heatsweep status --json` as a dictionary: the `state` of a study, the numbers of its `trials`, its `workers`."""
    return json.loads(command(["status", "--json"], directory))


def command(arguments, directory):
    """Runs a command of the program on an output directory, and returns its output."""
    answer = subprocess.run([program(), *arguments, "--", os.fspath(directory)], capture_output=True, text=True)
    if answer.returncode != 0:
        raise Error(answer.stderr.strip().replace("Error: ", "", 1), answer.returncode)
    # These are warnings, such as what an exported file cannot do.
    sys.stderr.write(answer.stderr)
    return answer.stdout


def program():
    path = BUNDLED_PROGRAM if BUNDLED_PROGRAM.exists() else shutil.which("heatsweep")
    if path is None:
        raise FileNotFoundError("heatsweep is not on the PATH; install it with scripts/install, or install the wheel")
    return os.fspath(path)


def option_arguments(options):
    """Keyword arguments as options of the program. A list repeats an option."""
    sbatch = options.pop("sbatch", None)
    for name, value in options.items():
        option = "--" + name.replace("_", "-")
        if value is True:
            yield option
        elif isinstance(value, (list, tuple)):
            yield from (f"{option}={item}" for item in value)
        elif value is not None and value is not False:
            yield f"{option}={value}"
    if sbatch:
        yield from ["--", *(shlex.split(sbatch) if isinstance(sbatch, str) else sbatch)]


def pandas():
    try:
        import pandas
    except ImportError:
        raise ImportError("heatsweep needs pandas to read tables; install it with: pip install pandas") from None
    return pandas
