"""The check of a study before it is trained."""

from __future__ import annotations

import dataclasses
import html
import pathlib
import tempfile
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from ._commands import command
from ._frames import read_frame
from ._ignore import with_ignoring_arms
from ._inputs import Inputs
from ._program import PathLike
from ._study_file import StudySource, study_expression, study_path
from ._wording import Wording

if TYPE_CHECKING:
    import pandas


def check(study: StudySource, output: PathLike | None = None, **options: Any) -> Check:
    """Reads a study and its images as `run` would, trains nothing, and prints what it has read, warnings and the plan.

    study    a dictionary, as for `run`, or the path of a study file or of a folder of images
    output   the directory for a page with example images, and a table of all images; by default heatsweep-data-NAME
    options  those of `heatsweep check`, such as skip_damaged=True

    Raises `Error` if the study or its dataset has a mistake, or if `output` has the results of a study.
    """
    wording = Wording("check", options)
    wording.study = study_expression(study)
    with tempfile.TemporaryDirectory() as folder:
        if isinstance(study, Mapping):
            study = with_ignoring_arms(study, options.pop("ignore", None), folder)
        path = study_path(study, Inputs(pathlib.Path(folder)), wording)
        printed = command(wording, {**options, "output": output}, path)
    page = pathlib.Path(printed.rpartition("\nreport: ")[2].removesuffix("\n")).absolute()
    text = wording(printed)
    print(text, end="")
    return Check(text, page.parent, page.read_text(encoding="utf-8"), page.with_name("images.csv").read_bytes())


@dataclasses.dataclass(frozen=True)
class Check:
    """What `check` has found. A notebook displays it as the page with example images.

    text       what was printed
    directory  the directory of the page and the table, whose files a later check may replace
    html       the page with example images, their masks, and all details
    """

    text: str = dataclasses.field(repr=False)
    directory: pathlib.Path
    html: str = dataclasses.field(repr=False)
    _table: bytes = dataclasses.field(repr=False)

    @property
    def images(self) -> pandas.DataFrame:
        """A row per image, with its split, its class and the size of its mask."""
        return read_frame(self._table)

    def _repr_html_(self) -> str:
        page = html.escape(self.html)
        style = "width: 100%; height: 40em; box-sizing: border-box; border: 1px solid #8886"
        return f'<div style="width: 100%"><iframe sandbox style="{style}" srcdoc="{page}"></iframe></div>'
