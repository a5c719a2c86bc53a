#!/usr/bin/env python3
"""Times what users run most, beside the fastest other way to do it, on one core. Called by scripts/bench.

Both sides take turns, and the table has the median of their wall-clock times.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path

import everyday_files as files
import everyday_peers as peers
import numpy as np
from everyday_runtime import pixels

# Returns the seconds of one unit of work.
Timer = Callable[[], float]

# The work, heatsweep's timer, and those of the peers by name.
Row = tuple[str, Timer, Mapping[str, Timer]]


def seconds(work: Callable[[], object], count: int = 1) -> float:
    start = time.perf_counter()
    for _ in range(count):
        work()
    return (time.perf_counter() - start) / count


def execute(*command: object) -> str:
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"{command[0]}: {result.stderr}")
    return result.stdout


def cold(*arguments: object) -> float:
    """Times a command of heatsweep with an empty cache."""
    shutil.rmtree("cache", ignore_errors=True)
    return warm(*arguments)


def warm(*arguments: object) -> float:
    shutil.rmtree("output", ignore_errors=True)
    output = ["--output", "output"] if arguments[0] == "run" else []
    return seconds(lambda: execute("heatsweep", *arguments, *output, "--cache", "cache"))


def passes(_: Path | None) -> Iterator[Row]:
    def own(model: str) -> float:
        timing = json.loads(execute("heatsweep-bench", "pass", "--model", model, "--steps", 1))
        return float(timing["ms_per_image_median"]) / 1000

    for title, model in [("DINOv2-small", "dinov2_small"), ("ResNet-50", "resnet50")]:
        timers = {name: partial(seconds, run, 8) for name, run in peers.runtimes(model).items()}
        yield f"a pass of {title}", partial(own, model), timers


def runs(source: Path | None) -> Iterator[Row]:
    for count in (120, 1000):
        folder = files.images(source, count)
        peer = partial(seconds, partial(execute, sys.executable, peers.__file__, folder))
        own = partial(cold, "run", folder, "--patients", "none")
        yield f"`run FOLDER`, {count:,} images", own, {"transformers and scikit-learn": peer}


def predictions(source: Path | None) -> Iterator[Row]:
    import heatsweep

    warm("run", files.study(source, arms=1))
    study = heatsweep.load("output")
    image = pixels(files.listing(files.images(source, 120))[0])
    study.predict(image)
    peer = peers.runtimes("dinov2_small", image)["ONNX Runtime"]
    own = partial(seconds, partial(study.predict, image), 10)
    yield "`predict` from Python, one image", own, {"ONNX Runtime": partial(seconds, peer, 10)}


def commands(source: Path | None) -> Iterator[Row]:
    """The commands that use a model, each against a script that starts ONNX Runtime."""
    import heatsweep

    warm("run", files.study(source, arms=1))
    study = heatsweep.load("output")
    folder = files.images(source, 120)
    images = [pixels(file) for file in files.listing(folder)]
    peer = peers.runtimes("dinov2_small", images[0])["ONNX Runtime"]
    study.predict(images[0])
    own = partial(seconds, partial(study.predict, np.stack(images)))
    yield "`predict` from Python, 120 images", own, {"ONNX Runtime": lambda: 120 * seconds(peer, 30)}
    script = Path(__file__).with_name("everyday_runtime.py")
    for title, path in [("one image", files.listing(folder)[0]), ("120 images", folder)]:
        own = partial(seconds, partial(execute, "heatsweep", "predict", "output", path))
        other = partial(seconds, partial(execute, sys.executable, script, "peer.onnx", path))
        yield f"`heatsweep predict`, {title}", own, {"ONNX Runtime": other}
    own = partial(seconds, partial(execute, "heatsweep", "export", "output", "--output", "own.onnx"))
    yield "`heatsweep export`", own, {"`torch.onnx.export`": partial(seconds, partial(peers.export, peers.dino()))}


def probes(source: Path | None) -> Iterator[Row]:
    few, many = (files.study(source, arms) for arms in (5, 15))
    warm("run", few)
    peer = partial(seconds, peers.probe(files.images(source, 120)), 3)
    yield "a further linear probe", lambda: (warm("run", many) - warm("run", few)) / 50, {"PyTorch": peer}


def checks(_: Path | None) -> Iterator[Row]:
    def own(few: Path, many: Path) -> float:
        return (cold("check", many, "--patients", "none") - cold("check", few, "--patients", "none")) / 60

    kinds = [("DICOM file of 5", "dcm"), ("PNG file of 4", "png"), ("JPEG photograph of 12", "jpg")]
    for title, suffix in kinds:
        peer = "pydicom" if suffix == "dcm" else "Pillow"
        few, many = (files.scans(suffix, count) for count in (40, 100))
        timer = partial(seconds, partial(pixels, files.listing(few)[0]), 10)
        yield f"`check`, a further {title} megapixels", partial(own, few, many), {peer: timer}


GROUPS = {"pass": passes, "run": runs, "predict": predictions, "use": commands, "probe": probes, "check": checks}


def line(row: Row, rounds: int) -> str:
    title, own, others = row
    timers = {"heatsweep": own, **others}
    times = [{name: timer() for name, timer in timers.items()} for _ in range(rounds)]
    medians = {name: statistics.median(result[name] for result in times) for name in timers}
    peer = min(others, key=medians.__getitem__)
    pair = medians["heatsweep"], medians[peer]
    cells = [f"{value:.0f} s" if value > 10 else f"{1000 * value:.0f} ms" for value in pair]
    return f"| {title} | {cells[0]} | {peer}, {cells[1]} | {pair[0] / pair[1]:.2f} |"


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench everyday", description=__doc__)
    parser.add_argument("--only", choices=GROUPS, action="append", help="repeatable")
    parser.add_argument("--images", type=Path, help="a folder with two classes of 500 images (default: drawn ones)")
    parser.add_argument("--rounds", type=int, help="default: 1 for run, and otherwise 3")
    options = parser.parse_args()
    source = options.images and options.images.resolve()
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    execute("heatsweep", "fetch", peers.DINO)
    # Neither side may spend time on downloads.
    peers.dino()
    os.environ["HF_HUB_OFFLINE"] = "1"
    print("| work | heatsweep | fastest peer | ratio |\n|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        for name in options.only or GROUPS:
            for row in GROUPS[name](source):
                print(line(row, options.rounds or (1 if name == "run" else 3)), flush=True)


if __name__ == "__main__":
    main()
