"""The chosen model of an experiment."""

from __future__ import annotations

import dataclasses
import pathlib
from typing import TYPE_CHECKING, Any

from ._commands import Error
from ._export import export
from ._prediction import Images, predict
from ._predictor import Predictor
from ._program import PathLike

if TYPE_CHECKING:
    import pandas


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
    """

    experiment: str
    label: str | None
    arm: str
    reason: str
    settings: dict[str, Any]
    metric: str
    value: float
    loss: float | None
    trials: list[str]
    directory: pathlib.Path = dataclasses.field(repr=False)
    _predictor: Predictor = dataclasses.field(default_factory=Predictor, repr=False, compare=False)
    _objection: str | None = dataclasses.field(default=None, repr=False, compare=False)

    @classmethod
    def chosen_by(
        cls, choice: dict[str, Any], objections: list[dict[str, Any]], directory: pathlib.Path, predictor: Predictor
    ) -> Configuration:
        """The model of an item of `choices` in the status of a study."""
        objection = next((item["text"] for item in objections if choice["experiment"] in item["experiments"]), None)
        names = ["experiment", "label", "arm", "reason", "settings", "metric", "value", "loss", "trials"]
        fields: dict[str, Any] = {name: choice.get(name) for name in names}
        return cls(directory=directory, _predictor=predictor, _objection=objection, **fields)

    @property
    def options(self) -> list[str]:
        """The options with which `heatsweep export` and `predict` use these models, even after the study has grown."""
        return [word for trial in self.trials for word in ("--trial", trial)]

    def _selection(self) -> dict[str, Any]:
        if self._objection:
            raise Error(f"{self._objection}; choose a model with `arm` in Study.predict or Study.export", 1)
        return {"trial": self.trials}

    def predict(self, images: Images, heatmaps: bool = False, **options: Any) -> pandas.DataFrame:
        """Does what `Study.predict` does, with this model."""
        return predict(self._predictor, self.directory, images, heatmaps, {**options, **self._selection()})

    def export(self, path: PathLike, **options: Any) -> pathlib.Path:
        """Writes the model to a .onnx, .heatsweep or .safetensors file, and returns its path."""
        return export(self.directory, path, {**options, **self._selection()})
