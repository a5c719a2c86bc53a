"""The results in an output directory."""

import contextlib
import functools
import json
import pathlib

from ._configuration import Configuration
from ._program import Error, status


def load(directory):
    """Opens the output directory of a study. Its files are read when they are first used."""
    return Study(directory)


class Study:
    """The results of a study.

    directory  the output directory
    state      as in `heatsweep status`, such as "complete" or "incomplete"
    best       the `Configuration` that the conclusion chooses, which `heatsweep predict` and `export` use
    summary    summary.json as a dictionary: the conclusions, and the comparisons with their statistics
    results    results.csv as a data frame: a row per model
    curves     curves.csv as a data frame: a row per model and epoch
    classes    classes.csv as a data frame: a row per model and class
    images     images.csv as a data frame: a row per model and test image
    """

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        if not (self.directory / "results.csv").exists():
            raise FileNotFoundError(f"{directory}: no results.csv; to write it, run: heatsweep report {directory}")

    @property
    def state(self):
        return status(self.directory)["state"]

    @property
    def best(self):
        """The chosen model of the experiment that the verdict is about.

        `None` if there is no model yet.
        """
        return next(iter(self.best_by_experiment.values()), None)

    @property
    def best_by_experiment(self):
        """The chosen model of each experiment that has a model. Those of different experiments are not comparable."""
        return {
            conclusion["experiment"]: Configuration.chosen_by(conclusion, self.directory)
            for conclusion in status(self.directory)["conclusions"] if "choice" in conclusion}

    @functools.cached_property
    def summary(self):
        # `status` writes the file again if it is missing or outdated. Like the tables, it can be read without that.
        with contextlib.suppress(FileNotFoundError, Error):
            status(self.directory)
        return json.loads((self.directory / "summary.json").read_text(encoding="utf-8"))

    @property
    def verdict(self):
        """The first sentences of the report."""
        return self.summary["finding"]

    @functools.cached_property
    def results(self):
        return self._table("results.csv")

    @functools.cached_property
    def curves(self):
        return self._table("curves.csv")

    @functools.cached_property
    def classes(self):
        return self._table("classes.csv")

    @functools.cached_property
    def images(self):
        return self._table("images.csv")

    def _table(self, name):
        try:
            import pandas
        except ImportError:
            raise ImportError("heatsweep needs pandas to read tables; install it with: pip install pandas") from None
        # By default, pandas would read the classes "01" and "NA" as a number and as a missing value.
        names = ["trial_id", "experiment", "arm", "match_id", "test_set", "file", "patient", "group", "class", "predicted"]
        return pandas.read_csv(
            self.directory / name, dtype=dict.fromkeys(names, str), keep_default_na=False, na_values=["", "nan", "-nan"])
