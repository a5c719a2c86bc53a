"""Dictionaries as the text of a study file, which the report shows."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

WIDTH = 100


def yaml_text(fields: dict[str, Any]) -> str:
    """The YAML of dictionaries, lists, text, numbers, booleans and `None`, which is `none` in a study file."""
    return "".join(f"{line}\n" for line in block(fields, WIDTH))


def block(value: dict[str, Any] | list[Any], width: int) -> Iterator[str]:
    """The lines of a dictionary or a list, with an entry per line unless it is too long."""
    entries = [(f"{flow(name)}:", item) for name, item in value.items()] if isinstance(value, dict) else [
        ("-", item) for item in value]
    for start, item in entries:
        line = f"{start} {flow(item)}"
        if len(line) <= width or not item or not isinstance(item, (dict, list)):
            yield line
            continue
        lines = list(block(item, width - 2))
        yield f"- {lines.pop(0)}" if start == "-" else start
        yield from (f"  {line}" for line in lines)


def flow(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{flow(name)}: {flow(item)}" for name, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(flow, value)) + "]"
    if value is None:
        return "none"
    is_plain = isinstance(value, str) and re.fullmatch(r"(?!(?i:true|false|null)$)[A-Za-z][\w./-]*", value)
    return str(value) if is_plain else json.dumps(value, ensure_ascii=False)
