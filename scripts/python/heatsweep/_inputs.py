"""The folder `inputs` of an output directory."""

from __future__ import annotations

import contextlib
import filecmp
import hashlib
import os
import pathlib
import shutil
import tempfile
from collections.abc import Callable
from typing import TypeVar

Result = TypeVar("Result")


class Inputs:
    """Folders of files that are named by their contents.

    So equal values get the same paths in each call, and other values never replace the files of a stored study. Whether
    a study may continue with them is left to the program.
    """

    def __init__(self, output: pathlib.Path) -> None:
        self._output = output.resolve()
        self.folder = self._output / "inputs"
        self._new_parents = [folder for folder in (self.folder, self._output) if not folder.exists()]
        self._new_folders: list[pathlib.Path] = []

    def add(self, name: str, write: Callable[[pathlib.Path], Result]) -> tuple[pathlib.Path, Result]:
        """Stores the files that `write` creates. Returns their folder, `inputs/DIGEST/name`, and its result."""
        self._make(self.folder)
        with tempfile.TemporaryDirectory(dir=self.folder, prefix=".") as draft:
            result = write(pathlib.Path(draft))
            files = sorted(pathlib.Path(draft).iterdir())
            digest = hashlib.sha256(name.encode())
            for file in files:
                digest.update(f"\0{file.name}\0{file.stat().st_size}\0".encode())
                with file.open("rb") as contents:
                    while chunk := contents.read(1 << 20):
                        digest.update(chunk)
            folder = self.folder / digest.hexdigest()[:16] / name
            if not folder.parent.exists():
                self._new_folders.append(folder.parent)
            self._make(folder)
            for file in files:
                # An intact file is not touched, since the program's cache would no longer recognize it.
                stored = folder / file.name
                if not stored.is_file() or not filecmp.cmp(file, stored, shallow=False):
                    os.replace(file, stored)
        return folder, result

    def discard(self, stored_text: str = "") -> None:
        """Removes what this object has added, except the stored study's file and the datasets that it names."""
        for folder in self._new_folders:
            # The option `trials` makes the program append to the file.
            is_stored = any(stored_text.startswith(file.read_text("utf-8")) for file in folder.glob("*/*.yaml"))
            if not is_stored and folder.name not in stored_text:
                shutil.rmtree(folder, ignore_errors=True)
        for folder in self._new_parents:
            with contextlib.suppress(OSError):
                folder.rmdir()
        self._new_folders = []
        self._new_parents = []

    def _make(self, folder: pathlib.Path) -> None:
        # The directory may come from another person, whose links must not lead to the user's files.
        if self._output not in folder.resolve().parents:
            raise OSError(f"{folder}: expected a folder in {self._output}, found a link that leads out; remove it")
        folder.mkdir(parents=True, exist_ok=True)
