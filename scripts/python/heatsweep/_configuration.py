"""The chosen model of an experiment."""

import dataclasses
import os
import pathlib
import typing

from ._prediction import predict
from ._program import command


@dataclasses.dataclass(frozen=True)
class Configuration:
    """The model that `heatsweep predict` uses: the chosen arm, with the settings that did best on validation images.

    label     the label that the model predicts, if the dataset has several; otherwise `None`
    reason    why the arm is chosen: it is the "default" arm, or significantly "better" than that
    settings  the values of the swept settings, by their names in the study file
    metric    the name of the validation metric, a column of `Study.curves`
    value     the mean of that metric over the models
    loss      their mean validation loss, which breaks ties
    trials    the IDs of the models: the column `trial_id` of the tables
    options   the options with which `heatsweep export` and `predict` use these models, even after the study has grown
    """

    experiment: str
    label: typing.Optional[str]
    arm: str
    reason: str
    settings: dict
    metric: str
    value: float
    loss: typing.Optional[float]
    trials: list
    options: list = dataclasses.field(repr=False)
    directory: pathlib.Path = dataclasses.field(repr=False)

    @classmethod
    def chosen_by(cls, choice, directory):
        experiment = choice["experiment"]
        trials = choice["trials"]
        options = [word for trial in trials for word in ("--trial", trial)]
        fields = {name: choice.get(name) for name in ["label", "arm", "settings", "metric", "value", "loss", "trials"]}
        return cls(experiment=experiment, reason=choice["reason"], options=options, directory=directory, **fields)

    def predict(self, images, heatmaps=False, **options):
        """Does what `Study.predict` does, with this model."""
        return predict(self.directory, images, heatmaps, self.options, options)

    def export(self, path):
        """Writes the model to a .onnx, .heatsweep or .safetensors file, and returns its path."""
        command(["export", *self.options, f"--output={os.fspath(path)}"], self.directory)
        return pathlib.Path(path)
