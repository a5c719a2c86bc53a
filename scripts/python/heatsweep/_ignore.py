"""The argument `ignore` for a study that is written in Python."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ._commands import command
from ._packages import is_data_frame
from ._program import PathLike
from ._wording import Wording

# The fields of a dataset that say which region of an image is relevant.
MASK_FIELDS = {"annotations", "irrelevant_boxes", "mask_table", "masks"}


def with_ignoring_arms(study: Mapping[str, Any], ignore: Any, output: PathLike) -> Mapping[str, Any]:
    """The study with an arm for `ignore`, and with those that earlier calls have added, since a study can only grow."""
    answer = json.loads(command(Wording("ignoring-arms"), {"ignore": ignore}, output))
    added = [
        {"name": arm["name"], "mitigation": {"ignore": [int(cue) if cue.isdecimal() else cue for cue in arm["ignore"]]}}
        for arm in answer["arms"]
    ] + ([{"name": "center", "mitigation": "recommended"}] if answer["border"] else [])
    experiments = study.get("experiments")
    # The program reports a study of another form.
    if not added or not are_dictionaries(experiments):
        return study

    def extended(experiment: Mapping[str, Any]) -> Mapping[str, Any]:
        fields = {**study, **experiment}
        if not are_dictionaries(fields.get("arms")):
            raise ValueError("ignore: needs a list of `arms` to add to, such as [{'name': 'baseline'}]")
        own = [arm.get("name") for arm in fields["arms"]]
        if answer["border"] and "center" not in own and has_masks(fields.get("data", {})):
            raise ValueError("ignore: the dataset has masks, which say what to ignore; omit `border`")
        arms = [*fields["arms"], *(arm for arm in added if arm["name"] not in own)]
        retired = list(dict.fromkeys([*fields.get("retired_arms", []), *answer["retired"]]))
        return {**experiment, "arms": arms} | ({"retired_arms": retired} if retired else {})

    inherited = {field: value for field, value in study.items() if field not in ("arms", "retired_arms")}
    return inherited | {"experiments": [extended(experiment) for experiment in study["experiments"]]}


def are_dictionaries(value: Any) -> bool:
    return isinstance(value, (list, tuple)) and all(isinstance(item, Mapping) for item in value)


def has_masks(data: Mapping[str, Any]) -> bool:
    column = data.get("columns", {}).get("mask", "mask")
    stated = any(data[field] is not None for field in MASK_FIELDS & set(data))
    return stated or (is_data_frame(data.get("table")) and column in data["table"])
