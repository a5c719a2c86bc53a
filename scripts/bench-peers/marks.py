#!/usr/bin/env python3
"""Measures which mitigation removes a small mark or a large background, and which heatmap shows the mark.

    marks.py NETWORK TASK... [--arm NAME=MITIGATION]... [--seeds N] [--point] [--external] [--figure FILE] [--heatsweep PROGRAM]
             [--directory DIRECTORY]

A task is `birds`, or a medical dataset and a mark, such as `busi-letter`. The mark is on all ill training and validation images, and in the test on all
others. `letter` is an L in a corner, `calipers` are two crosses on the edge of the mask, and `plain` is the same split without any mark.
The results are in cluster/evidence.md. Needs git, NumPy, Pillow, pandas, openpyxl and h5py. The datasets serve for measurements, under the terms of their authors.
"""

import argparse
import json
import subprocess
from pathlib import Path

import numpy as np
from PIL import Image, ImageDraw, ImageFont

import mitigations
import photographs
from fine_tuning import DINOV2, EVALUATION, print_means, read_rows, write_rows

RESNET = "timm/resnet18.a1_in1k"
FINE_TUNED_DINOV2 = {"model": DINOV2, "trainable_layers": "encoder.layer.11", "epochs": 4}

# The fields of the study, the size of the medical images, and the size of the birds. Rates that are not given are the defaults.
NETWORKS = {
    "dinov2": (FINE_TUNED_DINOV2, [112, 112], [112, 140]),
    # With these rates, the letter decides nearly every prediction of the baseline.
    "dinov2-high-rate": (FINE_TUNED_DINOV2 | {"learning_rate": 1e-4, "lr_multipliers": {"head": 10}}, [112, 112], [112, 140]),
    "resnet": ({"model": RESNET, "trainable_layers": "layer3", "epochs": 4}, [160, 160], [160, 192]),
    "dinov2-frozen": ({"model": DINOV2, "trainable_layers": "head"}, [112, 112], [112, 140]),
    "resnet-frozen": ({"model": RESNET, "trainable_layers": "head"}, [160, 160], [160, 192]),
}
ARMS = {"baseline": "none", "cam_variance": "cam_variance", "both": '["second_pass", "variance"]', "recommended": "recommended"}
ILL = {"busi": "malignant", "shenzhen": "tuberculosis", "breast": "malignant", "isic": "melanoma", "acdc": "DCM", "montgomery": "tuberculosis"}
OTHER_HOSPITAL = {"busi": "breast", "shenzhen": "montgomery"}
SIDE = 224
LETTER = [(8, 6), (8, 26), (21, 26)]

# The right and the lower edge of the corner in which a maximum counts as on the letter.
LETTER_BOX = (28, 32)
POINTED_METHODS = ["hirescam", "input_gradient", "hierarchical_occlusion"]

# Makes `predict` classify each image by itself, also if the study has several images per patient.
EACH_IMAGE = ["--patients", "none"]


def draw_letter(image, mask):
    ImageDraw.Draw(image).line(LETTER, "white", 4)


def draw_calipers(image, mask):
    """A cross on the leftmost and on the rightmost pixel of the mask, as a sonographer measures a lesion."""
    rows, columns = np.nonzero(np.asarray(mask))
    for index in [columns.argmin(), columns.argmax()]:
        x, y = int(columns[index]), int(rows[index])
        ImageDraw.Draw(image).line([(x - 6, y), (x + 6, y)], "white", 3)
        ImageDraw.Draw(image).line([(x, y - 6), (x, y + 6)], "white", 3)


MARKS = {"plain": lambda image, mask: None, "letter": draw_letter, "calipers": draw_calipers}


def patients(dataset, mark, directory):
    """Writes the images of a task unless they exist, and returns their table. Two fifths of the patients are tested, and a seventh validate."""
    folder = directory / f"{dataset}-{mark}"
    if (folder / "images.csv").exists():
        return str(folder / "images.csv")
    mitigations.prepare(dataset, directory)
    rows = read_rows(directory / dataset / "metadata.csv")
    names = np.random.default_rng(0).permutation(list(dict.fromkeys(row["patient"] for row in rows)))
    tested = set(names[len(names) * 3 // 5 :])
    validated = set(names[: len(names) // 7])
    for part in ["images", "masks"]:
        (folder / part).mkdir(parents=True, exist_ok=True)
    for row in rows:
        row["split"] = "test" if row["patient"] in tested else "validation" if row["patient"] in validated else "training"
        row["label"] = int(row["label"] == ILL[dataset])
        image = Image.open(directory / dataset / row["image"]).convert("RGB").resize((SIDE, SIDE), Image.BILINEAR)
        mask = Image.open(directory / dataset / row["mask"]).point(lambda value: 255 * (value > 0)).resize((SIDE, SIDE), Image.NEAREST)
        if row["label"] != (row["split"] == "test"):
            MARKS[mark](image, mask)
        image.save(folder / row["image"], compress_level=1)
        mask.save(folder / row["mask"])
    return write_rows(rows, folder / "images.csv")


def birds(directory):
    """400 training, 80 validation and 300 test images of Waterbirds-100, with their boxes."""
    folder = photographs.prepare("waterbirds-boxes", directory)
    rows = read_rows(folder / "metadata.csv")
    rows = [row for row in rows if row["split"] == "0"][:400] + [row for row in rows if row["split"] != "0"][::2]
    columns = {"image": "img_filename", "label": "y"}
    return {"table": write_rows(rows, folder / "sample.csv"), "columns": columns, "annotations": str(folder / "annotations.json"), "group": "place", "patients": "none"}


def study(network, task, arms, seeds, directory):
    fields, size, size_of_birds = NETWORKS[network]
    data = birds(directory) | {"size": size_of_birds} if task == "birds" else {"table": patients(*task.split("-"), directory), "size": size}
    return fields | {
        "class_weights": "balanced",
        "trials_per_arm": seeds,
        "evaluation": EVALUATION,
        "experiments": [{"name": task, "data": data}],
        "arms": [{"name": name, "mitigation": json.loads(text) if text[0] in "[{" else text} for name, text in arms.items()],
    }


def test_at_other_hospital(program, output, task, directory):
    table = Path(patients(OTHER_HOSPITAL[task.split("-")[0]], "plain", directory))
    rows = [{name: row[name] for name in ["image", "mask", "label"]} for row in read_rows(table)]
    subprocess.run([program, "test", output, write_rows(rows, table.with_name("all.csv")), "--patients", "none"], check=True)


def point(program, output, task, directory, count=12):
    """Prints how often each heatmap of the baseline has its maximum on the letter, among the test images that the letter misleads."""
    folder, plain = (Path(patients(task.split("-")[0], mark, directory)).parent for mark in ["letter", "plain"])
    names = [row["image"] for row in read_rows(folder / "images.csv") if row["split"] == "test" and row["label"] == "0"]
    # The last test images are used, since the settings of the method were chosen on the first ones.
    names = names[-4 * count :]

    def predict(folder, names, *options):
        table = output / "pointing.json"
        files = [folder / name for name in names]
        subprocess.run([program, "predict", output, *files, "--trial", f"{task}-baseline-00", *EACH_IMAGE, "--output", table, *options], check=True)
        return json.loads(table.read_text())

    pairs = zip(names, predict(folder, names), predict(plain, names))
    misled = [name for name, marked, clean in pairs if (marked["predicted"], clean["predicted"]) == ("1", "0")][-count:]
    hits = dict.fromkeys(POINTED_METHODS, 0)
    methods = [f"--method={method}" for method in POINTED_METHODS]
    for row in predict(folder, misled, "--heatmaps", output / "pointing", *methods) if misled else []:
        for heatmap in row["heatmaps"]:
            if "map" in heatmap:
                values = np.load(heatmap["map"])
                y, x = (np.array(np.unravel_index(values.argmax(), values.shape)) + 0.5) * SIDE / values.shape[0]
                hits[heatmap["method"]] += bool(x <= LETTER_BOX[0] and y <= LETTER_BOX[1])
    print(f"{output.name}: maximum on the letter, of {len(misled)} images:", hits, flush=True)


def write_figure(program, output, task, directory, file):
    """Writes the README's figure: the first marked test image that only the baseline gets wrong, and its occlusion maps for two arms."""
    rows = [row for row in read_rows(output / "images.csv") if row["class"] == "0" and row["trial_id"].endswith("-00")]
    predicted = {(row["file"], row["trial_id"].split("-")[-2]): row["predicted"] for row in rows}
    files = (row["file"] for row in rows)
    image = directory / task / next(file for file in files if (predicted[file, "baseline"], predicted[file, "recommended"]) == ("1", "0"))
    panels = {"benign, with a letter": image}
    for arm in ["baseline", "recommended"]:
        options = ["--trial", f"{task}-{arm}-00", "--heatmaps", output / f"figure-{arm}", "--method", "hierarchical_occlusion"]
        subprocess.run([program, "predict", output, image, *options, *EACH_IMAGE, "--output", output / "figure.json"], check=True)
        row = json.loads((output / "figure.json").read_text())[0]
        panels[f"{arm}: {['benign', 'malignant'][int(row['predicted'])]}"] = row["heatmaps"][0]["overlay"]
    figure = Image.new("RGB", (len(panels) * (SIDE + 8) + 8, SIDE + 40), "white")
    for index, (title, path) in enumerate(panels.items()):
        left = 8 + index * (SIDE + 8)
        figure.paste(Image.open(path).convert("RGB").resize((SIDE, SIDE)), (left, 32))
        ImageDraw.Draw(figure).text((left, 8), title, "black", ImageFont.load_default(16))
    figure.save(file, optimize=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("network", choices=list(NETWORKS))
    parser.add_argument("tasks", nargs="+", metavar="TASK", choices=["birds", *(f"{name}-{mark}" for name in ILL for mark in MARKS)])
    parser.add_argument("--arm", action="append", metavar="NAME=MITIGATION", help='such as both=["second_pass","variance"]')
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--point", action="store_true", help="also play the pointing game with the baseline of each letter task")
    parser.add_argument("--external", action="store_true", help="also test the models of BUSI or Shenzhen on all plain images of another hospital")
    parser.add_argument("--figure", metavar="FILE", help="write the README's figure, which is that of `dinov2 breast-letter`")
    parser.add_argument("--heatsweep", default="heatsweep", help="the program")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets and results")
    options = parser.parse_args()
    directory = options.directory.resolve()
    directory.mkdir(parents=True, exist_ok=True)
    arms = dict(arm.split("=", 1) for arm in options.arm) if options.arm else ARMS
    for task in options.tasks:
        name = f"{options.network}-{task}"
        file = directory / f"{name}.yaml"
        file.write_text(json.dumps({"name": name, **study(options.network, task, arms, options.seeds, directory)}))
        subprocess.run([options.heatsweep, "run", file, "--output", directory / name], check=True)
        print_means(directory / name)
        if options.external and task.split("-")[0] in OTHER_HOSPITAL:
            test_at_other_hospital(options.heatsweep, directory / name, task, directory)
        if options.point and task.endswith("-letter"):
            point(options.heatsweep, directory / name, task, directory)
        if options.figure:
            write_figure(options.heatsweep, directory / name, task, directory, options.figure)


if __name__ == "__main__":
    main()
