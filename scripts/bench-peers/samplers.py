#!/usr/bin/env python3
"""Compares the sampler `bayesian` with Optuna's TPESampler and GPSampler, on test functions with mixed search spaces.

    samplers.py [--bench PROGRAM] [--trials N] [--seeds N]

Needs optuna, scikit-learn, scipy and torch, and the program heatsweep-bench, which scripts/bench builds. Prints a
table: the median of the lowest value that each search has found, and the one-sided Mann-Whitney p for heatsweep being worse than the
better sampler of Optuna. All samplers have their default settings.
"""

import argparse
import dataclasses
import functools
import json
import math
import statistics
import subprocess
import typing

import numpy as np
import optuna
from scipy.stats import mannwhitneyu
from sklearn import datasets, model_selection, preprocessing, svm

import machine


@dataclasses.dataclass
class Problem:
    """A function to minimize.

    space       a list of choices, or a pair of bounds, by setting. As in study files, ranges are logarithmic unless they begin at 0
    conditions  for a setting that is not always active, the values of the first setting with which it is
    """

    name: str
    space: dict
    function: typing.Callable
    conditions: dict = dataclasses.field(default_factory=dict)

    def is_active(self, setting, first_value):
        return setting not in self.conditions or first_value in self.conditions[setting]


def rosenbrock(x, y):
    return (100 * (y - x**2) ** 2 + (x - 1) ** 2) / 300


def six_hump_camel(x, y):
    return ((4 - 2.1 * x**2 + x**4 / 3) * x**2 + x * y + (4 * y**2 - 4) * y**2) / 10


def beale(x, y):
    x, y = x / 2, y / 2
    return ((1.5 - x + x * y) ** 2 + (2.25 - x + x * y**2) ** 2 + (2.625 - x + x * y**3) ** 2) / 50


def func_c(values):
    """Func-2C and Func-3C (Ru et al., 2020, "Bayesian optimisation over multiple continuous and categorical inputs")."""
    x, y = 4 * values["x"] - 2, 4 * values["y"] - 2
    terms = dict(a=rosenbrock(x, y), b=six_hump_camel(x, y), c=beale(x, y), d=beale(x, y), e=beale(x, y))
    third_terms = dict(a=5 * terms["b"], b=2 * terms["a"], c=2 * terms["c"], d=3 * terms["c"])
    return terms[values["h1"]] + terms[values["h2"]] + third_terms.get(values.get("h3"), 0)


def mixed_ackley(values):
    """Ten binary and three continuous inputs (Daulton et al., 2022), with the optimum moved off the center of the ranges."""
    x = np.array([values[f"h{i}"] == "ab"[i % 2] for i in range(10)] + [2 * values[f"x{i}"] - 0.6 for i in range(3)], dtype=float)
    return 20 + math.e - 20 * math.exp(-0.2 * math.sqrt(np.mean(x**2))) - math.exp(np.mean(np.cos(2 * math.pi * x)))


def mixed_hartmann(values):
    """The Hartmann function in six dimensions (Dixon and Szegö, 1978), of which two are categorical and two are integers."""
    weights = np.array([1, 1.2, 3, 3.2])
    scales = np.array([[10, 3, 17, 3.5, 1.7, 8], [0.05, 10, 17, 0.1, 8, 14], [3, 3.5, 1.7, 10, 17, 8], [17, 8, 0.05, 10, 0.1, 14]])
    centers = 1e-4 * np.array([
        [1312, 1696, 5569, 124, 8283, 5886], [2329, 4135, 8307, 3736, 1004, 9991],
        [2348, 1451, 3522, 2883, 3047, 6650], [4047, 8828, 8732, 5743, 1091, 381]])
    levels = dict(a=0.6, b=0.2, c=0.8, d=0.4)
    x = np.array([levels[values["h1"]], levels[values["h2"]], values["n1"] / 10, values["n2"] / 10, values["x"], values["y"]])
    return float(-weights @ np.exp(-(scales * (x - centers) ** 2).sum(axis=1)))


@functools.cache
def digits(scaling):
    images, labels = datasets.load_digits(return_X_y=True)
    scale = dict(none=lambda x: x, standard=preprocessing.scale, unit=preprocessing.normalize)[scaling]
    return model_selection.train_test_split(scale(images), labels, train_size=300, test_size=900, random_state=0)


def support_vector_machine(values):
    """The validation error in percent on scikit-learn's digits."""
    training, validation, training_labels, validation_labels = digits(values["scaling"])
    model = svm.SVC(C=values["C"], kernel=values["kernel"], gamma=values.get("gamma", 1), degree=int(values.get("degree", 3)))
    return 100 * (1 - model.fit(training, training_labels).score(validation, validation_labels))


UNIT = (0.0, 1.0)

PROBLEMS = [
    Problem("Func-2C", dict(h1=list("abc"), h2=list("abcde"), x=UNIT, y=UNIT), func_c),
    Problem("Func-3C", dict(h1=list("abc"), h2=list("abcde"), h3=list("abcd"), x=UNIT, y=UNIT), func_c),
    Problem("mixed Ackley", {f"h{i}": list("ab") for i in range(10)} | {f"x{i}": UNIT for i in range(3)}, mixed_ackley),
    Problem("mixed Hartmann", dict(h1=list("abcd"), h2=list("abcd"), n1=(0, 10), n2=(0, 10), x=UNIT, y=UNIT), mixed_hartmann),
    Problem(
        "SVM on digits",
        dict(kernel=["linear", "poly", "rbf", "sigmoid"], scaling=["none", "standard", "unit"], C=(1e-3, 1e3), gamma=(1e-5, 10.0), degree=(2, 5)),
        support_vector_machine, conditions=dict(gamma=["poly", "rbf", "sigmoid"], degree=["poly"])),
]


def search_space(problem):
    """The problem as a `SearchSpace` in JSON."""
    def distribution(values):
        if isinstance(values, list):
            return {"categorical": {"_0": values}}
        return {"integer" if isinstance(values[0], int) else "float": dict(low=values[0], high=values[1])}

    def subspace(choices):
        first_value = next(iter(choices.values()), None)
        return dict(choices=choices, dimensions=[i for i, setting in enumerate(problem.space) if problem.is_active(setting, first_value)])

    first, first_values = next(iter(problem.space.items()))
    return dict(
        dimensions=[dict(name=setting, distribution=distribution(values)) for setting, values in problem.space.items()],
        subspaces=[subspace({first: value}) for value in first_values] if problem.conditions else [subspace({})])


def search_with_heatsweep(command, problem, trials, seed):
    request = dict(space=search_space(problem), seed=seed, values=[], objectives=[])
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as sampler:
        for _ in range(trials):
            print(json.dumps(request), file=sampler.stdin, flush=True)
            request["values"].append(json.loads(sampler.stdout.readline()))
            request["objectives"].append(-problem.function(request["values"][-1]))
    return -max(request["objectives"])


def search_with_optuna(sampler, problem, trials, seed):
    def suggest(trial, setting, values):
        if isinstance(values, list):
            return trial.suggest_categorical(setting, values)
        return (trial.suggest_int if isinstance(values[0], int) else trial.suggest_float)(setting, *values, log=values[0] > 0)

    def objective(trial):
        for setting, values in problem.space.items():
            if problem.is_active(setting, next(iter(trial.params.values()), None)):
                suggest(trial, setting, values)
        return problem.function(trial.params)

    study = optuna.create_study(sampler=sampler(seed=seed))
    study.optimize(objective, n_trials=trials)
    return study.best_value


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bench", default=machine.BENCH, help="the program heatsweep-bench, which `scripts/bench help` builds")
    parser.add_argument("--trials", type=int, default=60)
    parser.add_argument("--seeds", type=int, default=10)
    arguments = parser.parse_args()
    optuna.logging.set_verbosity(optuna.logging.ERROR)
    searches = [functools.partial(search_with_heatsweep, [arguments.bench, "sampler"])] + [
        functools.partial(search_with_optuna, sampler) for sampler in [optuna.samplers.TPESampler, optuna.samplers.GPSampler]]
    print(f"Optuna {optuna.__version__}\n\n| function | heatsweep | `TPESampler` | `GPSampler` | p |\n|---|---|---|---|---|")
    for problem in PROBLEMS:
        ours, *peers = results = [[search(problem, arguments.trials, seed) for seed in range(arguments.seeds)] for search in searches]
        p = mannwhitneyu(ours, min(peers, key=statistics.median), alternative="greater").pvalue
        print(f"| {problem.name} | {' | '.join(f'{statistics.median(values):.4f}' for values in results)} | {p:.2f} |", flush=True)


if __name__ == "__main__":
    main()
