#!/usr/bin/env python3
"""Compares `heatsweep run FOLDER` with what people do themselves, on public datasets: accuracy on held-out images, and time.

    folders.py [--only DATASET]... [--method METHOD]... [--heatsweep PROGRAM] [--directory DIRECTORY]

Downloads the datasets from GitHub. Needs git, PyTorch, timm, scikit-learn and transformers. All methods get the same folders of images: at most
300 to train with, and 300 others to test. The time includes reading the images and classifying the test images, but not downloads.
"""

import argparse
import csv
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

# Name, repository, and a pattern for the images' paths. The groups `split` and `label` are optional; without `split`, images are divided at random.
DATASETS = {
    "cats and dogs": ("chanakya2734/Image-classification-using-CNN", r"dataset/(?P<split>training|test)_set/(?P<label>\w+)/.*\.jpg"),
    "ants and bees": ("sayheyhey/hymenoptera_data", r"(?P<split>train|val)/(?P<label>\w+)/.*\.jpg"),
    "white blood cells": ("apple2373/BCCD", r"BCCD_cropped/(?P<label>(?!Basophil)\w+)/.*"),
    "chest X-rays": ("muhammedtalo/COVID-19", r"X-Ray Image DataSet/(?P<label>[^/]+)/.*"),
    "steel surfaces": ("duanhan123/YOLOv3_PyTorch", r"NEU-DET/IMAGES/(?P<label>.*)_\d+\.jpg"),
    "magnetic tiles": ("abin24/Magnetic-tile-defect-datasets.", r"MT_(?P<label>\w+)/Imgs/.*\.jpg"),
    "textures": ("pan8915/DeepTexture", r"images/(?P<label>\w+)/.*\.jpg"),
    "aerial photographs": ("palewithout/RSSCN7", r"(?P<label>\w+)/.*\.jpg"),
}
METHODS = ["heatsweep", "logistic regression, DINOv2-small", "logistic regression, ResNet-18", "timm, fine-tuning"]
IMAGES_PER_SPLIT = 300


def clone(repository, directory):
    """The folder of a repository, cloned from GitHub without a working tree."""
    target = directory / "repositories" / repository.replace("/", "-")
    if not target.exists():
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", f"https://github.com/{repository}", target], check=True)
    return target


def prepare(name, directory):
    """Writes the folders `train` and `test` of a dataset, with a folder per class."""
    repository, pattern = DATASETS[name]
    target = directory / name.replace(" ", "-")
    if target.exists():
        return target
    source = clone(repository, directory)
    git = ["git", "-c", "core.quotePath=false", "-C", source]
    splits = {"train": [], "test": []}
    unassigned = []
    for path in subprocess.run([*git, "ls-tree", "-r", "--name-only", "HEAD"], check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines():
        if match := re.fullmatch(pattern, path):
            split = match.groupdict().get("split")
            group = unassigned if split is None else splits["train" if split.startswith("train") else "test"]
            group.append((match["label"], path))
    generator = random.Random(0)
    generator.shuffle(unassigned)
    splits["train"] += unassigned[: len(unassigned) // 2]
    splits["test"] += unassigned[len(unassigned) // 2 :]
    draft = directory / "draft"
    shutil.rmtree(draft, ignore_errors=True)
    for split, images in splits.items():
        generator.shuffle(images)
        images = images[:IMAGES_PER_SPLIT]
        subprocess.run([*git, "checkout", "HEAD", "--", *(path for _, path in images)], check=True, stderr=subprocess.DEVNULL)
        for label, path in images:
            folder = draft / split / label
            folder.mkdir(parents=True, exist_ok=True)
            shutil.copy(source / path, folder)
    draft.rename(target)
    return target


def images(folder):
    """The paths and the class indices of the images in a folder."""
    labels = sorted(path.name for path in folder.iterdir())
    files = [(path, index) for index, label in enumerate(labels) for path in sorted((folder / label).iterdir())]
    return [path for path, _ in files], [index for _, index in files], labels


def stub_torchvision():
    """PyPI's torchvision has operators for GPUs that cannot be loaded next to a PyTorch for CPUs. The import needs only their names."""
    import torch

    try:
        import torchvision  # noqa: F401
    except (ImportError, RuntimeError):
        for module in [name for name in sys.modules if name.startswith("torchvision")]:
            del sys.modules[module]
        library = torch.library.Library("torchvision", "FRAGMENT")
        for operator in ("nms", "qnms"):
            library.define(f"{operator}(Tensor dets, Tensor scores, float iou_threshold) -> Tensor")
        return library


def frozen_features(model, transform, files):
    import torch
    from PIL import Image

    rows = []
    with torch.inference_mode():
        for start in range(0, len(files), 32):
            batch = [transform(Image.open(file).convert("RGB")) for file in files[start : start + 32]]
            rows.append(model(torch.stack(batch)))
    return torch.cat(rows).numpy()


def logistic_regression(model, transform, train, test):
    from sklearn.linear_model import LogisticRegression

    (train_files, train_labels, _), (test_files, test_labels, _) = images(train), images(test)
    classifier = LogisticRegression(max_iter=2000).fit(frozen_features(model, transform, train_files), train_labels)
    return classifier.score(frozen_features(model, transform, test_files), test_labels)


def timm_transform(model, is_training=False):
    import timm

    return timm.data.create_transform(**timm.data.resolve_model_data_config(model), is_training=is_training)


def run_resnet_regression(train, test):
    import timm

    model = timm.create_model("resnet18.a1_in1k", pretrained=True, num_classes=0).eval()
    return logistic_regression(model, timm_transform(model), train, test)


def run_dinov2_regression(train, test):
    import torchvision.transforms as transforms
    from transformers import AutoModel

    model = AutoModel.from_pretrained("facebook/dinov2-small").eval()
    transform = transforms.Compose(
        [transforms.Resize(256, transforms.InterpolationMode.BICUBIC), transforms.CenterCrop(224), transforms.ToTensor(),
         transforms.Normalize([0.485, 0.456, 0.406], [0.229, 0.224, 0.225])]
    )
    return logistic_regression(lambda batch: model(batch).pooler_output, transform, train, test)


def run_timm(train, test, epochs=3):
    """Fine-tunes all layers of a ResNet-18 with timm's augmentation and schedule."""
    import timm
    import timm.optim
    import timm.scheduler
    import torch
    from PIL import Image

    torch.manual_seed(0)
    files, labels, names = images(train)
    model = timm.create_model("resnet18.a1_in1k", pretrained=True, num_classes=len(names))
    transform = timm_transform(model, is_training=True)
    optimizer = timm.optim.create_optimizer_v2(model, "adamw", lr=3e-4, weight_decay=0.05)
    scheduler, _ = timm.scheduler.create_scheduler_v2(optimizer, "cosine", num_epochs=epochs, warmup_epochs=1, warmup_lr=1e-5)
    model.train()
    for epoch in range(epochs):
        scheduler.step(epoch)
        order = torch.randperm(len(files))
        for batch in order.split(32):
            pixels = torch.stack([transform(Image.open(files[i]).convert("RGB")) for i in batch])
            loss = torch.nn.functional.cross_entropy(model(pixels), torch.tensor([labels[i] for i in batch]))
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
    model.eval()
    test_files, test_labels, _ = images(test)
    predictions = frozen_features(model, timm_transform(model), test_files).argmax(1)
    return (predictions == test_labels).mean()


def run_heatsweep(program, train, test):
    """The first command of the README, and a classification of the test images."""
    with tempfile.TemporaryDirectory() as directory:
        environment = os.environ | {"HEATSWEEP_CACHE": f"{directory}/cache"}
        commands = [["run", train, "--patients", "none"], ["predict", train, test, "--output", "predictions.csv"]]
        for command in commands:
            subprocess.run([program, *command], cwd=directory, env=environment, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        with open(f"{directory}/predictions.csv") as file:
            rows = list(csv.DictReader(file))
    return sum(Path(row["file"]).parent.name == row["predicted"] for row in rows) / len(rows)


PEERS = dict(zip(METHODS[1:], [run_dinov2_regression, run_resnet_regression, run_timm]))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=list(DATASETS))
    parser.add_argument("--method", action="append", choices=METHODS)
    parser.add_argument("--heatsweep", default="heatsweep", help="the program (default: the one on the PATH)")
    parser.add_argument("--directory", type=Path, default=Path.home() / ".cache" / "heatsweep-datasets", help="for the datasets")
    parser.add_argument("--peer", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.peer:
        method, train, test = options.peer
        library = stub_torchvision()  # noqa: F841 (registered as long as it exists)
        print(float(PEERS[method](Path(train), Path(test))))
        return
    methods = options.method or METHODS
    options.directory.mkdir(parents=True, exist_ok=True)
    print(json.dumps(["dataset", *methods]))
    for name in options.only or DATASETS:
        folder = prepare(name, options.directory)
        row = [name]
        for method in methods:
            start = time.perf_counter()
            if method == "heatsweep":
                accuracy = run_heatsweep(shutil.which(options.heatsweep), folder / "train", folder / "test")
            else:
                command = [sys.executable, __file__, "--peer", method, folder / "train", folder / "test"]
                accuracy = float(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()[-1])
            row.append(f"{100 * accuracy:.1f} % in {time.perf_counter() - start:.0f} s")
        print(json.dumps(row), flush=True)


if __name__ == "__main__":
    main()
