"""Runs exported models in onnxruntime and PyTorch, and prints the errors relative to heatsweep's outputs as JSON.

    compare.py LOADER DIRECTORY...

Each directory contains model.onnx, model.safetensors and expected.safetensors: images (N x rows x columns x channels), logits
(N x classes), activations (N x rows x columns x channels) and maps (N x cells).
LOADER is the code in the manual's exporting.md that creates `model`.
"""

import json
import os
import sys

import numpy
import onnx
import onnxruntime
import torch
from safetensors.numpy import load_file as load_arrays


def differences(found, expected):
    """Returns the largest error of each output, relative to the largest expected magnitude."""
    for name, value in found.items():
        assert value.shape == expected[name].shape, (name, value.shape, expected[name].shape)
    return {n: float(abs(v - expected[n]).max() / abs(expected[n]).max()) for n, v in found.items()}


def by_onnxruntime(images, expected):
    model = onnx.load("model.onnx")
    onnx.checker.check_model(model, full_check=True)
    session = onnxruntime.InferenceSession("model.onnx", providers=["CPUExecutionProvider"])
    names = [output.name for output in session.get_outputs()]
    found = dict(zip(names, session.run(None, {"images": images})))
    # The batch size is dynamic.
    alone = session.run(["logits"], {"images": images[:1]})[0]
    assert alone.shape == (1, expected["logits"].shape[1])
    description = {
        "ir": model.ir_version,
        "opset": [(entry.domain, entry.version) for entry in model.opset_import] == [("", 18)],
        "producer": model.producer_name,
        "metadata": session.get_modelmeta().custom_metadata_map,
        "batch": session.get_inputs()[0].shape[0],
        "weights": sorted(tensor.name for tensor in model.graph.initializer if tensor.data_type == onnx.TensorProto.FLOAT),
    }
    errors = differences(found, expected)
    # Rounding can move a value across a kink of an activation function, which changes the gradient of one image.
    by_image = [differences({"maps": a}, {"maps": b})["maps"] for a, b in zip(found["maps"], expected["maps"])]
    *others, worst = numpy.sort(by_image)
    assert worst < 0.05, by_image
    return errors | {"maps": float(max(others))}, description


def by_pytorch(loader, images, expected):
    scope = {}
    exec(loader, scope)
    model = scope["model"]
    activations = model.features[:-1](torch.from_numpy(images))
    logits = model.classifier(model.flatten(model.features[-1](activations)))
    assert torch.equal(logits, model(torch.from_numpy(images)))
    return differences({"logits": logits.detach().numpy(), "activations": activations.detach().numpy()}, expected)


def report(loader):
    """Returns the report for the model in the working directory."""
    expected = load_arrays("expected.safetensors")
    # Both use channels-first layout.
    expected = {name: numpy.moveaxis(value, -1, -3) if value.ndim > 2 else value for name, value in expected.items()}
    images = numpy.ascontiguousarray(expected.pop("images"))
    by_onnx, description = by_onnxruntime(images, expected)
    # The loader supports networks like torchvision's VGG.
    names = load_arrays("model.safetensors").keys()
    is_sequential = any(name.startswith("features.0.") for name in names) and not any("running_mean" in name for name in names)
    by_torch = by_pytorch(loader, images, expected) if is_sequential else {}
    return {"onnxruntime": by_onnx, "pytorch": by_torch, "model": description}


with open(sys.argv[1]) as file:
    code = file.read()
reports = []
for directory in sys.argv[2:]:
    os.chdir(directory)
    reports.append(report(code))
print(json.dumps(reports))
