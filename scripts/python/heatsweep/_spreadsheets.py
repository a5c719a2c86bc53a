"""The apostrophe that marks a cell of a CSV file as text, so that spreadsheet programs do not execute it.

`SpreadsheetText` in the program has the same rule.
"""

import re

# The mark, which is the first of the apostrophes before the start of a formula.
MARK = re.compile(r"\A'(?='*[-+=@\t\r])")

NUMBER = re.compile(r"[-+](\d+\.?\d*(e[-+]?\d+)?)?", re.ASCII)


def escaped(text: str) -> str:
    return "'" + text if MARK.match("'" + text) and not NUMBER.fullmatch(text) else text


def unescaped(text: str) -> str:
    return MARK.sub("", text)
