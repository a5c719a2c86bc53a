"""What experiment trackers get of a study."""

from __future__ import annotations

import dataclasses
import hashlib
import json
import math
import pathlib
import re
import secrets
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from ._commands import description

if TYPE_CHECKING:
    from ._study import Study

# The columns of results.csv that describe a trial, and are neither settings nor metrics.
LABELS = [
    "experiment", "arm", "replicate", "final", "state", "included", "exclusion_reason", "match_id", "training_version",
    "worker_device",
]


@dataclasses.dataclass(frozen=True)
class TrackedTrial:
    """A trial with a result.

    key       identifies its run. If the study grows, that stays, whereas the name, metrics and labels may change
    name      its ID in the tables
    settings  all settings of its arm, as they are named in a study file, and its seed and fold
    curves    the metrics by epoch. Their names begin with `curves/`, since some are also metrics of the tested epoch
    metrics   the metrics of results.csv
    labels    the values in `LABELS`
    """

    key: str
    name: str
    settings: dict[str, Any]
    curves: dict[int, dict[str, float]]
    metrics: dict[str, float]
    labels: dict[str, Any]

    @property
    def revision(self) -> str:
        """Changes with all that can change about the trial."""
        return digest(self.name, self.metrics, self.labels, len(self.curves))


@dataclasses.dataclass(frozen=True)
class TrackedStudy:
    """A study at one moment.

    name     the name in its file, which several output directories may share
    id       tells its output directory from others, also after it was moved
    report   the path of report.html; `None` unless its images may be sent
    finding  the first sentences of the report
    """

    name: str
    id: str
    report: pathlib.Path | None
    finding: str
    trials: list[TrackedTrial]

    @classmethod
    def of(cls, study: Study, images: bool) -> TrackedStudy:
        summary = study.summary
        report = study._file("report.html") if images else None
        table = study.results
        results = {row["trial_id"]: present(row) for row in table.to_dict("records")}
        curves: dict[str, dict[int, dict[str, float]]] = {}
        # A linear probe has no epochs.
        for row in study.curves.to_dict("records") if study._has_file("curves.csv") else []:
            point = {f"curves/{name}": value for name, value in present(row).items() if isinstance(value, float)}
            curves.setdefault(row["trial_id"], {})[row["epoch"]] = point
        columns = list(table.columns)
        measured = columns[columns.index("state") : columns.index("attempts")]
        measured = [name for name in columns if name not in LABELS and (name in measured or name.endswith("_seconds"))]
        study_id = tracking_id(study)
        trials = []
        for trial in description(study.directory)["trials"]:
            values = results.get(trial["id"], {})
            # While a study runs, its tables lag behind its store.
            if values.get("state") in ("done", "pruned", "diverged"):
                # A seed is text, since it is too large for the numbers of JavaScript.
                of_trial = {name: str(values[name]) for name in ("seed", "fold") if name in values}
                trials.append(TrackedTrial(
                    key=digest(study_id, trial["key"]),
                    name=trial["id"],
                    settings=trial["settings"] | of_trial,
                    curves=curves.get(trial["id"], {}),
                    metrics={name: values[name] for name in measured if isinstance(values.get(name), (int, float))},
                    labels={name: values[name] for name in LABELS if name in values}))
        return cls(summary["study"], study_id, report, summary["finding"], trials)

    @property
    def report_revision(self) -> str:
        return hashlib.sha256(self.report.read_bytes()).hexdigest()[:20] if self.report else digest(self.finding)


def tracking_id(study: Study) -> str:
    """The name of the output directory and a random number, which the first call stores there."""
    try:
        with open(study.directory / "tracking-id", "x", encoding="utf-8") as file:
            name = re.sub(r"[^A-Za-z0-9_]+", "-", study.directory.resolve().name)[:24]
            file.write(f"{name}-{secrets.token_hex(4)}\n")
    except FileExistsError:
        pass
    text = regular_file(study.directory, "tracking-id").read_text(encoding="utf-8").strip()
    if not re.fullmatch(r"[A-Za-z0-9_-]{1,40}", text):
        raise ValueError(f"{study.directory / 'tracking-id'}: is damaged; remove it to send the study as a new one")
    return text


def regular_file(folder: pathlib.Path, name: str) -> pathlib.Path:
    """The path of a file. The folder may come from another person, whose links must not lead to the user's files."""
    file = (folder / name).resolve()
    if folder.resolve() not in file.parents or not file.is_file():
        raise OSError(f"{folder / name}: expected a regular file in {folder}; remove it")
    return file


def present(row: Mapping[Any, Any]) -> dict[str, Any]:
    """A row of a data frame without its missing values."""
    return {name: value for name, value in row.items() if value is not None and not is_nan(value)}


def is_nan(value: object) -> bool:
    return isinstance(value, float) and math.isnan(value)


def digest(*values: Any) -> str:
    return hashlib.sha256(json.dumps(values, sort_keys=True).encode()).hexdigest()[:20]
