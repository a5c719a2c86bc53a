"""The logits, the cells and the gradients of an additive head with the contrastive loss."""

import torch

from recipe import Recipe, cross_entropy, stored, write

features, labels = Recipe([3, 5, 5, 6], 1), [0, 1, 1]
outside = Recipe([3, 5, 5], 2, 0.5, 0.5)
recipes = {
    "cell_mean/constant": Recipe([1, 1, 6], 3, 0.25),
    "cell_scale/constant": Recipe([1, 1, 6], 4, 0.5, 1),
    "cell_hidden/kernel": Recipe([1, 1, 6, 32], 5),
    "cell_hidden/bias": Recipe([32], 6, 0.25),
    "cell_logits/kernel": Recipe([1, 1, 32, 2], 7, 0.5),
    "class_bias/bias": Recipe([2], 8),
}
weights = {name: recipe.tensor().requires_grad_("constant" not in name) for name, recipe in recipes.items()}
mean, scale, hidden_kernel, hidden_bias, kernel, bias = weights.values()

cells = torch.relu((features.tensor() - mean) * scale @ hidden_kernel[0, 0] + hidden_bias) @ kernel[0, 0]
logits = cells.mean((1, 2)) + bias
# Two classes have only one contrast, up to its sign.
contrast = (cells[..., 0] - cells[..., 1]).abs()
loss = cross_entropy(logits, labels) + 5 * ((contrast * outside.tensor()).sum((1, 2)) / contrast.sum((1, 2))).mean()
loss.backward()

write("AttributionTests/Golden/additive_head.json", [{
    "features": features.json(), "labels": labels, "outside": outside.json(), "cells": stored(cells), "logits": stored(logits), "loss": loss.item(),
    "parameters": [
        {"name": name, "recipe": recipes[name].json(), "gradient": stored(value.grad) if value.requires_grad else None}
        for name, value in weights.items()
    ],
}])
