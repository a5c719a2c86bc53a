"""Studies that are run from Python."""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
import time
import weakref
from collections.abc import Mapping
from typing import Any

from ._commands import EXIT_CODES, Error, state_after, status
from ._ignore import with_ignoring_arms
from ._inputs import Inputs
from ._program import PathLike, environment, option_arguments, program
from ._progress import Progress
from ._study import Study
from ._study_file import StudySource, study_expression, study_path
from ._wording import Wording

# The seconds between two questions to a cluster, whose controller serves all its users.
CLUSTER_INTERVAL = 10


def start(study: StudySource, output: PathLike | None = None, **options: Any) -> Run:
    """Starts or resumes a study, and returns a `Run` at once.

    study    a dictionary with the fields of a study file; the path of such a file or of a folder of images; or an
             output directory, to resume its last launch
    output   the output directory, unless `study` is one
    options  those of `heatsweep run`, such as workers=4, skip_damaged=True or hosts="hosts.yaml". A list
             repeats an option, and sbatch=["--partition=gpu"] is what follows `--`. With kubernetes=20 and
             image="...", the study is running until its results are in the output directory

    In a dictionary, paths are relative to the working directory, and `None` stands for `none`. The `table` of a dataset
    may be a data frame. Its `images` and `masks` may then have a path or an image per row; or the cells of the data
    frame are images. An image is a Pillow image, or an array (rows, columns) or (rows, columns, 3). All of this is
    stored in the folder `inputs` of the output directory, and stays there even if the study is refused.
    """
    return Run(study, output, options)


def run(study: StudySource, output: PathLike | None = None, **options: Any) -> Study:
    """Runs a study as `start` does, shows its progress, and returns its results. An interrupt stops the study.

    The same call resumes the study, and trains the trials, arms and experiments that were added to it. Raises `Error`
    if the study has a mistake or any other change, or if a trial fails or is cancelled.
    """
    running = start(study, output, **options)
    try:
        return running.wait()
    except KeyboardInterrupt:
        running.stop()
        raise


class Run:
    """A study in a process of its own or on a cluster, which continues if Python exits. `directory` is its output."""

    def __init__(self, study: StudySource, output: PathLike | None, options: Mapping[str, Any]) -> None:
        if options.get("detach"):
            raise ValueError("detach: the study runs in the background anyway; remove the option")
        if output is not None:
            directory = output
        elif isinstance(study, (str, os.PathLike)) and (pathlib.Path(study) / "study.sqlite").exists():
            directory = study
        else:
            raise ValueError("output: is missing, and `study` is not the output directory of a study; name a directory")
        self.directory = pathlib.Path(directory).absolute()
        executable = program()
        self._wording = Wording("run", options)
        self._wording.study = study_expression(study)
        if isinstance(study, Mapping):
            options = dict(options)
            study = with_ignoring_arms(study, options.pop("ignore", None), self.directory)
        path = study_path(study, Inputs(self.directory), self._wording)
        arguments = [executable, "run", f"./{path}" if path.startswith("-") else path]
        arguments += option_arguments({**options, "output": output})
        self._slurm_answer: tuple[float, dict[str, Any]] | None = None
        # A file instead of a pipe, which would block the study when it is full.
        self._log = tempfile.TemporaryFile()
        weakref.finalize(self, self._log.close)
        self._shown_length = 0
        self._process = subprocess.Popen(
            arguments, stdin=subprocess.DEVNULL, stdout=self._log, stderr=self._log, start_new_session=True,
            env=environment())

    def __repr__(self) -> str:
        return f"Run({os.fspath(self.directory)!r}): {self.state}"

    @property
    def is_running(self) -> bool:
        """Whether the study is running, or waits in the queue of a cluster."""
        return self.state in ("queued", "running")

    @property
    def state(self) -> str:
        """As in `heatsweep status`: "queued", "running", "complete", "incomplete", "failed", "stopped" or "died"."""
        if self._process.poll() is None:
            return "running"
        on_slurm = self._slurm_status()
        return str(on_slurm["state"]) if on_slurm else state_after(self._process.returncode)

    @property
    def messages(self) -> str:
        """All lines that the study has printed so far."""
        return self._wording(self._lines(0).decode(errors="replace"))

    def wait(self, timeout: float | None = None, verbose: bool = True) -> Study:
        """Waits until the report is written, and returns the `Study`.

        Raises `TimeoutError` if the study still runs after `timeout` seconds, and `Error` unless it is complete.
        With `verbose`, shows the messages of the study and a progress bar meanwhile.
        """
        deadline = None if timeout is None else time.monotonic() + timeout
        next_update = 0.0
        with contextlib.closing(Progress()) as progress:
            while True:
                has_ended = not self.is_running
                if verbose:
                    self._show_new_messages(progress)
                if verbose and progress.has_bar and (has_ended or time.monotonic() >= next_update):
                    next_update = self._update(progress, has_ended)
                if has_ended:
                    break
                if deadline is not None and time.monotonic() >= deadline:
                    raise TimeoutError(f"{self.directory}: the study is still running")
                time.sleep(0.1)
        on_slurm = self._slurm_status()
        if on_slurm and on_slurm["state"] != "complete":
            message = on_slurm.get("error") or f"{self.directory}: {on_slurm['state']}"
            raise Error(self._wording(message), EXIT_CODES[on_slurm["state"]])
        if self._process.returncode != 0:
            raise Error(self._failure(), self._process.returncode)
        progress.fold()
        return Study(self.directory, self._wording.study)

    def stop(self) -> None:
        """Stops the study as Ctrl-C does, and waits until its workers have saved their checkpoints."""
        self._process.send_signal(signal.SIGINT)
        self._process.wait()
        self._slurm_answer = None
        if self.is_running:
            subprocess.run([program(), "stop", self.directory], stdout=subprocess.DEVNULL, check=True)
            self._slurm_answer = None

    def _slurm_status(self) -> dict[str, Any] | None:
        """The status of a study that the program has submitted to Slurm; `None` for any other study."""
        if self._process.returncode != 0 or not (self.directory / "slurm-jobs").exists():
            return None
        if self._slurm_answer is None or time.monotonic() - self._slurm_answer[0] >= CLUSTER_INTERVAL:
            self._slurm_answer = (time.monotonic(), status(self.directory))
        answer = self._slurm_answer[1]
        # While Slurm does not answer, a study whose coordinator waits in the queue looks stopped.
        if answer["state"] in ("stopped", "died") and answer.get("queue", {}).get("error"):
            return {**answer, "state": "queued"}
        return answer

    def _lines(self, start: int) -> bytes:
        """The complete lines of the log from a position on."""
        descriptor = self._log.fileno()
        # Not `read`, which would move the position at which the study writes.
        text = os.pread(descriptor, os.fstat(descriptor).st_size - start, start)
        return text[: text.rfind(b"\n") + 1]

    def _show_new_messages(self, progress: Progress) -> None:
        lines = self._lines(self._shown_length)
        self._shown_length += len(lines)
        # An error is raised instead.
        text = ("\n" + self._wording(lines.decode(errors="replace"))).split("\nError: ")[0].removeprefix("\n")
        if text:
            progress.write(text.removesuffix("\n") + "\n")

    def _update(self, progress: Progress, has_ended: bool) -> float:
        """Updates the bar, and returns the time of the next update."""
        begin = time.monotonic()
        answer: dict[str, Any] = {}
        with contextlib.suppress(Error):
            answer = self._slurm_status() or status(self.directory)
        duration = time.monotonic() - begin
        # While the images are read, there is no status, or only that of an earlier run.
        if answer.get("state") in ("queued", "running") or (has_ended and answer.get("state") == self.state):
            progress.update(answer)
        is_on_cluster = any((self.directory / name).exists() for name in ("slurm-jobs", "kubernetes-jobs"))
        # The bar takes at most a tenth of a core from the training.
        return begin + max(CLUSTER_INTERVAL if is_on_cluster else 1, 10 * duration)

    def _failure(self) -> str:
        """The program's error, or else its last messages, which count the failed and cancelled trials."""
        messages = self.messages
        _, found, error = ("\n" + messages).rpartition("\nError: ")
        if found:
            return error.strip()
        return "\n".join([f"{self.directory}: {self.state}", *messages.splitlines()[-5:]])
