#!/usr/bin/env python3
"""Writes golden metrics of classifiers, computed by scikit-learn, with 95 % intervals: Wilson's by statsmodels, DeLong's from all pairs of
observations, and others from numerical derivatives of scikit-learn's weighted metrics with respect to the weights of the observations.

Usage: python scripts/golden/classification_metrics.py   (requirements: see group_statistics.py, and scikit-learn, statsmodels)
"""

import warnings

import numpy as np
import scipy.stats
import sklearn
import statsmodels
from group_statistics import write
from scipy.special import logsumexp, softmax
from sklearn.calibration import calibration_curve
from sklearn.metrics import (
    average_precision_score, balanced_accuracy_score, brier_score_loss, cohen_kappa_score, confusion_matrix,
    mean_absolute_error, roc_auc_score)
from statsmodels.stats.proportion import proportion_confint

BINS = 15
Z = scipy.stats.norm.ppf(0.975)


def interval(value, variance, limit=1, lowest=0):
    if not variance > 1e-18:  # Also NaN, for a single observation.
        return [value, None, None]
    half = Z * variance**0.5
    return [value, max(value - half, lowest), min(value + half, limit)]


def linearized(metric, labels, limit=1, lowest=0):
    """Returns the value and its interval, from the variance of the derivatives within each class."""
    count, step = len(labels), 1e-4

    def derivative(index):
        weights = np.ones((2, count))
        weights[:, index] += [step, -step]
        return (metric(weights[0]) - metric(weights[1])) / (2 * step)

    derivatives = np.array([derivative(index) for index in range(count)])
    groups = [derivatives[labels == label] for label in np.unique(labels)]
    if min(map(len, groups)) < 2:
        return [metric(np.ones(count)), None, None]
    return interval(metric(np.ones(count)), sum(len(g) * g.var(ddof=1) for g in groups), limit, lowest)


def delong(scores, positive):
    a, b = scores[positive], scores[~positive]
    wins = (a[:, None] > b) + 0.5 * (a[:, None] == b)
    variance = wins.mean(1).var(ddof=1) / len(a) + wins.mean(0).var(ddof=1) / len(b)
    return interval(roc_auc_score(positive, scores), variance)


def macro(score, labels, odds):
    """Returns a function of the weights: the mean over the classes that occur, each against the others."""
    return lambda weights: np.mean(
        [score(labels == c, odds[:, c], sample_weight=weights) for c in np.unique(labels)])


def calibration(confidence, correct):
    bins = np.searchsorted(np.linspace(0, 1, BINS + 1)[1:-1], confidence)

    def error(weights):
        return np.abs(np.bincount(bins, weights * (correct - confidence))).sum() / weights.sum()

    true, predicted = calibration_curve(correct, confidence, n_bins=BINS)
    expected = np.abs(true - predicted) @ np.bincount(bins)[np.unique(bins)] / len(bins)
    assert abs(error(np.ones(len(bins))) - expected) < 1e-12
    return error


def rate(count, total):
    if total == 0:
        return None
    return [count / total, *map(float, proportion_confint(count, total, method="wilson"))]


def case(name, labels, logits):
    # Multiples of 1/4096 are exact in Float32.
    logits = np.round(np.asarray(logits) * 4096) / 4096
    exact = softmax(logits, 1).astype("f4").astype(float)
    odds = np.stack([logits[:, c] - logsumexp(np.delete(logits, c, 1), 1) for c in range(logits.shape[1])], 1)
    labels = np.asarray(labels)
    classes, count = exact.shape[1], len(labels)
    predicted = logits.argmax(1)
    matrix = confusion_matrix(labels, predicted, labels=range(classes))
    present = np.unique(labels)
    rates = [rate(int(matrix[c, c]), int(matrix[c].sum())) for c in range(classes)]
    found = dict(auroc=None, average_precision=None, balanced_accuracy=None, quadratic_kappa=None)
    if len(present) > 1:
        if classes == 2:
            found["auroc"] = delong(odds[:, 1], labels == 1)
            found["average_precision"] = linearized(
                lambda w: average_precision_score(labels, odds[:, 1], sample_weight=w), labels)
        else:
            found["auroc"] = linearized(macro(roc_auc_score, labels, odds), labels)
            found["average_precision"] = linearized(macro(average_precision_score, labels, odds), labels)
        value = balanced_accuracy_score(labels, predicted)
        known = np.array([r for r in rates if r])
        lower, upper = np.sqrt(((known[:, 1:] - known[:, :1]) ** 2).sum(0)) / len(known)
        found["balanced_accuracy"] = [value, max(value - lower, 0), min(value + upper, 1)]
        # Without `labels`, the neighbors of an absent class would have the distance 1.
        found["quadratic_kappa"] = linearized(lambda w: cohen_kappa_score(
            labels, predicted, labels=range(classes), weights="quadratic", sample_weight=w), labels, lowest=-1)
    found["mean_absolute_error"] = linearized(
        lambda w: mean_absolute_error(labels, predicted, sample_weight=w), labels, classes - 1)
    outcomes = np.eye(classes)[labels]
    squares = ((exact - outcomes) ** 2)[:, 1] if classes == 2 else ((exact - outcomes) ** 2).sum(1)
    brier = linearized(lambda w: squares @ w / w.sum(), labels, 1 if classes == 2 else 2)
    assert abs(brier[0] - brier_score_loss(labels, exact, labels=range(classes))) < 1e-6
    confidence = exact[range(count), predicted]
    return dict(
        name=name, classes=labels.tolist(), predicted=predicted.tolist(), class_count=classes,
        logits=logits.ravel().tolist(), confusion=matrix.tolist(),
        accuracy=rate(int(np.trace(matrix)), count), sensitivities=rates,
        specificities=[rate(int(count - matrix[c].sum() - matrix[:, c].sum() + matrix[c, c]),
                            int(count - matrix[c].sum())) for c in range(classes)],
        ece=linearized(calibration(confidence, (predicted == labels).astype(float)), labels), brier_score=brier, **found)


def binary(positive):
    """Returns the logits for some probabilities of the second class."""
    positive = np.asarray(positive, float)
    return np.log(np.stack([1 - positive, positive], 1)).clip(-200)


def main():
    random = np.random.default_rng(1)
    labels = (random.random(60) < 0.3).astype(int)
    scores = 1 / (1 + np.exp(-random.normal(labels * 1.5 - 1, 1)))
    many = random.integers(0, 5, 60)
    logits = random.normal(size=(60, 5)) + 1.5 * np.eye(5)[many]
    write("classification_metrics", [
        case("two classes", labels, binary(scores)),
        case("ties", labels, binary(scores.round(1))),
        case("perfect scores", [0, 0, 1, 1, 0], binary([0.1, 0.2, 0.9, 0.8, 0.3])),
        case("reversed scores", [0, 0, 1, 1, 0], binary([0.9, 0.8, 0.1, 0.2, 0.7])),
        case("constant scores", [0, 1, 1, 0, 1], binary([0.25] * 5)),
        case("certain predictions", [0, 1, 1, 0, 0, 1], binary([0, 1, 0, 0, 1, 1])),
        case("one positive observation", [0, 0, 1, 0], binary([0.25, 0.75, 0.5, 0.125])),
        case("one class", [1, 1, 1], binary([0.25, 0.75, 0.5])),
        case("five classes", many, logits),
        case("absent class", many[many != 2], logits[many != 2]),
        case("two classes, probabilities of 0 and 1", labels, binary(scores) + [0, 900]),
        case("five classes, probabilities of 0 and 1", many[:30], logits[:30] + [0, 0, 900, 0, 0]),
    ], f"scikit-learn {sklearn.__version__}, statsmodels {statsmodels.__version__}, NumPy {np.__version__}")


if __name__ == "__main__":
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        main()
