#!/usr/bin/env python3
"""Writes the value and the gradients of the variance loss for a tiny network, with one map per class.

Usage: python scripts/golden/variance_loss.py   (requires torch)
"""

import json
from pathlib import Path

import torch

torch.manual_seed(0)
torch.set_default_dtype(torch.float64)


def encoded(tensor):
    return {"shape": list(tensor.shape), "values": [float(f"{value:.7g}") for value in tensor.flatten().tolist()]}


def case(class_count, layer):
    images = torch.randn(3, 4, 4, 1)
    outside = torch.tensor([0, 0.5, 1, 1])[torch.randint(4, (3, 4, 4))]
    shapes = [(1, 1, 1, 4), (4,), (1, 1, 4, 5), (5,), (5, class_count), (class_count,)]
    weights = [torch.randn(shape, requires_grad=True) for shape in shapes]
    first = (images @ weights[0] + weights[1]).relu()
    second = (first @ weights[2] + weights[3]).relu()
    logits = second.mean((1, 2)) @ weights[4] + weights[5]
    activations = {"conv1": first, "conv2": second}[layer]
    slopes = [torch.autograd.grad(logit.sum(), activations, create_graph=True)[0] for logit in logits.T]
    maps = 16 * torch.stack([(activations * slope).sum(-1) for slope in slopes], -1)
    # The last image has no mask.
    loss = (maps - maps.mean(-1, keepdim=True))[:2][outside[:2] == 1].var(0, correction=0).mean()
    gradients = torch.autograd.grad(loss, weights, materialize_grads=True)
    return {
        "layer": layer,
        "images": encoded(images),
        "outside": encoded(outside),
        "weights": list(map(encoded, weights)),
        "value": loss.item(),
        "gradients": list(map(encoded, gradients)),
    }


cases = [case(2, "conv2"), case(5, "conv2"), case(5, "conv1"), case(12, "conv2")]
file = Path(__file__).resolve().parents[2] / "Tests/AttributionTests/Golden/variance_loss.json"
file.write_text(json.dumps({"cases": cases}, separators=(",", ":")) + "\n")
