"""A study as runs of MLflow."""

from __future__ import annotations

import json
import os
import re
import time
from typing import Any

from ._packages import require
from ._tracking import LABELS, TrackedStudy, TrackedTrial

# The tags by which a later call finds the runs. The revision is set last, and so says that a run is complete.
STUDY_TAG = "heatsweep.study"
KEY_TAG = "heatsweep.key"
REVISION_TAG = "heatsweep.revision"

# The revision of a trial that the study no longer has.
REMOVED = "removed"


class MlflowStudy:
    """The runs of a study in an experiment: one with the finding, below it one per arm, and below these the trials.

    The store itself says what was sent before. The user's active run and experiment are not touched.
    """

    def __init__(self, study: TrackedStudy, experiment: str, tracking_uri: str | None) -> None:
        mlflow = require("mlflow", "send a study to MLflow")
        self._study = study
        self._entities = mlflow.entities
        self._client = mlflow.MlflowClient(tracking_uri)
        found = self._client.get_experiment_by_name(experiment)
        self._experiment = found.experiment_id if found else self._client.create_experiment(experiment)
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
        arms: dict[str, Any] = {}
        sent = []
        for trial in study.trials:
            name = f"{trial.labels['experiment']}-{trial.labels['arm']}"
            if name not in arms:
                arms[name] = self._run(f"arm {name}", name, top)
                if arms[name].data.tags.get(REVISION_TAG) != name:
                    self._finish(arms[name], name)
            if self._send_trial(trial, arms[name]):
                sent.append(trial.name)
        keys = {trial.key for trial in study.trials}
        for key, run in self._runs.items():
            if key not in keys and "included" in run.data.tags and run.data.tags.get(REVISION_TAG) != REMOVED:
                self._client.set_tag(run.info.run_id, "included", "false")
                self._finish(run, REMOVED)
        if top.data.tags.get(REVISION_TAG) != study.report_revision:
            if study.report:
                self._client.log_artifact(top.info.run_id, os.fspath(study.report))
            self._client.set_tag(top.info.run_id, "mlflow.note.content", study.finding)
            self._finish(top, study.report_revision)
        return sent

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
        tags |= {"mlflow.runName": trial.name, "mlflow.parentRunId": arm.info.run_id}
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
        """The run with a key, which is created if there is none."""
        if key not in self._runs:
            tags = {STUDY_TAG: self._study.id, KEY_TAG: key}
            tags |= {"mlflow.parentRunId": parent.info.run_id} if parent else {}
            self._runs[key] = self._client.create_run(self._experiment, tags=tags, run_name=name)
        return self._runs[key]

    def _finish(self, run: Any, revision: str) -> None:
        self._client.set_terminated(run.info.run_id)
        self._client.set_tag(run.info.run_id, REVISION_TAG, revision, synchronous=True)


def metric_name(name: str) -> str:
    """A name that MLflow accepts. Others come from the user's groups: `group_>50_auroc` is `group_-3e-50_auroc`."""
    return re.sub(r"[^\w. -]", lambda match: f"-{ord(match[0]):x}-", name)
