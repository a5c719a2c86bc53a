"""The argument `ignore` for a study that is written in Python."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ._commands import command
from ._program import PathLike
from ._wording import Wording


def with_ignoring_arms(study: Mapping[str, Any], ignore: Any, output: PathLike) -> Mapping[str, Any]:
    """The study with an arm for `ignore`, and with those that earlier calls have added, since a study can only grow."""
    experiments = study.get("experiments")
    # The program reports a study of another form.
    if not experiments or not are_dictionaries(experiments):
        return study
    if len(experiments) > 1:
        if ignore is None:
            return study
        raise ValueError("ignore: each experiment has its own cues; add an arm with `mitigation: {ignore: ...}` to one")
    answer = json.loads(command(Wording("ignoring-arms"), {"ignore": ignore}, output))
    added = [
        {"name": arm["name"], "mitigation": {"ignore": [int(cue) if cue.isdecimal() else cue for cue in arm["ignore"]]}}
        for arm in answer["arms"]
    ] + ([{"name": "center", "mitigation": "recommended"}] if answer["border"] else [])
    if not added:
        return study
    experiment = dict(experiments[0])
    fields = {**study, **experiment}
    if not are_dictionaries(fields.get("arms")):
        raise ValueError("ignore: needs a list of `arms` to add to, such as [{'name': 'baseline'}]")
    own = [arm.get("name") for arm in fields["arms"]]
    experiment["arms"] = [*fields["arms"], *(arm for arm in added if arm["name"] not in own)]
    if retired := list(dict.fromkeys([*fields.get("retired_arms", []), *answer["retired"]])):
        experiment["retired_arms"] = retired
    if answer["center"] and isinstance(fields.get("data"), Mapping):
        experiment["data"] = {"region": "center", **fields["data"]}
    inherited = {field: value for field, value in study.items() if field not in ("arms", "retired_arms")}
    return inherited | {"experiments": [experiment]}


def are_dictionaries(value: Any) -> bool:
    return isinstance(value, (list, tuple)) and all(isinstance(item, Mapping) for item in value)
