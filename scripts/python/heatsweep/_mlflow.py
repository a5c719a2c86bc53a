"""A study as runs of MLflow."""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Mapping
from typing import Any

from ._packages import require
from ._tracking import LABELS, TrackedStudy, TrackedTrial

# The tags by which a later call finds the runs. The revision is set last, and so says that a run is complete.
STUDY_TAG = "heatsweep.study"
KEY_TAG = "heatsweep.key"
REVISION_TAG = "heatsweep.revision"

PARENT_TAG = "mlflow.parentRunId"

# The revision of a trial that the study no longer has.
REMOVED = "removed"


class MlflowStudy:
    """The runs of a study in an experiment: one with the finding, below it one per arm, and below these the trials.

    The store itself says what was sent before, so a run that the user has deleted is sent again as a new one. The
    user's active run and experiment are not touched.
    """

    def __init__(self, study: TrackedStudy, experiment: str, tracking_uri: str | None) -> None:
        mlflow = require("mlflow", "send a study to MLflow")
        self._study = study
        self._entities = mlflow.entities
        self._client = mlflow.MlflowClient(tracking_uri)
        self._experiment = self._experiment_id(experiment)
        self._runs: dict[str, Any] = {}
        token = None
        while True:
            page = self._client.search_runs([self._experiment], f"tags.`{STUDY_TAG}` = '{study.id}'", page_token=token)
            self._runs |= {run.data.tags[KEY_TAG]: run for run in page}
            token = page.token
            if not token:
                break

    def send(self) -> list[str]:
        """Sends what is new, and returns the IDs of the trials whose runs were added or updated."""
        study = self._study
        top = self._run("study", study.id, None)
        sent = [trial.name for trial in study.trials if self._send_trial(trial, self._arm(trial.labels, top))]
        for key in self._runs.keys() - {trial.key for trial in study.trials} - {"study"}:
            run = self._runs[key]
            # Only trials have labels. These are missing if the call that created the run was interrupted.
            if "included" not in run.data.tags:
                if run.data.tags.get(PARENT_TAG) not in {other.info.run_id for other in self._runs.values()}:
                    self._nest(run, top)
                continue
            self._nest(run, self._arm(run.data.tags, top))
            if run.data.tags.get(REVISION_TAG) != REMOVED:
                self._client.set_tag(run.info.run_id, "included", "false")
                self._finish(run, REMOVED)
        if top.data.tags.get(REVISION_TAG) != study.report_revision:
            if study.report:
                self._client.log_artifact(top.info.run_id, os.fspath(study.report))
            self._client.set_tag(top.info.run_id, "mlflow.note.content", study.finding)
            self._finish(top, study.report_revision)
        return sent

    def _experiment_id(self, name: str) -> str:
        """The ID of the active experiment with a name, which is created if there is none."""
        found = self._client.get_experiment_by_name(name)
        if found and found.lifecycle_stage == "active":
            return str(found.experiment_id)
        if found:
            # A deleted experiment holds on to its name, and only an active one can be renamed. It cannot be reused,
            # since restoring it also restores all its runs.
            try:
                self._client.restore_experiment(found.experiment_id)
                self._client.rename_experiment(found.experiment_id, f"{name} (deleted {found.experiment_id})")
            finally:
                if self._client.get_experiment(found.experiment_id).lifecycle_stage == "active":
                    self._client.delete_experiment(found.experiment_id)
        return str(self._client.create_experiment(name))

    def _arm(self, labels: Mapping[str, Any], top: Any) -> Any:
        """The run of the arm of a trial."""
        name = f"{labels['experiment']}-{labels['arm']}"
        run = self._run(f"arm {name}", name, top)
        if run.data.tags.get(REVISION_TAG) != name:
            self._finish(run, name)
        return run

    def _send_trial(self, trial: TrackedTrial, arm: Any) -> bool:
        run = self._run(trial.key, trial.name, arm)
        if run.data.tags.get(REVISION_TAG) == trial.revision:
            return False
        run_id = run.info.run_id
        points = [(name, value, epoch) for epoch, values in trial.curves.items() for name, value in values.items()]
        curves = {name for name, _, _ in points if name in run.data.metrics}
        logged = {(name, point.step) for name in curves for point in self._client.get_metric_history(run_id, name)}
        points = [(name, value, epoch) for name, value, epoch in points if (name, epoch) not in logged]
        metrics = {metric_name(name): value for name, value in trial.metrics.items()}
        points += [(name, value, 0) for name, value in metrics.items() if run.data.metrics.get(name) != value]
        tags = {name: value if isinstance(value, str) else json.dumps(value) for name, value in trial.labels.items()}
        for name in run.data.tags.keys() & set(LABELS) - tags.keys():
            self._client.delete_tag(run_id, name)
        tags |= {"mlflow.runName": trial.name}
        settings = {name: value for name, value in trial.settings.items() if name not in run.data.params}
        now = int(time.time() * 1000)
        self._client.log_batch(
            run_id,
            metrics=[self._entities.Metric(name, value, now, step) for name, value, step in points],
            params=[self._entities.Param(name, str(value)) for name, value in settings.items()],
            tags=[self._entities.RunTag(name, value) for name, value in tags.items()],
            synchronous=True)
        self._finish(run, trial.revision)
        return True

    def _run(self, key: str, name: str, parent: Any) -> Any:
        """The run with a key, below a parent. It is created if there is none."""
        if key not in self._runs:
            tags = {STUDY_TAG: self._study.id, KEY_TAG: key}
            tags |= {PARENT_TAG: parent.info.run_id} if parent else {}
            self._runs[key] = self._client.create_run(self._experiment, tags=tags, run_name=name)
        elif parent:
            self._nest(self._runs[key], parent)
        return self._runs[key]

    def _nest(self, run: Any, parent: Any) -> None:
        """Moves a run below a parent. Deleting a run in MLflow leaves its children, which still point to it."""
        if run.data.tags.get(PARENT_TAG) != parent.info.run_id:
            self._set_tag(run, PARENT_TAG, parent.info.run_id)

    def _finish(self, run: Any, revision: str) -> None:
        self._client.set_terminated(run.info.run_id)
        self._set_tag(run, REVISION_TAG, revision)

    def _set_tag(self, run: Any, name: str, value: str) -> None:
        """Sets a tag in the store and in our copy of the run, since each trial looks at the run of its arm."""
        self._client.set_tag(run.info.run_id, name, value, synchronous=True)
        run.data.tags[name] = value


def metric_name(name: str) -> str:
    """A name that MLflow accepts. Others come from the user's groups: `group_>50_auroc` is `group_-3e-50_auroc`."""
    return re.sub(r"[^\w. -]", lambda match: f"-{ord(match[0]):x}-", name)
