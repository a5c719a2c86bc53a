"""What gpu_check.py times, as users would write it with PyTorch. The last line of the output is JSON.

    gpu_peers.py DEVICE FUNCTION ARGUMENTS

DEVICE is cuda or cpu, and ARGUMENTS a JSON list for one of the functions step, default, paper, probe and tune.
"""

import json
import multiprocessing
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import cache, partial
from pathlib import Path
from typing import Any

import torch
import torch_step
from torch import Tensor, nn

DEVICE = sys.argv[1]
CORES = len(os.sched_getaffinity(0))
LAYOUT = torch.channels_last

# Computes a loss from the activations, the logits, the labels and the cells outside the mask.
Loss = Callable[[Tensor, Tensor, Tensor, Tensor], Tensor]

# Images or their features, and labels.
Split = tuple[Tensor, Tensor]


def has_bfloat16() -> bool:
    # A CPU without instructions for it would take minutes.
    return DEVICE != "cpu" and bool(torch.cuda.is_bf16_supported(including_emulation=False))


def bfloat16() -> Any:
    """Mixed precision where heatsweep has it."""
    return torch.autocast(DEVICE, torch.bfloat16, enabled=has_bfloat16())


def now() -> float:
    """The time at which the device has finished its work."""
    torch.get_device_module(DEVICE).synchronize()
    return time.perf_counter()


def update(optimizer: torch.optim.Optimizer, loss: Tensor) -> None:
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()


def cross_entropy(_: Tensor, logits: Tensor, labels: Tensor, __: Tensor) -> Tensor:
    return nn.functional.cross_entropy(logits, labels)


def squared_error(_: Tensor, logits: Tensor, labels: Tensor, __: Tensor) -> Tensor:
    return nn.functional.mse_loss(logits.sigmoid(), nn.functional.one_hot(labels, torch_step.CLASSES).float())


def fraction_outside(activations: Tensor, scores: Tensor, outside: Tensor) -> Tensor:
    """The fraction of the magnitude of the scores' HiResCAM maps that is outside the mask."""
    heat = (activations * torch.autograd.grad(scores.sum(), activations, create_graph=True)[0]).sum(1).abs()
    return ((heat * outside).sum((1, 2)) / (heat.sum((1, 2)) + 1e-8)).mean()


def contrastive(activations: Tensor, logits: Tensor, labels: Tensor, outside: Tensor) -> Tensor:
    contrast = torch.randn_like(logits)
    scores = logits * (contrast - contrast.mean(1, keepdim=True))
    return nn.functional.cross_entropy(logits, labels) + 5 * fraction_outside(activations, scores, outside)


def random_split(count: int, channels: int, size: tuple[int, int]) -> Split:
    images = torch.randn(count, channels, *size, device=DEVICE).to(memory_format=LAYOUT)
    return images, torch.randint(torch_step.CLASSES, (count,), device=DEVICE)


def prepare(model: nn.Module, images: Tensor) -> Tensor:
    """Moves a model to the device, initializes its lazy layers, and returns a mask for its activations."""
    with torch.no_grad():
        cells = model.to(DEVICE)(images)[0].shape[2:]
    model.to(memory_format=LAYOUT)
    return torch.rand(len(images), *cells, device=DEVICE).gt(0.3).float()


def step(name: str, loss_name: str, batch_size: int, steps: int) -> float:
    """The seconds of a step with bfloat16, channels_last and the fused Adam. The loss is not read."""
    torch.backends.cudnn.benchmark = True
    model: Any = {
        "resnet50": lambda: torch_step.ResNet(*torch_step.RESNETS[name]),
        "vgg16": lambda: torch_step.Classifier(*torch_step.NETWORKS[name]),
        "dinov2_small": lambda: torch_step.Imported("vit_small_patch14_dinov2", img_size=224),
    }[name]()
    images, labels = random_split(batch_size, 3, torch_step.SIZES.get(name, (224, 224)))
    outside = prepare(model, images)
    loss = {"cce": cross_entropy, "heatmap": torch_step.heatmap_objective}[loss_name]
    adam = torch.optim.Adam(model.parameters(), 1e-5, fused=True)

    def seconds() -> float:
        start = now()
        for _ in range(steps):
            with bfloat16():
                activations, logits = model(images)
            update(adam, loss(activations, logits.float(), labels, outside))
        return (now() - start) / steps

    # The first round is a warm-up.
    return statistics.median([seconds() for _ in range(4)][1:])


@cache
def splits(name: str, counts: tuple[int, ...]) -> list[Split]:
    """Training, validation and test images, which stay on the device. Noise takes as long to train on as hearts."""
    return [random_split(count, torch_step.NETWORKS[name][0], torch_step.SIZES[name]) for count in counts]


def train(model: Any, data: list[Split], loss: Loss, epochs: int, batch_size: int, rate: float) -> list[float]:
    """Returns the validation accuracy of each epoch, the test accuracy, and the fraction of the maps outside."""
    (images, labels), validation, test = data
    outside = prepare(model, images[:batch_size])
    adam = torch.optim.Adam(model.parameters(), rate, fused=True)

    @torch.no_grad()
    def accuracy(split: Split) -> Tensor:
        return (torch.cat([model(batch)[1] for batch in split[0].split(256)]).argmax(1) == split[1]).float().mean()

    results = []
    for _ in range(epochs):
        for batch in torch.randperm(len(images), device=DEVICE).split(batch_size):
            activations, logits = model(images[batch])
            update(adam, loss(activations, logits, labels[batch], outside))
        results.append(accuracy(validation))
    activations, logits = model(test[0].detach().requires_grad_())
    results += [accuracy(test), fraction_outside(activations, logits.amax(1), outside[:1]).detach()]
    return [float(result) for result in results]


def default_model(counts: tuple[int, ...], loss: Loss, explains_conv4: bool) -> list[float]:
    model = torch_step.Classifier(*torch_step.NETWORKS["compact"])
    if explains_conv4:
        model.body, model.head = model.body[:-3], model.body[-3:] + model.head
    return train(model, splits("compact", counts), loss, epochs=1, batch_size=4, rate=1e-3)


def paper_model(counts: tuple[int, ...], weights: str, is_baseline: bool) -> list[float]:
    from safetensors.torch import load_file

    model, data = torch_step.Classifier(*torch_step.NETWORKS["vgg16"]), splits("vgg16", counts)
    nn.ModuleDict({"features": model.body}).load_state_dict(load_file(weights))
    if not is_baseline:
        return train(model, data, torch_step.heatmap_objective, epochs=2, batch_size=1, rate=5e-6)
    # Frozen convolutions are computed once per image.
    body, model.body = model.body.to(DEVICE, memory_format=LAYOUT).requires_grad_(False), nn.Identity()
    features = [(torch.cat([body(batch) for batch in images.split(256)]), labels) for images, labels in data]
    return train(model, features, cross_entropy, epochs=6, batch_size=1, rate=1e-4)


def sweep(models: Sequence[Callable[[], list[float]]], process_counts: list[int]) -> dict[int, float]:
    """The seconds for all models, by the number of processes, which are forked so that PyTorch is imported once.

    They use TF32. With such small batches, the casts of bfloat16 would only add launches.
    """
    torch.set_float32_matmul_precision("high")
    seconds = {}
    for count in process_counts:
        start = time.perf_counter()
        with ProcessPoolExecutor(count, multiprocessing.get_context("fork"), torch.set_num_threads, (1,)) as pool:
            for future in [pool.submit(model) for model in models]:
                future.result()
        seconds[count] = time.perf_counter() - start
        print(f"{count} processes: {seconds[count]:.1f} s")
    return seconds


def default(trials: int, max_images: int, process_counts: list[int]) -> dict[int, float]:
    """The arms of default.yaml."""
    counts = tuple(min(count, max_images) for count in (1200, 100, 200))
    losses: list[Loss] = [contrastive, torch_step.heatmap_objective, cross_entropy]
    arms = [(loss, explains_conv4) for loss in losses for explains_conv4 in (True, False, False)]
    arms.append((squared_error, False))
    return sweep([partial(default_model, counts, *arm) for arm in arms] * trials, process_counts)


def paper(trials: int, max_images: int, process_counts: list[int], weights: str) -> dict[int, float]:
    """The two arms of paper.yaml in its two experiments, the slower one first."""
    counts = tuple(min(count, max_images) for count in (10000, 3000, 300))
    arms = [False] * 2 * trials + [True] * 2 * trials
    return sweep([partial(paper_model, counts, weights, is_baseline) for is_baseline in arms], process_counts)


def loader(folder: str, split: str, pixels: int, batch_size: int, augments: bool = False) -> Any:
    from torchvision import datasets
    from torchvision.transforms import v2

    size = (pixels, pixels)
    steps = [v2.RandomResizedCrop(size, (0.3, 1)), v2.RandomHorizontalFlip()] if augments else [v2.Resize(size)]
    images = datasets.ImageFolder(Path(folder, split), v2.Compose([*steps, v2.PILToTensor()]))
    options = {"num_workers": max(CORES - 1, 1), "pin_memory": DEVICE != "cpu", "persistent_workers": True}
    return torch.utils.data.DataLoader(images, batch_size, shuffle=augments, **options)


def on_device(batches: Any) -> Iterator[Split]:
    for batch in batches:
        images, labels = (values.to(DEVICE, non_blocking=True) for values in batch)
        yield (images / 64 - 2).contiguous(memory_format=LAYOUT), labels


def probe(folder: str, weights: str) -> list[float]:
    """The validation and test accuracy of a logistic regression on a frozen DINOv2."""
    from sklearn.linear_model import LogisticRegression
    from transformers import AutoModel

    model = AutoModel.from_pretrained(weights).to(DEVICE).eval()

    def features(split: str) -> list[Any]:
        batches = on_device(loader(folder, split, 224, 64))
        with torch.no_grad(), bfloat16():
            rows = [(model(images).pooler_output.float(), labels) for images, labels in batches]
        return [torch.cat(column).cpu().numpy() for column in zip(*rows)]

    fitted = LogisticRegression(C=0.01).fit(*features("train"))
    return [float(fitted.score(*features(split))) for split in ("val", "test")]


def tune(folder: str, pixels: int, batch_size: int, epochs: int) -> list[float]:
    """Trains ResNet-50 with crops and flips, and returns the seconds of each epoch without its validation."""
    import timm

    torch.backends.cudnn.benchmark = True
    model = timm.create_model("resnet50", num_classes=2).to(DEVICE, memory_format=LAYOUT)
    adam = torch.optim.AdamW(model.parameters(), 1e-4, fused=True)
    training, validation, test = (
        loader(folder, split, pixels, batch_size, augments=split == "train") for split in ("train", "val", "test")
    )

    def accuracy(batches: Any) -> float:
        model.eval()
        with torch.no_grad(), bfloat16():
            return torch.cat([model(x).argmax(1) == labels for x, labels in on_device(batches)]).float().mean().item()

    seconds = []
    for _ in range(epochs):
        start = now()
        model.train()
        for images, labels in on_device(training):
            with bfloat16():
                loss = nn.functional.cross_entropy(model(images), labels)
            update(adam, loss)
        seconds.append(now() - start)
        print("validation accuracy", accuracy(validation))
    print("test accuracy", accuracy(test))
    return seconds


if __name__ == "__main__":
    functions: list[Callable[..., object]] = [has_bfloat16, step, default, paper, probe, tune]
    print(json.dumps({function.__name__: function for function in functions}[sys.argv[2]](*json.loads(sys.argv[3]))))
