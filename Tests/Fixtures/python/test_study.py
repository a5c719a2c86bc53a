"""Studies that are written in Python, and predictions for images in memory."""

import contextlib
import gc
import io
import os
import pathlib
import pickle
import re
import signal
import subprocess
import unittest

import numpy as np
import pandas as pd
from PIL import Image

import heatsweep
from heatsweep._wording import Wording
from support import COUNT, scans, study

IMAGES, MASKS, TABLE = scans()
DATA = {"table": TABLE, "images": IMAGES, "masks": MASKS}


class Terminal(io.StringIO):
    def isatty(self):
        return True


class ImpatientTerminal(Terminal):
    """Interrupts Python once a bar shows that a trial is running."""

    def write(self, text):
        is_first = "1 running" in text and "1 running" not in self.getvalue()
        super().write(text)
        if is_first:
            raise KeyboardInterrupt


def setUpModule():
    global results, terminal
    external = TABLE.assign(image=list(IMAGES[:, ::-1]), patient=range(100, 100 + COUNT))
    with contextlib.redirect_stderr(Terminal()) as terminal:
        results = heatsweep.run(study(DATA, external=external), "results", workers=1)
    pathlib.Path("files").mkdir()
    for row, image in enumerate(IMAGES):
        Image.fromarray(image).save(f"files/{row}.png")


def files(folder):
    return {path: path.stat().st_ctime_ns for path in pathlib.Path(folder).rglob("*") if path.is_file()}


def stored_table(output):
    (file,) = pathlib.Path(output).glob("inputs/*/data/table.csv")
    table = pd.read_csv(file, dtype=str, keep_default_na=False)
    (image,) = pathlib.Path(output).glob(f"inputs/*/data/{table.image[0]}")
    return image.parent, table


def write_volume(path):
    Image.fromarray(IMAGES[0]).save(path, save_all=True, append_images=[Image.fromarray(IMAGES[1])])
    return path


class StudyTests(unittest.TestCase):
    def test_data_frames_become_external_test_sets(self):
        later = heatsweep.run(study(DATA), "later", workers=1)
        table = TABLE.assign(patient=range(200, 200 + COUNT))
        pathlib.Path("others").mkdir()
        for row, image in enumerate(scans(seed=1)[0]):
            Image.fromarray(image).save(f"others/{row}.png")
        later.test(table.assign(image=list(scans(seed=2)[0])), name="clinic")
        later.test(table.assign(image=[f"others/{row}.png" for row in range(COUNT)], patient=table.patient + 900))
        self.assertEqual({"internal", "clinic", "external"}, set(later.images.test_set))
        with self.assertRaisesRegex(heatsweep.Error, "images, row 0"):
            later.test(table.assign(image="absent.png"), name="absent")
        with self.assertRaisesRegex(ValueError, "name: expected"):
            later.test(table, name="../outside")
        unnamed = table.drop(columns="patient").assign(image=list(scans(seed=3)[0]))
        with self.assertRaisesRegex(heatsweep.Error, 'are not stated.*`patients="none"`'):
            later.test(unnamed, name="unnamed")
        later.test(unnamed, name="unnamed", patients="none", ignore_dicom_patients=True)

    def test_text_that_looks_like_a_formula_comes_back_as_it_was(self):
        names = ["=1+1", "'=1+1", "''@a", "'-5", "-5", "'a", "'", "+", "'+", "-inf", "'-ve", "-a,\"b\""]
        table = pd.DataFrame({
            "image": [f"-{row}.png" for row in range(COUNT)], "label": np.array(["-ve", "+ve"])[TABLE.label],
            "patient": [names[row // 4] for row in range(COUNT)]})
        os.mkdir("signs")
        for name, image in zip(table.image, IMAGES):
            Image.fromarray(image).save(f"signs/{name}")
        data = {"root": "signs", "table": table, "split": {"folds": 3}}
        images = heatsweep.run(study(data, trials_per_arm=3, epochs=1), "signed", workers=1).images
        self.assertEqual(set(zip(images.file, images["class"], images.patient)), set(table.itertuples(index=False)))
        self.assertIn("'-ve", pathlib.Path("signed/images.csv").read_text())

    def test_best_model_is_not_used_once_it_has_lost_on_external_images(self):
        objections = [{"experiments": ["scans"], "text": "“a” is worse than “b” on “clinic”"}]
        best = heatsweep.Configuration.chosen_by({"experiment": "scans"}, objections, pathlib.Path("absent"), None)
        for call in (lambda: best.export("model.onnx"), lambda: best.predict("scan.png")):
            with self.assertRaisesRegex(heatsweep.Error, "on “clinic”; choose a model with `arm`"):
                call()

    def test_arrays_give_the_model_of_the_same_files(self):
        pathlib.Path("masks").mkdir()
        for row, mask in enumerate(MASKS):
            np.save(f"masks/{row}.npy", mask)
        paths = TABLE.assign(photo=[pathlib.Path(f"files/{row}.png") for row in range(COUNT)])
        tables = {
            "paths": paths.assign(mask=[f"masks/{row}.npy" for row in range(COUNT)]),
            "mixed": paths.assign(mask=list(MASKS)).set_index("patient"),
            "pillow": TABLE.assign(photo=[Image.fromarray(image) for image in IMAGES], mask=list(MASKS)),
        }
        for name, table in tables.items():
            with self.subTest(name):
                other = heatsweep.run(study({"table": table, "columns": {"image": "photo"}}), name, workers=1)
                pd.testing.assert_frame_equal(other.curves, results.curves)

    def test_values_and_names_are_stored_as_they_are(self):
        images = [
            IMAGES[0].astype(np.int16) - 1024, IMAGES[1].astype(np.uint32) * 257, IMAGES[2] / 7, MASKS[3],
            np.asfortranarray(np.stack([IMAGES[4]] * 3, axis=-1)),
        ]
        table = pd.DataFrame({"label": [1, 0, None, 1, 0], "patient": ["007", "a,b", 'c"', "NA", "7.0"]})
        heatsweep.start(study({"table": table, "images": images}), "values").stop()
        folder, stored = stored_table("values")
        self.assertEqual(list(stored.label), ["1", "0", "", "1", "0"])
        self.assertEqual(list(stored.patient), list(table.patient))
        for name, image in zip(stored.image, images):
            np.testing.assert_array_equal(np.load(folder / name), image, strict=True)

    def test_slices_in_rows_are_volumes_and_npy_takes_arrays(self):
        slices = TABLE.assign(slice=np.arange(COUNT) % 2, image=list(IMAGES.astype(np.int16) - 1024))
        arrays = {"images": IMAGES, "labels": TABLE.label, "patients": TABLE.patient}
        self.assertIn("24, with 48 slices", heatsweep.check(study({"table": slices})).text)
        self.assertIn("48 images of 24 patients", heatsweep.check(study({"npy": arrays})).text)

    def test_paths_of_a_dictionary_are_relative_to_the_working_directory(self):
        TABLE.assign(image=[f"files/{row}.png" for row in range(COUNT)]).to_csv("table.csv", index=False)
        names = TABLE.assign(image=[f"{row}.png" for row in range(COUNT)])
        forms = [{"table": "table.csv"}, {"images": "files/*.png", "table": names}, {"root": "files", "table": names}]
        for data in forms:
            checked = heatsweep.check(study(data), "checked")
            self.assertEqual(len(checked.images), COUNT)
            self.assertIn("data:image/png", checked.html)

    def test_exported_model_is_found_in_the_working_directory(self):
        results.best.export("first.heatsweep")
        self.assertEqual(len(heatsweep.check(study(DATA, model="first.heatsweep")).images), COUNT)

    def test_check_spares_a_table(self):
        os.mkdir("labels")
        pathlib.Path("labels/images.csv").write_text("mine")
        with self.assertRaisesRegex(heatsweep.Error, "labels: a check would replace"):
            heatsweep.check(study(DATA), "labels")
        self.assertEqual(pathlib.Path("labels/images.csv").read_text(), "mine")

    def test_check_keeps_its_findings_and_spares_a_study(self):
        first = heatsweep.check(study(DATA))
        self.assertEqual(first.directory, pathlib.Path("heatsweep-data-tiny").absolute())
        page = first._repr_html_()
        heatsweep.check(study({"table": TABLE[:40], "images": IMAGES[:40]}))
        self.assertEqual((len(first.images), first._repr_html_()), (COUNT, page))
        before = results.images
        with self.assertRaisesRegex(heatsweep.Error, "results: a check would replace .* another `output`"):
            heatsweep.check(study(DATA), "results")
        pd.testing.assert_frame_equal(results.images, before)

    def test_lists_have_an_item_per_row_unless_they_are_patterns(self):
        paths = [f"files/{row}.png" for row in range(COUNT)]
        forms = [
            {"table": TABLE, "images": paths, "masks": MASKS}, {"table": TABLE, "images": np.array(paths)},
            {"table": TABLE, "images": pd.Series(paths, TABLE.index)},
            {"table": TABLE, "images": paths, "masks": [np.nan, *MASKS[1:]]},
            {"table": TABLE.assign(image=paths), "images": ["files/*.png"], "root": "."},
        ]
        for index, data in enumerate(forms):
            with self.subTest(index):
                self.assertCountEqual(heatsweep.check(study(data)).images.file.map(os.path.abspath),
                                      map(os.path.abspath, paths))

    def test_classes_are_named_as_cells_are(self):
        for kind, name in (bool, "False"), (float, "0"):
            data = DATA | {"table": TABLE.astype({"label": kind}), "classes": [kind(1), kind(0)], "positive": kind(0)}
            with self.subTest(name):
                checked = heatsweep.check(study(data, class_weights={kind(0): 2}))
                self.assertEqual((len(checked.images), checked.images["class"].min()), (COUNT, name))

    def test_only_columns_of_files_are_paths(self):
        paths = [f"files/{row}.png" for row in range(COUNT)]
        table = TABLE.assign(photo=paths, mask=list(MASKS), patient=paths)
        other = heatsweep.run(study({"table": table, "columns": {"image": "photo"}}), "stated", workers=1)
        self.assertLessEqual(set(other.images.patient), set(paths))
        predicted = other.predict(table[:2])
        self.assertEqual((list(predicted.file), list(predicted.patient)), (paths[:2], paths[:2]))

    def test_16_bit_arrays_are_read_like_16_bit_files(self):
        deep = IMAGES.astype(np.uint16) * 16
        data = {"table": TABLE, "images": list(map(Image.fromarray, deep)), "intensities": "full"}
        other = heatsweep.run(study(data), "deep", workers=1)
        options = {"method": "input_gradient", "mask": MASKS[:4].astype(np.uint16)}
        columns = ["probability_1", "input_gradient_inside"]
        expected = other.predict(data["images"][:4], **options | {"mask": MASKS[:4]})[columns]
        for images in deep[:4], np.stack([deep[:4]] * 3, axis=-1):
            pd.testing.assert_frame_equal(other.predict(images, **options)[columns], expected)

    def test_refused_call_leaves_the_files_of_another(self):
        refused = heatsweep.start(study(DATA), "shared", wrkers=1)
        accepted = heatsweep.start(study(DATA), "shared", workers=1)
        before = files("shared/inputs")
        self.assertRaises(heatsweep.Error, refused.wait)
        self.assertEqual(files("shared/inputs"), before)
        self.assertEqual(accepted.wait().state, "complete")

    def test_other_table_shares_the_images(self):
        for table in TABLE, TABLE.assign(age=50):
            heatsweep.start(study(DATA | {"table": table}), "columns").stop()
        self.assertEqual([len(list(pathlib.Path("columns").rglob(name))) for name in ("table.csv", "5.npy")], [2, 1])

    def test_equal_values_continue_the_study_and_others_are_refused(self):
        first = heatsweep.run(study(DATA), "grown", workers=1).results
        before = files("grown/inputs")
        folder, _ = stored_table("grown")
        other = IMAGES.copy()
        other[5, 0, 0] += 1
        with self.assertRaisesRegex(heatsweep.Error, "can only grow.*another directory with `output`"):
            heatsweep.run(study(DATA | {"images": other}), "grown")
        self.assertLessEqual(before.items(), files("grown/inputs").items())
        np.save(folder / "5.npy", other[5])
        copies = {"table": TABLE.copy(), "images": list(IMAGES), "masks": MASKS.copy()}
        second = heatsweep.run(study(copies, trials_per_arm=np.int64(2)), "grown").results
        self.assertEqual(len(second), 2)
        self.assertEqual(second.training_seconds[0], first.training_seconds[0])

    def test_renamed_study_is_resumed_from_the_shell(self):
        heatsweep.run(study(DATA), "before", workers=1, cache_limit=0)
        os.renames("before", "elsewhere/after")
        subprocess.run(["heatsweep", "run", "elsewhere/after", "--retry", "0", "--cache-limit", "0"], check=True)
        resumed = heatsweep.load("elsewhere/after")
        self.assertEqual(resumed.results.attempts[0], 2)
        pd.testing.assert_frame_equal(resumed.curves, results.curves)

    def test_mistakes_name_the_value_and_leave_only_inputs(self):
        cases = [
            (study(DATA, epochs="many"), {}, r"^study: epochs: expected an integer"),
            (study(DATA), {"wrkers": 1}, r"^Unknown option `wrkers`. Did you mean `workers`\?$"),
            (study(DATA | {"images": IMAGES[1:]}), {}, r"data.images: expected one per row of the table, 48, found 47"),
            (study(DATA | {"images": np.zeros((COUNT, 3, 28, 32))}), {}, r"row 0, column `image`: expected the shape"),
            (study(DATA | {"images": ["files/0.png"]}), {}, r"data.images: expected one per row of the table, 48, f"),
            (study(DATA | {"masks": pd.Series(list(MASKS))}), {}, r"data.masks: the index differs from the table's"),
            (study(DATA), {"sbatch": ["--partition=gpu"]}, r"^`sbatch` requires `slurm`$"),
            (study({"images": IMAGES}), {}, "need a data frame in `table`"),
            (study(DATA | {"table": TABLE.assign(split=["test"] * 7 + ["tset"] * 41)}), {},
             r"^experiments\[0\].data.table, row 7: "),
        ]
        for mistaken, options, message in cases:
            with self.subTest(message), self.assertRaisesRegex((heatsweep.Error, ValueError), message):
                heatsweep.run(mistaken, "mistaken", **options)
            self.assertEqual(os.listdir("mistaken"), ["inputs"])

    def test_inputs_are_not_written_through_a_link(self):
        os.makedirs("foreign")
        os.makedirs("mine")
        os.symlink("../mine", "foreign/inputs")
        with self.assertRaisesRegex(OSError, "leads out"):
            heatsweep.run(study(DATA), "foreign")
        self.assertEqual(os.listdir("mine"), [])

    def test_options_and_commands_become_python_unless_it_lacks_them(self):
        cases = {
            "to leave them out, add --skip-damaged": "to leave them out, add `skip_damaged=True`",
            "out of memory; try --device cpu": 'out of memory; try `device="cpu"`',
            "--kubernetes requires --image": "`kubernetes` requires `image`",
            "run: /bin/heatsweep run 'my study' --retry 3.": 'run: heatsweep.run("my study", retry=3).',
            "run: heatsweep run BUSI --output 'STUDY'": 'run: heatsweep.run("BUSI", output="STUDY")',
            "run: heatsweep run 2024 --output DIRECTORY": 'run: heatsweep.run("2024", output=DIRECTORY)',
            "run: heatsweep check 'a, )'\\''s'": """run: heatsweep.check("a, )'s")""",
            "run: heatsweep run FOLDER": "run: heatsweep.run(FOLDER, output=NEW_DIRECTORY)",
            "run: heatsweep test results FOLDER": 'run: heatsweep.load("results").test(FOLDER)',
            "run: heatsweep masks a --output b; or set --output": "run: heatsweep masks a --output b; or set `output`",
            "`plastimatch --input IN`, in a--workers.png": "`plastimatch --input IN`, in a--workers.png",
        }
        for message, expected in cases.items():
            self.assertEqual(Wording("run")(message), expected)

    def test_check_names_the_network_and_its_weights(self):
        text = heatsweep.check(study(DATA)).text
        self.assertIn("Network: layers from random weights", text)
        self.assertIn("facebook/dinov2-small", text)

    def test_next_step_names_the_dictionary_and_works_as_printed(self):
        global noise
        # Without a signal, the step is to check the images or to change a setting, and so needs the study.
        noise = study(DATA | {"images": np.random.default_rng(0).integers(0, 255, IMAGES.shape, np.uint8)})
        running = heatsweep.start(noise, "noise", workers=1)
        page = running.wait(verbose=False)._repr_html_()
        [call] = re.findall(r"heatsweep\.\w+\(noise\b.*\)", running.messages.rpartition("Next, ")[2])
        self.assertRegex(page, r"<code>heatsweep\.\w+\(noise\b")
        self.assertNotIn("inputs/", running.messages + pathlib.Path("noise/report.html").read_text())
        self.assertIsInstance(eval(call), (heatsweep.Check, heatsweep.Study))

    def test_ignore_adds_arms_to_a_dictionary_and_keeps_the_earlier_ones(self):
        sites = study(DATA | {"table": TABLE.assign(site=["x"] * 24 + ["y"] * 24)})
        heatsweep.run(sites, "ignoring", workers=1, ignore="framing")
        later = heatsweep.run(sites, "ignoring", ignore=["framing", "site"])
        self.assertEqual(later.results.arm.nunique(), 3)
        self.assertRegex(later.best.arm, "^ignore_framing_site")
        self.assertEqual(heatsweep.run(sites, "ignoring").best.arm, later.best.arm)
        self.assertEqual(heatsweep.run(sites, "ignoring", ignore="framing").best.arm, "ignore_framing")
        self.assertEqual(heatsweep.run(sites, "ignoring", ignore="none").best.arm, "a")
        self.assertEqual(sites["arms"], [{"name": "a"}])
        for ignore, message in ("border", "has masks"), (99, "expected concepts from 1 to"):
            with self.assertRaisesRegex((heatsweep.Error, ValueError), message):
                heatsweep.run(sites, "ignoring", ignore=ignore)
        with self.assertRaisesRegex(heatsweep.Error, 'has masks.*`ignore="border"`'):
            heatsweep.check(sites, ignore="border")
        with self.assertRaisesRegex(ValueError, "each experiment has its own cues"):
            heatsweep.run(sites | {"experiments": 2 * sites["experiments"]}, "ignoring", ignore=1)

    def test_cues_have_a_row_per_arm_and_cue(self):
        self.assertIn("framing", list(results.cues.cue))
        self.assertEqual(results.cues.follows.dtype, "boolean")
        self.assertFalse(results.cues.duplicated(["experiment", "arm", "cue"]).any())

    def test_columns_have_one_type_in_all_data_frames(self):
        predicted = results.predict(TABLE.assign(image=list(IMAGES), mask=list(MASKS))[:4], heatmaps=True)
        checked = heatsweep.check(study(DATA)).images
        types = {}
        for frame in results.results, results.curves, results.classes, results.images, predicted, checked:
            for name, dtype in frame.dtypes.items():
                self.assertEqual(types.setdefault(name, dtype), dtype, name)
        self.assertEqual(list(predicted.patient), ["000", "000", "001", "001"])
        internal = results.images.query("test_set == 'internal'")
        rows = TABLE.iloc[internal.file.str.removesuffix(".npy").astype(int)]
        self.assertEqual(list(internal.patient), list(rows.patient))
        self.assertEqual(list(internal["class"]), list(rows.label.astype(str)))

    def test_types_of_settings_do_not_depend_on_their_values(self):
        os.mkdir("settings")
        pathlib.Path("settings/results.csv").write_text(
            "seed,batch_size,patience,weight_decay,refit,optimizer,state\n1,8,,0,true,sgd,done\n2,4,3,1,,adam,done\n")
        types = heatsweep.load("settings").results.dtypes
        self.assertEqual(list(types[1:-1]), ["Int64", "Int64", "float64", "boolean", types["state"]])

    def test_bar_is_shown_while_a_trial_runs(self):
        running = heatsweep.start(study(DATA, epochs=10_000), "endless", workers=1)
        self.addCleanup(running.stop)
        with contextlib.redirect_stderr(ImpatientTerminal()) as shown, self.assertRaises(KeyboardInterrupt):
            running.wait(timeout=120)
        self.assertRegex(shown.getvalue(), r"tiny: +\d\d?%\|.*0/1 trials, 1 running")

    def test_terminal_has_a_bar_and_a_notebook_the_first_screen(self):
        self.assertRegex(terminal.getvalue(), r"tiny: 100%\|.*1/1 trials")
        screen = results.summary["first_screen"]
        for text in [screen["finding"][0], *screen["table"]["rows"][1]]:
            self.assertIn(text, results._repr_html_())


class PredictionTests(unittest.TestCase):
    def test_images_in_memory_get_the_predictions_of_their_files(self):
        paths = [f"files/{row}.png" for row in range(4)]
        expected = results.predict(paths).probability_1.to_numpy()
        self.assertEqual(len(set(expected)), 4)
        turned = Image.fromarray(IMAGES[3]).rotate(180)
        turned.getexif()[0x0112] = 3
        mixed = [IMAGES[0][..., None], paths[1], Image.open(paths[2]), turned]
        frame = pd.DataFrame({"image": paths}, index=list("dcba"))
        for images in IMAGES[:4], mixed, frame, frame.image:
            np.testing.assert_allclose(results.predict(images).probability_1, expected, rtol=1e-5)
        self.assertEqual(list(results.predict(mixed).file), ["images[0]", paths[1], "images[2]", "images[3]"])
        self.assertEqual(results.predict(frame).file.to_dict(), frame.image.to_dict())
        Image.open(paths[0]).save("camera.jpg", "MPO", save_all=True, append_images=[Image.open(paths[1])])
        self.assertEqual(len(results.predict(Image.open("camera.jpg"))), 1)
        single = results.best.predict(IMAGES[0], mask=MASKS[0], method="input_gradient")
        self.assertEqual(single.input_gradient[0].shape, (28, 32))
        self.assertGreater(single.input_gradient_inside[0], 0)
        self.assertNotIn("hirescam", results.predict(IMAGES[0], method=None))

    def test_rows_have_the_index_of_their_source(self):
        write_volume("volume.tif")
        paths = pd.Series(["volume.tif", "files/0.png", "absent.png", "volume.tif"], index=list("dcba"))
        for images in paths, paths.to_frame("image"):
            predicted = results.predict(images, skip_damaged=True)
            self.assertEqual("".join(predicted.index), "ddcbaa")
            self.assertEqual(predicted.file["c"], "files/0.png")

    def test_models_stay_loaded_until_the_study_changes_or_is_dropped(self):
        def children():
            return set(pathlib.Path(f"/proc/self/task/{os.getpid()}/children").read_text().split())

        heatsweep.run(study(DATA), "growing", workers=1)
        others, loaded = children(), heatsweep.load("growing")
        first = loaded.predict(IMAGES[0])
        (process,) = children() - others
        pathlib.Path("growing/models").rename("moved")
        with self.assertRaises(heatsweep.Error):
            loaded.predict("missing.png")
        pd.testing.assert_frame_equal(loaded.predict(IMAGES[0]), first)
        self.assertEqual(children() - others, {process})
        pathlib.Path("moved").rename("growing/models")

        heatsweep.run(study(DATA) | {"trials_per_arm": 4}, "growing", workers=1)
        grown = loaded.predict(IMAGES[0])
        self.assertNotEqual(grown.probability[0], first.probability[0])
        os.kill(int(process), signal.SIGKILL)
        os.waitid(os.P_PID, int(process), os.WEXITED | os.WNOWAIT)
        pd.testing.assert_frame_equal(loaded.predict(IMAGES[0]), grown)
        pd.testing.assert_frame_equal(pickle.loads(pickle.dumps(loaded)).predict(IMAGES[0]), grown)
        del loaded
        gc.collect()
        self.assertEqual(children() - others, set())

    def test_paths_may_exceed_the_limit_of_a_command_line(self):
        # Linux has a limit of at most 6 MiB, whatever the size of the stack.
        count = min(os.sysconf("SC_ARG_MAX"), 6 << 20) // 3000 + 1
        paths = ["./" * 1500 + f"files/{row % COUNT}.png" for row in range(count)]
        self.assertEqual(list(results.predict(paths).file), paths)

    def test_mistakes_name_the_argument(self):
        cases = [
            (pd.DataFrame({"image": [IMAGES[0], None, IMAGES[1]]}), {}, r"^images, row 1, column `image`: is missing"),
            (pd.Series(["files/0.png", None]), {}, r"^images, row 1, column `image`: is missing"),
            (["files/0.png", None], {}, r"^images\[1\]: expected a path"),
            (Image.open(write_volume("frames.tif")), {}, "found 2 frames; .*a row per slice"),
            (IMAGES[0] * 1000.0, {}, r"^images\[0\]: (?!.*npy).* anyway, add `allow_mismatch=True`$"),
            (IMAGES[:3], {}, "is ambiguous"),
            (np.zeros((28, 32, 4)), {}, "the fourth channel is no opaque alpha"),
            ([IMAGES[0], 7], {}, r"^images\[1\]: expected a path"),
            (["files/0.png", np.full((28, 32), np.nan)], {}, r"(?s)images, row 1: .*`skip_damaged=True`"),
            (IMAGES[0], {"class_": "1"}, r"^`method` and `class_` apply to heatmaps; add `heatmaps=True`$"),
        ]
        for images, options, message in cases:
            with self.subTest(message), self.assertRaisesRegex((heatsweep.Error, TypeError, ValueError), message):
                results.predict(images, **options)
