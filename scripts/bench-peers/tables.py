"""Formats measurements as tables."""

import steps


def everything(result):
    machine = result["machine"]
    parts = [f"{machine['cpu']}, {machine['cores']} cores, load average {machine['load_average']} at the start"]
    if any(row["device"] for row in result["steps"]):
        parts.append(device_table(result["steps"]))
    elif result["steps"]:
        parts.append(step_table(result["steps"]))
    if result.get("keras"):
        parts.append(keras_table(result["keras"]))
    if result.get("sweep"):
        parts.append(sweep_table(result["sweep"]))
    if result.get("overhead"):
        parts.append(overhead_table(result["overhead"], result.get("optuna")))
    parts.append(target_table(result["targets"]))
    if result["not_measured"]:
        parts.append("\n".join(["Not measured:"] + ["  " + line for line in result["not_measured"]]))
    return "\n\n".join(parts)


def step_table(rows):
    lines = ["Training step, milliseconds per image: median of the runs' medians, and minimum of all steps", ""]
    lines.append(
        f"{'network':9}{'batch':>5}{'threads':>9}  {'loss':13}{'engine':22}{'median':>9}{'min':>9}{'MiB':>7}"
        f"{'vs. PyTorch':>14}{'vs. cce':>13}"
    )
    settings = list(dict.fromkeys((r["model"], r["batch_size"], r["threads"], r["loss"]) for r in rows))
    for model, batch_size, threads, loss in settings:
        for engine in dict.fromkeys(steps.TURNS):
            row = steps.find(rows, engine, model, loss, batch_size, threads)
            if not row:
                continue
            to_peer = steps.to_peer(rows, model, loss, batch_size, threads) if engine == steps.OURS else None
            to_cce = steps.to_cce(rows, engine, model, loss, batch_size, threads) if loss != "cce" else None
            lines.append(
                f"{model:9}{batch_size:5}{threads:9}  {loss:13}{engine:22}{row['ms_per_image_median']:9.3f}"
                f"{row['ms_per_image_min']:9.3f}{row['peak_rss_mb']:7}{number(to_peer):>14}{number(to_cce):>13}".rstrip()
            )
    return "\n".join(lines)


def device_table(rows):
    """Training steps with PyTorch's operators in heatsweep, in Markdown."""
    peers = [row for row in rows if row["engine"] != steps.OURS]
    version = next((row["version"].replace("torch", "PyTorch") for row in peers), "PyTorch")
    lines = [
        f"Milliseconds per image on the CPU, against the faster memory format of {version}. Per step: operators, copies to the device, and waits for it.",
        "",
        "| network | loss | batch size | heatsweep | PyTorch | ratio | operators | copies | waits |",
        "|---|---|---|---|---|---|---|---|---|",
    ]
    for row in rows:
        if row["engine"] != steps.OURS:
            continue
        key = [row[name] for name in ("model", "loss", "batch_size", "threads")]
        peer = steps.faster_peer(rows, *key)
        times = [row["ms_per_image_median"], peer and peer["ms_per_image_median"], steps.to_peer(rows, *key)]
        usage = [row["device"][name] for name in ("operators", "uploads", "synchronizations")]
        cells = [*key[:3], *map(number, times), *usage]
        lines.append(f"| {' | '.join(map(str, cells))} |")
    return "\n".join(lines)


def keras_table(row):
    return "\n".join(
        [f"Training step of the paper's author in {row['engine']}, VGG16, heatmap loss, batch size {row['batch_size']}, {row['threads']} threads"]
        + [f"  {mode:8}{row[mode]:9.1f} ms per image" for mode in ("eager", "graph")]
    )


def sweep_table(sweep):
    lines = [f"{sweep['study']}: {sweep['trials']} trials, {sweep['images']} images per run (all training, validation and test passes)", ""]
    lines.append(f"{'workers':9}{'seconds':>9}{'images/s':>10}{'images/s while busy':>21}{'computing':>11}")
    for run in sweep["runs"]:
        lines.append(
            f"{run['workers']:<9}{run['seconds']:9.1f}{run['images_per_second']:10.0f}"
            f"{run['images_per_busy_second']:21.0f}{100 * run['compute_fraction']:10.1f}%"
        )
    lines.append("")
    lines.append(
        f"Speedup with two workers: {sweep['two_worker_speedup']:.3f}; estimated duration of the full study with two workers:"
        f" {sweep['full_study_seconds']:.0f} s"
    )
    return "\n".join(lines)


def overhead_table(overhead, optuna):
    lines = ["Empty trials, with durable storage", ""]
    lines.append(f"heatsweep, {overhead['workers']} worker processes{overhead['trials_per_second']:9.0f} trials/s")
    if optuna:
        lines.append(f"{optuna['engine']}, SQLite, one process{optuna['trials_per_second']:6.0f} trials/s")
    lines += [
        "",
        f"CPU time per trial: coordinator {overhead['coordinator_cpu_ms_per_trial']:.2f} ms, workers"
        f" {overhead['worker_cpu_ms_per_trial']:.2f} ms; durable write of a small file: {overhead['durable_write_ms']:.2f} ms",
    ]
    return "\n".join(lines)


def target_table(targets):
    lines = [f"{'Target':68}{'measured':>9}{'limit':>11}"]
    for row in targets:
        verdict = {True: "reached", False: "MISSED", None: "not measured"}[row["holds"]]
        limit = f"{row['relation']} {row['limit']:.4g}"
        lines.append(f"{row['target']:68}{number(row['value']):>9}{limit:>11}  {verdict}")
    return "\n".join(lines)


def number(value):
    if value is None:
        return ""
    return f"{value:.0f}" if value >= 100 else f"{value:.3f}"
