#!/usr/bin/env python3
"""Measures a training step in PyTorch, for comparison with `scripts/bench step`.

Has the same options and output as `scripts/bench step`. Times are in milliseconds per image.
"""

import argparse
import json
import resource
import statistics
import time

import torch
from torch import nn

# Input channels, and the filters of the convolutions per block; each block ends with pooling.
NETWORKS = {
    "compact": (1, [[16], [32], [64], [64], [64]]),
    "vgg16": (3, [[64] * 2, [128] * 2, [256] * 3, [512] * 3, [512] * 3]),
}
CLASSES, HIDDEN = 4, 100
# Image height and width.
SIZES = {"compact": (105, 135), "vgg16": (105, 135), "resnet18": (224, 224), "resnet50": (224, 224)}


class Classifier(nn.Module):
    def __init__(self, channels, blocks):
        super().__init__()
        stages = []
        for number, block in enumerate(blocks):
            stages += [nn.MaxPool2d(2)] if number else []
            for filters in block:
                stages += [nn.Conv2d(channels, filters, kernel_size=3, padding=1), nn.ReLU()]
                channels = filters
        self.body = nn.Sequential(*stages)
        self.head = nn.Sequential(
            nn.MaxPool2d(2), nn.Flatten(), nn.LazyLinear(HIDDEN), nn.ReLU(), nn.Linear(HIDDEN, CLASSES)
        )

    def forward(self, images):
        activations = self.body(images)
        return activations, self.head(activations)


class Residual(nn.Module):
    def __init__(self, inputs, filters, stride):
        super().__init__()
        self.body = nn.Sequential(
            nn.Conv2d(inputs, filters, 3, stride, 1, bias=False), nn.BatchNorm2d(filters), nn.ReLU(inplace=True),
            nn.Conv2d(filters, filters, 3, 1, 1, bias=False), nn.BatchNorm2d(filters),
        )
        changes = stride > 1 or inputs != filters
        shortcut = [nn.Conv2d(inputs, filters, 1, stride, bias=False), nn.BatchNorm2d(filters)] if changes else []
        self.shortcut = nn.Sequential(*shortcut)

    def forward(self, x):
        return torch.relu_(self.body(x) + self.shortcut(x))


class Bottleneck(Residual):
    def __init__(self, inputs, filters, stride):
        super().__init__(inputs, 4 * filters, stride)
        self.body = nn.Sequential(
            nn.Conv2d(inputs, filters, 1, bias=False), nn.BatchNorm2d(filters), nn.ReLU(inplace=True),
            nn.Conv2d(filters, filters, 3, stride, 1, bias=False), nn.BatchNorm2d(filters), nn.ReLU(inplace=True),
            nn.Conv2d(filters, 4 * filters, 1, bias=False), nn.BatchNorm2d(4 * filters),
        )


class ResNet(nn.Module):
    """He et al. (2016), as in torchvision."""

    def __init__(self, block, expansion, blocks):
        super().__init__()
        stages = [nn.Conv2d(3, 64, 7, 2, 3, bias=False), nn.BatchNorm2d(64), nn.ReLU(inplace=True), nn.MaxPool2d(3, 2, 1)]
        inputs = 64
        for stage, count in enumerate(blocks):
            for number in range(count):
                stages.append(block(inputs, 64 << stage, 2 if stage and not number else 1))
                inputs = expansion * (64 << stage)
        self.body = nn.Sequential(*stages)
        self.head = nn.Sequential(nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(inputs, CLASSES))

    def forward(self, images):
        activations = self.body(images)
        return activations, self.head(activations)


RESNETS = {"resnet18": (Residual, 1, [2, 2, 2, 2]), "resnet50": (Bottleneck, 4, [3, 4, 6, 3])}


class Imported(nn.Module):
    """A classifier of timm."""

    def __init__(self, name, **options):
        super().__init__()
        import timm

        self.model = timm.create_model(name, num_classes=CLASSES, **options)

    def forward(self, images):
        logits = self.model(images)
        # Only cross-entropy is supported, which needs no activations.
        return logits[:, :, None, None], logits


def heatmap_objective(activations, logits, labels, outside):
    """Mean squared error of the sigmoid outputs, plus the paper's loss on the HiResCAM map of the true class."""
    scores = logits[torch.arange(len(labels), device=labels.device), labels]
    gradients = torch.autograd.grad(scores.sum(), activations, create_graph=True)[0]
    heat = (activations * gradients).sum(dim=1).clamp_min(0)
    highest = heat.flatten(1).max(dim=1).values[:, None, None]
    one_hot = nn.functional.one_hot(labels, CLASSES).to(logits.dtype)
    return nn.functional.mse_loss(logits.sigmoid(), one_hot) + (heat / (highest + 1e-8) * outside).mean()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--model", default="compact", help=f"{', '.join(SIZES)}, or timm:NAME for a model of timm (only with --loss cce)")
    parser.add_argument("--loss", choices=["cce", "heatmap"], default="heatmap")
    parser.add_argument("--size", type=int, help="side of the images in pixels")
    parser.add_argument("--batch-size", type=int, default=16)
    parser.add_argument("--threads", type=int, default=1)
    parser.add_argument("--steps", type=int, default=8)
    parser.add_argument("--channels-last", action="store_true")
    parser.add_argument("--bfloat16", action="store_true", help="mixed precision, by torch.autocast")
    options = parser.parse_args()

    torch.set_num_threads(options.threads)
    torch.manual_seed(0)
    channels, blocks = NETWORKS.get(options.model, (3, None))
    imported = options.model.removeprefix("timm:") if options.model.startswith("timm:") else None
    if imported:
        network = Imported(imported)
    else:
        network = Classifier(channels, blocks) if blocks else ResNet(*RESNETS[options.model])
    size = (options.size, options.size) if options.size else SIZES.get(options.model, (224, 224))
    images = torch.randn(options.batch_size, channels, *size)
    with torch.no_grad():
        # The first forward pass also initializes the lazy linear layer.
        cells = network(images)[0].shape[2:]
    if options.channels_last:
        network, images = network.to(memory_format=torch.channels_last), images.to(memory_format=torch.channels_last)
    labels = torch.randint(CLASSES, (options.batch_size,))
    outside = torch.rand(options.batch_size, *cells).gt(0.3).float()
    adam = torch.optim.Adam(network.parameters(), lr=1e-5)

    def step():
        adam.zero_grad()
        with torch.autocast("cpu", torch.bfloat16, enabled=options.bfloat16):
            activations, logits = network(images)
        logits = logits.float()
        if options.loss == "cce":
            loss = nn.functional.cross_entropy(logits, labels)
        else:
            loss = heatmap_objective(activations, logits, labels, outside)
        loss.backward()
        adam.step()
        return loss.item()

    def milliseconds():
        start = time.perf_counter()
        step()
        return (time.perf_counter() - start) * 1000 / options.batch_size

    for _ in range(2):
        step()
    start = time.process_time()
    times = [milliseconds() for _ in range(options.steps)]
    cpu_seconds = time.process_time() - start
    print(
        json.dumps(
            {
                "engine": f"torch {torch.__version__}",
                "model": options.model,
                "loss": options.loss,
                "batch_size": options.batch_size,
                "threads": options.threads,
                "channels_last": options.channels_last,
                "ms_per_image_median": round(statistics.median_high(times), 3),
                "ms_per_image_min": round(min(times), 3),
                "cpu_ms_per_image": int(1000 * cpu_seconds / (options.steps * options.batch_size)),
                "peak_rss_mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024,
            }
        )
    )


if __name__ == "__main__":
    main()
