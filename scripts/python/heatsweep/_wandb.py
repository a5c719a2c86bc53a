"""A study as runs of Weights & Biases."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import secrets
import shutil
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ._packages import require
from ._tracking import TrackedStudy, TrackedTrial, digest, regular_file

if TYPE_CHECKING:
    from ._study import Study

# By default, W&B would add the console, code, packages and load of this process, which has not trained the models.
SETTINGS = {
    "console": "off", "disable_git": True, "save_code": False, "silent": True, "x_disable_meta": True,
    "x_disable_stats": True, "x_save_requirements": False,
}

# The arguments of `wandb.init` that `WandbStudy` sets.
OWN_OPTIONS = {"group", "id", "job_type", "name", "notes", "reinit", "resume", "settings"}

# The revision of a trial that the study no longer has.
REMOVED = "removed"

# The ID of a run is its key and a suffix, which may be empty.
ID_PATTERN = "^[0-9a-f]{20}(-[0-9a-f]{8})?$"


class WandbStudy:
    """The runs of a study in a project: one per trial, grouped by arm, and one with the finding.

    Since W&B cannot be asked in offline mode, a file in the output directory lists what was sent to each destination.
    Without that file, a server still gets no second run, since the ID of a run begins with the key of its trial.

    A server refuses the ID of a deleted run, and the client retries until its timeout. Since searches do not show
    such IDs, each run that is created on a server gets a random suffix.
    """

    def __init__(self, study: TrackedStudy, output: Study, project: str, options: Mapping[str, Any]) -> None:
        if reserved := sorted(OWN_OPTIONS & options.keys()):
            raise ValueError(f"{reserved[0]}: is set by heatsweep for each run; remove the option")
        self._wandb = require("wandb", "send a study to W&B")
        self._study = study
        self._options = {"project": project, **options}
        settings = self._wandb.setup().settings
        entity = options.get("entity") or settings.entity
        mode = options.get("mode") or settings.mode
        destination = [study.id, settings.base_url, project, entity]
        self._online = mode not in ("offline", "dryrun", "disabled")
        self._path = f"{entity}/{project}" if entity else project
        self._folder = pathlib.Path(options.get("dir") or settings.root_dir, "wandb").absolute()
        self._file = output.directory / "wandb-runs.json"
        text = regular_file(output.directory, self._file.name).read_bytes() if self._file.exists() else "{}"
        self._record = json.loads(text)
        # For each run, the `suffix` of its ID, the `revision` that was sent last, its `identity`, and any `unfinished`
        # folder of offline files.
        self._sent: dict[str, dict[str, Any]] = self._record.setdefault(digest(*destination, mode), {})
        # Offline files continue the runs that were sent online, so that uploading them adds no second run.
        self._on_server = self._sent if self._online else self._record.get(digest(*destination, "online"), {})

    def send(self) -> list[str]:
        """Sends what is new, and returns the IDs of the trials whose runs were added or updated."""
        study = self._study
        report_key = digest(study.id)
        if self._online:
            self._compare_with_server({trial.key for trial in study.trials} | {report_key})
        new = [trial for trial in study.trials if self._revision(trial.key) != trial.revision]
        for trial in new:
            self._send_trial(trial)
        for key in self._sent.keys() - {trial.key for trial in study.trials} - {report_key}:
            if self._revision(key) not in (None, REMOVED):
                with self._run(key, REMOVED, self._sent[key]["identity"]) as run:
                    run.summary["included"] = False
        if self._revision(report_key) != study.report_revision:
            identity = {"name": study.id, "job_type": "report", "notes": study.finding}
            with self._run(report_key, study.report_revision, identity) as run:
                if study.report:
                    artifact = self._wandb.Artifact(f"{study.id}-report", type="report")
                    artifact.add_file(os.fspath(study.report), name="report.html")
                    run.log_artifact(artifact)
        return [trial.name for trial in new]

    def _compare_with_server(self, keys: set[str]) -> None:
        """Forgets the runs that the user has deleted, and notes those with one of `keys` that only the server knows."""
        api = self._wandb.Api()
        ids = set()
        with self._unless_missing():
            ids = {run.id for run in api.runs(self._path, {"name": {"$regex": ID_PATTERN}}, include_sweeps=False)}
        for key in list(self._sent):
            if self._id(key) not in ids:
                # A search may lag behind a run that was just created.
                with self._unless_missing():
                    ids.add(api.run(f"{self._path}/{self._id(key)}").id)
            if self._id(key) not in ids:
                del self._sent[key]
        for run_id in sorted(ids):
            key = run_id.partition("-")[0]
            if key in keys:
                self._sent.setdefault(key, {"suffix": run_id.removeprefix(key)})

    @contextlib.contextmanager
    def _unless_missing(self) -> Iterator[None]:
        """Ignores that a project or run does not exist. Only the text tells that from a failure of the network."""
        try:
            yield
        except (ValueError, self._wandb.Error) as error:
            if not str(error).startswith(("Could not find project", "Could not find run")):
                raise

    def _send_trial(self, trial: TrackedTrial) -> None:
        group = f"{self._study.id}/{trial.labels['experiment']}-{trial.labels['arm']}"
        with self._run(trial.key, trial.revision, {"name": trial.name, "group": group, "job_type": "trial"}) as run:
            names = {"study": self._study.id, "experiment": trial.labels["experiment"], "arm": trial.labels["arm"]}
            run.config.update(names | trial.settings, allow_val_change=True)
            # A run that the server resumes begins after the last epoch that it has. An offline run gets all again.
            first = run.step
            for epoch, values in trial.curves.items():
                if epoch >= first:
                    run.log(values, step=epoch, commit=True)
            run.summary.update(trial.metrics | trial.labels)

    def _id(self, key: str) -> str:
        return f"{key}{self._on_server.get(key, {}).get('suffix', '')}"

    def _revision(self, key: str) -> str | None:
        return self._sent.get(key, {}).get("revision")

    @contextlib.contextmanager
    def _run(self, key: str, revision: str, identity: dict[str, str]) -> Iterator[Any]:
        """Opens the run with a key, beside any run of the user. Notes its revision once all is sent."""
        if self._online and key not in self._sent:
            self._sent[key] = {"suffix": f"-{secrets.token_hex(4)}"}
            self._save()
        entry = self._sent.setdefault(key, {})
        # What an interrupted call has left would be uploaded together with its repetition.
        for folder in self._folder.glob(f"offline-run-*-{key}*"):
            if folder.name == entry.get("unfinished"):
                shutil.rmtree(folder)
        run = self._wandb.init(
            id=self._id(key), resume="allow", reinit="create_new", settings=self._wandb.Settings(**SETTINGS),
            **identity, **self._options)
        try:
            if run.offline:
                entry["unfinished"] = pathlib.Path(run.dir).parent.name
                self._save()
            yield run
        except BaseException:
            run.finish(exit_code=1)
            raise
        run.finish()
        self._sent[key] = {"suffix": entry.get("suffix", ""), "revision": revision, "identity": identity}
        self._save()

    def _save(self) -> None:
        draft = self._file.with_suffix(".new")
        # The directory may come from another person, whose links must not lead to the user's files.
        draft.unlink(missing_ok=True)
        draft.write_text(json.dumps(self._record), encoding="utf-8")
        os.replace(draft, self._file)
