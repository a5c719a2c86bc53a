"""Runs the commands of gpu_check.py within a time limit, and logs their output as it comes."""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import TextIO


class Failure(Exception):
    """Why a part has failed."""


def descendants(ancestor: int) -> list[int]:
    children: dict[int, list[int]] = {}
    for file in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError, IndexError):
            children.setdefault(int(file.read_text().rpartition(")")[2].split()[1]), []).append(int(file.parent.name))
    found = [ancestor]
    for process in found:
        found += children.get(process, [])
    return found[1:]


class Part:
    """A check or a benchmark that has begun. Its lines in the log start with its name and its age in seconds."""

    def __init__(self, name: str, log: TextIO, seconds: float) -> None:
        self.name, self.file, self.start = name, log, time.monotonic()
        self.deadline = self.start + seconds

    @property
    def age(self) -> float:
        return time.monotonic() - self.start

    def log(self, text: str) -> None:
        self.file.write("".join(f"{self.name} {self.age:6.1f} | {line}\n" for line in text.splitlines()))
        self.file.flush()

    def run(self, *words: object) -> "Command":
        return Command(self, *words).wait()


class Command:
    def __init__(self, part: Part, *words: object, variables: Mapping[str, str] = {}, label: str = "") -> None:
        arguments = [str(word) for word in words]
        self.part, self.label, self.start = part, label, time.monotonic()
        self.title = label or " ".join(Path(word).name for word in arguments[:4])
        self.lines: list[str] = []
        part.log(f"$ {shlex.join(arguments)}")
        self.process = subprocess.Popen(
            arguments,
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
        )
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self) -> None:
        for colored in self.process.stdout or []:
            line = re.sub(r"\x1b\[[0-9;]*m", "", colored).rstrip()
            self.lines.append(line)
            self.part.log(f"{self.label} {line}" if self.label else line)

    @property
    def is_running(self) -> bool:
        """Whether the command is running, and has time left."""
        return self.process.poll() is None and time.monotonic() < self.part.deadline

    def wait(self) -> "Command":
        """Sets `seconds`. Fails unless the command succeeds in the time of its part."""
        while self.is_running:
            time.sleep(0.01)
        self.seconds = time.monotonic() - self.start
        status = self.process.poll()
        if status is None:
            for process in [self.process.pid, *descendants(self.process.pid)]:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
            self.process.wait()
        # An orphan may keep the pipe open.
        self.reader.join(2)
        outcome = f"{'out of time' if status is None else f'exit code {status}'} after {self.seconds:.1f} s"
        self.part.log(f"{self.title}: {outcome}")
        if status != 0:
            raise Failure("\n".join([f"{self.title}: {outcome}", *self.lines[-4:]]))
        return self
