#!/usr/bin/env python3
"""Counts the operators of a training step in plain PyTorch, and the bytes that they read and write.

    scripts/golden/step_costs.py        writes Tests/BenchTests/Golden/step_costs.json; needs timm

The step has timm's network, 32 images and the fused Adam. Its tensors have no data.
"""

import contextlib
import itertools
import json
from pathlib import Path
from typing import Any

import timm
import torch
from torch._subclasses.fake_tensor import FakeTensorMode
from torch.nn import functional
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

BATCH, CLASSES = 32, 4
MODELS = {
    "resnet18": "resnet18",
    "resnet50": "resnet50",
    "efficientnet_b0": "efficientnet_b0",
    "dinov2_small": "vit_small_patch14_dinov2",
}


class Counter(TorchDispatchMode):
    """Counts as the simulated GPU does: no views or allocations, and repeated elements once."""

    operators = 0
    bytes = 0

    def __torch_dispatch__(self, function: Any, _: Any, arguments: Any = (), options: Any = None) -> Any:
        result = function(*arguments, **(options or {}))
        name = str(function)
        if not function.is_view and name.startswith("aten") and "empty" not in name and "view" not in name:
            self.operators += 1
            for tensor in filter(torch.is_tensor, tree_leaves((arguments, options, result))):
                sizes = [size for size, stride in zip(tensor.shape, tensor.stride(), strict=True) if stride]
                self.bytes += tensor.element_size() * torch.Size(sizes).numel()
        return result


def cost(name: str, has_heatmap: bool, is_mixed: bool) -> dict[str, Any]:
    is_transformer = name == "dinov2_small"
    with torch.device("meta"):
        model = timm.create_model(MODELS[name], num_classes=CLASSES, **({"img_size": 224} if is_transformer else {}))
    if is_transformer:
        # Fused attention has no second derivative. The map is that of the last block's input.
        model.blocks[-1].attn.fused_attn = not has_heatmap
        layer = model.blocks[-1].norm1
    else:
        layer = model.layer4 if name.startswith("resnet") else model.bn2
    outputs: list[torch.Tensor] = []
    layer.register_forward_hook(lambda _, __, output: outputs.append(output))
    with FakeTensorMode(allow_non_fake_inputs=True):
        named = itertools.chain(model.named_parameters(), model.named_buffers())
        weights = {key: torch.empty(x.shape, dtype=x.dtype, requires_grad=x.requires_grad) for key, x in named}
        images, labels = torch.empty(BATCH, 3, 224, 224), torch.zeros(BATCH, dtype=torch.long)
        outside = torch.empty(BATCH, 256 if is_transformer else 49)
        with Counter() as counter:
            with torch.autocast("cpu", torch.bfloat16) if is_mixed else contextlib.nullcontext():
                logits = torch.func.functional_call(model, weights, images).float()
            loss = functional.cross_entropy(logits, labels)
            if has_heatmap:
                score = logits.gather(1, labels[:, None]).sum()
                gradient = torch.autograd.grad(score, outputs[0], create_graph=True)[0]
                products = gradient.float() * outputs[0].float()
                heat = (products[:, 1:].sum(2) if is_transformer else products.sum(1).flatten(1)).relu()
                loss = loss + (heat / (heat.amax(1, True) + 1e-8) * outside).mean()
            loss.backward()
    # The fused Adam counts its steps with one operator, and takes four tensors per weight in another.
    size = 4 * sum(weight.numel() for weight in model.parameters())
    setting = {"model": name, "hasHeatmap": has_heatmap, "isMixed": is_mixed}
    return {**setting, "operators": counter.operators + 2, "bytes": counter.bytes + 4 * size}


if __name__ == "__main__":
    lines = [json.dumps(cost(*setting)) for setting in itertools.product(MODELS, [False, True], [False, True])]
    file = Path(__file__).resolve().parents[2] / "Tests/BenchTests/Golden/step_costs.json"
    file.parent.mkdir(exist_ok=True)
    file.write_text("[\n" + ",\n".join(lines) + "\n]\n")
