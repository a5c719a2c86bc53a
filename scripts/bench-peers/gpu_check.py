#!/usr/bin/env python3
"""Tests heatsweep on this machine's GPU, and times it beside PyTorch. This is `check` in the archive of
scripts/gpu-check. It needs a Python with PyTorch, torchvision, timm, transformers and scikit-learn.

Checks, which run at the same time:
  tests    the tests of the engine
  study    a small study, whose models must learn
  resume   a worker is killed, and its trial continues from a checkpoint
  predict  the probabilities of ResNet-18 and DINOv2-small are the CPU's

Benchmarks, which run one by one, with random weights. Except for steps and epochs, times include the program's start:
  resnet   a training step of ResNet-50
  dinov2   a training step of DINOv2-small
  vgg      a training step of VGG16 with the paper's loss
  default  default.yaml, beside several processes of PyTorch, and beside heatsweep on the CPU
  paper    paper.yaml, beside several processes of PyTorch
  probe    `heatsweep run FOLDER`, beside a logistic regression on DINOv2-small
  tune     ResNet-50 with crops and flips, from files

The exit code is 1 if a part has failed or had no time. A benchmark that misses its target has not failed.
"""

from __future__ import annotations

import argparse
import contextlib
import csv
import ctypes.util
import importlib.util
import json
import os
import re
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, TextIO

from gpu_commands import Command, Failure, Part, descendants

PEERS = Path(__file__).resolve().parent
ARCHIVE = PEERS.parents[1]
PROGRAMS, STUDIES = ARCHIVE / "bin", ARCHIVE / "cluster/studies"
CORES = len(os.sched_getaffinity(0))


@dataclass(frozen=True)
class Size:
    # The time for all parts, and for each one.
    seconds: int
    part_seconds: int
    # The training images of the checks.
    images: int
    batch_size: int
    steps: int
    # The trials per arm, and the maximum number of images per split.
    default: tuple[int, int]
    paper: tuple[int, int]
    process_counts: tuple[int, ...]
    files: int
    # The side to which `tune` resizes the files.
    pixels: int
    epochs: int


SIZES = {
    "tiny": Size(3600, 1200, 200, 2, 1, (1, 8), (1, 4), (2,), 20, 32, 1),
    "short": Size(465, 130, 1200, 64, 20, (2, 1200), (3, 100), (4, 8), 10_000, 224, 2),
    "full": Size(86400, 86400, 1200, 64, 100, (10, 1200), (3, 10_000), (1, 2, 4, 8, 16), 10_000, 224, 5),
}

# The work, its outcome, and for a benchmark both times, their ratio and its target.
Row = list[str]


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def table_of(file: Path) -> list[dict[str, str]]:
    with file.open(newline="", encoding="utf-8-sig") as lines:
        return list(csv.DictReader(lines))


def timed(work: str, own: float, peer: float, target: str) -> Row:
    times = [f"{seconds:.1f} s" if seconds >= 1 else f"{1000 * seconds:.2f} ms" for seconds in (own, peer)]
    return [work, "measured", *times, f"{own / peer:.2f}", target]


class Study(Command):
    """`heatsweep run` with an empty cache. It fails unless all trials are done, on the expected kind of device."""

    def __init__(self, part: Part, study: Path, device: str, *options: object, **variables: str) -> None:
        self.device, self.output = device, Path(f"{part.name}-{device}")
        folders = ["--output", self.output, "--cache", f"{self.output}-cache"]
        words = [PROGRAMS / "heatsweep", "run", study, "--device", device, "--python", sys.executable]
        # Studies with the same temporary directory would take turns on the GPU.
        variables["TMPDIR"] = tempfile.mkdtemp()
        super().__init__(part, *words, *folders, *options, variables=variables)

    def wait(self) -> Study:
        try:
            super().wait()
        finally:
            for file in sorted(self.output.glob("logs/*.log")):
                self.part.log(f"{file}:\n{file.read_text(errors='replace')}")
        self.trials = table_of(self.output / "results.csv")
        for trial in self.trials:
            pattern = r"trial_id|state|attempts|exclusion_reason|test_accuracy|worker_device|\w+_(precision|seconds)"
            self.part.log(" ".join(f"{key}={value}" for key, value in trial.items() if re.fullmatch(pattern, key)))
        require({trial["state"] for trial in self.trials} == {"done"}, "not all trials are done")
        devices = {trial["worker_device"] for trial in self.trials}
        require(("CPU" in devices) == (self.device == "cpu"), f"--device {self.device} has trained on {devices}")
        return self


class Check:
    def __init__(self, size: Size, is_simulated: bool) -> None:
        self.size, self.is_simulated = size, is_simulated
        self.is_mixed: bool | None = True if is_simulated else None

    def has_bfloat16(self, part: Part) -> bool:
        if self.is_mixed is None:
            self.is_mixed = bool(self.peer(part, "has_bfloat16")[1])
        return self.is_mixed

    def peer(self, part: Part, function: str, *arguments: object) -> tuple[float, Any]:
        """The seconds of a function of gpu_peers.py with the start of Python, and its result."""
        device = "cpu" if self.is_simulated else "cuda"
        command = self.python(part, "gpu_peers.py", device, function, json.dumps(arguments))
        return command.seconds, self.result(command)

    def python(self, part: Part, script: str, *arguments: object) -> Command:
        # The simulated module `torch` is only for heatsweep.
        variables = {"PYTHONPATH": ""} if self.is_simulated else {}
        return Command(part, sys.executable, PEERS / script, *arguments, variables=variables).wait()

    def result(self, command: Command) -> Any:
        """The last line of JSON. Warnings may follow it."""
        for line in reversed(command.lines):
            with contextlib.suppress(ValueError):
                return json.loads(line)
        raise Failure(f"{command.title} has printed no result")

    def images(self, part: Part, count: int, name: str = "images") -> Path:
        folder = Path(name).resolve()
        if not folder.exists():
            self.python(part, "gpu_inputs.py", "images", f"{folder}.unfinished", count)
            Path(f"{folder}.unfinished").rename(folder)
        return folder

    def weights(self, part: Part) -> Path:
        """A folder with random weights, which heatsweep then has under the names of pretrained ones."""
        folder = Path("weights")
        if not folder.exists():
            unfinished = Path(tempfile.mkdtemp(dir="."))
            self.python(part, "gpu_inputs.py", "weights", unfinished)
            for model in unfinished.glob("*/*"):
                part.run(PROGRAMS / "heatsweep", "fetch", model.relative_to(unfinished), "--from", model)
            unfinished.rename(folder)
        return folder

    def inputs(self, part: Part) -> Iterator[Row]:
        """Prepares the benchmarks while the checks run, and reads the peers' packages from the disk once."""
        self.weights(part)
        self.images(part, self.size.files)
        yield ["random weights; peers with " + self.result(self.python(part, "gpu_inputs.py", "versions")), "written"]

    def tests(self, part: Part) -> Iterator[Row]:
        variables = {"TEST_DEVICE": "pytorch", "TEST_GPU_PYTHON": sys.executable, "TEST_REPOSITORY": str(ARCHIVE)}
        commands = []
        for name, *options in map(str.split, (ARCHIVE / "test-processes").read_text().splitlines()):
            words = [PROGRAMS / "heatsweepPackageTests.xctest", "--testing-library", "swift-testing", "--filter"]
            commands.append(Command(part, *words, *options, variables=variables, label=name))
        problems = []
        for command in commands:
            try:
                command.wait()
                require(any(re.match("✔ Test (?!run)", line) for line in command.lines), f"{command.label}: none ran")
            except Failure as failure:
                issues = [line for line in command.lines if " recorded an issue " in line]
                problems += [str(failure).splitlines()[0], *issues[:3]] if issues else [str(failure)]
        passed, failed, skipped = (
            sum(bool(re.match(pattern, line)) for command in commands for line in command.lines)
            for pattern in ("✔ Test (?!run).* passed after", "✘ Test (?!run).* failed after", "➜ Test .* skipped")
        )
        counts = f"{passed} passed, {failed} failed, {skipped} skipped"
        require(not problems, "\n".join([counts, *problems]))
        yield [counts, "passed"]

    def study(self, part: Part) -> Iterator[Row]:
        trials = Study(part, STUDIES / "quick.yaml", "gpu", "--trials", 1, "--images", self.size.images).wait().trials
        accuracies = [round(float(trial["test_accuracy"]), 2) for trial in trials]
        # With few images, only the baseline is sure to learn.
        lowest = accuracies[0] if self.size.images < 1200 else min(accuracies)
        require(lowest > 0.5, f"the test accuracies are {accuracies}, and guessing gives 0.25")
        expected, found = "mixed" if self.has_bfloat16(part) else "float32", trials[0]["training_precision"]
        require(found == expected, f"expected the precision {expected}, found {found}")
        yield [f"quick.yaml on {trials[0]['worker_device']}, {found}, test accuracies {accuracies}", "passed"]

    def resume(self, part: Part) -> Iterator[Row]:
        images = {"training": self.size.images, "validation": 20, "test": 20}
        file = self.study_file(part, {"scenario": "corner"}, images=images)
        # A checkpoint after each step.
        study = Study(part, file, "gpu", "--workers", 1, HEATSWEEP_TEST_CHECKPOINTS="1")
        while study.is_running and not any(study.output.glob("models/*/checkpoint-*.safetensors")):
            time.sleep(0.01)
        for process in descendants(study.process.pid):
            with contextlib.suppress(OSError):
                if "worker" in Path(f"/proc/{process}/cmdline").read_text().split("\0"):
                    os.kill(process, signal.SIGKILL)
                    part.log(f"killed the worker {process}")
        attempts = study.wait().trials[0]["attempts"]
        require(attempts == "2", f"expected 2 attempts, found {attempts}")
        logs = "".join(file.read_text() for file in study.output.glob("logs/*.log"))
        require("continuing from checkpoint" in logs, "the second attempt has used no checkpoint")
        yield ["a killed worker's trial continues from its checkpoint", "passed"]

    def predict(self, part: Part) -> Iterator[Row]:
        folder, models = self.images(part, 40, "few-images"), ["resnet18", "dinov2_small"]
        data = {"folder": str(folder), "patients": "none", "size": [56, 56]}
        arms = [{"name": model, "model": model, "last_layer_init": "uniform"} for model in models]
        output = Study(part, self.study_file(part, {"data": data, "arms": arms}), "gpu").wait().output

        def probabilities(model: str, device: str) -> list[float]:
            file = Path(f"{model}-{device}.csv")
            options = ["--arm", model, "--device", device, "--python", sys.executable, "--output", file]
            messages = "\n".join(part.run(PROGRAMS / "heatsweep", "predict", output, folder, *options).lines)
            require(device == "cpu" or "on the CPU" not in messages, f"predict has not used the GPU\n{messages}")
            return [float(row["probability_b"]) for row in table_of(file)]

        for model in models:
            found, expected = probabilities(model, "gpu"), probabilities(model, "cpu")
            part.log(f"GPU: {found}\nCPU: {expected}")
            require(max(expected) - min(expected) > 1e-3, f"{model} gives all images the same probability")
            differences = [abs(found[index] - value) for index, value in enumerate(expected)]
            summary = f"{model} differs from the CPU by up to {max(differences):.1e}"
            require(all(difference <= 1e-4 for difference in differences), summary)
            yield [summary, "passed"]

    def study_file(self, part: Part, experiment: dict[str, object], **settings: object) -> Path:
        """Writes a study of one model per arm from random weights, with few tests."""
        evaluation = {"methods": ["hirescam"], "robustness": False, "concepts": False, "swap_test": "never"}
        defaults = {"trials_per_arm": 1, "epochs": 1, "batch_size": 4, "weights": "none", "evaluation": evaluation}
        experiments = [{"name": part.name, "arms": [{"name": "baseline"}], **experiment}]
        file = Path(f"{part.name}.yaml")
        file.write_text(json.dumps({"name": part.name, **defaults, **settings, "experiments": experiments}))
        return file

    def step(self, part: Part, model: str, loss: str, batch_size: int, target: str) -> Row:
        settings = ["--model", model, "--loss", loss, "--batch-size", batch_size, "--steps", self.size.steps]
        device = ["--device", "gpu", "--python", sys.executable, *["--mixed-precision"] * self.has_bfloat16(part)]
        timing = self.result(part.run(PROGRAMS / "heatsweep-bench", "step", *settings, *device))
        _, peer = self.peer(part, "step", model, loss, batch_size, self.size.steps)
        own = timing["ms_per_image_median"] * batch_size / 1000
        return timed(f"a step of {model}, {loss}, batch size {batch_size}", own, peer, target)

    def resnet(self, part: Part) -> Iterator[Row]:
        yield self.step(part, "resnet50", "cce", self.size.batch_size, "1.0")

    def dinov2(self, part: Part) -> Iterator[Row]:
        yield self.step(part, "dinov2_small", "cce", self.size.batch_size, "1.0")

    def vgg(self, part: Part) -> Iterator[Row]:
        yield self.step(part, "vgg16", "heatmap", 1, "0.5")

    def sweep(self, part: Part, device: str, size: tuple[int, int]) -> tuple[str, float]:
        """Runs the study file with the part's name, and returns a description of the work and its seconds."""
        study = Study(part, STUDIES / f"{part.name}.yaml", device, "--trials", size[0], "--images", size[1]).wait()
        return f"{len(study.trials)} models of {size[1]:,} images", study.seconds

    def beside_processes(self, part: Part, work: str, own: float, size: tuple[int, int], *arguments: str) -> Row:
        total, times = self.peer(part, part.name, *size, self.size.process_counts, *arguments)
        best = min(times, key=times.get)
        # What remains without the other numbers of processes includes the start of Python.
        peer = total - sum(times.values()) + times[best]
        return timed(f"{work}; {best} processes (best of {', '.join(times)})", own, peer, "0.5")

    def default(self, part: Part) -> Iterator[Row]:
        work, own = self.sweep(part, "auto", self.size.default)
        yield self.beside_processes(part, work, own, self.size.default)
        yield timed(f"{work}; heatsweep on {CORES} cores", own, self.sweep(part, "cpu", self.size.default)[1], "1.0")

    def paper(self, part: Part) -> Iterator[Row]:
        weights = self.weights(part) / "timm/vgg16.tv_in1k/model.safetensors"
        yield self.beside_processes(part, *self.sweep(part, "gpu", self.size.paper), self.size.paper, str(weights))

    def probe(self, part: Part) -> Iterator[Row]:
        folder, weights = self.images(part, self.size.files), self.weights(part) / "facebook/dinov2-small"
        own = Study(part, folder, "gpu", "--patients", "none").wait().seconds
        peer, _ = self.peer(part, "probe", str(folder), str(weights))
        yield timed(f"`run FOLDER` on {self.size.files:,} JPEG files", own, peer, "1.0")

    def tune(self, part: Part) -> Iterator[Row]:
        folder, pixels, epochs = self.images(part, self.size.files), self.size.pixels, self.size.epochs
        data = {"folder": str(folder), "patients": "none", "size": [pixels, pixels]}
        settings = {"model": "resnet50", "epochs": epochs, "batch_size": self.size.batch_size, "learning_rate": 1e-4}
        file = self.study_file(part, {"data": data}, augmentation={"flip": "horizontal", "crop": 0.7}, **settings)
        study = Study(part, file, "gpu").wait()
        total, times = self.peer(part, "tune", str(folder), pixels, self.size.batch_size, epochs)
        yield timed(f"ResNet-50, {self.size.files:,} files, epochs: {epochs}", study.seconds, total, "0.8")
        own = float(study.trials[0]["training_seconds"])
        yield timed("a mean epoch; the peer's last, which also decodes the files", own / epochs, times[-1], "")


CHECKS = ["tests", "study", "resume", "predict"]
STEPS = ["resnet", "dinov2", "vgg"]
BENCHMARKS = [*STEPS, "default", "paper", "probe", "tune"]


def line(row: Row) -> str:
    return f"| {' | '.join(row + [''] * (7 - len(row)))} |"


def run_part(check: Check, log: TextIO, deadline: float, name: str) -> list[Row]:
    """Prints the rows of a part as they come, and returns them. A failure ends only this part."""
    rows: list[Row] = []
    part = Part(name, log, min(check.size.part_seconds, deadline - time.monotonic()))

    def add(row: Row, details: str = "") -> None:
        rows.append([name, *row])
        text = f"{line(rows[-1])} after {part.age:.0f} s\n{details}".strip()
        part.log(text)
        print("\n  ".join(words[:200] for words in text.splitlines()), flush=True)

    if deadline <= time.monotonic():
        add(["no time was left", "NOT RUN"])
        return rows
    function: Callable[[Part], Iterator[Row]] = getattr(check, name)
    try:
        for row in function(part):
            add(row)
    except Exception as error:
        part.log(traceback.format_exc())
        reason, _, details = (str(error) if isinstance(error, Failure) else repr(error)).partition("\n")
        add([reason, "FAILED"], details)
    return rows


def set_environment(work: Path, simulated_gpu: Path | None) -> None:
    """Keeps the files of all programs in `work`."""
    os.chdir(work)
    for name in ["TMPDIR", "HEATSWEEP_CACHE", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME"]:
        os.environ[name] = tempfile.mkdtemp(dir=work)
    os.environ |= {"HF_HUB_OFFLINE": "1", "PYTHONUNBUFFERED": "1"}
    if simulated_gpu:
        (work / "nvidia0").touch()
        os.environ["SIMULATED_BFLOAT16"] = "0"
        os.environ |= {"HEATSWEEP_DEVICES": str(work), "PYTHONPATH": str(simulated_gpu), "OMP_NUM_THREADS": "1"}
    torch = importlib.util.find_spec("torch")
    if not torch or not torch.origin or not torch.cached:
        sys.exit(f"check: {sys.executable} has no PyTorch; run this with a Python that has")
    # Compiling PyTorch in each process would take longer than most of the work.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if not Path(torch.cached).exists():
        os.environ.setdefault("PYTHONPYCACHEPREFIX", str(work / "bytecode"))
    # The archive has no OpenMP, which would take the place of a newer one. PyTorch has its own.
    if not ctypes.util.find_library("gomp"):
        paths = [os.environ.get("LD_LIBRARY_PATH"), str(Path(torch.origin).with_name("lib"))]
        os.environ["LD_LIBRARY_PATH"] = ":".join(filter(None, paths))


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser("check", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    parser.add_argument("--logs", type=Path, default="gpu-check-logs", help="the folder for log.txt and results.md")
    sizes = "short (default) ends within 8 minutes, full has whole studies, and tiny is for a simulated GPU"
    parser.add_argument("--size", choices=SIZES, default="short", help=sizes)
    parser.add_argument("--seconds", type=int, help="the time limit of the whole run, instead of one for each part")
    parser.add_argument("--simulated-gpu", type=Path, metavar="FOLDER", help="set by scripts/gpu-check --simulate")
    options = parser.parse_args()
    for name in set(options.parts) - {*CHECKS, *BENCHMARKS}:
        parser.error(f"unknown part '{name}'; choose from {', '.join(CHECKS + BENCHMARKS)}")
    return options


def main() -> None:
    options, start = parse(), time.monotonic()
    size = SIZES[options.size]
    if options.seconds:
        size = replace(size, seconds=options.seconds, part_seconds=options.seconds)
    logs = options.logs.resolve()
    logs.mkdir(parents=True, exist_ok=True)
    chosen = options.parts or CHECKS + BENCHMARKS
    checks, benchmarks = ([name for name in names if name in chosen] for names in (CHECKS, BENCHMARKS))
    inputs = ["inputs"] if set(benchmarks) - set(STEPS) else []
    folder = tempfile.TemporaryDirectory(prefix="hs", ignore_cleanup_errors=True)
    with folder as work, (logs / "log.txt").open("a", encoding="utf-8") as log:
        set_environment(Path(work), options.simulated_gpu and options.simulated_gpu.resolve())
        run = partial(run_part, Check(size, bool(options.simulated_gpu)), log, start + size.seconds)
        with ThreadPoolExecutor(len(CHECKS) + 1) as pool:
            results = list(pool.map(run, inputs + checks))
        rows = [row for result in results + [run(name) for name in benchmarks] for row in result]
    header = [["part", "work", "outcome", "heatsweep", "peer", "ratio", "target"], ["---"] * 7]
    note = "simulated GPU, whose times mean nothing" if options.simulated_gpu else "real GPU"
    title = f"Size {options.size}, {note}, {time.monotonic() - start:.0f} s. Logs: {logs}"
    table = "\n".join(["", title, "", *map(line, header + rows)])
    with (logs / "results.md").open("a", encoding="utf-8") as file:
        print(table, file=file)
    print(table)
    sys.exit(any(row[2] in ("FAILED", "NOT RUN") for row in rows))


if __name__ == "__main__":
    main()
