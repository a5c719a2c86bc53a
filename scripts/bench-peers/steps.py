"""Measures training steps of heatsweep and PyTorch alternately.

This way, changes in the speed of a shared machine affect both. heatsweep has two turns per round, one before each of PyTorch's
memory formats.
"""

import statistics
import sys
from pathlib import Path

import machine

OURS, NCHW, CHANNELS_LAST = "heatsweep", "torch", "torch, channels last"
TURNS = [OURS, NCHW, OURS, CHANNELS_LAST]
LOSSES = ["cce", "heatmap"]
# Measured only in heatsweep, relative to cross-entropy.
CONTRASTIVE = "contrastive"

# Rounds and settings (batch size, threads, losses, measured steps) per network.
PLANS = {
    "compact": (4, [(16, 1, [*LOSSES, CONTRASTIVE], 20), (16, 2, LOSSES, 20)]),
    "vgg16": (3, [(8, 1, LOSSES, 4), (8, 2, LOSSES, 5), (1, 1, ["heatmap"], 8), (1, 2, ["heatmap"], 12)]),
    "resnet18": (3, [(8, 1, [*LOSSES, CONTRASTIVE], 4)]),
}
# The same for heatsweep with PyTorch's operators.
DEVICE_PLANS = {
    "torch-cpu": {"compact": (3, [(16, 1, LOSSES, 20)]), "resnet18": (3, [(8, 1, LOSSES, 4)])},
}


def plans(device):
    return DEVICE_PLANS.get(device, PLANS)


def command(engine, bench, device):
    peer = [sys.executable, Path(__file__).with_name("torch_step.py")]
    return {
        OURS: [bench, "step", "--device", device, "--python", sys.executable],
        NCHW: peer,
        CHANNELS_LAST: [*peer, "--channels-last"],
    }[engine]


def measure(model, bench, rounds=None, device="cpu"):
    """Returns a row per engine and setting, and a list of failures."""
    default_rounds, settings = plans(device)[model]
    rounds = rounds or default_rounds
    runs, failures = {}, {}
    for number in range(rounds):
        for batch_size, threads, losses, steps in settings:
            for engine in TURNS:
                for loss in losses:
                    if loss == CONTRASTIVE and engine != OURS:
                        continue
                    key = (engine, loss, batch_size, threads)
                    options = ["--model", model, "--loss", loss, "--batch-size", batch_size, "--threads", threads]
                    try:
                        result = machine.run(
                            [*command(engine, bench, device), *options, "--steps", steps], threads
                        )
                        runs.setdefault(key, []).append(result)
                    except machine.MeasurementFailed as failure:
                        failures[key] = str(failure)
            print(
                f"{model}, batch size {batch_size}, {threads} thread{'s' * (threads > 1)}: round {number + 1} of {rounds}",
                file=sys.stderr,
            )
    lines = [
        f"{model}, {loss}, batch size {batch_size}, {threads} threads, {engine}: {reason}"
        for (engine, loss, batch_size, threads), reason in failures.items()
    ]
    return [row(model, *key, series) for key, series in runs.items()], lines


def row(model, engine, loss, batch_size, threads, series):
    return {
        "model": model,
        "engine": engine,
        "version": series[0]["engine"],
        "loss": loss,
        "batch_size": batch_size,
        "threads": threads,
        "ms_per_image_median": round(statistics.median(run["ms_per_image_median"] for run in series), 3),
        "ms_per_image_min": min(run["ms_per_image_min"] for run in series),
        "peak_rss_mb": max(run["peak_rss_mb"] for run in series),
        "medians": [run["ms_per_image_median"] for run in series],
        "device": series[0].get("device"),
    }


def find(rows, engine, model, loss, batch_size, threads):
    criteria = {"engine": engine, "model": model, "loss": loss, "batch_size": batch_size, "threads": threads}
    return next((row for row in rows if criteria.items() <= row.items()), None)


def faster_peer(rows, model, loss, batch_size, threads):
    """PyTorch with its faster memory format, or None unless both were measured."""
    peers = [find(rows, engine, model, loss, batch_size, threads) for engine in (NCHW, CHANNELS_LAST)]
    return min(peers, key=lambda peer: peer["ms_per_image_median"]) if all(peers) else None


def to_peer(rows, model, loss, batch_size, threads):
    """heatsweep's time relative to PyTorch with its faster memory format, or None."""
    ours = find(rows, OURS, model, loss, batch_size, threads)
    peer = faster_peer(rows, model, loss, batch_size, threads)
    return ours["ms_per_image_median"] / peer["ms_per_image_median"] if ours and peer else None


def to_cce(rows, engine, model, loss, batch_size, threads):
    """The time of a loss relative to cross-entropy: the median over consecutive runs, or None."""
    cce, other = (find(rows, engine, model, name, batch_size, threads) for name in ("cce", loss))
    if not cce or not other:
        return None
    return statistics.median(b / a for a, b in zip(cce["medians"], other["medians"]))
