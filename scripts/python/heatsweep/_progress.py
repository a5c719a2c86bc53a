"""The display of a running study."""

from __future__ import annotations

import html
import importlib.util
import sys
from typing import Any

from ._packages import is_notebook

# The reversed direction keeps the box scrolled to its end.
MESSAGE_BOX = (
    '<div style="display: flex; flex-direction: column-reverse; max-height: 14em; overflow: auto; padding: 0.5em; '
    'border: 1px solid #8886"><pre style="margin: 0; flex: none; overflow: visible; font-family: monospace; '
    'white-space: pre">{}</pre></div>')

# A notebook receives the whole box with each message.
MAX_BOX_LINES = 500


class Progress:
    """The messages of a study and, if tqdm is installed, a progress bar.

    A notebook has the messages in a box that scrolls. If standard error is a file or a pipe, there is no bar.
    """

    def __init__(self) -> None:
        self.has_bar = (is_notebook() or sys.stderr.isatty()) and importlib.util.find_spec("tqdm") is not None
        self._bar: Any = None
        self._box: Any = None
        self._lines: list[str] = []

    def write(self, text: str) -> None:
        if is_notebook():
            self._lines = (self._lines + text.splitlines())[-MAX_BOX_LINES:]
            self._show_box("{}")
        elif self._bar is not None:
            self._bar.write(text, file=sys.stderr, end="")
        else:
            print(text, end="", file=sys.stderr, flush=True)

    def update(self, status: dict[str, Any]) -> None:
        """Shows the finished trials and the finished parts of the running ones, from the answer of `status`."""
        from tqdm.auto import tqdm

        trials = status["trials"]
        finished = trials["planned"] - trials["pending"] - trials["running"]
        # By trial, since a slow one may run on two workers.
        parts = {worker["trial"]: worker.get("fraction", 0) for worker in status["workers"] if "trial" in worker}
        notes = [f"{finished}/{trials['planned']} trials"]
        notes += [f"{trials[state]} {state}" for state in ("running", "failed", "cancelled") if trials[state]]
        if status.get("seconds_left"):
            notes.append(f"{tqdm.format_interval(status['seconds_left'])} left")
        if self._bar is None:
            layout = "{desc}: {percentage:3.0f}%|{bar}| {elapsed}{postfix}"
            self._bar = tqdm(desc=status["study"], total=1, bar_format=layout)
        self._bar.n = min((finished + sum(parts.values())) / max(trials["planned"], 1), 1)
        self._bar.set_postfix_str(", ".join(notes))

    def close(self) -> None:
        if self._bar is not None:
            self._bar.close()

    def fold(self) -> None:
        """Hides the messages of a complete study in a notebook, where they would repeat its first screen."""
        if self._box is not None:
            self._show_box("<details><summary>The study is complete. Show its messages</summary>{}</details>")

    def _show_box(self, frame: str) -> None:
        shown = "\n".join(self._lines)
        contents = {"text/plain": shown, "text/html": frame.format(MESSAGE_BOX.format(html.escape(shown)))}
        if self._box is None:
            self._box = importlib.import_module("IPython.display").display(contents, raw=True, display_id=True)
        else:
            self._box.update(contents, raw=True)
