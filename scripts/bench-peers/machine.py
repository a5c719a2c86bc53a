"""Runs measurements on selected CPU cores."""

import json
import os
import subprocess
from pathlib import Path

# The program heatsweep-bench, where scripts/bench builds it.
BENCH = Path(__file__).resolve().parents[2] / ".build-optimized/release/heatsweep-bench"


class MeasurementFailed(Exception):
    """A failed measurement, with a one-line reason."""


def cores():
    """The available cores in descending order, since interrupts and other processes mostly use the first ones."""
    return sorted(os.sched_getaffinity(0), reverse=True)


def run(command, threads):
    """Runs a command on one core per thread, and returns the last line of its output, decoded from JSON."""
    command = [str(part) for part in command]
    available = cores()
    if len(available) < threads:
        raise MeasurementFailed(f"{threads} threads need {threads} cores, but only {len(available)} are available")
    chosen = set(available[:threads])
    # Both engines use OpenMP, which by default starts a thread per core of the machine.
    environment = os.environ | {"OMP_NUM_THREADS": str(threads)}
    result = subprocess.run(
        command, capture_output=True, text=True, env=environment, preexec_fn=lambda: os.sched_setaffinity(0, chosen)
    )
    if result.returncode != 0:
        reason = (result.stderr.strip() or f"exit code {result.returncode}").splitlines()[-1]
        raise MeasurementFailed(reason.removeprefix("Error: "))
    return json.loads(result.stdout.splitlines()[-1])


def description():
    """CPU model, available cores and load average."""
    names = [line for line in Path("/proc/cpuinfo").read_text().splitlines() if line.startswith("model name")]
    name = names[0].split(":", 1)[1].strip() if names else os.uname().machine
    return {"cpu": name, "cores": len(cores()), "load_average": round(os.getloadavg()[0], 2)}


def busy_note():
    """A warning if other processes use the machine, or None."""
    load = os.getloadavg()[0]
    return f"the machine is busy (load average {load:.1f}); measured times will be too long" if load > 0.5 else None
