"""Performance targets of heatsweep."""

import steps

# Milliseconds of the author's training step (Keras, eager, VGG16, heatmap loss, batch size 1) on two cores of an AVX-512 server.
# A constant, since measuring it needs TensorFlow; `scripts/bench --keras` does.
KERAS_BATCH_1 = 489


def check(rows, sweep, overhead, keras=None):
    """A row per target: name, measured value or None, limit, and whether the target is reached."""

    def ratio(model, batch_size):
        return steps.to_peer(rows, model, "heatmap", batch_size, 1)

    def to_cce(model, loss, batch_size):
        return steps.to_cce(rows, steps.OURS, model, loss, batch_size, 1)

    def time(model, batch_size, threads):
        row = steps.find(rows, steps.OURS, model, "heatmap", batch_size, threads)
        return row and row["ms_per_image_median"]

    def memory(model, batch_size):
        found = [steps.find(rows, steps.OURS, model, loss, batch_size, 1) for loss in steps.LOSSES]
        return max(row["peak_rss_mb"] for row in found) if all(found) else None

    keras = keras or KERAS_BATCH_1
    sweep = sweep or {}
    overhead = overhead or {}
    targets = [
        ("VGG16, heatmap, batch 8, 1 thread: time relative to PyTorch", ratio("vgg16", 8), "<=", 1 / 3),
        (f"VGG16, heatmap, batch 1, 2 threads: ms (1/12 of Keras's {keras:.0f})", time("vgg16", 1, 2), "<=", keras / 12),
        ("compact, heatmap, batch 16, 1 thread: time relative to PyTorch", ratio("compact", 16), "<=", 1 / 3),
        ("ResNet-18, heatmap, batch 8, 1 thread: time relative to PyTorch", ratio("resnet18", 8), "<=", 1 / 2),
        ("VGG16, batch 8: heatmap relative to cce", to_cce("vgg16", "heatmap", 8), "<=", 1.03),
        ("compact, batch 16: heatmap relative to cce", to_cce("compact", "heatmap", 16), "<=", 1.03),
        ("compact, batch 16: contrastive relative to cce", to_cce("compact", steps.CONTRASTIVE, 16), "<=", 1.2),
        ("ResNet-18, batch 8: contrastive relative to cce", to_cce("resnet18", steps.CONTRASTIVE, 8), "<=", 1.2),
        ("speedup with two workers", sweep.get("two_worker_speedup"), ">=", 1.85),
        ("fraction of time that workers spend on computing", sweep.get("compute_fraction"), ">=", 0.97),
        ("empty trials per second, two workers", overhead.get("trials_per_second"), ">=", 300),
        ("VGG16, batch 8: peak memory, MB", memory("vgg16", 8), "<", 900),
        ("compact, batch 16: peak memory, MB", memory("compact", 16), "<", 150),
        ("default study on two cores: seconds, estimated", sweep.get("full_study_seconds"), "<=", 360),
    ]
    return rows_of(targets)


def check_device(rows):
    """The targets of heatsweep with PyTorch's operators, relative to PyTorch itself."""
    model, batch_size, limit = "resnet18", 8, 1.1
    return rows_of(
        [
            (f"{model}, {loss}, batch {batch_size}: time relative to PyTorch", steps.to_peer(rows, model, loss, batch_size, 1), "<=", limit)
            for loss in steps.LOSSES
        ]
    )


def rows_of(targets):
    return [
        {"target": name, "value": value, "relation": relation, "limit": limit, "holds": holds(value, relation, limit)}
        for name, value, relation, limit in targets
    ]


def holds(value, relation, limit):
    if value is None:
        return None
    return {"<=": value <= limit, "<": value < limit, ">=": value >= limit}[relation]
