"""The results in an output directory."""

import json
import os
import pathlib
import textwrap

from ._configuration import Configuration
from ._prediction import predict
from ._program import Error, command, pandas, status


def load(directory):
    """Opens the output directory of a study. Its files are read whenever they are used, and so are never outdated."""
    return Study(directory)


class Study:
    """The results of a study.

    directory  the output directory
    state      as in `heatsweep status`, such as "complete" or "incomplete"
    best       the chosen `Configuration`, which `heatsweep predict` and `export` use
    summary    summary.json as a dictionary: the conclusions, warnings, chosen models and comparisons
    results    results.csv as a data frame: a row per model
    curves     curves.csv as a data frame: a row per model and epoch, including those of running trials
    classes    classes.csv as a data frame: a row per model and class
    images     images.csv as a data frame: a row per model and test image
    labels     with several labels, a data frame with the AUROC and the average precision of each label and arm
    """

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        if not any((self.directory / name).exists() for name in ("results.csv", "study.sqlite")):
            raise FileNotFoundError(f"{directory}: no results.csv; to write it, run: heatsweep report {directory}")

    def __repr__(self):
        """The state and the number of trials and, once the study has ended, its finding."""
        try:
            answer = status(self.directory)
        except (Error, FileNotFoundError):
            return f"Study({os.fspath(self.directory)!r})"
        trials = answer["trials"]
        lines = [f"Study({os.fspath(self.directory)!r}): {answer['state']}, {trials['done']} of {trials['planned']} trials done"]
        lines += textwrap.wrap(answer.get("verdict", ""), 100)
        chosen = [f"{choice['arm']} ({choice['experiment']})" for choice in answer["choices"]]
        return "\n".join(lines + (textwrap.wrap(f"predict uses: {', '.join(chosen)}", 100) if chosen else []))

    @property
    def state(self):
        return status(self.directory)["state"]

    @property
    def best(self):
        """The chosen model of the experiment that the verdict is about.

        `None` if there is no model yet. Raises `ValueError` for a dataset with `labels`, each of which has its own.
        """
        chosen = list(self.best_by_experiment.values())
        if chosen and chosen[0].label is not None:
            raise ValueError(f"each label has its own model; choose one, as in best_by_label[{chosen[0].label!r}]")
        return chosen[0] if chosen else None

    @property
    def best_by_label(self):
        """The chosen model of each label. Raises `ValueError` if several experiments have the same label."""
        chosen = [best for best in self.best_by_experiment.values() if best.label is not None]
        if len({best.label for best in chosen}) < len(chosen):
            raise ValueError("several experiments have the same labels; use best_by_experiment")
        return {best.label: best for best in chosen}

    @property
    def best_by_experiment(self):
        """The chosen model of each experiment that has a model. Those of different experiments are not comparable."""
        choices = status(self.directory)["choices"]
        return {choice["experiment"]: Configuration.chosen_by(choice, self.directory) for choice in choices}

    @property
    def summary(self):
        return json.loads(self._file("summary.json").read_text(encoding="utf-8"))

    @property
    def verdict(self):
        """The first sentences of the report."""
        return self.summary["finding"]

    @property
    def results(self):
        return self._table("results.csv")

    @property
    def curves(self):
        """The epochs that are finished by now."""
        if not (self.directory / "curves.csv").exists() and self.state in ("running", "queued"):
            return pandas().DataFrame(columns=["trial_id", "experiment", "arm", "epoch"])
        return self._table("curves.csv")

    @property
    def classes(self):
        return self._table("classes.csv")

    @property
    def images(self):
        return self._table("images.csv")

    @property
    def labels(self):
        """A row per label and arm, and one per arm for the means, whose label is missing."""
        rows = []
        for item in self.summary["labels"]:
            row = {name: item.get(name) for name in ("label", "experiment", "arm")}
            for metric in "auroc", "average_precision":
                row[metric] = item[metric]["value"]
                row |= {f"{metric}_{end}": item[metric].get("interval", {}).get(end) for end in ("lower", "upper")}
            rows.append(row)
        return pandas().DataFrame(rows)

    def predict(self, images, heatmaps=False, **options):
        """Classifies new images as `heatsweep predict` does, and returns a data frame with a row per image.

        images    the path of an image, a folder or a CSV table, or a list of such paths
        heatmaps  whether to add a column per attribution method, such as "hirescam". Each cell is an array from 0 to
                  1 with the size of the network's input, or `None` if the heatmap has no positive value
        options   those of `heatsweep predict`, such as arm="baseline", sensitivity=0.95 or method="gradcam".
                  A method implies heatmaps=True
        """
        return predict(self.directory, images, heatmaps, [], options)

    def export(self, path):
        """Does what `heatsweep export` does: with several labels, `path` is a folder that gets a file for each."""
        command(["export", f"--output={os.fspath(path)}"], self.directory)
        return pathlib.Path(path)

    def _file(self, name):
        """The path of a file of the report. Raises `Error` if the directory is from a newer version."""
        # `status` checks the version, and writes summary.json again if it is missing or outdated. The files can also
        # be read without the program, or without an intact store.
        try:
            status(self.directory)
        except FileNotFoundError:
            pass
        except Error as error:
            if error.exit_code == os.EX_DATAERR:
                raise
        if not (self.directory / name).exists():
            raise FileNotFoundError(f"{self.directory}: no {name}; to write it, run: heatsweep report {self.directory}")
        # The directory may come from another person, whose links must not lead to the user's files.
        file = (self.directory / name).resolve()
        if self.directory.resolve() not in file.parents or not file.is_file():
            raise OSError(f"{self.directory / name}: expected a regular file in {self.directory}; remove it")
        return file

    def _table(self, name):
        # By default, pandas would read the classes "01" and "NA" as a number and as a missing value.
        names = [
            "trial_id", "experiment", "arm", "match_id", "test_set", "file", "patient", "group", "site", "class", "predicted",
            "patient_predicted"]
        return pandas().read_csv(
            self._file(name), dtype=dict.fromkeys(names, str), keep_default_na=False, na_values=["", "nan", "-nan"])
