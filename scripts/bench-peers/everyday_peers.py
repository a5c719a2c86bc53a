#!/usr/bin/env python3
"""What everyday.py times, as users would write it without heatsweep. As a program, it evaluates a folder's baseline."""

import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import numpy as np
import torch
import transformers
from everyday_runtime import normalized, pixels, session
from numpy.typing import NDArray

DINO = "facebook/dinov2-small"

torch.set_num_threads(1)


def dino() -> Any:
    """DINOv2, whose positions are resized once, and not in every pass."""
    network = transformers.AutoModel.from_pretrained(DINO).requires_grad_(False)
    positions = network.embeddings.interpolate_pos_encoding(torch.zeros(1, 257, 384), 224, 224)
    network.embeddings.interpolate_pos_encoding = lambda *_: positions
    return network


def pooled(tokens: torch.Tensor) -> torch.Tensor:
    return torch.cat([tokens[:, 0], tokens[:, 1:].mean(1)], 1)


def export(network: Any) -> None:
    example = torch.rand(1, 3, 224, 224)
    torch.onnx.export(network.eval(), (example,), "peer.onnx", input_names=["x"], dynamo=False, opset_version=20)


def runtimes(model: str, image: NDArray[Any] | None = None) -> dict[str, Callable[[], object]]:
    """A pass in each runtime, in Float32."""
    # Without this module, OpenVINO sends no statistics.
    sys.modules["openvino_telemetry"] = None  # type: ignore[assignment]
    import openvino

    network = dino() if model == "dinov2_small" else transformers.AutoModel.from_config(transformers.ResNetConfig())
    x = torch.rand(1, 3, 224, 224)
    export(network)
    runtime = session("peer.onnx")
    settings = {"INFERENCE_NUM_THREADS": 1, "INFERENCE_PRECISION_HINT": "f32"}
    compiled = openvino.compile_model("peer.onnx", "CPU", settings)
    return {
        "ONNX Runtime": lambda: runtime.run(None, {"x": x.numpy() if image is None else normalized(image)}),
        "OpenVINO": lambda: compiled(x.numpy()),
    }


def tokens_of(files: list[Path]) -> Iterator[torch.Tensor]:
    network = dino()
    for first in range(0, len(files), 8):
        batch = np.concatenate([normalized(pixels(file)) for file in files[first : first + 8]])
        yield network(torch.from_numpy(batch)).last_hidden_state


def probe(folder: Path) -> Callable[[], object]:
    """Fits a head to stored features by L-BFGS, and computes the predictions and heatmaps for a fifth of the images."""
    files = sorted(folder.glob("*/*"))
    hidden = torch.cat(list(tokens_of(files)))
    features = pooled(hidden)
    classes = torch.tensor([file.parent != files[0].parent for file in files]).long()
    is_tested = torch.arange(len(files)) % 5 == 0

    def fit() -> torch.Tensor:
        x = features[~is_tested]
        mean, deviation = x.mean(0), x.std(0)
        x = (x - mean) / deviation
        head = torch.nn.Linear(x.shape[1], 2)
        optimizer = torch.optim.LBFGS(head.parameters(), max_iter=300, line_search_fn="strong_wolfe")

        def loss() -> torch.Tensor:
            optimizer.zero_grad()
            value = torch.nn.functional.cross_entropy(head(x), classes[~is_tested]) + head.weight.square().sum() / 2
            torch.autograd.backward(value)
            return value

        optimizer.step(loss)
        tokens = hidden[is_tested].requires_grad_()
        logits = head((pooled(tokens) - mean) / deviation)
        return (torch.autograd.grad(logits.amax(1).sum(), tokens)[0] * tokens).sum(2)

    return fit


if __name__ == "__main__":
    from sklearn.linear_model import LogisticRegression
    from sklearn.model_selection import cross_val_score
    from sklearn.pipeline import make_pipeline
    from sklearn.preprocessing import StandardScaler

    paths = sorted(Path(sys.argv[1]).glob("*/*"))
    inputs, labels = torch.cat([pooled(batch) for batch in tokens_of(paths)]), [path.parent.name for path in paths]
    print(cross_val_score(make_pipeline(StandardScaler(), LogisticRegression(C=0.01)), inputs, labels).mean())
