"""A study that is written in Python, as the files that the program reads."""

from __future__ import annotations

import inspect
import os
import pathlib
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Union

from ._images import is_image, is_path
from ._inputs import Inputs
from ._packages import is_data_frame, is_instance
from ._program import PathLike
from ._table import Table, cell_text
from ._wording import Wording, literal, quoted
from ._yaml import yaml_text

StudySource = Union[PathLike, Mapping[str, Any]]

# By this line, the program knows that its user has a dictionary, and no study file.
HEADING = "# Written by the Python package for a dictionary.\n"

# The fields of a dataset whose texts are always paths.
PATH_FIELDS = {"acdc", "annotations", "counterexamples", "folder", "mask_table", "npy", "npz", "root", "split", "table"}

# The fields whose values are classes. They are written as the cells of a table are, and so are all keys.
CLASS_FIELDS = {"classes", "positive", "stamp"}


def study_path(study: StudySource, inputs: Inputs, wording: Wording) -> str:
    """The path by which the program finds a study. A dictionary is written to `inputs`, and named in `wording`."""
    if isinstance(study, (str, os.PathLike)):
        return os.fspath(study)
    if not isinstance(study, Mapping):
        raise TypeError(f"study: expected a path or a dictionary, found {type(study).__name__}")
    return StudyFile(inputs, wording).write(study)


def study_expression(study: StudySource) -> str:
    """The Python by which the caller names a study: a dictionary's variable, a file's path, or else a placeholder."""
    if isinstance(study, (str, os.PathLike)):
        return literal(quoted(os.fspath(study))) if os.path.isfile(study) else "STUDY"
    frame = inspect.currentframe()
    while frame and frame.f_globals.get("__package__") == __package__:
        frame = frame.f_back
    # Reading the local variables would keep their values alive, and with them the models of a `Study`.
    variables = dict(frame.f_globals) if frame else {}
    # A notebook also keeps the values of its cells in variables such as `_3`.
    return next((name for name, value in variables.items() if value is study and not name.startswith("_")), "STUDY")


class StudyFile:
    """Writes a dictionary, whose paths are relative to the working directory, as a study file in another folder.

    In the methods, `name` is the path of a field as the program's errors write it, such as `experiments[0].data`.
    """

    def __init__(self, inputs: Inputs, wording: Wording) -> None:
        self._inputs = inputs
        self._wording = wording

    def write(self, study: Mapping[str, Any]) -> str:
        text = HEADING + yaml_text(self._value(study, "", ""))
        folder, _ = self._inputs.add("study", lambda draft: (draft / "study.yaml").write_text(text, encoding="utf-8"))
        self._wording.names[os.fspath(folder / "study.yaml")] = "study"
        return os.fspath(folder / "study.yaml")

    def _value(self, value: Any, name: str, field: str) -> Any:
        """Converts a value to what YAML has. `field` is the field that it is a value or a choice of."""
        if field == "external" and is_path(value):
            return absolute(value)
        if field == "external" and is_data_frame(value):
            value = {"table": value}
        if isinstance(value, Mapping):
            if field in ("data", "external"):
                # The report names an external test set after its folder, such as `external1`.
                return self._dataset(value, name, re.sub(r"\W", "", name) if field == "external" else field)
            return {
                cell_text(key, name): self._value(
                    item, f"{name}.{key}".lstrip("."), field if key == "choice" else str(key))
                for key, item in value.items()
            }
        if is_data_frame(value) or is_image(value):
            raise TypeError(f"study: {name}: data frames and images belong in `table`, `images` or `masks`")
        if isinstance(value, os.PathLike) or (isinstance(value, str) and is_model_file(value, field)):
            return absolute(value)
        value = value.tolist() if hasattr(value, "tolist") else value
        if isinstance(value, (list, tuple, range)):
            return [self._value(item, f"{name}[{index}]", field) for index, item in enumerate(value)]
        if field in CLASS_FIELDS and isinstance(value, (int, float)):
            return cell_text(value, name)
        if value is None or isinstance(value, (str, int, float)):
            return value
        raise TypeError(f"study: {name}: expected text, a number, a list or a dictionary, found {type(value).__name__}")

    def _dataset(self, data: Mapping[str, Any], name: str, kind: str) -> dict[str, Any]:
        fields = {field: list(value) if isinstance(value, Iterator) else value for field, value in data.items()}
        stored = {}
        in_memory = {field: fields.pop(field) for field in ("images", "masks") if has_rows(field, fields)}
        if is_data_frame(fields.get("table")):
            stored = self._table_with_images(fields, in_memory, name, kind)
        elif in_memory:
            raise ValueError(
                f"study: {name}.{next(iter(in_memory))}: images in memory need a data frame in `table`, with a row per "
                "image and the column `label`")
        elif isinstance(fields.get("table"), (list, tuple)) and "images" not in fields:
            if any(map(is_data_frame, fields["table"][:1])):
                fields.setdefault("root", os.getcwd())
        for field, value in fields.items():
            if field not in stored:
                convert = self._paths if has_paths(field, fields) else self._value
                stored[field] = convert(value, f"{name}.{field}", field)
        return stored

    def _table_with_images(
        self, fields: dict[str, Any], in_memory: dict[str, Any], name: str, kind: str
    ) -> dict[str, Any]:
        """Stores the data frame in `table`, and returns the fields that locate it and its images."""
        table = Table.of_frame(fields["table"], f"{name}.table")
        columns = fields.get("columns", {})
        for field, images in in_memory.items():
            if is_instance(images, "pandas", "Series") and not images.index.equals(fields["table"].index):
                raise ValueError(
                    f"study: {name}.{field}: the index differs from the table's; pair the rows by label with "
                    f"{field}.loc[table.index], or by position with list({field})")
            column = field.removesuffix("s")
            table.add(str(columns.get(column, column)), images, f"study: {name}.{field}")
        root = absolute(fields.get("root", os.getcwd()))
        if not table.has_images:
            return {"table": self._stored(table, kind)} | ({} if "images" in fields else {"root": root})
        if "images" in fields:
            raise ValueError(f"study: {name}.images: a pattern cannot be combined with images or masks in memory")
        table.resolve_paths(root, columns)
        # The images have a folder of their own, which other tables share. Its relative path survives a move.
        folder, _ = self._inputs.add(kind, table.write_images)
        return {"table": self._stored(table, kind), "root": self._relative(folder)}

    def _paths(self, value: Any, name: str, field: str) -> Any:
        """Converts the value of a field that names files. Data frames and arrays are written to such files."""
        if is_path(value) and field != "folds":
            return absolute(value)
        if is_data_frame(value):
            return self._stored(Table.of_frame(value, name), field)
        if isinstance(value, Mapping):
            convert = self._array if field == "npy" else self._paths
            return {str(key): convert(item, f"{name}.{key}", str(key)) for key, item in value.items()}
        if isinstance(value, (list, tuple)):
            return [self._paths(item, f"{name}[{index}]", field) for index, item in enumerate(value)]
        return self._value(value, name, field)

    def _array(self, value: Any, name: str, field: str) -> str:
        """Returns the path of an entry of `npy`."""
        if is_path(value):
            return absolute(value)
        import numpy

        array = numpy.ascontiguousarray(value)
        if array.dtype == object:
            if not all(isinstance(item, str) for item in array.flat):
                raise TypeError(f"study: {name}: expected only numbers or only text, without missing values")
            array = array.astype(str)
        folder, _ = self._inputs.add("npy", lambda draft: numpy.save(draft / "array.npy", array))
        return self._named(folder / "array.npy", name)

    def _stored(self, table: Table, kind: str) -> str:
        folder, rows = self._inputs.add(kind, table.write)
        self._wording.rows[os.fspath(folder / Table.FILE_NAME)] = rows
        return self._named(folder / Table.FILE_NAME, table.name)

    def _named(self, file: pathlib.Path, name: str) -> str:
        self._wording.names[os.fspath(file)] = name
        return self._relative(file)

    def _relative(self, path: pathlib.Path) -> str:
        """A stored path relative to the study file, which lies in `inputs/DIGEST/study`."""
        return f"../../{path.relative_to(self._inputs.folder)}"


def absolute(path: PathLike) -> str:
    return os.path.join(os.getcwd(), os.path.expanduser(path))


def has_rows(field: str, data: Mapping[str, Any]) -> bool:
    """Whether `images` or `masks` has an item per row of a table. Beside a data frame, all lists but of patterns do."""
    value: Any = data.get(field)
    if is_image(value) or is_instance(value, "pandas", "Series"):
        return True
    if is_path(value) or not isinstance(value, Iterable):
        return False
    return not all(map(is_pattern, value)) if is_data_frame(data.get("table")) else any(map(is_image, value))


def is_pattern(value: Any) -> bool:
    return is_path(value) and bool(set("{*") & set(os.fspath(value)))


def has_paths(field: str, data: Mapping[str, Any]) -> bool:
    """Whether a field of a dataset has paths relative to the study file. Patterns are relative to any `root`."""
    if field == "masks" and not set("{*") & set(str(data[field])):
        return str(data[field]) != "none"
    return field in PATH_FIELDS or (field in ("images", "masks") and "root" not in data)


def is_model_file(text: str, field: str) -> bool:
    """Whether a text is the path of a model or of weights, instead of a name that is built in or on the Hub."""
    may_be_path = "/" in text if field == "model" else field == "weights" and text not in ("auto", "none")
    is_file = field == "onnx" or (field == "model" and text.endswith(".heatsweep"))
    return is_file or (may_be_path and os.path.exists(text))
