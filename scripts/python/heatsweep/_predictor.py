"""The process that keeps a study's models loaded between predictions."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import threading
import weakref
from collections.abc import Iterator, Mapping
from typing import Any

from ._commands import relay, require_success
from ._program import PathLike, option_arguments, program
from ._wording import Wording


class Predictor:
    """Sends requests to `heatsweep predictor`, which starts with the first one, and ends with this object."""

    def __init__(self) -> None:
        # By process ID, since a fork would inherit a lock that is held.
        self._locks: dict[int, threading.Lock] = {}
        self._connection: Connection | None = None
        self._shown: set[str] = set()

    def __reduce__(self) -> tuple[type[Predictor], tuple[()]]:
        """A copy starts a process of its own."""
        return Predictor, ()

    def predict(
        self, wording: Wording, options: Mapping[str, Any], model: PathLike, paths: Mapping[str, list[str]]
    ) -> tuple[list[dict[str, Any]], list[int]]:
        """Runs `predict` for some `images` and their `mask`. Returns the rows, and their number for each input."""
        request = {"arguments": [*option_arguments(options), "--", os.fspath(model)], **paths}
        with self._locks.setdefault(os.getpid(), threading.Lock()):
            connection, self._connection = self._connection, None
            if connection is None or not connection.is_usable():
                connection = Connection()
            try:
                error = relay(connection.ask(request), wording, self._shown)
            except BaseException:
                connection.end()
                raise
            self._connection = connection
            answer = connection.answer
        require_success(answer["exit_code"], error, wording)
        return answer["rows"], answer["row_counts"]


class Connection:
    """One process. It has the folder and the environment that Python had when it started."""

    def __init__(self) -> None:
        self.answer: dict[str, Any] = {}
        self._context = context()
        # Its own session keeps Ctrl-C from ending it while it is idle.
        self._process = subprocess.Popen(
            [program(), "predictor"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
            encoding="utf-8", start_new_session=True)
        self.end = weakref.finalize(self, end, self._process, os.getpid())

    def is_usable(self) -> bool:
        return self._context == context() and self._process.poll() is None

    def ask(self, request: Mapping[str, Any]) -> Iterator[str]:
        """Yields the lines of the messages, and then sets `answer`."""
        # If the process has died, its exit code is the answer.
        with contextlib.suppress(BrokenPipeError):
            print(json.dumps(request), file=self._process.stdin, flush=True)
        for line in self._process.stderr or []:
            if line.startswith("\0"):
                self.answer = json.loads(line[1:])
                return
            yield line
        self.answer = {"exit_code": self._process.wait() or 1}


def context() -> tuple[int, str, dict[str, str]]:
    return os.getpid(), os.getcwd(), dict(os.environ)


def end(process: subprocess.Popen[str], owner: int) -> None:
    """Ends a process, unless this is a fork of the one that has started it."""
    if os.getpid() == owner:
        with contextlib.suppress(BrokenPipeError), process:
            process.kill()
