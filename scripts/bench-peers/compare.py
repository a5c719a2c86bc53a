#!/usr/bin/env python3
"""Measures heatsweep and PyTorch, and checks heatsweep's performance targets.

Called by scripts/bench.
"""

import argparse
import json
import sys
from pathlib import Path

import keras_peer
import machine
import optuna_peer
import steps
import tables
import targets

# Benchmarks of more than a training step.
OTHERS = ["sweep", "overhead"]


def parse():
    parser = argparse.ArgumentParser(prog="scripts/bench", description=__doc__.splitlines()[0])
    parser.add_argument("--bench", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--study", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--only", choices=["compact", "vgg16", "resnet18", *OTHERS], action="append", help="run only this benchmark; repeatable")
    parser.add_argument(
        "--device",
        choices=["cpu", "torch-cpu"],
        default="cpu",
        help="torch-cpu measures only training steps, with PyTorch's operators in heatsweep (default: cpu)",
    )
    parser.add_argument("--rounds", type=positive, help="rounds per benchmark (default: 4 for compact, 3 for vgg16 and resnet18, 1 for sweep)")
    parser.add_argument("--keras", action="store_true", help="also measure the Keras step of the paper's author (installs TensorFlow)")
    parser.add_argument(
        "--json", nargs="?", const="-", metavar="FILE", help="print JSON instead of tables, or write it to a file in addition to the tables"
    )
    options = parser.parse_args()
    available = [*steps.plans(options.device), *(OTHERS if options.device == "cpu" else [])]
    for name in options.only or []:
        if name not in available:
            parser.error(f"--only {name} is not available with --device {options.device}; choose from {', '.join(available)}")
    options.only = options.only or available
    if options.json not in (None, "-"):
        try:
            # Check this first, so that no measurements are lost.
            open(options.json, "a").close()
        except OSError as error:
            sys.exit(f"scripts/bench: {options.json}: {error.strerror}")
    return options


def positive(text):
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"expected a number from 1, found '{text}'")
    return int(text)


def run_benchmark(name, missing, measure):
    """The result of a benchmark, or None after adding the reason to `missing`."""
    print(f"measuring: {name}", file=sys.stderr)
    try:
        return measure()
    except machine.MeasurementFailed as failure:
        missing.append(f"{name}: {failure}")
        return None


def measure(options):
    chosen = options.only
    result = {"machine": machine.description(), "steps": [], "not_measured": []}
    missing = result["not_measured"]
    for model in steps.plans(options.device):
        if model in chosen:
            rows, failures = steps.measure(model, options.bench, options.rounds, options.device)
            result["steps"] += rows
            missing += failures
    if "sweep" in chosen:
        command = [options.bench, "sweep", options.study, "--rounds", options.rounds or 1]
        result["sweep"] = run_benchmark("sweep", missing, lambda: machine.run(command, 2))
    if "overhead" in chosen:
        command = [options.bench, "sweep", "--trials", 2000, "--workers", 2]
        result["overhead"] = run_benchmark("overhead", missing, lambda: machine.run(command, 2))
        result["optuna"] = run_benchmark("Optuna", missing, optuna_peer.measure)
    if options.keras:
        result["keras"] = run_benchmark("keras", missing, keras_peer.measure)
    if options.device == "cpu":
        result["targets"] = targets.check(
            result["steps"], result.get("sweep"), result.get("overhead"), (result.get("keras") or {}).get("eager")
        )
    else:
        result["targets"] = targets.check_device(result["steps"])
    return result


def main():
    options = parse()
    if note := machine.busy_note():
        print(f"scripts/bench: {note}", file=sys.stderr)
    result = measure(options)
    if options.json == "-":
        print(json.dumps(result))
        return
    if options.json:
        Path(options.json).write_text(json.dumps(result, indent=1) + "\n")
    print(tables.everything(result))


if __name__ == "__main__":
    main()
