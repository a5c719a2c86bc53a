"""The types of the columns, which are the same in all data frames that heatsweep returns."""

from __future__ import annotations

import io
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from ._packages import require
from ._spreadsheets import MARK, unescaped

if TYPE_CHECKING:
    import pandas

# Names are text even if they look like numbers, as the class "1" and the patient "007" do.
TEXT = re.compile(
    r"trial_id|experiment|arm|match_id|test_set|split|file|patient|group|site|label|class|predicted|patient_predicted"
    r"|cue|kind|evidence|column_.*|state|exclusion_reason|robustness_unreliability|image_digest|training_precision"
    r"|worker|worker_(device|cpu|instruction_set|build)")

INTEGERS = re.compile(
    r"trial|replicate|fold|epoch|epochs|finished_epochs|tested_epoch|image|images|attempts|training_version"
    r"|worker_threads|.*_empty_count|batch_size|patience|grace_period|mitigation_delay_epochs|concept_.*")

BOOLEANS = re.compile(r"final|follows|included|has_mask|out_of_distribution")


def dtype(column: str) -> Any:
    """The type of a column. Integers and booleans have the types of pandas that allow missing values."""
    if column == "seed":
        return "uint64"
    types = [(TEXT, str), (INTEGERS, "Int64"), (BOOLEANS, "boolean")]
    return next((kind for names, kind in types if names.fullmatch(column)), "float64")


def read_frame(table: bytes) -> pandas.DataFrame:
    """Reads the contents of a table of an output directory."""
    library = require("pandas", "read tables")
    columns = list(library.read_csv(io.BytesIO(table), nrows=0).columns)
    # The settings that vary in a study stand between these columns. They can be numbers, booleans or text.
    has_settings = "seed" in columns and "state" in columns
    settings = columns[columns.index("seed") + 1 : columns.index("state")] if has_settings else []
    types = {name: dtype(name) for name in columns if name not in settings or INTEGERS.fullmatch(name)}
    # By default, pandas would read the class "NA" as a missing value.
    frame = library.read_csv(
        io.BytesIO(table), dtype={name: kind for name, kind in types.items() if kind != "float64"},
        keep_default_na=False, low_memory=False,
        na_values={name: [""] if types.get(name) is str else ["", "nan", "-nan"] for name in columns})
    for name in set(columns) - types.keys():
        inferred = library.api.types.infer_dtype(frame[name])
        types[name] = {"integer": "float64", "boolean": "boolean"}.get(inferred, frame[name].dtype)
    # A metric of single images, such as the pointing game, may be written as true or false.
    typed: pandas.DataFrame = frame.astype({name: kind for name, kind in types.items() if kind is not str})
    for name in columns:
        if library.api.types.infer_dtype(typed[name]) == "string":
            typed[name] = typed[name].str.replace(MARK, "", regex=True)
    return typed.rename(columns=unescaped)


def frame_of(
    rows: Sequence[dict[str, Any]], columns: Sequence[str] = (), arrays: Sequence[str] = ()
) -> pandas.DataFrame:
    """A data frame with `columns` and all other keys of the rows. The cells of `arrays` may be any objects."""
    library = require("pandas", "read tables")
    series = {}
    for name in dict.fromkeys([*columns, *(name for row in rows for name in row)]):
        cells = library.Series([row.get(name) for row in rows], dtype=object)
        series[name] = cells if name in arrays else cells.astype(dtype(name)).where(cells.notna())
    frame: pandas.DataFrame = library.DataFrame(series)
    return frame
