#!/usr/bin/env python3
"""Writes golden values of losses against shortcut learning, computed by their published code in Float64.

    python3 scripts/golden/shortcut_losses.py TYPOLOGY

TYPOLOGY is a clone of github.com/ml-research/A-Typology-for-Exploring-the-Mitigation-of-Shortcut-Behavior, whose losses are run
unmodified. Output: shortcuts.json, shortcut_maps.json and wrong_reasons.json in Tests/AttributionTests/Golden. Requires torch and captum.
"""

import importlib.abc
import importlib.util
import sys
from unittest.mock import MagicMock

import torch
import torch.nn as nn
import torch.nn.functional as F

from recipe import Recipe, TinyNetwork, stored, write

sys.path.insert(0, sys.argv[1])


class PlottingStubs(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    """Replaces modules that the published code imports only for plots and datasets."""

    def find_spec(self, name, *_):
        if name.split(".")[0] in {"lime", "matplotlib", "pandas", "scipy", "seaborn", "skimage", "torchvision", "tqdm", "wandb"}:
            return importlib.util.spec_from_loader(name, self, is_package=True)

    def create_module(self, spec):
        return MagicMock(__spec__=spec, __path__=[], __name__=spec.name)

    def exec_module(self, module):
        pass


sys.meta_path.insert(0, PlottingStubs())
import util  # noqa: E402
from xil_methods import xil_loss  # noqa: E402

# The masks of these cases have the maps' size.
xil_loss.transforms.Resize = lambda size: lambda masks: masks

NETWORK = TinyNetwork(8, 12, 1, [[3], [4]], 6, 4, [2, 0, 1], seed=1777)


class Published(nn.Module):
    """The tiny network as the published code requires it: modules in forward order, and images with channels first."""

    def __init__(self, parameters):
        super().__init__()
        self.conv1, self.relu1, self.max_pool1 = nn.Conv2d(1, 3, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2, 2)
        self.last_conv, self.relu2, self.max_pool2 = nn.Conv2d(3, 4, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2, 2)
        self.fc1, self.relu3, self.fc2 = nn.Linear(2 * 3 * 4, 6), nn.ReLU(), nn.Linear(6, 4)
        # Heatsweep flattens images channels-last, PyTorch channels-first.
        order = torch.arange(24).reshape(2, 3, 4).permute(2, 0, 1).flatten()
        with torch.no_grad():
            for module, name in [(self.conv1, "block1_conv1"), (self.last_conv, "block2_conv1")]:
                module.weight.copy_(parameters[name + "/kernel"].permute(3, 2, 0, 1))
                module.bias.copy_(parameters[name + "/bias"])
            self.fc1.weight.copy_(parameters["dense1/kernel"][order].T)
            self.fc2.weight.copy_(parameters["dense2/kernel"].T)
            self.fc1.bias.copy_(parameters["dense1/bias"])
            self.fc2.bias.copy_(parameters["dense2/bias"])

    def forward(self, x):
        x = self.max_pool1(self.relu1(self.conv1(x)))
        x = self.max_pool2(self.relu2(self.last_conv(x)))
        return self.fc2(self.relu3(self.fc1(x.flatten(1))))


def heatsweep_layout(gradients):
    """Returns the gradients in the order and layout of heatsweep's parameters."""
    order = torch.arange(24).reshape(2, 3, 4).permute(2, 0, 1).flatten()
    dense = torch.zeros(24, 6)
    dense[order] = gradients["fc1.weight"].T
    return {
        "block1_conv1/kernel": gradients["conv1.weight"].permute(2, 3, 1, 0),
        "block1_conv1/bias": gradients["conv1.bias"],
        "block2_conv1/kernel": gradients["last_conv.weight"].permute(2, 3, 1, 0),
        "block2_conv1/bias": gradients["last_conv.bias"],
        "dense1/kernel": dense,
        "dense1/bias": gradients["fc1.bias"],
        "dense2/kernel": gradients["fc2.weight"].T,
        "dense2/bias": gradients["fc2.bias"],
    }


def batch():
    images = NETWORK.images.tensor().permute(0, 3, 1, 2).contiguous().requires_grad_()
    # The irrelevant region: a patch in a corner of each image.
    region = torch.zeros(3, 1, 8, 12)
    region[0, :, :3, :3] = region[1, :, -3:, :3] = region[2, :, :3, -3:] = 1
    return images, torch.tensor(NETWORK.labels), region


def case(name, loss):
    """Returns the value of a loss on images and its gradient with respect to all weights, summed over the batch as in the published code."""
    model = Published({n: r.tensor() for n, r in NETWORK.recipes.items()})
    images, labels, region = batch()
    logits = model(images)
    value = loss(model, images, labels, F.cross_entropy(logits, labels), region, region, logits, torch.device("cpu"))
    value = value.squeeze()
    names, parameters = zip(*model.named_parameters())
    gradients = torch.autograd.grad(value, parameters, materialize_grads=True)
    return {
        "loss": name,
        "network": NETWORK.json(),
        "region": stored(region.permute(0, 2, 3, 1)),
        "value": value.item(),
        "gradients": {n: stored(g) for n, g in heatsweep_layout(dict(zip(names, gradients))).items()},
    }


def adversarial():
    """Adversarial training as in robust_mlx (github.com/vihari/robust_mlx, src/module/PGD_trainer.py): two steps of epsilon / 2."""

    def loss(model, x, y, *_):
        region, epsilon, steps = batch()[2], 1.0, 2
        changed = x.detach().clone()
        for _ in range(steps):
            changed.requires_grad_()
            (slope,) = torch.autograd.grad(F.cross_entropy(model(changed), y), changed)
            moved = changed + epsilon / steps * slope.sign()
            changed = torch.clamp(moved, min=x - region * epsilon, max=x + region * epsilon).detach()
        return F.cross_entropy(model(changed), y)

    return case("adversarial", loss)


def map_case(name, seed, loss):
    """Returns the value of a loss on given maps instead of the model's."""
    maps, mask = Recipe([3, 1, 4, 5], seed), Recipe([3, 1, 4, 5], seed + 1, 0.5, 0.5)

    class Explainer:
        def __init__(self, *_):
            pass

        def attribute(self, *_, **__):
            return maps.tensor()

    xil_loss.LayerGradCam = Explainer
    model = Published({n: r.tensor() for n, r in NETWORK.recipes.items()})
    images, labels, _ = batch()
    value = loss(model, images, labels, None, mask.tensor(), mask.tensor(), model(images), torch.device("cpu"))
    return {"loss": name, "maps": maps.json(), "mask": mask.json(), "value": value.item()}


def activation_case(seed):
    """The wrong-reasons metric (explainer.py, quantify_wrong_reason), for nonnegative maps with a minimum of 0."""
    maps = torch.relu(Recipe([4, 1, 6, 7], seed).tensor())
    region = (Recipe([4, 1, 6, 7], seed + 1).tensor() > 0.3).double()
    scaled = util.norm_saliencies_fast(maps.clone(), positive_only=True)
    threshold = scaled.flatten(1).mean(1).mean()
    active = (scaled > threshold).double()
    fractions = (active * region).flatten(1).sum(1) / region.flatten(1).sum(1)
    return {"maps": stored(scaled[:, 0]), "region": stored(region[:, 0]), "threshold": threshold.item(), "fractions": fractions.tolist()}


write(
    "AttributionTests/Golden/shortcuts.json",
    [
        case("right_reasons", xil_loss.RRRLoss(1, 1)),
        case("better_reasons", xil_loss.RBRLoss(1, 1)),
        adversarial(),
    ],
)
# The manual gives these two losses as formulas.
write(
    "AttributionTests/Golden/shortcut_maps.json",
    [
        map_case("right_reasons_map", 1810, xil_loss.RRRGradCamLoss(1, 1, last_conv_specified=True)),
        map_case("hint", 1820, xil_loss.HINTLoss(1, 1, reduction="sum", last_conv_specified=True)),
    ],
)
write("AttributionTests/Golden/wrong_reasons.json", [activation_case(1830), activation_case(1840)])
