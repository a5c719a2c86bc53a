#!/usr/bin/env python3
"""Writes golden values of the contrastive loss and of ContrastiveCAM, computed from their definitions in Float64.

    python3 scripts/golden/contrastive.py

With two classes, all contrasts give the same loss, so that its gradients need no random numbers. With more classes, the
map of a contrast is a weighted sum of the classes' maps. Output: contrastive.json in Tests/AttributionTests/Golden.
Requires torch.
"""

import torch

from recipe import Recipe, TinyNetwork, stored, write


def case(network):
    parameters = network.parameters()
    activations, logits = network(network.images.tensor(), parameters)

    def hirescam(scores):
        return (activations * torch.autograd.grad(scores.sum(), activations, create_graph=True)[0]).sum(3)

    maps = torch.stack([hirescam(scores) for scores in logits.unbind(1)], 1)
    images, labels = torch.arange(len(logits)), torch.tensor(network.labels)
    rivals = logits.detach().index_put((images, labels), torch.tensor(-torch.inf).double()).argmax(1)
    magnitudes = (maps[images, labels] - maps[images, rivals]).abs()
    outside = Recipe(list(magnitudes.shape), 601, 0.5, 0.5)
    loss = ((magnitudes * outside.tensor()).sum((1, 2)) / magnitudes.sum((1, 2))).mean()
    gradients = torch.autograd.grad(loss, list(parameters.values()), materialize_grads=True)
    return {
        "network": network.json(),
        "outside": outside.json(),
        "class_maps": stored(maps),
        "rival_maps": stored(magnitudes),
        "rival_loss": loss.item(),
        "rival_gradients": {name: stored(gradient) for name, gradient in zip(parameters, gradients)},
    }


# The seed is that of attribution.py, with which no unit is close to switching on or off.
networks = [TinyNetwork(7, 9, 1, [[2, 3], [4]], 6, classes, labels, seed=1640) for classes, labels in [(2, [1, 0]), (4, [2, 0])]]
write("AttributionTests/Golden/contrastive.json", [case(network) for network in networks])
