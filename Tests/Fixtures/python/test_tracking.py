"""Sends a growing study to a store of MLflow and to W&B's offline files and a mock server, and reads it back."""

import collections
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import unittest
from unittest import mock

os.environ |= {"MLFLOW_DISABLE_TELEMETRY": "true", "WANDB_ERROR_REPORTING": "false", "WANDB_MODE": "offline"}
os.environ |= {f"WANDB_{name}_DIR": os.path.abspath(f"wandb-{name}") for name in ("CACHE", "CONFIG", "DATA")}

import mlflow
import numpy as np
import wandb
from wandb.proto.wandb_internal_pb2 import Record

import heatsweep
from heatsweep._tracking import TrackedStudy
from support import COUNT, scans, study
from wandb_server import WandbServer

FIRST = ["scans-a-00", "scans-b-00"]
ADDED = ["scans-a-01", "scans-b-01"]


def setUpModule():
    """Leaves a study with one trial per arm in `first`, with two in `grown`, and after an external test in `tested`."""
    images, _, table = scans()
    data = {"table": table.assign(group=["<50", ">50"] * (COUNT // 2)), "images": images, "region": "none"}
    arms = [{"name": "a"}, {"name": "b", "batch_size": 4}]
    heatsweep.run(study(data, arms=arms), "first", workers=1)
    shutil.copytree("first", "grown")
    heatsweep.run(study(data, arms=arms, trials_per_arm=2), "grown")
    shutil.copytree("grown", "tested")
    for row, label in enumerate(table.label[:8]):
        os.makedirs(f"external/{label}", exist_ok=True)
        np.save(f"external/{label}/{row}.npy", scans(seed=1)[0][row])
    subprocess.run(["heatsweep", "test", "tested", "external", "--patients", "none"], check=True)


def tearDownModule():
    wandb.teardown()


def placed(source, output):
    """Copies a state of the study over an output directory, as if that had grown."""
    for suffix in "-wal", "-shm":
        pathlib.Path(output, f"study.sqlite{suffix}").unlink(missing_ok=True)
    return heatsweep.load(shutil.copytree(source, output, dirs_exist_ok=True))


def shrunk(results):
    """The same study without its added trials, as if they had been the final trials of a search's former winner."""
    other = placed("first", f"{results.directory}-shrunk")
    for file in [results.directory / "tracking-id", *results.directory.glob("wandb-runs.json")]:
        shutil.copy(file, other.directory)
    return other


def interrupted(owner, name, call):
    """Lets a method of a client do its work, and interrupts Python after its `call`th call."""
    original = getattr(owner, name)
    calls = []

    def method(*arguments, **options):
        calls.append(original(*arguments, **options))
        if len(calls) == call:
            raise KeyboardInterrupt
        return calls[-1]

    return mock.patch.object(owner, name, method)


def losses(results, trial):
    curve = results.curves[results.curves.trial_id == trial]
    return list(zip(curve.epoch, curve.validation_loss))


class DirectoryTests(unittest.TestCase):
    def test_directory_with_inputs_is_closed_to_other_users(self):
        self.assertEqual(os.stat("first").st_mode & 0o077, 0)

    def test_outdated_report_is_neither_read_nor_replaced(self):
        results = placed("grown", "outdated")
        for name in "summary.json", "results.csv":
            shutil.copy(f"first/{name}", "outdated")
        before = {file: file.stat().st_mtime_ns for file in results.directory.rglob("*")}
        self.assertCountEqual(results.results.trial_id, FIRST + ADDED)
        self.assertEqual(results.verdict, heatsweep.load("grown").verdict)
        self.assertIn("complete", repr(results))
        self.assertEqual({file: file.stat().st_mtime_ns for file in results.directory.rglob("*")}, before)


class MlflowTests(unittest.TestCase):
    def test_each_trial_has_one_run_after_interruptions_and_growth(self):
        uri = f"sqlite:///{os.path.abspath('mlflow.db')}"
        results = placed("first", "for-mlflow")
        with interrupted(mlflow.MlflowClient, "log_batch", 2), self.assertRaises(KeyboardInterrupt):
            results.to_mlflow(tracking_uri=uri)
        self.assertEqual(results.to_mlflow(tracking_uri=uri), FIRST[1:])
        placed("grown", "for-mlflow")
        results = heatsweep.load(shutil.move("for-mlflow", "moved"))
        self.assertEqual(results.to_mlflow(tracking_uri=uri), ADDED)
        placed("tested", "moved")
        with mock.patch.object(mlflow.MlflowClient, "log_artifact") as log_artifact:
            self.assertEqual(sorted(results.to_mlflow(tracking_uri=uri)), sorted(FIRST + ADDED))
        log_artifact.assert_not_called()
        self.assertEqual(results.to_mlflow(tracking_uri=uri, images=True), [])
        with mock.patch.object(mlflow.MlflowClient, "log_artifact") as log_artifact:
            self.assertEqual(results.to_mlflow(tracking_uri=uri, images=True), [])
        log_artifact.assert_not_called()

        client = mlflow.MlflowClient(uri)
        runs = client.search_runs([client.get_experiment_by_name("tiny").experiment_id])
        by_name = {run.info.run_name: run for run in runs}
        self.assertEqual([run.info.status for run in runs], ["FINISHED"] * (1 + 2 + 4))
        for row in results.results.to_dict("records"):
            run = by_name[row["trial_id"]]
            arm = by_name[f"scans-{row['arm']}"]
            self.assertEqual(run.data.tags["mlflow.parentRunId"], arm.info.run_id)
            self.assertEqual(run.data.tags["included"], "true")
            self.assertEqual(
                [run.data.params[name] for name in ("batch_size", "optimizer", "seed")],
                [str(row["batch_size"]), "adamw", str(row["seed"])])
            self.assertEqual(run.data.metrics["group_-3e-50_accuracy"], row["group_>50_accuracy"])
            for name in "auroc", "external_auroc":
                history = client.get_metric_history(run.info.run_id, name)
                self.assertEqual([point.value for point in history], [row[name]])
            history = client.get_metric_history(run.info.run_id, "curves/validation_loss")
            self.assertEqual(sorted((point.step, point.value) for point in history), losses(results, row["trial_id"]))
        report = client.download_artifacts(arm.data.tags["mlflow.parentRunId"], "report.html", ".")
        self.assertEqual(pathlib.Path(report).read_bytes(), pathlib.Path("tested/report.html").read_bytes())

        shrunk(results).to_mlflow(tracking_uri=uri)
        included = {name: client.get_run(by_name[name].info.run_id).data.tags["included"] for name in FIRST + ADDED}
        self.assertEqual(included, {name: "true" if name in FIRST else "false" for name in included})

        # A study of the same name in another directory has runs of its own.
        self.assertEqual(placed("first", "other").to_mlflow(tracking_uri=uri), FIRST)


class MlflowDeletionTests(unittest.TestCase):
    def setUp(self):
        self.uri = f"sqlite:///{os.path.abspath('deletions.db')}"
        self.client = mlflow.MlflowClient(self.uri)
        self.name = self._testMethodName
        self.results = placed("grown", self.name)
        self.send(self.results)

    def send(self, results):
        return results.to_mlflow(self.name, self.uri)

    def runs(self):
        runs = self.client.search_runs([self.client.get_experiment_by_name(self.name).experiment_id])
        self.assertEqual([run.info.status for run in runs], ["FINISHED"] * len(runs))
        names = [run.info.run_name if "mlflow.parentRunId" in run.data.tags else "top" for run in runs]
        self.assertCountEqual(names, set(names))
        return dict(zip(names, runs))

    def assert_tree(self, trials):
        runs = self.runs()
        names = {run.info.run_id: name for name, run in runs.items()}
        parents = {name: names.get(run.data.tags.get("mlflow.parentRunId")) for name, run in runs.items()}
        self.assertEqual(parents, {"top": None, "scans-a": "top", "scans-b": "top"} | {t: t[:-3] for t in trials})
        self.assertIn("mlflow.note.content", runs["top"].data.tags)

    def delete(self, *names):
        runs = self.runs()
        for name in names:
            self.client.delete_run(runs[name].info.run_id)
        return [runs[name].info.run_id for name in names]

    def test_deleted_runs_are_replaced(self):
        for names in ["top"], ["scans-a"], ["scans-b-00"], ["top", "scans-b", "scans-b-01"]:
            with self.subTest(names):
                deleted = self.delete(*names)
                self.send(self.results)
                self.assert_tree(FIRST + ADDED)
                self.assertEqual({self.client.get_run(run).info.lifecycle_stage for run in deleted}, {"deleted"})
                self.assertEqual(self.send(self.results), [])
        for trial in FIRST + ADDED:
            history = self.client.get_metric_history(self.runs()[trial].info.run_id, "curves/validation_loss")
            self.assertEqual(sorted((point.step, point.value) for point in history), losses(self.results, trial))

    def test_removed_trial_gets_a_new_parent_but_no_new_run(self):
        results = shrunk(self.results)
        self.send(results)
        self.delete("scans-a", "scans-b-01")
        self.send(results)
        self.assert_tree([*FIRST, "scans-a-01"])
        self.assertEqual(self.runs()["scans-a-01"].data.tags["included"], "false")

    def test_arm_with_only_removed_trials_stays_in_the_tree(self):
        tracked = TrackedStudy.of(self.results, images=False)
        tracked = dataclasses.replace(tracked, trials=[trial for trial in tracked.trials if trial.labels["arm"] == "a"])
        for name in "top", "scans-b":
            self.delete(name)
            with mock.patch.object(TrackedStudy, "of", return_value=tracked):
                self.send(self.results)
            self.assert_tree(FIRST + ADDED)

    def test_deleted_experiment_stays_deleted(self):
        for step in "restore_experiment", "rename_experiment":
            old = self.client.get_experiment_by_name(self.name).experiment_id
            self.client.create_run(old, run_name="of the user")
            self.client.delete_experiment(old)
            with interrupted(mlflow.MlflowClient, step, 1), self.assertRaises(KeyboardInterrupt):
                self.send(self.results)
            self.assertCountEqual(self.send(self.results), FIRST + ADDED)
            self.assert_tree(FIRST + ADDED)
            self.assertEqual(self.client.get_experiment(old).lifecycle_stage, "deleted")
            self.assertEqual(self.client.search_runs([old]), [])


def records(file):
    """The records of an offline run. The file is a log of LevelDB, with blocks of 32 KiB, after a header of 7 bytes."""
    data = file.read_bytes()
    position = 7
    parts = b""
    while position + 7 <= len(data):
        if -position % 32768 < 7:
            position += -position % 32768
        length, kind = int.from_bytes(data[position + 4 : position + 6], "little"), data[position + 6]
        parts += data[position + 7 : position + 7 + length]
        position += 7 + length
        if kind in (1, 4):
            yield Record.FromString(parts)
            parts = b""


def values(items):
    return {item.key or ".".join(item.nested_key): json.loads(item.value_json) for item in items}


def offline_runs():
    """What the offline files say of each run, by its ID. `histories` has the curves of each of its folders."""
    runs = collections.defaultdict(lambda: {"config": {}, "summary": {}, "histories": [], "reports": []})
    for file in sorted(pathlib.Path("wandb").glob("offline-run-*/*.wandb")):
        run = runs[file.stem]
        run["histories"].append([])
        for record in records(file):
            if record.HasField("run"):
                run |= {"name": record.run.display_name, "group": record.run.run_group, "project": record.run.project}
            run["config"] |= values(record.config.update)
            run["summary"] |= values(record.summary.update)
            run["histories"][-1] += [values(record.history.item)] if record.HasField("history") else []
            run["reports"] += [entry.local_path for entry in record.artifact.manifest.contents]
    return runs


class WandbTests(unittest.TestCase):
    def test_each_trial_has_one_run_after_interruptions_and_growth(self):
        results = placed("first", "for-wandb")
        with interrupted(wandb.Run, "log", 3), self.assertRaises(KeyboardInterrupt):
            results.to_wandb()
        self.assertEqual(results.to_wandb(), FIRST[1:])
        self.assertEqual(placed("grown", "for-wandb").to_wandb(images=True), ADDED)
        self.assertEqual(sorted(placed("tested", "for-wandb").to_wandb()), sorted(FIRST + ADDED))
        folders = sorted(os.listdir("wandb"))
        self.assertEqual(results.to_wandb(), [])
        self.assertEqual(results.to_wandb(dir="elsewhere"), [])
        with self.assertRaisesRegex(ValueError, "^group: is set by heatsweep"):
            results.to_wandb(group="x")
        self.assertEqual(sorted(os.listdir("wandb")), folders)

        runs = offline_runs().values()
        by_name = {run["name"]: run for run in runs}
        self.assertEqual([run["project"] for run in runs], ["tiny"] * (1 + 4))
        for row in results.results.to_dict("records"):
            run = by_name[row["trial_id"]]
            self.assertRegex(run["group"], f"/scans-{row['arm']}$")
            self.assertEqual(
                [run["config"][name] for name in ("batch_size", "optimizer", "seed")],
                [row["batch_size"], "adamw", str(row["seed"])])
            for name in "auroc", "external_auroc", "included":
                self.assertEqual(run["summary"][name], row[name])
            self.assertEqual(len(run["histories"]), 2)
            for history in run["histories"]:
                curve = [(point["_step"], point["curves/validation_loss"]) for point in history]
                self.assertEqual(curve, losses(results, row["trial_id"]))
        reports = [pathlib.Path(path).read_bytes() for run in runs for path in run["reports"]]
        self.assertEqual(reports, [pathlib.Path("grown/report.html").read_bytes()])

        shrunk(results).to_wandb()
        included = {run["name"]: run["summary"]["included"] for run in offline_runs().values() if run["group"]}
        self.assertEqual(included, {name: name in FIRST for name in FIRST + ADDED})


class WandbOnlineTests(unittest.TestCase):
    def setUp(self):
        self.server = WandbServer()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)
        environment = mock.patch.dict(os.environ, {
            "WANDB_MODE": "online", "WANDB_BASE_URL": self.server.url, "WANDB_API_KEY": "0" * 40,
            "WANDB_DIR": os.path.abspath(self._testMethodName), "WANDB_INIT_TIMEOUT": "20",
        })
        # The client reads the environment once, until it is torn down.
        wandb.teardown()
        environment.start()
        self.addCleanup(environment.stop)
        self.addCleanup(wandb.teardown)
        self.results = placed("first", self._testMethodName)
        self.record = self.results.directory / "wandb-runs.json"

    def assert_complete(self):
        ids = self.server.ids()
        self.assertEqual((len(ids), self.server.refusals), (1 + len(FIRST), 0))
        for row in self.results.results.to_dict("records"):
            run = self.server.runs[ids[row["trial_id"]]]
            curve = [(point["_step"], point["curves/validation_loss"]) for point in map(json.loads, run["history"])]
            self.assertEqual(curve, losses(self.results, row["trial_id"]))
            self.assertEqual(run["summary"]["auroc"], row["auroc"])

    def test_deleted_runs_and_projects_are_sent_again(self):
        self.assertEqual(self.results.to_wandb(), FIRST)
        self.server.delete(*(run_id for name, run_id in self.server.ids().items() if name != FIRST[1]))
        self.assertEqual(self.results.to_wandb(), FIRST[:1])
        self.assert_complete()
        self.server.delete_project()
        self.assertEqual(self.results.to_wandb(), FIRST)
        self.assert_complete()
        self.assertEqual(self.results.to_wandb(), [])
        self.server.unlisted = set(self.server.runs)
        self.assertEqual(self.results.to_wandb(), [])

    def test_runs_are_found_and_replaced_without_the_record(self):
        self.results.to_wandb()
        for trial in FIRST:
            self.server.delete(self.server.ids()[trial])
            self.record.unlink()
            self.assertEqual(self.results.to_wandb(), FIRST)
            self.assert_complete()

    def test_deleted_run_of_a_removed_trial_stays_deleted(self):
        results = placed("grown", self.results.directory)
        results.to_wandb()
        self.server.delete(self.server.ids()[ADDED[0]])
        shrunk(results).to_wandb()
        ids = self.server.ids()
        self.assertNotIn(ADDED[0], ids)
        self.assertIs(self.server.runs[ids[ADDED[1]]]["summary"]["included"], False)

    def test_failed_search_is_not_taken_for_a_deletion(self):
        self.results.to_wandb()
        graphql = self.server.graphql
        refusal = 403, {"errors": [{"message": "permission denied"}]}
        self.server.graphql = lambda query, variables: refusal if "project(" in query else graphql(query, variables)
        with self.assertRaisesRegex(Exception, "permission denied|403"):
            self.results.to_wandb()
        self.assert_complete()

    def test_record_without_suffixes_is_read(self):
        self.results.to_wandb()
        self.server.runs = {run_id.partition("-")[0]: run for run_id, run in self.server.runs.items()}
        self.record.write_text(re.sub(r'"suffix": "[^"]*", ', "", self.record.read_text()))
        self.assertNotIn("suffix", self.record.read_text())
        self.server.delete(self.server.ids()[FIRST[0]])
        self.assertEqual(self.results.to_wandb(), FIRST[:1])
        self.assert_complete()

    def test_offline_files_continue_the_runs_of_the_server(self):
        self.results.to_wandb()
        self.results.to_wandb(mode="offline")
        files = self.results.directory.glob("wandb/offline-run-*/*.wandb")
        self.assertCountEqual([file.stem.removeprefix("run-") for file in files], self.server.runs)
