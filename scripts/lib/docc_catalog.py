#!/usr/bin/env python3
"""Copies the manual for DocC, for scripts/manual.

    scripts/lib/docc_catalog.py MANUAL COPY

The pages link to each other by their file names, since GitHub does not know `<doc:>`. DocC knows only that, so the copy has it. Links to other
files of the repository become text, and figures are copied into the catalog.
"""

import pathlib
import re
import shutil
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
LINK = re.compile(r"(!?)\[((?:`[^`]*`|[^\[\]`])*)\]\(([^)\s]+)\)")


def docc_anchor(page, anchor):
    """DocC's name of the heading that GitHub names `anchor`."""
    for heading in re.findall(r"(?m)^#+ (.*)", page.read_text()):
        name = re.sub(r"[^\w\- ]", "", heading).replace(" ", "-")
        if name.lower() == anchor:
            return name
    sys.exit(f"{page}: no heading {anchor}")


def converted(page, copy):
    def replacement(link):
        is_figure, text, target = link.groups()
        path, _, anchor = target.partition("#")
        if target.startswith("https://"):
            return link[0]
        if is_figure:
            shutil.copy(ROOT / path.lstrip("/"), copy)
            return f"![{text}]({pathlib.Path(path).name})"
        if path.startswith("/"):
            return text if path[1:] in text else f"{text} (`{path[1:]}`)"
        other = page.with_name(path or page.name)
        return f"[{text}](doc:{other.stem}{'#' + docc_anchor(other, anchor) if anchor else ''})"

    text = LINK.sub(replacement, page.read_text())
    # Items of topics cannot have a text.
    return re.sub(r"(?m)^- \[.*\]\((doc:[\w-]+)\)$", r"- <\1>", text) if page.name == "README.md" else text


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    manual, copy = map(pathlib.Path, sys.argv[1:])
    copy.mkdir()
    for page in manual.glob("*.md"):
        (copy / page.name).write_text(converted(page, copy))
