#!/usr/bin/env python3
"""Compares heatsweep with PyTorch in Float32 and in bfloat16 (`autocast`), alternately on one core: a frozen pass of DINOv2-small, and training steps.

    precision.py [--bench PROGRAM] [--rounds N]

Needs PyTorch, transformers, and a CPU with instructions for bfloat16. Prints the times behind the manual's speed.md, in milliseconds per image.
"""

import argparse
import os
import statistics
import sys
import time
from pathlib import Path

import torch
from transformers import AutoModel

import machine

BATCH_SIZE = 8


def torch_pass(network, is_mixed):
    images = torch.randn(BATCH_SIZE, 3, 224, 224)
    times = []
    with torch.no_grad(), torch.autocast("cpu", torch.bfloat16, enabled=is_mixed):
        for _ in range(4):
            start = time.perf_counter()
            network(pixel_values=images)
            times.append((time.perf_counter() - start) * 1000 / BATCH_SIZE)
    return statistics.median(times[1:])


def milliseconds(*command):
    return machine.run([*command, "--batch-size", BATCH_SIZE], threads=1)["ms_per_image_median"]


def print_row(title, rounds, *measurements):
    """The measurements are those of heatsweep and PyTorch in Float32, then in bfloat16. That of heatsweep in bfloat16 may be None."""
    runs = [[measure() if measure else None for measure in measurements] for _ in range(rounds)]
    cells = [f"{statistics.median(times):.0f}" if times[0] else "" for times in zip(*runs)]
    ratio = statistics.median((ours_mixed or ours) / peer_mixed for ours, _, ours_mixed, peer_mixed in runs)
    print(f"| {title} | {' | '.join(cells)} | {ratio:.2f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bench", default=machine.BENCH, help="the program heatsweep-bench, which `scripts/bench help` builds")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    os.sched_setaffinity(0, machine.cores()[:1])
    torch.set_num_threads(1)
    print("| | heatsweep | PyTorch | heatsweep, bfloat16 | PyTorch, bfloat16 | ratio to the last |\n|---|---|---|---|---|---|")
    network = AutoModel.from_pretrained("facebook/dinov2-small").eval()
    frozen = [options.bench, "pass", "--model", "dinov2_small"]
    print_row(
        "DINOv2-small, frozen pass",
        options.rounds,
        lambda: milliseconds(*frozen),
        lambda: torch_pass(network, is_mixed=False),
        lambda: milliseconds(*frozen, "--bfloat16"),
        lambda: torch_pass(network, is_mixed=True),
    )
    for model, title in [("vgg16", "VGG16"), ("resnet18", "ResNet-18")]:
        settings = ["--model", model, "--steps", 3]
        peer = [sys.executable, Path(__file__).with_name("torch_step.py"), *settings, "--channels-last"]
        print_row(
            f"{title}, training step",
            options.rounds,
            lambda: milliseconds(options.bench, "step", *settings),
            lambda: milliseconds(*peer),
            None,
            lambda: milliseconds(*peer, "--bfloat16"),
        )


if __name__ == "__main__":
    main()
