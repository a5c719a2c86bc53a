"""Writes the inputs of gpu_check.py, since a machine with a GPU may have no network.

    gpu_inputs.py images FOLDER COUNT    JPEG files of 320 pixels in two classes, in `train`, `val` and `test`
    gpu_inputs.py weights FOLDER         random weights of DINOv2-small and VGG16, laid out as on the Hugging Face Hub
    gpu_inputs.py versions               imports the packages of the peers, and prints their versions
"""

import importlib
import json
import sys
from functools import partial
from multiprocessing import Pool
from pathlib import Path

import numpy as np
from PIL import Image

NORMALIZATION = {"mean": [0.485, 0.456, 0.406], "std": [0.229, 0.224, 0.225]}


def write_image(folder: Path, number: int) -> None:
    """The classes differ in the size of the finest texture."""
    random, label = np.random.default_rng(number), number % 2
    layers = [Image.fromarray(random.integers(0, 256, (side, side, 3), "u1")) for side in (5, 20, 60 + 20 * label)]
    pixels = np.mean([layer.resize((320, 320), Image.Resampling.BICUBIC) for layer in layers], axis=0)
    file = folder / (["train"] * 8 + ["val", "test"])[number // 2 % 10] / "ab"[label] / f"{number}.jpg"
    file.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(pixels.astype("u1")).save(file, quality=90)


def write_weights(folder: Path) -> None:
    import torch
    import torch_step
    from safetensors.torch import save_file
    from transformers import Dinov2Config, Dinov2Model

    torch.manual_seed(0)
    dino = folder / "facebook/dinov2-small"
    Dinov2Model(Dinov2Config(hidden_size=384, num_attention_heads=6, image_size=518)).save_pretrained(dino)
    preprocessing = {f"image_{name}": values for name, values in NORMALIZATION.items()}
    (dino / "preprocessor_config.json").write_text(json.dumps(preprocessing))

    vgg = folder / "timm/vgg16.tv_in1k"
    vgg.mkdir(parents=True)
    layers = torch_step.Classifier(*torch_step.NETWORKS["vgg16"]).body
    for layer in layers:
        if isinstance(layer, torch.nn.Conv2d):
            # With PyTorch's default, the images vanish in 13 layers.
            torch.nn.init.kaiming_uniform_(layer.weight, nonlinearity="relu")
    save_file(layers.state_dict(prefix="features."), vgg / "model.safetensors")
    (vgg / "config.json").write_text(json.dumps({"architecture": "vgg16", "pretrained_cfg": NORMALIZATION}))


if __name__ == "__main__":
    if sys.argv[1] == "weights":
        write_weights(Path(sys.argv[2]))
    elif sys.argv[1] == "versions":
        names = ["torch", "torchvision", "timm", "transformers", "sklearn"]
        print(json.dumps(", ".join(f"{name} {importlib.import_module(name).__version__}" for name in names)))
    else:
        with Pool() as pool:
            pool.map(partial(write_image, Path(sys.argv[2])), range(int(sys.argv[3])), 20)
