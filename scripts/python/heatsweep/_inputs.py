"""The folder `inputs` of an output directory."""

from __future__ import annotations

import contextlib
import fcntl
import filecmp
import hashlib
import os
import pathlib
import shutil
import tempfile
import uuid
from collections.abc import Callable, Iterator
from typing import TypeVar

Result = TypeVar("Result")


@contextlib.contextmanager
def _draft(parent: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yields a hidden folder beside a locked file, by which the program removes it if this process is killed."""
    with tempfile.NamedTemporaryFile(dir=parent, prefix=".", suffix=f".{uuid.uuid4()}.partial") as lock:
        with contextlib.suppress(OSError):
            fcntl.flock(lock, fcntl.LOCK_EX)
        folder = pathlib.Path(f"{lock.name}.d")
        folder.mkdir(mode=0o700)
        try:
            yield folder
        finally:
            shutil.rmtree(folder)


class Inputs:
    """Folders of files that are named by their contents.

    So equal values get the same paths in each call, and other values never replace the files of a stored study. Whether
    a study may continue with them is left to the program. Nothing is deleted, since another call may need it.
    """

    def __init__(self, output: pathlib.Path) -> None:
        self._output = output.resolve()
        self.folder = self._output / "inputs"

    def add(self, name: str, write: Callable[[pathlib.Path], Result]) -> tuple[pathlib.Path, Result]:
        """Stores the files that `write` creates. Returns their folder, `inputs/DIGEST/name`, and its result."""
        self._make(self.folder)
        with _draft(self.folder) as draft:
            result = write(draft)
            files = sorted(draft.iterdir())
            digest = hashlib.sha256(name.encode())
            for file in files:
                digest.update(f"\0{file.name}\0{file.stat().st_size}\0".encode())
                with file.open("rb") as contents:
                    while chunk := contents.read(1 << 20):
                        digest.update(chunk)
            folder = self.folder / digest.hexdigest()[:16] / name
            self._make(folder)
            for file in files:
                # An intact file is not touched, since the program's cache would no longer recognize it.
                stored = folder / file.name
                if not stored.is_file() or not filecmp.cmp(file, stored, shallow=False):
                    os.replace(file, stored)
        return folder, result

    def _make(self, folder: pathlib.Path) -> None:
        # The directory may come from another person, whose links must not lead to the user's files.
        if self._output not in folder.resolve().parents:
            raise OSError(f"{folder}: expected a folder in {self._output}, found a link that leads out; remove it")
        self._output.mkdir(mode=0o700, parents=True, exist_ok=True)
        folder.mkdir(parents=True, exist_ok=True)
