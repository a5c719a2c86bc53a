"""Predictions for new images, which `heatsweep predict` makes."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

from ._program import Error, option_arguments, pandas, program


def predict(model, images, heatmaps, selection, options):
    """Runs the command for a model or a study, and returns its table as a data frame."""
    paths = [images] if isinstance(images, (str, os.PathLike)) else list(images)
    if not paths or not all(isinstance(path, (str, os.PathLike)) for path in paths):
        raise TypeError("images: expected the path of an image, a folder or a table, or a list of such paths")
    if "output" in options or not isinstance(heatmaps, bool):
        raise TypeError("predict returns the table and the heatmaps, and writes no files; to get heatmaps, pass heatmaps=True")
    with tempfile.TemporaryDirectory() as folder:
        table = pathlib.Path(folder, "predictions.json")
        options = {**options, "output": table, "heatmaps": folder if heatmaps or "method" in options else None}
        _run([program(), "predict", *selection, *option_arguments(options), "--", *map(os.fspath, [model, *paths])])
        return pandas().DataFrame([_flattened(row) for row in json.loads(table.read_text(encoding="utf-8"))])


def _run(arguments):
    """Shows the thresholds and warnings of the program while it runs, and raises its error."""
    error = []
    with subprocess.Popen(
        arguments, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    ) as process:
        for line in process.stderr:
            if error or line.startswith("Error: "):
                error.append(line)
            else:
                print(line, end="", file=sys.stderr, flush=True)
    if process.returncode != 0:
        raise Error("".join(error).strip().removeprefix("Error: ") or "heatsweep predict has died", process.returncode)


def _flattened(row):
    """A row of the program's table with a value in each column, and with arrays in place of the files of heatmaps."""
    import numpy

    probabilities, heatmaps, of_patient = row.pop("probabilities"), row.pop("heatmaps"), row.pop("patient_probabilities", {})
    # The figure of the region is deleted with the temporary folder.
    row.pop("region", None)
    columns = {name: row.pop(name) for name in ("file", "predicted", "probability") if name in row}
    columns |= {f"probability_{name}": value for name, value in probabilities.items()} | row
    columns |= {f"patient_probability_{name}": value for name, value in of_patient.items()}
    for heatmap in heatmaps:
        # With several labels, there is no single probability, and each label has its own heatmaps.
        name = heatmap["method"] if "probability" in columns else f"{heatmap['method']}_{heatmap['explained']}"
        columns[name] = numpy.load(heatmap["map"]) if "map" in heatmap else None
        columns |= {f"{name}_{metric}": value for metric, value in heatmap["metrics"].items()}
    return columns
