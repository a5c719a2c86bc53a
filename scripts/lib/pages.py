#!/usr/bin/env python3
"""Installs the documentation and the example studies, for scripts/package.

    scripts/lib/pages.py PREFIX

The pages link to paths in the repository. Each link is rewritten to where its file is installed. A link to a file that is not installed, such as
a test, becomes plain text.
"""

import os
import pathlib
import re
import sys

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent

# A folder of the repository, the patterns of its files, and the folder to which they are installed.
CONTENTS = [
    (".", ["README.md"], "share/doc/heatsweep"),
    (".github", ["CHANGELOG.md", "SECURITY.md", "*.png", "*.jpg"], "share/doc/heatsweep"),
    ("Sources/Interface/HeatsweepKit/Manual.docc", ["*.md"], "share/doc/heatsweep/manual"),
    ("cluster", ["README.md", "evidence.md", "hosts.yaml", "kubernetes/*", "slurm/*", "systemd/*"], "share/doc/heatsweep/cluster"),
    ("cluster/studies", ["*.yaml", "*.md", "*.csv"], "share/heatsweep/studies"),
    ("scripts/python", ["example.ipynb"], "share/heatsweep/studies"),
]

DEFINITION = re.compile(r"^\[(?P<label>[\w-]+)\]: (?P<target>\S+)\n", re.MULTILINE)

# Code is matched too, so that `rows[0](x)` in it is not taken for a link.
CODE_OR_LINK = re.compile(r"```.*?```|`[^`]*`|\[(?P<text>[^\[\]]*)\](?:\((?P<target>[^)\s]+)\)|\[(?P<label>[\w-]+)\])", re.DOTALL)


def relinked(page, destinations):
    """The text of a page with inline links between the installed files. `destinations` has their paths by source."""
    text = page.read_text(encoding="utf-8")
    targets = dict(DEFINITION.findall(text))

    def replacement(link):
        target = link["target"] or targets.get(link["label"])
        if target is None:
            return link[0]
        if target.startswith(("#", "http")):
            return f"[{link['text']}]({target})"
        path, separator, anchor = target.partition("#")
        source = (REPOSITORY / path[1:] if path.startswith("/") else page.parent / path).resolve()
        if source not in destinations:
            return link["text"]
        return f"[{link['text']}]({os.path.relpath(destinations[source], destinations[page].parent)}{separator}{anchor})"

    return CODE_OR_LINK.sub(replacement, DEFINITION.sub("", text)).rstrip("\n") + "\n"


def install(prefix):
    destinations = {
        file: prefix / destination / file.relative_to(REPOSITORY / folder)
        for folder, patterns, destination in CONTENTS
        for pattern in patterns
        for file in (REPOSITORY / folder).glob(pattern)
    }
    for source, destination in destinations.items():
        destination.parent.mkdir(parents=True, exist_ok=True)
        destination.write_bytes(relinked(source, destinations).encode() if source.suffix == ".md" else source.read_bytes())


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    install(pathlib.Path(sys.argv[1]))
