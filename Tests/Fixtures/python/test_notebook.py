"""Executes the example notebook."""

import pathlib
import unittest

import nbclient
import nbformat

import heatsweep

NOTEBOOK = pathlib.Path(heatsweep.__file__).parent.parent / "example.ipynb"


class Client(nbclient.NotebookClient):
    """Records the values that progress bars take, of which a notebook keeps only the last."""

    fractions = []

    def handle_comm_msg(self, outs, msg, cell_index):
        value = msg["content"].get("data", {}).get("state", {}).get("value")
        self.fractions += [value] if isinstance(value, float) else []
        super().handle_comm_msg(outs, msg, cell_index)


class NotebookTests(unittest.TestCase):
    def test_example_goes_from_a_data_frame_to_an_exported_model(self):
        notebook = Client(nbformat.read(NOTEBOOK, as_version=4)).execute()
        nbformat.write(notebook, "executed.ipynb")
        outputs = [output for cell in notebook.cells for output in cell.get("outputs", [])]
        errors = [output.text for output in outputs if output.get("name") == "stderr"]
        self.assertEqual([text for text in errors if "out-of-distribution" not in text], [])
        shown = [output.data for output in outputs if "data" in output]
        results = heatsweep.load("results")
        headline = results.summary["first_screen"]["finding"][0]
        self.assertTrue(any(f"<strong>{headline}</strong>" in data.get("text/html", "") for data in shown))
        self.assertTrue(any("image/png" in data for data in shown))
        widgets = notebook.metadata.widgets["application/vnd.jupyter.widget-state+json"]["state"].values()
        bars = [widget["state"] for widget in widgets if widget["model_name"] == "FloatProgressModel"]
        self.assertEqual([(bar["value"], bar["bar_style"]) for bar in bars], [(1, "success")])
        self.assertTrue(any(0 < fraction < 1 for fraction in Client.fractions))
        self.assertEqual(results.best.arm, "contrastive")
        self.assertGreater(pathlib.Path("lesions.onnx").stat().st_size, 0)
