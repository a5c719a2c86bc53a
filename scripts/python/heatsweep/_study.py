"""The results in an output directory."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import tempfile
import textwrap
import weakref
from typing import TYPE_CHECKING, Any

from ._commands import Error, has_current_report, status
from ._configuration import Configuration
from ._export import export
from ._external import test
from ._first_screen import first_screen_html
from ._frames import frame_of, read_frame
from ._mlflow import MlflowStudy
from ._prediction import Images, predict
from ._predictor import Predictor
from ._program import PathLike
from ._tracking import TrackedStudy, regular_file
from ._wandb import WandbStudy

if TYPE_CHECKING:
    import pandas


def load(directory: PathLike) -> Study:
    """Opens the output directory of a study. Its results are read whenever they are used, and nothing is written."""
    return Study(directory)


class Study:
    """The results of a study in its output directory, `directory`. A notebook displays the report's first screen.

    A column has the same type in all data frames. Names, such as those of classes and patients, are always text.
    """

    def __init__(self, directory: PathLike, _source: str = "STUDY") -> None:
        self.directory = pathlib.Path(directory)
        self._source = _source
        self._scratch: pathlib.Path | None = None
        self._predictor = Predictor()
        if not any((self.directory / name).exists() for name in ("results.csv", "study.sqlite")):
            raise FileNotFoundError(f"{directory}: no results.csv; to write it, run: heatsweep report {directory}")

    def __repr__(self) -> str:
        """The state and the number of trials and, once the study has ended, its finding."""
        try:
            answer = status(self.directory)
        except (Error, FileNotFoundError):
            return f"Study({os.fspath(self.directory)!r})"
        trials = answer["trials"]
        progress = f"{trials['done']} of {trials['planned']} trials done"
        lines = [f"Study({os.fspath(self.directory)!r}): {answer['state']}, {progress}"]
        lines += textwrap.wrap(answer.get("verdict", ""), 100)
        chosen = [f"{choice['arm']} ({choice['experiment']})" for choice in answer["choices"]]
        return "\n".join(lines + (textwrap.wrap(f"predict uses: {', '.join(chosen)}", 100) if chosen else []))

    def _repr_html_(self) -> str | None:
        """The first screen; `None`, for which a notebook shows `repr`, unless the study has ended with a finding."""
        try:
            has_finding = "verdict" in status(self.directory)
            path = os.fspath(self.directory).removeprefix(os.getcwd() + os.sep)
            return first_screen_html(self.summary, path, self._source) if has_finding else None
        except (Error, FileNotFoundError):
            return None

    @property
    def state(self) -> str:
        """As in `heatsweep status`, such as "complete" or "incomplete"."""
        return str(status(self.directory)["state"])

    @property
    def best(self) -> Configuration | None:
        """The chosen model of the experiment that the verdict is about.

        `None` if there is no model yet. Raises `ValueError` for a dataset with `labels`, each of which has its own.
        """
        chosen = list(self.best_by_experiment.values())
        if chosen and chosen[0].label is not None:
            raise ValueError(f"each label has its own model; choose one, as in best_by_label[{chosen[0].label!r}]")
        return chosen[0] if chosen else None

    @property
    def best_by_label(self) -> dict[str, Configuration]:
        """The chosen model of each label. Raises `ValueError` if several experiments have the same label."""
        chosen = [best for best in self.best_by_experiment.values() if best.label is not None]
        by_label = {str(best.label): best for best in chosen}
        if len(by_label) < len(chosen):
            raise ValueError("several experiments have the same labels; use best_by_experiment")
        return by_label

    @property
    def best_by_experiment(self) -> dict[str, Configuration]:
        """The chosen model of each experiment that has a model. Those of different experiments are not comparable."""
        state = status(self.directory)
        return {
            item["experiment"]: Configuration.chosen_by(item, state["objections"], self.directory, self._predictor)
            for item in state["choices"]
        }

    @property
    def summary(self) -> dict[str, Any]:
        """summary.json as a dictionary: the conclusions, warnings, chosen models and comparisons."""
        return dict(json.loads(self._file("summary.json").read_text(encoding="utf-8")))

    @property
    def verdict(self) -> str:
        """The first sentences of the report."""
        return str(self.summary["finding"])

    @property
    def results(self) -> pandas.DataFrame:
        """results.csv: a row per model, with its settings and metrics."""
        return read_frame(self._file("results.csv").read_bytes())

    @property
    def curves(self) -> pandas.DataFrame:
        """curves.csv: a row per model and epoch, including the finished epochs of running trials."""
        if not self._has_file("curves.csv") and self.state in ("running", "queued"):
            return frame_of([], columns=["trial_id", "experiment", "arm", "epoch"])
        return read_frame(self._file("curves.csv").read_bytes())

    @property
    def classes(self) -> pandas.DataFrame:
        """classes.csv: a row per model and class."""
        return read_frame(self._file("classes.csv").read_bytes())

    @property
    def images(self) -> pandas.DataFrame:
        """images.csv: a row per model and test image. The `file` of the array in row 12 of a table is `12.npy`."""
        return read_frame(self._file("images.csv").read_bytes())

    @property
    def cues(self) -> pandas.DataFrame:
        """cues.csv: a row per arm and cue, with the fraction of the gap between the classes that the cue makes."""
        return read_frame(self._file("cues.csv").read_bytes())

    @property
    def concepts(self) -> pandas.DataFrame:
        """concepts.csv: a row per image, with 1 for each concept that it has."""
        if not (self.directory / "concepts.csv").exists():
            raise FileNotFoundError(f"{self.directory}: no concepts; `heatsweep run` looks for them in your own images")
        return read_frame(regular_file(self.directory, "concepts.csv").read_bytes())

    @property
    def labels(self) -> pandas.DataFrame:
        """With several labels, the AUROC and average precision by label and arm. The rows of means have no label."""
        rows = []
        for item in self.summary["labels"]:
            row = {name: item.get(name) for name in ("label", "experiment", "arm")}
            for metric in "auroc", "average_precision":
                row[metric] = item[metric]["value"]
                row |= {f"{metric}_{end}": item[metric].get("interval", {}).get(end) for end in ("lower", "upper")}
            rows.append(row)
        return frame_of(rows)

    def predict(self, images: Images, heatmaps: bool = False, **options: Any) -> pandas.DataFrame:
        """Classifies new images as `heatsweep predict` does, and returns a data frame with a row per image.

        The models stay loaded as long as this object lives, and are read again if the study has changed.

        images    the path of an image, a folder or a CSV table; a Pillow image; an array (rows, columns) or (rows,
                  columns, 3); a list of any of these; or an array with an image per index of its first axis. Or a data
                  frame with the column `image` and, if needed, `mask`, `patient`, `view` and `slice`; a Series is
                  `image`. Each row of the result then has the index label of its source
        heatmaps  whether to add a column per attribution method, such as "hirescam". Each cell is an array from 0 to
                  1 with the size of the network's input, or `None` if the heatmap has no positive value
        options   those of `heatsweep predict`, such as arm="baseline", sensitivity=0.95 or method="gradcam".
                  A method implies heatmaps=True. `mask` takes paths or images, and `--class` is `class_`
        """
        return predict(self._predictor, self.directory, images, heatmaps, options)

    def test(self, images: PathLike | pandas.DataFrame, name: str | None = None, **options: Any) -> Study:
        """Tests the models on an external test set, as `heatsweep test` does, and returns this study with the results.

        images   the path of a folder or a table; or a data frame with the columns of the study's table, or else
                 `image`, `label` and, if needed, `mask` and `patient`. Its cells may be paths or images
        name     the name of a data frame in the results (default: "external")
        options  those of `heatsweep test`, such as patients="none" if no column or DICOM header has the patients
        """
        test(self.directory, images, name, options)
        return self

    def export(self, path: PathLike, **options: Any) -> pathlib.Path:
        """Does what `heatsweep export` does: several labels go into one .onnx or .heatsweep file, or into a folder."""
        return export(self.directory, path, options)

    def to_mlflow(
        self, experiment: str | None = None, tracking_uri: str | None = None, *, images: bool = False
    ) -> list[str]:
        """Sends the trials that have a result to MLflow, nested by arm, and the finding.

        experiment    the name of MLflow's experiment; by default that of the study
        tracking_uri  the store or server; by default the one that MLflow is set up for
        images        whether to send report.html too, which contains images of the dataset

        A later call sends only what is new. Returns the IDs of the trials whose runs were added or updated.
        """
        study = TrackedStudy.of(self, images)
        return MlflowStudy(study, experiment or study.name, tracking_uri).send()

    def to_wandb(self, project: str | None = None, *, images: bool = False, **options: Any) -> list[str]:
        """Sends the trials that have a result to W&B, grouped by arm, and the finding.

        project  the name of W&B's project; by default that of the study
        images   whether to send report.html too, which contains images of the dataset
        options  further arguments of `wandb.init`, such as entity="lab", mode="offline" or dir="runs"

        A later call sends only what is new. Returns the IDs of the trials whose runs were added or updated.
        """
        study = TrackedStudy.of(self, images)
        return WandbStudy(study, self, project or study.name, options).send()

    def _report_folder(self) -> pathlib.Path:
        """The output directory or, if its report is missing or outdated, a temporary folder with the current one.

        Raises `Error` if the directory is from a newer version.
        """
        if self._scratch is None or not self._scratch.exists():
            self._scratch = pathlib.Path(tempfile.mkdtemp(prefix="heatsweep-report-"))
            weakref.finalize(self, shutil.rmtree, self._scratch, ignore_errors=True)
        # The files can also be read without the program, or without an intact store.
        try:
            return self.directory if has_current_report(self.directory, self._scratch) else self._scratch
        except FileNotFoundError:
            pass
        except Error as error:
            if error.exit_code == os.EX_DATAERR:
                raise
        return self.directory

    def _has_file(self, name: str) -> bool:
        return (self._report_folder() / name).exists()

    def _file(self, name: str) -> pathlib.Path:
        """The path of a file of the report."""
        folder = self._report_folder()
        if not (folder / name).exists():
            raise FileNotFoundError(f"{self.directory}: no {name}; to write it, run: heatsweep report {self.directory}")
        return regular_file(folder, name)
