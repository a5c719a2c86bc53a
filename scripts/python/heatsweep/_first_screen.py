"""The first screen of a report, for notebooks."""

from __future__ import annotations

import html
import re
from typing import Any

from ._wording import WORD, Wording, quoted

# The colors are those of the notebook, which may be light or dark.
LEFT = 'style="text-align: left"'


def first_screen_html(summary: dict[str, Any], directory: str, study: str) -> str:
    """The finding, the table, the warnings and the next step of summary.json. Commands become calls with `study`."""
    screen = summary["first_screen"]
    headline, *sentences = screen["finding"]
    titles, *rows = screen["table"]["rows"]
    paths = {"DIRECTORY": quoted(directory), "NEW_DIRECTORY": quoted(f"{directory}-2")}
    wording = Wording("run")
    wording.study = study
    command = wording(WORD.sub(lambda word: paths.get(word[0], word[0]), screen["command"]))
    parts = [
        f"<p><strong>{marked_up(headline)}</strong> {marked_up(' '.join(sentences))}</p>",
        f"<table><thead>{table_row(titles, 'th')}</thead>",
        f"<tbody>{''.join(table_row(row, 'td') for row in rows)}</tbody></table>",
        f"<p><small>{marked_up(Wording('predict')(screen['table']['caption']))}</small></p>",
        *(f"<p>{marked_up(finding)}</p>" for finding in summary["other_findings"]),
        *(f'<p style="border-left: 3px solid #e69f00; padding-left: 0.6em">{marked_up(wording(warning))}</p>'
          for warning in screen["warnings"]),
        f"<p>{marked_up(wording(screen['next_step']))} <code>{html.escape(command)}</code></p>",
        f"<p><small>The whole report is <code>{html.escape(directory)}/report.html</code>.</small></p>",
    ]
    return f'<div style="max-width: 60em">{"".join(parts)}</div>'


def table_row(cells: list[str], tag: str) -> str:
    return f"<tr>{''.join(f'<{tag} {LEFT}>{html.escape(cell)}</{tag}>' for cell in cells)}</tr>"


def marked_up(text: str) -> str:
    return re.sub(r"`([^`]*)`", r"<code>\1</code>", html.escape(text))
