"""Studies that are run from Python."""

import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

from ._program import EXIT_CODES, Error, option_arguments, program, state_after, status
from ._study import Study


def start(study, output=None, **options):
    """Starts or resumes a study, and returns a `Run` at once.

    study    the path of a study file or of a folder of images; or an output directory, to resume its last launch
    output   the output directory, unless `study` is one
    options  those of `heatsweep run`, such as workers=4, skip_damaged=True or hosts="hosts.yaml". A list
             repeats an option, and sbatch=["--partition=gpu"] is what follows `--`. With kubernetes=20 and
             image="...", the study is running until its results are in the output directory
    """
    return Run(study, output, options)


def run(study, output=None, **options):
    """Runs a study as `start` does, prints its messages, and returns its results. An interrupt stops the study."""
    running = start(study, output, **options)
    try:
        return running.wait(verbose=True)
    except KeyboardInterrupt:
        running.stop()
        raise


class Run:
    """A study in a process of its own or on a cluster, which continues if Python exits."""

    def __init__(self, study, output, options):
        if options.get("detach"):
            raise ValueError("detach: the study runs in the background anyway; remove the option")
        if output is None and not (pathlib.Path(study) / "study.sqlite").exists():
            raise ValueError(f"{study}: is not the output directory of a study; give one as the second argument")
        self.directory = pathlib.Path(study if output is None else output).absolute()
        path = os.fspath(study)
        arguments = [program(), "run", f"./{path}" if path.startswith("-") else path]
        arguments += option_arguments({**options, "output": output})
        self._slurm_answer = None
        # A file instead of a pipe, which would block the study when it is full.
        self._log = tempfile.TemporaryFile()
        self._printed_length = 0
        self._process = subprocess.Popen(
            arguments, stdin=subprocess.DEVNULL, stdout=self._log, stderr=self._log, start_new_session=True)

    @property
    def is_running(self):
        return self.state in ("queued", "running")

    @property
    def state(self):
        """As in `heatsweep status`: "queued", "running", "complete", "incomplete", "failed", "stopped" or "died"."""
        if self._process.poll() is None:
            return "running"
        on_slurm = self._slurm_status()
        return on_slurm["state"] if on_slurm else state_after(self._process.returncode)

    @property
    def messages(self):
        """All lines that the study has printed so far."""
        descriptor = self._log.fileno()
        # Not `read`, which would move the position at which the study writes.
        text = os.pread(descriptor, os.fstat(descriptor).st_size, 0)
        return text[: text.rfind(b"\n") + 1].decode(errors="replace")

    def wait(self, timeout=None, verbose=False):
        """Waits until the report is written, and returns the `Study`.

        Raises `TimeoutError` if the study still runs after `timeout` seconds, and `Error` unless it is complete.
        With `verbose`, prints the messages of the study meanwhile.
        """
        deadline = None if timeout is None else time.monotonic() + timeout
        while True:
            has_ended = not self.is_running
            if verbose:
                self._print_new_messages()
            if has_ended:
                break
            if deadline is not None and time.monotonic() >= deadline:
                raise TimeoutError(f"{self.directory}: the study is still running")
            time.sleep(0.1)
        on_slurm = self._slurm_status()
        if on_slurm and on_slurm["state"] != "complete":
            message = on_slurm.get("error") or f"{self.directory}: {on_slurm['state']}"
            raise Error(message, EXIT_CODES[on_slurm["state"]])
        if self._process.returncode != 0:
            raise Error(self._failure(), self._process.returncode)
        return Study(self.directory)

    def stop(self):
        """Stops the study as Ctrl-C does, and waits until its workers have saved their checkpoints."""
        self._process.send_signal(signal.SIGINT)
        self._process.wait()
        self._slurm_answer = None
        if self.is_running:
            subprocess.run([program(), "stop", self.directory], stdout=subprocess.DEVNULL, check=True)
            self._slurm_answer = None

    def _slurm_status(self):
        """The status of a study that the program has submitted to Slurm; `None` for any other study."""
        if self._process.returncode != 0 or not (self.directory / "slurm-jobs").exists():
            return None
        # Slurm's controller serves all users of a cluster, so it is asked only now and then.
        if self._slurm_answer is None or time.monotonic() - self._slurm_answer[0] >= 10:
            self._slurm_answer = (time.monotonic(), status(self.directory))
        answer = self._slurm_answer[1]
        # While Slurm does not answer, a study whose coordinator waits in the queue looks stopped.
        if answer["state"] in ("stopped", "died") and answer.get("queue", {}).get("error"):
            return {**answer, "state": "queued"}
        return answer

    def _print_new_messages(self):
        messages = self.messages
        print(messages[self._printed_length :], end="", file=sys.stderr, flush=True)
        self._printed_length = len(messages)

    def _failure(self):
        """The program's error, or else its last messages, which count the failed and cancelled trials."""
        messages = self.messages
        _, found, error = ("\n" + messages).rpartition("\nError: ")
        if found:
            return error.strip()
        return "\n".join([f"{self.directory}: {self.state}", *messages.splitlines()[-5:]])
