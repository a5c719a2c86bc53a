#!/usr/bin/env python3
"""Measures what limits a large study, on generated images. It needs no GPU. The manual's speed.md has some results.

    large_study.py loader      CPU time for loading and augmenting an image with its mask, against torchvision
    large_study.py operators   operators in a step of ResNet-50 with a heatmap loss, against PyTorch
    large_study.py memory      private memory of a worker per further image, for some mitigations
    large_study.py phases      time and memory of a study of 200,000 images that is killed once; takes 15 minutes

Needs PyTorch and torchvision.
"""

import argparse
import contextlib
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import torch
from PIL import Image
from torch.utils._python_dispatch import TorchDispatchMode

import machine
import torch_step
from folders import stub_torchvision

OPERATOR_NAMES = stub_torchvision()
from torchvision import tv_tensors  # noqa: E402
from torchvision.transforms import v2  # noqa: E402

AUGMENTATION = {"flip": "horizontal", "shift": 0.05, "rotation": 10}
MASK_COUNT = 50


def write_study(count, side, arms, **fields):
    """Writes a study file, and its images unless they exist. Each patient has three images."""
    folder = Path(f"images-{count}-{side}")
    if not folder.exists():
        folder.mkdir()
        random = np.random.default_rng(0)
        y, x = np.mgrid[:side, :side] / side
        for mask in range(MASK_COUNT):
            is_inside = np.hypot(y - random.uniform(0.4, 0.6), x - random.uniform(0.4, 0.6)) < random.uniform(0.2, 0.35)
            Image.fromarray(np.uint8(255) * is_inside).save(folder / f"{mask}.png")
        rows = ["image,label,mask,patient"]
        for image in range(count):
            label = image // 3 % 2
            pixels = random.integers(0, 230, (16, 16, 3), np.uint8) + np.uint8(8 * label)
            Image.fromarray(pixels).resize((side, side), Image.BILINEAR).save(folder / f"{image}.jpg")
            rows.append(f"{image}.jpg,{['normal', 'sick'][label]},{random.integers(MASK_COUNT)}.png,p{image // 3}")
        (folder / "all.csv").write_text("\n".join(rows))
    split = {"training": 0.8, "validation": 0.1, "test": 0.1}
    data = {"table": f"{folder}/all.csv", "size": [side, side], "split": split}
    experiment = {"name": "e", "data": data, "arms": [{"name": arm, "mitigation": arm} for arm in arms]}
    Path("study.yaml").write_text(json.dumps({"name": "large", "trials_per_arm": 1, **fields, "experiments": [experiment]}))
    return folder


def torchvision_milliseconds(samples):
    """The CPU time per sample for transforms and batching. As in heatsweep, the files are decoded beforehand."""
    affine = v2.RandomAffine(AUGMENTATION["rotation"], [AUGMENTATION["shift"]] * 2, interpolation=v2.InterpolationMode.BILINEAR)
    transform = v2.Compose([v2.RandomHorizontalFlip(), affine, v2.ToImage(), v2.ToDtype(torch.float32, scale=True)])
    start = time.process_time()
    for first in range(0, len(samples), 32):
        torch.utils.data.default_collate([transform(*sample) for sample in samples[first : first + 32]])
    return (time.process_time() - start) * 1000 / len(samples)


def loader(options):
    folder = write_study(600, 224, ["energy"], model="resnet50", batch_size=32, augmentation=AUGMENTATION)
    files = [(folder / f"{image}.jpg", folder / f"{image % MASK_COUNT}.png") for image in range(256)]
    pictures = [[Image.open(file).copy() for file in pair] for pair in files]
    tensors = [(tv_tensors.Image(image), tv_tensors.Mask(mask)) for image, mask in pictures]
    command = [options.bench, "loader", "study.yaml", "--device", "torch-cpu", "--python", sys.executable]
    rounds = []
    for _ in range(3):
        ours = machine.run(command, threads=len(machine.cores()))
        peer = min(torchvision_milliseconds(tensors), torchvision_milliseconds(pictures))
        rounds.append((ours["ms_per_image"], ours["ms_per_image_on_training_thread"], peer))
    total, own, peer = map(statistics.median, zip(*rounds))
    print(f"heatsweep {total:.2f} ms, torchvision {peer:.2f} ms, ratio {total / peer:.2f}; on the training thread {own / total:.0%}")


class OperatorCount(TorchDispatchMode):
    """Counts operators except views and allocations, as heatsweep does."""

    count = 0

    def __torch_dispatch__(self, function, types, args=(), kwargs=None):
        self.count += not (function.is_view or re.search("empty|view|profiler", str(function)))
        return function(*args, **(kwargs or {}))


def operators(options):
    network = torch_step.ResNet(*torch_step.RESNETS["resnet50"])
    adam = torch.optim.AdamW(network.parameters(), fused=True)
    images, labels, outside = torch.randn(2, 3, 224, 224), torch.tensor([0, 1]), torch.rand(2, 7, 7)
    # The first step creates the state of the optimizer.
    for _ in range(2):
        with OperatorCount() as peer:
            adam.zero_grad()
            torch_step.heatmap_objective(*network(images), labels, outside).backward()
            adam.step()
    settings = ["--model", "resnet50", "--batch-size", 2, "--steps", 1, "--device", "torch-cpu", "--python", sys.executable]
    ours = machine.run([options.bench, "step", *settings], threads=1)["device"]["operators"]
    print(f"heatsweep {ours} operators, PyTorch {peer.count}, ratio {ours / peer.count:.2f}")


def private_megabytes(process):
    with contextlib.suppress(OSError, TypeError):
        return int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{process}/status").read_text())[1]) * 1024 / 1e6
    return 0


def children(process):
    with contextlib.suppress(OSError):
        return [int(child) for file in Path(f"/proc/{process}/task").glob("*/children") for child in file.read_text().split()]
    return []


def watch(options, output, workers):
    """Runs the study, and yields its process, the private memory of that, and the largest one of a worker."""
    command = [options.heatsweep, "run", "study.yaml", "--output", output, "--workers", str(workers), "--cache", "cache"]
    with open("run.log", "a") as log, subprocess.Popen(command, stdout=log, stderr=log) as run:
        while run.poll() is None:
            yield run, private_megabytes(run.pid), max(map(private_megabytes, children(run.pid)), default=0)
            time.sleep(0.1)
    if run.returncode > 0:
        sys.exit(Path("run.log").read_text())


def memory(options):
    for mitigation in options.mitigations:
        peaks = []
        for count in options.counts:
            write_study(count, options.size, [mitigation], model=options.model, trainable_layers="head")
            with tempfile.TemporaryDirectory() as output:
                peaks.append(max(worker for _, _, worker in watch(options, output, workers=1)))
        slope = 1000 * (peaks[1] - peaks[0]) / (options.counts[1] - options.counts[0])
        print(f"{mitigation}: {peaks[0]:.0f} and {peaks[1]:.0f} MB, {slope:.1f} KB per further image", flush=True)


def phases(options):
    layers = ["conv 3x3x8", "pool", "conv 3x3x16", "pool", "global average", "dense 2"]
    write_study(200_000, 32, ["none", "energy"], model={"layers": layers}, epochs=2, batch_size=64, augmentation=AUGMENTATION)
    samples = {}
    for attempt in "first run", "resumed run":
        phase = "preparation"
        for run, coordinator, worker in watch(options, "output", workers=2):
            # Smaller processes are shell commands.
            if worker > 20:
                phase = "trials"
            elif phase == "trials":
                phase = "report"
            samples.setdefault(f"{attempt}, {phase}", []).append((time.monotonic(), coordinator, worker))
            if attempt == "first run" and len(list(Path("output/models").glob("*/checkpoint*.safetensors"))) >= 2:
                for process in [run.pid, *children(run.pid)]:
                    os.kill(process, signal.SIGKILL)
    print("| phase | seconds | coordinator, MB | worker, MB |\n|---|---|---|---|")
    for phase, rows in samples.items():
        times, coordinator, worker = zip(*rows)
        print(f"| {phase} | {times[-1] - times[0]:.0f} | {max(coordinator):.0f} | {max(worker):.0f} |")


def main():
    measurements = {function.__name__: function for function in (loader, operators, memory, phases)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--heatsweep", type=os.path.abspath, default=Path(__file__).resolve().parents[2] / ".build/release/heatsweep")
    parser.add_argument("--bench", type=os.path.abspath, default=machine.BENCH, help="the program heatsweep-bench, which `scripts/bench help` builds")
    parser.add_argument("--directory", help="an existing directory in which images and results are kept")
    group = parser.add_argument_group("options of memory")
    group.add_argument("--model", default="timm/resnet18.a1_in1k")
    group.add_argument("--size", type=int, default=96)
    group.add_argument("--counts", type=int, nargs=2, default=[3000, 9000])
    group.add_argument("--mitigations", nargs="+", default=["region_ensemble", "background_exchange", "cam_variance"])
    options = parser.parse_args()
    torch.set_num_threads(1)
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(options.directory or directory)
        measurements[options.measurement](options)


if __name__ == "__main__":
    main()
